//go:build scenarios

package engine_test

import (
	"testing"

	"github.com/kolkstreams/kolk/internal/engine"
)

func withOldEnds(r *rig) { r.env.HasOldEnds = true }

func TestRecordWaitsForAFreshEndOfTheSourcesThatItMeets(t *testing.T) {
	r := newRig(t, "a > window > !out, b > window", withOldEnds)
	r.take(100, 200)
	if w := r.Wait(r.now); w.Reason != engine.Unconfirmed || w.Input != 1 || !r.needs().Ends.IsUrgent {
		t.Fatalf("%+v, %+v", w, r.needs())
	}
	answer := r.ask()
	r.add(0, 300)
	if !answer() {
		t.Error("the answer is not new")
	}
	r.run()
	r.expect("one request covers the records before it", "!out 100, !out 200")
	r.ends[1] = -1
	r.pass(10)
	r.expect("without the leader", "")
	r.ends[1] = 1
	if r.pass(10); r.Wait(r.now).Reason != engine.Unfetched || r.needs().Ends.Exists() {
		t.Fatalf("with a record on the broker: %+v, %+v", r.Wait(r.now), r.needs())
	}
	r.add(1, 250)
	r.pass(1)
	r.expect("with that record", "!out 250, !out 300")
}

func TestRecordNeedsNoEndIfOrderDoesNotCount(t *testing.T) {
	for text, maxIdle := range map[string]int64{"a > !out, b > !out": 0, "a > window > !out, b > map": 0,
		"a > window > !out, b > window": -1} {
		r := newRig(t, text, withOldEnds, func(r *rig) { r.env.MaxIdle = maxIdle })
		r.take(100)
		r.expect(text, "!out 100")
	}
}

func TestEndIsConfirmedAfterMaxIdle(t *testing.T) {
	r := newRig(t, "a > window > !out, b > window", withOldEnds, func(r *rig) { r.env.MaxIdle = 1000 })
	r.take(100)
	r.ask()()
	r.ends[1] = 1 // a record comes during the wait, but is not fetched
	r.now += 1000
	r.run()
	r.expect("by the end from before the wait", "")
	r.pass(1)
	r.add(1, 50)
	r.run()
	r.expect("with that record", "!out 50")
}

// Producers need some time after an outage. MaxIdle is meant to cover that.
func TestOutageIsNoIdleTime(t *testing.T) {
	for _, text := range []string{"a > hold > !out, b > hold", "a > commit > hold > !out, b > hold"} {
		r := newRig(t, text, withOldEnds, func(r *rig) { r.env.MaxIdle = 50 })
		r.ends[1] = -1
		r.add(0, 100, 200)
		r.pass(230)
		r.ends[1] = 0
		r.pass(40)
		r.add(1, 110)
		r.pass(100)
		r.expect(text, "!out 100, !out 110")
	}
}
