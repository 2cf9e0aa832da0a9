package engine_test

import (
	"slices"
	"testing"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/meta"
)

// behind returns a world like holding, whose stream time goes no further than the watermark.
func behind(t *testing.T, wait int64) *world {
	w, _ := holding(t, 1, wait, 0, func(w *world) { w.env.Watermarks = true })
	return w
}

// step processes one record, or moves the clocks one step.
func (w *world) step() bool {
	w.t.Helper()
	did, err := w.Process(w.wall)
	if err != nil {
		w.t.Fatal(err)
	}
	return did
}

func TestClockWaitsForTheWatermark(t *testing.T) {
	w := behind(t, 10)
	w.add(0, 0, "k=v@500", "k=v@100", "k=v@300")
	w.run()
	if w.StreamTime() != -1 || len(w.sent) > 0 {
		t.Errorf("without a watermark: stream time %d, sent %q", w.StreamTime(), w.sent)
	}
	w.AddWatermark(engine.Watermark{At: 320, Ends: []int64{4}})
	w.run()
	if w.StreamTime() != -1 || len(w.sent) > 0 {
		t.Errorf("before the task has read up to its end: stream time %d, sent %q", w.StreamTime(), w.sent)
	}
	w.add(0, 3, "k=v@90")
	w.run()
	if w.StreamTime() != 320 {
		t.Errorf("stream time %d, want 320", w.StreamTime())
	}
	equal(t, "sent", w.took(), []string{"out/0 =90@100", "out/0 =100@110", "out/0 =300@310"})
}

// The results of many hours of windows fit neither into memory nor into one transaction. So a
// commit must be possible after each time at which something is due.
func TestClockMovesInSteps(t *testing.T) {
	w := behind(t, 10)
	w.add(0, 0, "k=v@500", "k=v@100", "k=v@300")
	w.run()
	w.AddWatermark(engine.Watermark{At: 1000, Ends: []int64{3}})
	for _, want := range []string{"out/0 =100@110", "out/0 =300@310"} {
		if !w.isDue() || !w.step() {
			t.Fatalf("the clocks stand still before %s", want)
		}
		equal(t, "sent", w.took(), []string{want})
		w.commit()
	}
	w.run()
	if w.StreamTime() != 500 || len(w.sent) > 0 || w.isDue() {
		t.Errorf("stream time %d, sent %q, advancing %v: a clock is never later than the largest time received",
			w.StreamTime(), w.sent, w.isDue())
	}
}

// After an abort, the clocks move again when the task receives the next watermark.
func TestAbortTakesTheClockBack(t *testing.T) {
	w := behind(t, 10)
	w.add(0, 0, "k=v@100")
	w.run()
	w.commit()
	w.add(0, 1, "k=v@500")
	w.AddWatermark(engine.Watermark{At: 400, Ends: []int64{1}})
	w.run()
	if w.StreamTime() != 400 {
		t.Fatalf("stream time %d, want 400", w.StreamTime())
	}
	if err := w.Rollback(); err != nil {
		t.Fatal(err)
	}
	if w.StreamTime() != -1 || w.isDue() {
		t.Errorf("stream time %d after an abort, advancing %v", w.StreamTime(), w.isDue())
	}
	w.add(0, 1, "k=v@500")
	w.AddWatermark(engine.Watermark{At: 450, Ends: []int64{2}})
	w.run()
	if w.StreamTime() != 450 {
		t.Errorf("stream time %d, want 450", w.StreamTime())
	}
}

// The next owner of a task goes on from its stream time, not from the largest event time received.
func TestClockSurvivesAMove(t *testing.T) {
	w := behind(t, 10)
	w.add(0, 0, "k=v@500", "k=v@100")
	w.AddWatermark(engine.Watermark{At: 200, Ends: []int64{2}})
	w.run()
	m, err := meta.DecodeMeta(w.Offsets()[0].Metadata)
	if err != nil {
		t.Fatal(err)
	}
	if m.PartitionTime != 500 || m.StreamTime() != 200 || m.LatestSent() != 500 {
		t.Errorf("committed: largest time %d, stream time %d, sent %d", m.PartitionTime, m.StreamTime(), m.LatestSent())
	}
	next := behind(t, 10)
	next.Start(0, 2, 2, m)
	if next.StreamTime() != 200 {
		t.Errorf("stream time %d after a move, want 200", next.StreamTime())
	}
	next.AddWatermark(engine.Watermark{At: 600, Ends: []int64{2}})
	next.run()
	if next.StreamTime() != 500 {
		t.Errorf("stream time %d, want 500", next.StreamTime())
	}
}

// A task that is far behind cannot keep all watermarks. It must keep enough for its clock to follow
// while it reads.
func TestBacklogKeepsSomeWatermarks(t *testing.T) {
	const backlog = 5000
	w := behind(t, 10)
	for i := range int64(backlog) {
		w.AddWatermark(engine.Watermark{At: i, Ends: []int64{i + 1}})
	}
	var texts []string
	for range backlog {
		texts = append(texts, "k=v@9000")
	}
	w.add(0, 0, texts...)
	var times []int64
	for w.step() {
		if at := w.StreamTime(); at > w.Next(0) {
			t.Fatalf("the clock is at %d after %d records", at, w.Next(0))
		}
		times = append(times, w.StreamTime())
	}
	if n := len(slices.Compact(times)); n < 50 || w.StreamTime() != backlog-1 {
		t.Errorf("the clock moved %d times, up to %d", n, w.StreamTime())
	}
}

func TestWatermarkIsWantedWhileSomethingWaits(t *testing.T) {
	w := behind(t, 100)
	check := func(when string, wantNeeds, wantWaits bool) {
		t.Helper()
		needs, waits, err := w.NeedsWatermark()
		if needs != wantNeeds || waits != wantWaits || err != nil {
			t.Errorf("%s: needs %v, waits %v, %v", when, needs, waits, err)
		}
	}
	check("before the first record", false, false)
	w.add(0, 0, "k=v@500")
	w.run()
	check("with a record that is held back beyond the largest time", true, false)
	w.add(0, 1, "k=v@700")
	w.run()
	check("with a record that is due", true, true)
	w.AddWatermark(engine.Watermark{At: 700, Ends: []int64{2}})
	w.run()
	check("with the clock at the largest time", false, false)
}

// Before the first record there is no stream time, so timers do not begin in 1970. After a record
// with a wrong event time, they are not called for each minute up to the present.
func TestTimersMakeUpForYearsInFewCalls(t *testing.T) {
	const today = 1_780_000_000_000
	for name, x := range map[string]struct {
		first       string
		least, most int
	}{"the first record": {"k=v@1780000000000", 1, 1}, "a record of 1970": {"k=v@0", 10, 2000}} {
		t.Run(name, func(t *testing.T) {
			var calls []int64
			w := newWorld(t, 1, func(w *world) {
				w.env.Watermarks = true
				w.build = func(w *world, task *engine.Context) error {
					_, err := task.Every(60_000, engine.PeriodicTimers, w.operator(),
						func(now int64) error { calls = append(calls, now); return nil })
					return err
				}
			})
			w.add(0, 0, x.first)
			if x.first == "k=v@0" {
				w.AddWatermark(engine.Watermark{At: 0, Ends: []int64{1}})
			}
			w.run()
			w.add(0, 1, "k=v@1780000000000")
			w.AddWatermark(engine.Watermark{At: today, Ends: []int64{2}})
			w.run()
			if n := len(calls); n < x.least || n > x.most || calls[n-1] < today-60_000 || w.StreamTime() != today {
				t.Errorf("%d calls, stream time %d", n, w.StreamTime())
			}
		})
	}
}

func TestNothingWasSentBeforeTheFirstRecord(t *testing.T) {
	m := meta.Meta{PartitionTime: -1}
	if at := m.LatestSent(); at != -1 {
		t.Errorf("the latest time sent is %d, want -1", at)
	}
}
