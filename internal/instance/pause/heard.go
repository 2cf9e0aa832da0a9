package pause

import (
	"slices"
	"time"

	"github.com/kolkstreams/kolk/internal/engine/graph"
)

// Instances learn of a request at different moments. A task that does not know of a user's offsets
// lets its clocks follow any record. So no record overtakes a stopped input until all tasks that
// read from others have acknowledged the request: see engine.Stop.IsUnheard.

// hearWithin is how long records wait for that. A task of 0.5.0 acknowledges only at its offsets,
// and may need those records to come there.
const hearWithin = 30 * time.Second

// WantsHearing reports whether tasks are on their way to offsets that a user has named.
func (o *Order) WantsHearing() bool {
	return slices.ContainsFunc(o.Pauses, func(p Pause) bool {
		return p.Holder == Operator && len(p.At) > 0 && p.Stage == Approaching
	})
}

// MustHear reports whether the tasks of a sub-topology acknowledge such an order at once.
func MustHear(s *graph.Sub) bool { return slices.ContainsFunc(s.Inputs, (*graph.Input).HasUpstream) }

// IsUnheard reports whether records still wait for acknowledgements of an order that came at since.
func (a *Agent) IsUnheard(o *Order, since time.Time) bool {
	if !o.WantsHearing() || time.Since(since) >= hearWithin {
		return false
	}
	entries, _ := a.log.Entries()
	for _, s := range a.c.Resolved().Subs {
		if !MustHear(s) {
			continue
		}
		for partition := range a.c.Topics.Tasks(s) {
			if ack, ok := ackOf(entries, s.TaskID(partition)); !ok || ack.Epoch != o.Epoch {
				return true
			}
		}
	}
	return false
}
