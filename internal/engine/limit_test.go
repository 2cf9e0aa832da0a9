//go:build scenarios

package engine_test

import (
	"slices"
	"testing"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/meta"
)

// behind is a holder behind a topic that two tasks write.
const behind = "a > @r; r > hold > !out"

func (r *rig) expectTime(when string, want int64) {
	if r.t.Helper(); r.Clocks().StreamTime() != want {
		r.t.Fatalf("%s: stream time %d, want %d", when, r.Clocks().StreamTime(), want)
	}
}

func TestClockWaitsForTheWatermark(t *testing.T) {
	r := newRig(t, behind)
	r.take(500, 100, 300)
	r.expectTime("without a watermark", -1)
	r.ends[0]++
	r.watermark(340)
	r.expect("before the task has read up to the end of the survey", "")
	r.take(90)
	r.expect("after that", "!out 90, !out 100, !out 300")
	r.expectTime("after that", 340)
	r.watermark(9000)
	r.expect("with a watermark past all records", "")
	r.expectTime("with a watermark past all records", 500)
}

// After an abort, the clocks move again when the task receives the next watermark.
func TestAbortTakesTheClockBack(t *testing.T) {
	r := newRig(t, behind)
	r.take(100)
	r.commit()
	r.take(500)
	r.watermark(400)
	r.expect("before the abort", "!out 100")
	r.must(r.Rollback())
	r.take(500, 110)
	r.expect("after the abort", "")
	r.expectTime("after the abort", -1)
	r.watermark(450)
	r.expect("with the next watermark", "!out 100, !out 110")
}

// The next owner of a task goes on from its clocks, not from the largest event time received.
func TestClockSurvivesAMove(t *testing.T) {
	r := newRig(t, behind)
	r.take(500, 100)
	r.watermark(200)
	r.commit()
	if m := r.metaOf(0); m.PartitionTime != 500 || m.StreamTime() != 200 || m.LatestSent() != 500 {
		t.Errorf("committed: largest time %d, stream time %d, sent %d", m.PartitionTime, m.StreamTime(), m.LatestSent())
	}
	r.reopen()
	r.take(160, 190)
	r.expectTime("after a move", 200)
	r.watermark(600)
	r.expectTime("with the next watermark", 500)
	r.expect("in all", "!out 100, late 160, !out 190")
}

// A task that is far behind cannot keep all watermarks. It must keep enough for its clock to follow
// while it reads.
func TestBacklogKeepsSomeWatermarks(t *testing.T) {
	const backlog = 2000
	r := newRig(t, "a > @r; r > window")
	for i := range int64(backlog) {
		r.ends[0] = i + 1
		r.watermark(i)
	}
	r.add(0, slices.Repeat([]int64{9000}, backlog)...)
	var times []int64
	for r.step() {
		if times = append(times, r.Clocks().StreamTime()); r.Clocks().StreamTime() > r.Inputs().Next(0) {
			t.Fatalf("the clock is at %d after %d records", r.Clocks().StreamTime(), r.Inputs().Next(0))
		}
	}
	if n := len(slices.Compact(times)); n < 50 || r.Clocks().StreamTime() != backlog-1 {
		t.Errorf("the clock moved %d times, up to %d", n, r.Clocks().StreamTime())
	}
}

func TestHoldKeepsTheClockBehindIt(t *testing.T) {
	r := newRig(t, "a > odd > hold > window > !out, a > window")
	r.take(101, 200, 300)
	held, err := r.HeldClocks()
	if err != nil || len(held) != 1 || held[0].Node.Name != "window" || held[0].By.Holder.Name != "hold" ||
		held[0].Now != 101 || held[0].Received != 300 {
		t.Fatalf("held clocks: %+v, %v", held, err)
	}
	r.take(401)
	r.expect("when the holder goes on", "!out 101, !out 200, !out 300, !out 101, !out 401")
}

// The limits move before the next record. There may be none, or it may have to wait.
func TestLimitFollowsAHoldWithoutAnotherRecord(t *testing.T) {
	for name, more := range map[string][]int64{"no more records": nil, "one is dropped": {-1}, "one waits": {300}} {
		r := newRig(t, "a > odd > hold1 > hold2 > !out, a > hold2, b > map")
		r.add(0, append([]int64{101, 201}, more...)...)
		r.Add(1, []engine.Record{{Time: 250}}, 1, 2)
		r.run()
		r.expect(name, "!out 101, !out 101")
	}
}

// 0.3.0 has committed no marks here, and neither has 0.4.0 while it ran beside that release.
func TestLimitsApplyAtOnceAfterAnOffsetWithoutMarks(t *testing.T) {
	r := newRig(t, "a > odd > hold1 > hold2 > !out, a > hold2")
	r.take(301)
	r.commit()
	m := r.metaOf(0)
	m.Marks = nil
	r.committed[0].Metadata = m.Encode()
	r.reopen()
	r.take(400)
	r.commit()
	r.reopen()
	r.take(500, 601)
	r.expect("no record is late", "!out 301, !out 301, !out 400, !out 500")
}

// The store has a record of time 50, but a watermark held the task at 20. The windows in between
// were not sent, so they must neither count as sent nor expire.
func TestRebuiltClocksStopAtTheCommittedWatermark(t *testing.T) {
	r := newRig(t, "a > @r; r > window, b > window")
	r.Sub.Build = func(t *engine.Context) error {
		err := r.build(t)
		t.Clocks().TakeTimeFrom("window", t.Clocks().Time("window", ":time"), 2)
		return err
	}
	held := meta.Meta{PartitionTime: 5, Times: meta.Times{Stream: meta.Some(20)}}
	r.env.Committed = []meta.Committed{{Next: 9}, {Next: 1, Known: true, Meta: held}}
	task, err := engine.Open(r.Sub, 0, r.env)
	r.must(err)
	c := (*engine.Context)(task)
	expiry, sent := *r.stores["window"].env.Keep.Clock, c.Carried().OperatorClock("window")
	r.must(task.Restore(0, []byte("a"), []byte("1"), 50))
	task.Start(0, 9, 9, meta.Meta{PartitionTime: -1})
	task.Start(1, 1, 1, held)
	got := [...]int64{expiry, *c.Carried().OperatorClock("window:time"), *sent, *c.Carried().OperatorClock("window:received"), task.Clocks().StreamTime()}
	if want := [...]int64{20, 20, 18, 50, 20}; got != want {
		t.Errorf("expiry, clock, sent, received, stream time: got %v, want %v", got, want)
	}
}
