package reconcile

import (
	"slices"
	"time"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/text"
	"github.com/kolkstreams/kolk/internal/tools/diff"
	"github.com/kolkstreams/kolk/internal/tools/recompute"
)

// recompute.Reach says which results can still be recomputed. This file turns its limits into
// doubts. A backfill goes by the same limits, so the windows that it keeps are never "different".
// The causes that are not named here have finer or stricter doubts of their own.

// doubtLimits returns the doubts about the rows of a target whose history is gone.
func (v *view) doubtLimits(t *target) (own []doubt) {
	for _, l := range v.limitsOf(t.ends...) {
		var d doubt
		switch l.Kind {
		case recompute.Retention:
			d = doubt{kind: truncatedInput, why: truncatedInput.say(l.Topic)}
		case recompute.Restore:
			d = doubt{kind: restored, why: restored.say()}
		default:
			continue
		}
		from := t.completeFrom(l)
		for _, s := range l.Splits {
			own = append(own, doubt{kind: d.kind, why: d.why, concerns: v.mayBeSplit(t, s)})
		}
		isOfEvents := !t.hasWindows() && from != engine.Never
		if isOfEvents && l.Kind == recompute.Retention {
			d.endAtCut(from)
		} else {
			d.endAt(from)
		}
		own = append(own, d)
	}
	return own
}

// mayBeSplit returns the test for the rows of a target that follow from sessions whose keys have
// not paused since the cut.
func (v *view) mayBeSplit(t *target, s *recompute.Split) func(diff.Row) bool {
	store, unknown := v.catalog.Store(s.Node.WrittenStore)
	hasKeys := unknown == nil && v.keepsKeys(s.Node, t.upstream) && !v.endsInSlots(t.upstream)
	until, latest := make(map[string]int64), int64(-1)
	for key, end := range s.Until {
		latest = max(latest, end)
		if hasKeys {
			name, _ := store.Key.JSON([]byte(key))
			until[text.Plain(name)] = end
		}
	}
	return func(r diff.Row) bool {
		end, isBusy := until[text.Plain(r.Key)]
		if !hasKeys {
			end, isBusy = latest, true
		}
		return isBusy && r.Start.UnixMilli() <= end
	}
}

// withUnread extends the limits of compaction to all times if the topic has records beyond the
// span. Such a record may have replaced one of any time, and Reach sees only the span. A running
// application keeps up with the newest segment, which is never compacted.
func (v *view) withUnread(all recompute.Limits) recompute.Limits {
	if v.End == nil && v.isRunning {
		return all
	}
	for p, read := range v.Ranges {
		for i := range all {
			if l := &all[i]; l.Kind == recompute.Compaction && l.Topic == p.Topic && read.End < v.Ends[p] {
				l.Starts.From, l.Times.From = engine.Never, engine.Never
			}
		}
	}
	return all
}

// completeFrom returns the earliest time of a row that a limit does not concern.
func (t *target) completeFrom(l recompute.Limit) int64 {
	switch {
	case t.hasWindows():
		return l.Starts.From
	case t.HasEvents:
		return l.Times.From
	}
	return engine.Never
}

// uncompactedFrom returns the earliest time of a row that the compaction of a source cannot have
// changed. Without ordering there is none: a record may have met a row that was long replaced.
// Reach has no limit where the last value of each key is right, but events may still differ there.
func (v *view) uncompactedFrom(t *target, source *graph.Node) int64 {
	if l, ok := v.limitAt(recompute.Compaction, source, t.ends...); ok && v.isInOrder(t.upstream) && !t.isAsked {
		return t.completeFrom(l)
	}
	return engine.Never
}

// limitAt returns the limit of some nodes that has a cause at a source.
func (v *view) limitAt(k recompute.Kind, source *graph.Node, of ...*graph.Node) (recompute.Limit, bool) {
	for _, l := range v.limitsOf(of...) {
		if l.Kind == k && l.Node == source {
			return l, true
		}
	}
	return recompute.Limit{}, false
}

// endAt makes a doubt concern the rows that begin before a time.
func (d *doubt) endAt(from int64) {
	d.concerns = func(r diff.Row) bool { return from == engine.Never || r.Start.UnixMilli() < from }
	if from < time.Now().UnixMilli() { // a later one would select no result
		since := time.UnixMilli(from + 999).UTC() // the format cuts the ms off
		d.why += ", or --since " + since.Format(time.RFC3339)
	}
}

// usualDisorder is by how many ms a removed record may be newer than the first retained ones.
// Without a window, no grace bounds that.
const usualDisorder = 60_000

// endAtCut is endAt for events whose input retention has cut. Those that only the application has
// sent stay in doubt for longer.
func (d *doubt) endAtCut(from int64) {
	d.endAt(from + usualDisorder)
	isNearCut := d.concerns
	d.concerns = func(r diff.Row) bool { return r.Start.UnixMilli() < from || r.Want == nil && isNearCut(r) }
}

// lostRows returns the event time before which a join at a node, or upstream, may lack rows that
// the application had. hasLostRecords reports whether records of the streams are gone too.
func (v *view) lostRows(n *graph.Node) (before int64, hasLostRecords bool) {
	for _, l := range v.limitsOf(n) {
		if !slices.Contains([]recompute.Kind{recompute.Retention, recompute.Compaction}, l.Kind) {
			continue
		}
		if v.upstream(n).has(func(join *graph.Node) bool { return v.tableOf(join)[l.Node] }) {
			before = max(before, l.Times.From)
		}
		// The records of a table do not reach the join itself.
		hasLostRecords = hasLostRecords || slices.Contains(v.Upstream(nil, n), l.Node)
	}
	return before, hasLostRecords
}
