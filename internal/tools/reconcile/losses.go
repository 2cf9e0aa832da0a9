package reconcile

import (
	"slices"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/tools/recompute"
	"github.com/kolkstreams/kolk/processor"
)

// Timestamps do not say when a record was written, nor when a global table had it. So the
// application may have dropped a record as late, or found no row for it, where no order of the
// recomputation does. The only trace is the totals in its offsets.

// timedLosses are the reasons for a loss that timing decides.
var timedLosses = []processor.Reason{
	processor.Late, processor.Expired, processor.Closed, processor.NoRow, processor.RowNewer,
}

// totalOf returns how many records a task has lost like this, by the remarks of its offsets. Drops
// count only if there was one since a time of the wall clock.
func totalOf(l engine.Loss, since int64, of ...meta.Meta) (n int64) {
	for _, m := range of {
		if lost := m.Lost[l.Reason]; !l.Forwarded && lost.Last >= since {
			n = max(n, lost.Records)
		} else if l.Forwarded && joinsTable(l.Node) {
			n = max(n, m.Unjoined)
		}
	}
	return n
}

// doubtLosses finds the tasks that had lost more records at a position than those of a
// recomputation that has come there. A total names no keys, so the doubt concerns all.
func (w *witness) doubtLosses(lost []taskLosses, at recompute.Position) {
	committed := w.byTask(at)
	parted := w.Copied.UnixMilli() - meta.ClockSkew // both versions have the drops before that
	for _, t := range lost {
		own := meta.Meta{Remarks: t.totals}
		for _, l := range t.losses {
			if !slices.Contains(timedLosses, processor.Reason(l.Reason)) ||
				totalOf(l, parted, committed[t.id]...) <= totalOf(l, 0, own) || !w.mayLag(l.Node) {
				continue
			}
			how := "dropped more records as " + l.Reason
			if l.Forwarded {
				how = "sent more records on without a row"
			}
			w.raise(moreLosses, l.Node, l.Node.Label(), how)
			w.raise(moreLossesInOne, l.Node, l.Node.Label(), how)
		}
	}
}

// mayLag reports whether records of several origins meet at a node, and the log still has all that
// the application's totals count.
func (w *witness) mayLag(n *graph.Node) bool {
	up := w.upstream(n)
	for p, gap := range w.gaps {
		if in := w.inputs[p.Topic]; in != nil && up[in.Node] && gap.IsTruncated {
			return false
		}
	}
	return w.isRacy(up) || joinsTable(n)
}
