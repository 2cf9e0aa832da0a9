package rebalance

import (
	"fmt"
	"slices"
	"testing"
)

func TestEachTaskMovesWhenItsWarmUpIsWarm(t *testing.T) {
	f, _ := restingFleet(t, 4, 0, spec{name: "a"})
	b := f.start(spec{name: "b"})
	f.calm()
	first := b.b.Assignment().Incoming[0]
	b.grades[first] = Warm
	if f.rebalance(); f.String() != "a 3, b 0+2" {
		t.Errorf("while a task is withheld: %v", f)
	}
	f.expect("a 3, b 1+1")
	f.expect("a 2, b 2, settled")
	f.expectCosts(0, 2)
}

func TestBulkLoadIsNotAbandonedForAnOldDirectory(t *testing.T) {
	f, _ := restingFleet(t, 2, 0, spec{name: "a"})
	b := f.start(spec{name: "b"})
	f.calm()
	b.disk[TaskID{0, 1 - b.b.Assignment().Incoming[0].Partition}] = 9e8
	f.rebalance()
	f.rest()
	f.expectCosts(0, 1)
}

func TestNobodyWaitsForFailedReplicas(t *testing.T) {
	f, _ := restingFleet(t, 4, 1, spec{name: "a"})
	f.start(spec{name: "b"})
	f.calm()
	f.load(func() Grade { return Failed })
	f.expect("a 2+2, b 2+2, settled")
	f.expectCosts(2, 4)
}

func TestStandbysShareTheTasksOfADeadMember(t *testing.T) {
	f, _ := restingFleet(t, 12, 1, spec{name: "a"}, spec{name: "b"}, spec{name: "c"})
	f.kill("a")
	if f.rebalance(); f.String() != "b 6+6, c 6+6" {
		t.Errorf("after one rebalance: %v", f)
	}
	f.expectCosts(0, 8)
}

func TestTaskStaysWhileItIsPromoted(t *testing.T) {
	f, all := restingFleet(t, 1, 2, spec{name: "a"}, spec{name: "b"}, spec{name: "c"})
	f.kill("a")
	f.expect("b 1, c 0+1, settled")
	clear(all[1].grades)
	if f.rebalance(); f.String() != "b 1, c 0+1, settled" {
		t.Errorf("after the next rebalance: %v", f)
	}
}

func TestLeavingMemberRunsItsTasksUntilOthersAreWarm(t *testing.T) {
	f, all := restingFleet(t, 4, 0, spec{name: "a"}, spec{name: "b"})
	all[0].b.leave()
	f.expect("a 2, b 2+2")
	for range 2 {
		if all[0].next() == endDrain {
			t.Errorf("the drain ends at %v", f)
		}
		f.rebalance()
	}
	if f.expect("a 0, b 4"); all[0].next() != endDrain {
		t.Error("the drain goes on")
	}
	f.expectCosts(0, 2)
}

func TestNothingMovesWhenAllLeave(t *testing.T) {
	f, all := restingFleet(t, 4, 1, spec{name: "a"}, spec{name: "b"})
	all[0].b.leave()
	all[1].b.leave()
	if f.rebalance(); f.String() != "a 2, b 2" || all[0].next() != endDrain || all[1].next() != endDrain {
		t.Errorf("after one rebalance: %v", f)
	}
}

func TestStaticMemberLendsItsTasksToStandbys(t *testing.T) {
	f, all := restingFleet(t, 6, 1, spec{name: "a", isStatic: true}, spec{name: "b"}, spec{name: "c"})
	had := all[0].b.Assignment().Tasks
	all[0].b.leave()
	f.expect("a 0+4, b 3+1, c 3+1")
	f.expectCosts(0, 0)
	back := f.comeBack(all[0])
	f.rest()
	if got := back.b.Assignment().Tasks; len(got) != len(had) || f.restores != 0 {
		t.Errorf("came back to %v, had %v; %d restores", got, had, f.restores)
	}
}

func TestRepeatedAssignmentIsNotSettled(t *testing.T) {
	f, all := restingFleet(t, 2, 1, spec{name: "a", isStatic: true}, spec{name: "b"})
	if back := f.comeBack(all[0]); back.b.Assignment().Settled || back.next() != joinAgain {
		t.Errorf("after the restart: %+v", back.b.Assignment())
	}
}

func TestRollingUpdateWithAStandbyAndShortDrainsRestoresNothing(t *testing.T) {
	f, all := restingFleet(t, 12, 1, spec{name: "a"}, spec{name: "b"}, spec{name: "c"}, spec{name: "d"})
	for i, old := range all {
		f.start(spec{name: fmt.Sprint(i)})
		f.rest()
		old.b.leave()
		f.calm()
		f.kill(old.process)
	}
	f.rest()
	if f.expect("0 3+3, 1 3+3, 2 3+3, 3 3+3, settled"); f.restores != 0 || f.loads > 4*12 {
		t.Errorf("%d restores, %d loads", f.restores, f.loads)
	}
}

func TestAnotherBuildTakesOverWhenItIsWarm(t *testing.T) {
	next := []SubTopology{{ID: 7, Topics: []string{"orders"}, Fingerprint: 9, Stateful: true}}
	f, all := restingFleet(t, 4, 0, spec{name: "a"}, spec{name: "b"})
	x := f.start(spec{name: "x", build: next})
	f.expect("a 2, b 2, x 0+4")
	f.expect("a 2, b 2, x 0+4, settled")
	if a := x.b.Assignment(); !slices.Contains(a.Replicas, TaskID{7, 3}) || len(a.Peers[2].Standby) > 0 {
		t.Errorf("assignment of the waiting build: %+v", a)
	}
	all[0].b.leave()
	f.rest()
	f.start(spec{name: "y", build: next})
	f.expect("b 4, x 0+4, y 0+2")
	f.expect("b 0, x 2, y 2, settled")
	f.expectCosts(0, 8)

	f.start(spec{name: "back"})
	f.expect("b 0+2, x 2, y 2, back 0+2")
	f.kill("x")
	f.kill("y")
	f.expect("b 2, back 2, settled")
}

// An evicted member that misses its next assignment repeats its old claims with a new generation.
func TestContestedPartitionIsWithheld(t *testing.T) {
	a, b := balancer(t, "a", orders), balancer(t, "b", orders)
	owned := map[string][]int32{"orders": {0}}
	parts, _ := lead(t, a, 8, map[string]int32{"orders": 1},
		joinResponse("a", a.JoinGroupMetadata(nil, owned, 7)), joinResponse("b", b.JoinGroupMetadata(nil, owned, 7)))
	if len(parts["a"])+len(parts["b"]) > 0 {
		t.Errorf("assigned: %v", parts)
	}
}
