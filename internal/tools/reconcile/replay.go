package reconcile

import (
	"maps"
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/local"
	"github.com/kolkstreams/kolk/internal/tools/recompute"
)

// isAhead reports whether the application's rows may have records that it has not committed.
func (j *job) isAhead(v *view) bool { return j.Env.KeepsAborted && v.isRunning }

// findRanges sets what a recomputation reads.
func (j *job) findRanges(v *view) (err error) {
	j.findOrdered(v)
	for _, p := range slices.SortedFunc(maps.Keys(v.before), byName) {
		start, end := j.source.StartOf(p), v.before[p].Next
		if j.Start != nil && !j.inputs[p.Topic].IsInternal() && start > max(0, end) {
			return misuse("the start is later than the end: %s is at offset %d there, and at %d at the end", p, start, end)
		}
	}
	v.Span, err = j.source.Span(v.after, j.isAhead(v))
	return err
}

// lastGoal returns the goal at which all is recomputed that the application's rows can have.
func (j *job) lastGoal(v *view) local.Goal {
	g := j.source.Goal(v.after)
	for p, r := range v.Ranges {
		g.Offsets[p] = r.End
	}
	if j.isAhead(v) {
		g.Clocks = nil
	}
	return g
}

// replay opens a recomputation, and calls run. w may be nil.
func (j *job) replay(v *view, o local.Order, h local.Hooks, w *witness, run func(*recompute.Run) error) error {
	pass := recompute.Pass{Span: v.Span, Order: o, Hooks: h}
	if w != nil {
		pass.Fetched = w.fetched
	}
	return j.source.Replay(pass, run)
}
