//go:build scenarios

package engine_test

import (
	"errors"
	"testing"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/clocks"
	"github.com/kolkstreams/kolk/internal/state"
)

func TestSurveyIsWantedWhileSomethingWaits(t *testing.T) {
	r := newRig(t, behind)
	check := func(when string, exists, isUrgent bool) {
		t.Helper()
		if n := r.needs(); n.Survey.Exists() != exists || n.Survey.IsUrgent != isUrgent || n.Ends.Exists() {
			t.Errorf("%s: %+v", when, n)
		}
	}
	check("before the first record", false, false)
	r.take(500)
	check("with a record that is held beyond the largest time", true, false)
	r.take(700)
	check("with a record that is due", true, true)
	r.ends[0]++
	r.watermark(700)
	check("with a watermark that only waits for its end", true, false)
	r.take(690)
	r.upstream = 800
	r.pass(11_000)
	check("with nothing held", false, false)
}

func TestTaskWhoseClocksAreAloneNeedsNoSurvey(t *testing.T) {
	r := newRig(t, "a > window > hold > !out")
	r.take(100)
	r.needs()
	if r.now += 3600_000; r.needs().Survey.Exists() || r.needs().Ends.Exists() {
		t.Errorf("%+v", r.needs())
	}
}

// A source at its end takes the newest time from before the request, as it may have records since.
func TestEndIsOnlyAsGoodAsItsMoment(t *testing.T) {
	r := newRig(t, "a > commit > hold > !out, b > hold")
	r.take(100, 200)
	if !r.needs().Ends.IsUrgent {
		t.Fatal("the task does not ask for the end of its other source")
	}
	answer := r.ask()
	r.take(300)
	answer()
	r.run()
	r.expect("with the end", "!out 100")
	r.ends[1] = -1
	r.pass(100)
	r.expect("without the leader", "")
	r.add(1, 190)
	r.pass(1)
	r.expect("with the leader", "!out 190, !out 200")
}

func TestSourceIsAtItsEndOnlyAfterMaxIdle(t *testing.T) {
	r := newRig(t, "a > commit > hold > !out, b > hold", func(r *rig) { r.env.MaxIdle = 50 })
	r.add(0, 100, 200)
	r.add(1, 110)
	r.pass(49)
	r.expect("before", "")
	r.pass(1)
	r.expect("after", "!out 100, !out 110")
}

func TestTaskFailsIfItsStoreBreaksWhileItLooksForNeeds(t *testing.T) {
	w := newWorld(t, 1, func(w *world) {
		w.env.CloseIdle = 1
		w.build = func(w *world, task *engine.Context) error {
			task.Clocks().AddItem(clocks.Item{Node: w.operator(), Time: task.Clocks().Time("operator", ""),
				Due: func() int64 { w.store.check(); return engine.Never }, Run: func(*engine.Rec) {}})
			return nil
		}
	})
	*w.context().Carried().OperatorClock("operator"), w.store.broken = 50, errBad
	_, err := w.Needs(w.wall)
	if _, isBroken := errors.AsType[state.Broken](err); !isBroken || !w.Failed() {
		t.Errorf("error %v, want that of the store", err)
	}
}
