package drops

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/kolkstreams/kolk/internal/engine/graph"
)

var twoASecond = graph.Policy{Kind: graph.Skip,
	Budget: graph.FailureBudget{IsSet: true, Failures: 2, Within: time.Second}}

// play runs the steps of a script against a budget of two failures a second:
//
//	fail      a record fails and is skipped
//	stop      a record fails and ends the task's work
//	pass      a record passes the operator
//	wait      the operator takes a record in, and does not call its function
//	+5        5 ms go by on the wall clock
//	@5        the next records have reached Kafka at 5 ms
//	commit, rollback
func play(g *rig, script string, countsSuccesses bool) {
	node, arrival := g.Node(g.operator), 0
	records, successes := node.RecordsIn(), new(int64)
	if countsSuccesses {
		successes = node.Successes()
	}
	for i, step := range strings.Fields(script) {
		n, _ := strconv.Atoi(step[1:])
		switch {
		case step[0] == '+':
			g.wall += int64(n)
		case step[0] == '@':
			arrival = n
		case step == "commit":
			g.Committed()
		case step == "rollback":
			g.Rollback()
		case step == "wait":
			*records++
		case step == "pass":
			*records++
			*successes++
		default:
			*records++
			g.now.BeginResult(int64(arrival))
			err := g.fail(g.take(7), errBad)
			if (err != nil) != (step == "stop") {
				g.t.Errorf("step %d of %q: %v", i, script, err)
			}
		}
	}
}

func TestBudgetCountsFailuresThatAreCloseByBothClocks(t *testing.T) {
	for name, script := range map[string]string{
		"a burst":                        "fail pass fail pass stop",
		"just within the period":         "fail pass fail +999 @999 pass stop",
		"the wall clock frees it":        "fail +500 fail +500 fail stop +500 fail stop",
		"a sparse backlog":               "fail pass @1000 fail pass @1000 fail pass @2000 fail pass @3000 fail",
		"later arrivals count too":       "@999 fail pass fail pass @0 stop",
		"but not much later ones":        "@1000 fail pass fail pass @0 fail",
		"wrong arrivals free nothing":    "fail pass fail pass @5000 fail pass @9000 fail commit pass @0 stop",
		"a streak in a sparse backlog":   "fail @5000 fail @9000 stop",
		"a streak after a success":       "fail pass @3000 fail @6000 fail @9000 stop",
		"a streak expires":               "fail @3000 fail +1000 @6000 fail @9000 fail @12000 stop",
		"aborted failures are forgotten": "fail fail rollback fail fail stop",
		"committed failures stay":        "fail commit fail rollback rollback pass fail pass stop",
		"a committed streak stays":       "fail commit @3000 fail rollback fail @6000 stop",
		"an aborted streak is forgotten": "fail pass commit @3000 fail rollback fail @6000 fail @9000 stop",
		"expired and then aborted":       "fail fail +1000 fail rollback fail fail stop",
	} {
		t.Run(name, func(t *testing.T) {
			play(newRig(t, Config{OnProcess: twoASecond}), script, false)
			play(newRig(t, Config{OnProcess: twoASecond}), script, true)
		})
	}
}

func TestWaitingRecordsBreakNoStreak(t *testing.T) {
	play(newRig(t, Config{OnProcess: twoASecond}), "fail wait @3000 fail wait @6000 stop", true)
}

func TestReplayHasNoBudget(t *testing.T) {
	play(newRig(t, Config{OnProcess: twoASecond, IsReplay: true}), "fail fail fail fail", false)
}

func TestLongBacklogKeepsFewFailures(t *testing.T) {
	g := newRig(t, Config{OnProcess: twoASecond})
	for i := range 20 {
		play(g, fmt.Sprintf("pass @%d fail commit", i*1000), false)
	}
	equal(t, "failures in memory", len(g.budgets[budgetKey{node: g.operator, policy: twoASecond}].list), 4)
}

func TestDropsAndFailuresOfEachNodeHaveTheirOwnBudget(t *testing.T) {
	const usedUp = "the failure budget of 2 within 1s is used up: "
	g := newRig(t, Config{OnProcess: twoASecond})
	g.operator.OnDrop = []graph.DropRule{{Policy: twoASecond}}
	records := g.Node(g.operator).RecordsIn()
	drop := func(reason string) error {
		*records++
		return g.stopped(func() {
			for range 3 { // windows
				g.Of(g.operator, reason).Drop(g.take(7))
			}
		})
	}
	for _, reason := range []string{"late", "expired"} {
		equal(t, "a drop", drop(reason), nil)
		equal(t, "a failure", g.fail(g.take(7), errBad), nil)
		g.Fail("process", nil, g.take(7), errBad)
	}
	equal(t, "the third drop", fmt.Sprint(drop("late")), place+usedUp+"dropped: late")
	err := g.fail(g.take(7), errBad)
	equal(t, "the third failure", fmt.Sprint(err), place+usedUp+"bad")
	equal(t, "has its cause", errors.Is(err, errBad), true)
	equal(t, "skipped failures", g.Failures(), 4)
}

func TestArrivalFollowsTheTimestampsInFrontOfARecord(t *testing.T) {
	const wall, latest = 1_000_000, 1_060_000
	for name, c := range map[string]struct {
		timestamps []int64
		want       int64
	}{
		"none":                       {nil, wall},
		"in order":                   {[]int64{10, 20, 30}, 30},
		"old after one":              {[]int64{20, 5}, 20},
		"old after several":          {[]int64{20, 40, 30, 5}, 30},
		"decoded twice":              {[]int64{20, 40, 40, 5}, 20},
		"a producer's clock is fast": {[]int64{10, latest}, latest},
		"and was so before":          {[]int64{latest, 10}, latest},
		"future":                     {[]int64{10, 20, latest + 1}, 10},
		"future in front":            {[]int64{latest + 1, latest + 2, 10}, 10},
		"only future":                {[]int64{latest + 1}, wall},
		"eight are remembered":       {[]int64{90, 80, 1, 2, 3, 4, 5, 6, 7}, 80},
		"and no more":                {[]int64{90, 80, 1, 2, 3, 4, 5, 6, 7, 8}, 8},
	} {
		g := newRig(t, Config{})
		for _, timestamp := range c.timestamps {
			g.NoteTimestamp(1, timestamp)
		}
		g.take(7)
		equal(t, name, g.ArrivalTime(), c.want)
	}
}

func TestArrivalIsThatOfThePresentWork(t *testing.T) {
	g := newRig(t, Config{})
	g.NoteTimestamp(0, 10)
	g.NoteTimestamp(1, 20)
	equal(t, "before any record", g.ArrivalTime(), g.wall)
	g.take(7)
	g.Committed()
	g.NoteTimestamp(1, 30)
	g.timer()
	equal(t, "a timer", g.ArrivalTime(), 30)
	g.Rollback()
	equal(t, "after a rollback", g.ArrivalTime(), 20)
	g.now.Rec().Input = 0
	equal(t, "another input", g.ArrivalTime(), 10)
	g.now.BeginResult(5)
	equal(t, "the result of a call", g.ArrivalTime(), 5)
}
