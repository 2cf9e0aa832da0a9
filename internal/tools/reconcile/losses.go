package reconcile

import (
	"slices"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/local"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/processor"
)

// Timestamps do not say when a record was written, nor when a global table had it. So the
// application may have dropped a record as late, or found no row for it, where no order of the
// recomputation does. The only trace is the totals in its offsets.

// tooLate and tooEarly are the reasons for a loss that timing decides.
var (
	tooLate  = []processor.Reason{processor.Late, processor.Expired, processor.Closed}
	tooEarly = []processor.Reason{processor.NoRow, processor.RowNewer}
)

// totalOf returns how many records a task has lost like this, by the remarks of its offsets.
func totalOf(l engine.Loss, of ...meta.Meta) (n int64) {
	for _, m := range of {
		if !l.Forwarded {
			n = max(n, m.Lost[l.Reason].Records)
		} else if joinsTable(l.Node) {
			n = max(n, m.Unjoined)
		}
	}
	return n
}

// doubtLosses finds the tasks that had lost more records at a position than those of a
// recomputation that has come there.
func (w *witness) doubtLosses(r *local.Replay, at position) {
	committed := w.goal(at).Clocks
	for t := range r.Tasks {
		own := meta.Meta{Remarks: t.Remarks()}
		for _, l := range t.Losses() {
			isLate := slices.Contains(tooLate, processor.Reason(l.Reason))
			if !isLate && !slices.Contains(tooEarly, processor.Reason(l.Reason)) ||
				totalOf(l, committed[t.ID]...) <= totalOf(l, own) || !w.mayLag(l.Node) {
				continue
			}
			if isLate && !joinsTable(l.Node) && w.gained(at, t.Sub, l) <= w.mayBeLate[t.Sub] {
				continue // witness.sent has the keys
			}
			how := "dropped more records as " + l.Reason
			if l.Forwarded {
				how = "sent more records on without a row"
			}
			w.v.doubts.add(l.Node, "in the tasks of %q, the application has %s than the recomputation; "+
				"a producer or a global table may have lagged; %s", l.Node.Name, how, useSavepoint)
		}
	}
}

// mayLag reports whether records of several origins meet at a node, and the log still has all that
// the application's totals count.
func (w *witness) mayLag(n *graph.Node) bool {
	up := w.upstream(n)
	for p, r := range w.v.ranges {
		if in := w.inputs[p.Topic]; in != nil && up[in.Node] && r.From > w.startOf(p) {
			return false
		}
	}
	return w.isRacy(up) || joinsTable(n)
}

// gained returns by how much a total has grown since the start, in all tasks of a sub-topology.
func (w *witness) gained(at position, sub *graph.Sub, l engine.Loss) (n int64) {
	for p, c := range at {
		if w.Sub[w.inputs[p.Topic].Node] == sub {
			n += totalOf(l, c.Meta) - totalOf(l, w.saved(w.Start, p.Topic).Committed(p.Number).Meta)
		}
	}
	return n
}
