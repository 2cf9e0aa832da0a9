package reconcile

import (
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/drops"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/local"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/state"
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
func totalOf(l drops.Loss, since int64, of ...meta.Meta) (n int64) {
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
	for _, t := range lost {
		for _, l := range t.losses {
			if w.mayHaveLostOthers(committed[t.id], l) {
				w.doubtOrder(l.Node)
			}
			if !w.hasLostMore(committed[t.id], t, l) || !w.mayLag(l.Node) {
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

// hasLostMore reports whether a task of the application has more of a loss that timing decides.
func (f *facts) hasLostMore(committed []meta.Meta, than taskLosses, l drops.Loss) bool {
	parted := f.Copied.UnixMilli() - meta.ClockSkew // both versions have the drops before that
	return slices.Contains(timedLosses, processor.Reason(l.Reason)) &&
		totalOf(l, parted, committed...) > totalOf(l, 0, meta.Meta{Remarks: than.totals})
}

// mayHaveLostOthers reports whether a task of the application and the recomputation both have late
// records, and went by different orders. A total then hides drops behind records that it has taken.
func (w *witness) mayHaveLostOthers(committed []meta.Meta, l drops.Loss) bool {
	return l.Reason == string(processor.Late) && l.Lost > 0 && totalOf(l, 0, committed...) > 0 &&
		w.followsDeviation(w.upstream(l.Node))
}

// mayLag reports whether records of several origins meet at a node, and the log still has all that
// the application's totals count.
func (w *witness) mayLag(n *graph.Node) bool {
	up := w.upstream(n)
	for topic, in := range w.inputs {
		if up[in.Node] && w.missingOf(topic).IsCut {
			return false
		}
	}
	return w.isRacy(up) || joinsTable(n)
}

var ahead = drops.Loss{Reason: string(processor.Ahead)}

func hasDroppedAhead(at recompute.Position) bool {
	for _, c := range at {
		if totalOf(ahead, 0, c.Meta) > 0 {
			return true
		}
	}
	return false
}

// doubtAhead finds the tasks in which MaxAhead has dropped records whose time has come since.
func (v *view) doubtAhead(at recompute.Position) {
	committed, parted := v.byTask(at), v.Copied.UnixMilli()-meta.ClockSkew
	for _, t := range v.lost {
		if totalOf(ahead, parted, committed[t.id]...) <= t.totals.Lost[ahead.Reason].Records {
			continue
		}
		for _, in := range t.sub.Inputs {
			if in.Pattern == nil {
				v.raise(droppedAhead, in.Node, in.Name)
			}
		}
	}
}

// doubtUncountedAhead is for a task whose totals may be incomplete. The only other trace of a drop
// is that the recomputation has taken a later record than the application.
func (v *view) doubtUncountedAhead(t taskFacts, committed []meta.Meta) {
	isCounted := hasRemarks(committed) && hasTotals(committed)
	if v.Env.MaxAhead <= 0 || isCounted || v.isAhead() {
		return
	}
	for _, in := range t.inputs {
		own := v.after[local.Partition{Topic: in.Name, Number: t.partition}].Meta.PartitionTime
		if !in.IsInternal() && in.time > own {
			v.raise(droppedAhead, in.Node, in.Name)
		}
	}
}

// hasTotals reports whether the totals of a task go back to its first record, as far as its offsets
// tell. A restore begins them again, and 0.3.0 and Kafka Streams have none.
func hasTotals(committed []meta.Meta) bool {
	return !slices.ContainsFunc(committed, func(m meta.Meta) bool {
		return m.Predates || m.Foreign || m.RestoredAt() > 0
	})
}

// taskLoss names the losses of a task for one reason.
type taskLoss struct{ task, reason string }

// excessLosses returns the losses at some nodes that are more frequent in the recomputation than in
// the application, with the application's totals. Some of them did not happen.
func (v *view) excessLosses(at nodes) map[taskLoss]int64 {
	if v.isAhead() && v.hasMoved(at) { // the totals lack the last records
		return nil
	}
	excess, committed := make(map[taskLoss]int64), v.byTask(v.after)
	for _, t := range v.lost {
		for _, l := range t.losses {
			theirs := totalOf(l, 0, committed[t.id]...)
			isMore := l.Lost > 0 && totalOf(l, 0, meta.Meta{Remarks: t.totals}) > theirs
			if at[l.Node] && isMore && hasTotals(committed[t.id]) {
				excess[taskLoss{t.id, l.Reason}] = theirs
			}
		}
	}
	return excess
}

// keepsValues reports whether an early clock at a node cannot have changed the values of a target.
// That holds for fixed windows that have dropped no record, if no other state follows them.
func (v *view) keepsValues(n *graph.Node, t *target) bool {
	feedsState := t.upstream.has(func(m *graph.Node) bool {
		return m != n && v.upstream(m)[n] && !isFinal(m) && (keepsState(m) || m.Order != graph.AnyOrder)
	})
	return !feedsState && !t.isAsked && v.hasDroppedNoLate(n)
}

// hasDroppedNoLate reports whether a node has fixed windows, and the totals of its tasks show that
// no record has missed one in the application.
func (v *view) hasDroppedNoLate(n *graph.Node) bool {
	d := v.StoreOf(n)
	hasFixedWindows := d.IsLate != nil && d.Layout.Form == state.ByWindow && !d.Layout.IsByID && d.WindowEnds == nil
	if !hasFixedWindows || !v.is(withLog) || v.isAhead() {
		return false
	}
	isCounted, committed := false, v.byTask(v.after)
	for _, task := range v.lost {
		for _, l := range task.losses {
			if l.Node != n || l.Reason != string(processor.Late) {
				continue
			}
			if !hasTotals(committed[task.id]) || totalOf(l, 0, committed[task.id]...) > 0 {
				return false
			}
			isCounted = true
		}
	}
	return isCounted
}

// hasRemarks reports whether the offsets of a task have remarks. Long metadata leaves them all out.
func hasRemarks(committed []meta.Meta) bool {
	return slices.ContainsFunc(committed, func(m meta.Meta) bool { return len(m.Writes)+len(m.Lost) > 0 })
}

// hasLeftOutRemarks reports whether the offsets of a task may lack its totals of dropped records.
// A task that has taken no record has dropped none.
func hasLeftOutRemarks(committed []meta.Meta) bool {
	hasTakenRecords := slices.ContainsFunc(committed, func(m meta.Meta) bool { return m.PartitionTime >= 0 })
	// A task that only writes repartition topics has no remarks until it drops a record.
	hadRoom := hasTotals(committed) && !slices.ContainsFunc(committed, meta.Meta.IsLong)
	return hasTakenRecords && !hasRemarks(committed) && !hadRoom
}
