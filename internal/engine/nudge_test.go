//go:build scenarios

package engine_test

import (
	"testing"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/clocks"
)

func closeIdle(ms int64) func(*rig) { return func(r *rig) { r.env.CloseIdle = ms } }

func TestClockThatStandsStillIsNudgedToItsLastDueTime(t *testing.T) {
	r := newRig(t, behind)
	r.take(100, 110)
	r.watermark(135)
	r.pass(9999)
	r.expect("before 10 s", "")
	r.pass(1)
	r.expect("up to the watermark", "!out 100")
	r.upstream = 9000
	r.pass(1000)
	r.take(109, 115)
	r.expect("and no further than 140", "!out 110, late 109")
}

func TestHolderWithoutATopicIsNudgedOnlyForAClockBehindIt(t *testing.T) {
	for text, want := range map[string]string{
		"a > odd > hold > !out":                               "",
		"a > odd > hold > !out, hold > window":                "",
		"a > odd > hold > !out, hold > hold2":                 "!out 101",
		"s > hold2; a > odd > hold > !out, hold > @s":         "!out 101, @s 101",
		"s > hold2; a > odd > hold > regroup > @s, a > hold3": "@s 101",
	} {
		r := newRig(t, text)
		r.take(101, 500)
		r.pass(12_000)
		r.expect(text, want)
	}
}

// The clock goes on from the newest record, by the time for which the task has been idle.
func TestCloseIdleAddsTheIdleTime(t *testing.T) {
	for _, c := range []struct{ closeIdle, after int64 }{{5, 30}, {30, 30}, {500, 500}} {
		r := newRig(t, "a > hold > !out", closeIdle(c.closeIdle))
		if n := r.needs(); n.Ends.Exists() || n.IdleAt != engine.Never {
			t.Errorf("before the first record: %+v", n)
		}
		r.add(0, 500)
		r.pass(c.after - 1)
		r.expect("a millisecond early", "")
		r.commit()
		r.pass(1)
		r.expect("in time", "!out 500")
		if !r.HasUncommitted() || r.Clocks().View().NudgedTo() != 530 {
			t.Errorf("nudged to %d; to be committed: %v", r.Clocks().View().NudgedTo(), r.HasUncommitted())
		}
		r.commit()
		if r.pass(2000); r.HasUncommitted() || r.needs().Ends.Exists() {
			t.Error("the task goes on with nothing held")
		}
		r.take(499, 500)
		r.expect("afterwards", "late 499, !out 500")
	}
}

// The brokers may have been asked before the last record came. Their answer then moves no clock.
func TestIdleTimeCountsFromTheLastRecord(t *testing.T) {
	r := newRig(t, "a > hold > !out", closeIdle(10))
	r.add(0, 500)
	r.pass(0)
	r.now += 100
	answer := r.ask()
	r.take(510)
	answer()
	r.pass(19)
	r.expect("too early", "")
	r.pass(1)
	r.expect("20 ms after the record", "!out 500")
}

func TestTaskIsIdleOnlyIfAllItsSourcesAre(t *testing.T) {
	for name, end := range map[string]int64{"records to fetch": 1, "no leader": -1} {
		r := newRig(t, "a > hold > !out, b > hold", closeIdle(50))
		r.take(500)
		r.ends[1] = end
		r.pass(500)
		r.expect(name, "")
		r.ends[1] = 1
		r.Add(1, nil, 1, 1) // it was a control record
		r.pass(150)
		r.expect("at the end", "!out 500")
	}
}

// After a restart, the same records are late as before. An abort takes the nudge back.
func TestNudgeIsCommitted(t *testing.T) {
	r := newRig(t, "a > hold > !out", closeIdle(30))
	r.take(500)
	r.commit()
	r.pass(30)
	r.expect("when idle", "!out 500")
	r.must(r.Rollback())
	r.run()
	r.expectTime("after an abort", 500)
	r.pass(30)
	r.expect("again", "!out 500")
	if r.commit(); r.metaOf(0).PartitionTime != 500 || r.metaOf(0).IdleTime() != 530 {
		t.Errorf("committed: %+v", r.metaOf(0))
	}
	r.reopen()
	r.expectTime("after a restart", 530)
	r.take(499)
	r.expect("after a restart", "late 499")
}

func TestHoldsPutNudgesInOrder(t *testing.T) {
	r := newRig(t, "a > hold1 > map > hold2 > window > !out, a > hold3 > !aside", closeIdle(1))
	r.add(0, 1000, 1001, 1029)
	r.pass(100)
	r.expect("when idle", "!aside 1000, !aside 1001, !aside 1029, !out 1000, !out 1001, !out 1029")
}

func TestCloseIdleFiresTimers(t *testing.T) {
	for ms, want := range map[int64]string{0: "timer 50", 250: "timer 50, timer 300, timer 550"} {
		r := newRig(t, "a > timer", closeIdle(ms))
		r.add(0, 50)
		r.pass(700)
		r.expect("at most once in CloseIdle", want)
	}
}

// That holds also if the task has worked until late in the pause.
func TestTimeOfAPauseIsNoIdleTime(t *testing.T) {
	for _, times := range [][]int64{nil, {501}} {
		r := newRig(t, "a > hold > !out", closeIdle(100))
		r.add(0, 500)
		r.pass(0)
		r.StopAt(engine.Stop{Stage: engine.Resting})
		r.pass(1000)
		r.add(0, times...)
		r.pass(0)
		r.StopAt(engine.Stop{})
		r.pass(99)
		r.expect("too early", "")
		if r.pass(1); len(r.sent) != 1+len(times) {
			t.Errorf("100 ms after the pause: sent %q", r.sent)
		}
	}
}

func TestGoalNudgesAtOnceAndKeepsHolds(t *testing.T) {
	r := newRig(t, "a > hold1 > hold2 > !out")
	r.take(100, 120)
	pursue := func(first, second int64) {
		r.StopAt(engine.Stop{Stage: engine.Resting,
			Clocks: clocks.Goal{AtLeast: map[string]int64{"hold1:time": first, "hold2:time": second}}})
	}
	pursue(140, 500)
	r.pass(1)
	r.expect("while the first holds 120", "")
	pursue(150, 140)
	r.pass(1)
	r.expect("up to the goals", "!out 100")
}

// Else the next owner would not know whether it may go on from the clock.
func TestTaskCommitsOnceFromWhereIdleTimeCounts(t *testing.T) {
	r := newRig(t, "a > hold > !out", closeIdle(5))
	r.add(0, 500)
	r.pass(1)
	r.commit()
	if r.pass(10); !r.HasUncommitted() {
		t.Error("nothing to commit")
	}
	r.commit()
	if r.pass(10); r.HasUncommitted() {
		t.Error("the task commits again")
	}
	r.expect("so far", "")
}
