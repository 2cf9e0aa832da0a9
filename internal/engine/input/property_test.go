package input_test

import (
	"slices"
	"testing"

	"github.com/kolkstreams/kolk/internal/engine/input"
	"github.com/kolkstreams/kolk/internal/engine/order"
	"github.com/kolkstreams/kolk/internal/testing/tier"
)

// run is a world with the checks of each step.
type run struct {
	*world
	// isCutInFlight is set once a pause has had a limit within "r". Records before that limit go
	// ahead of earlier ones behind it, so only their number is checked from then on.
	isCutInFlight bool
}

func TestEachRecordComesOnceAndInOrder(t *testing.T) {
	for seed := range tier.Seeds(tier.Pick[uint64](200, 5000)) {
		r := &run{world: newWorld(t, seed)}
		for range 100 {
			r.move()
			if r.isLive {
				r.pass(r.rand.Int64N(2))
				r.keepUp()
			}
		}
		r.finish()
		r.setHalt(input.Halt{})
		r.finish()
		for i, l := range r.logs {
			if r.Next(i) != l.end() {
				r.fatalf("input %d commits the offset %d, and ends at %d", i, r.Next(i), l.end())
			}
		}
	}
}

// move does one random thing.
func (r *run) move() {
	switch n := r.rand.IntN(100); {
	case n < 25:
		r.fetch(r.rand.IntN(len(r.logs)), r.rand.Int64N(2), 1+r.rand.Int64N(8))
	case n < 35 && r.writers != nil:
		r.write(r.rand.IntN(2), 1+r.rand.IntN(5))
	case n < 50 && r.answer != nil:
		r.answer()
	case n < 50:
		r.ask()
	case n < 55:
		r.pass(r.rand.Int64N(50))
	case n < 63:
		r.commit()
	case n < 66:
		r.rollback()
	case n < 69:
		// Only ordering confirms the ends of all sources.
		r.start(r.config.HasOldEnds && r.graph.IsOrdered)
	case n < 71:
		r.pause()
	case n < 74:
		r.setHalt(input.Halt{})
	default:
		for range 1 + r.rand.IntN(3) {
			r.step()
		}
	}
}

// keepUp often does all that the task can. Random moves alone are too slow to overtake a producer.
func (r *run) keepUp() {
	if r.rand.IntN(3) > 0 {
		return
	}
	for partition, x := range r.writers {
		r.write(partition, r.rand.IntN(len(x.events)+1))
	}
	for i, l := range r.logs {
		if r.rand.IntN(3) > 0 {
			r.fetch(i, 0, l.end())
		}
	}
	r.step()
	r.ask()
	r.answer()
	r.pass(pick[int64](r.world, 0, 0, 0, 20)) // the answer grows old
	for r.step() {
	}
}

// pause gives some inputs a limit that they have not passed.
func (r *run) pause() {
	h := input.Halt{Limits: slices.Repeat([]int64{input.NoLimit}, len(r.logs))}
	for i, l := range r.logs {
		if r.rand.IntN(3) == 0 {
			h.Limits[i] = min(r.Next(i)+r.rand.Int64N(5), l.end())
			r.isCutInFlight = r.isCutInFlight || r.IsSorted(i)
		}
	}
	r.setHalt(h)
}

// step takes or drops one record, and reports whether there was one.
func (r *run) step() bool {
	r.prepare()
	next, w := r.Wait(r.now)
	i := r.Choose(r.now)
	if i < 0 || r.Head(i) == nil {
		r.checkWait(w)
		return false
	}
	if w.Reason != input.NoReason || next != i {
		r.fatalf("Choose returns input %d, but Wait %d and %+v", i, next, w)
	}
	if r.Undecoded(i) != nil {
		r.decode(i)
	}
	if !r.IsDecoded(i) {
		return true
	}
	e := r.eventOf(i, r.Head(i))
	r.checkTurn(e)
	if r.isLive && r.hasPlace(e) && e.place.Time >= 0 {
		// Tasks downstream take this time off their own waits.
		var stamper order.Stamper
		r.BeginResults(i, &stamper)
		if waited := int64(stamper.OfRecord().Waited); waited > r.now-epoch-e.place.Time {
			r.fatalf("%v has waited %d ms at %d, which is longer than it exists", e, waited, r.now)
		}
	}
	r.Take(i, -1)
	r.pop(e)
	return true
}

// checkWait is called if no record can be taken.
func (r *run) checkWait(w input.Wait) {
	switch {
	case w.Reason == input.NoReason || w.Until <= r.now:
		r.fatalf("no record can be taken, but Wait says %+v at %d", w, r.now)
	case r.config.IsReplay && r.HasRecords():
		r.fatalf("a replay waits for records that nobody may fetch: %+v", w)
	case w.Reason == input.MaxIdle && r.graph.IsOrdered && r.in(w.Input).Name == "loop":
		r.fatalf("a record waits MaxIdle for the topic of a cycle, as it would after each round trip")
	}
}

// checkTurn is called before an event is taken.
func (r *run) checkTurn(e *event) {
	if !r.IsSorted(e.input) {
		isLeft := func(x *event) bool { return x != nil && !x.isDone }
		if i := slices.IndexFunc(r.logs[e.input].events[:e.offset], isLeft); i >= 0 {
			r.fatalf("%v overtakes the offset %d of its partition", e, i)
		}
	}
	if !r.graph.IsOrdered || r.isCutInFlight || !r.hasPlace(e) {
		return
	}
	for _, earlier := range r.events[:slices.Index(r.events, e)] {
		isOutOfReplay := r.config.IsReplay && earlier.offset >= r.Position(earlier.input)
		if !earlier.isDone && r.hasPlace(earlier) && !r.isPastLimit(earlier) && !isOutOfReplay {
			r.fatalf("%v overtakes %v", e, earlier)
		}
	}
}

// hasPlace reports whether an event is part of the log. Those of a cycle come as they arrive.
func (r *run) hasPlace(e *event) bool { return !e.isDropped && r.in(e.input).Name != "loop" }

// finish gives the task all records, surveys and time that it may wait for. It must then be done
// with all records before the limits.
func (r *run) finish() {
	r.pass(100)
	for partition, x := range r.writers {
		r.write(partition, len(x.events))
	}
	// Each input that runs empty may cost one MaxIdle, and then a survey.
	for range 2 * (len(r.logs) + 1) {
		for i, l := range r.logs {
			r.fetch(i, 0, l.end())
		}
		r.ask()
		r.answer()
		for r.step() {
		}
		r.pass(50)
	}
	for _, e := range r.events {
		if !e.isDone && !r.isPastLimit(e) {
			_, w := r.Wait(r.now)
			r.fatalf("never taken: %v; Wait says %+v", e, w)
		}
	}
}
