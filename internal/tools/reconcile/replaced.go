package reconcile

import (
	"bytes"
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/tools/diff"
	"github.com/kolkstreams/kolk/internal/tools/recompute"
)

// A backfill cannot take a wrong event back. It sends the right one with the same key, and the same
// window or time. A reader that upserts then has only that.

// Replaced returns how many of the first events of such a group a correction has replaced.
// wanted is the number of right events. If there are several, no reader can tell which of them a
// correction stands for.
//
// A backfill never repeats the last value, so a repetition is a duplicate and replaces nothing:
// of 51, 101 and 101, only the 51 is replaced.
func Replaced[E any](wanted int, sent []E, value func(E) []byte) int {
	if wanted != 1 || len(sent) == 0 {
		return 0
	}
	n := len(sent) - 1
	for n > 0 && bytes.Equal(value(sent[n-1]), value(sent[n])) {
		n--
	}
	return n
}

// byBackfill is the reason for which replaced events are left out.
const byBackfill = "a backfill has replaced them"

// lastBackfill returns the latest time that a result can have which a backfill has corrected in a
// topic. It is zero if no store upstream was backfilled.
func (v *view) lastBackfill(t *target) time.Time {
	stamp := v.backfillStamp(t, v.after)
	if stamp == 0 {
		return time.Time{}
	}
	return time.UnixMilli(stamp + meta.ClockSkew)
}

// backfillStamp returns that of the last backfill upstream of a target; 0 if a position has none.
func (f *facts) backfillStamp(t *target, at recompute.Position) (stamp int64) {
	offsets := slices.Collect(maps.Values(at))
	for _, c := range offsets {
		stamp = max(stamp, c.Meta.RecomputedAt())
	}
	for n := range t.upstream {
		if n.WrittenStore != "" {
			stamp = max(stamp, meta.BackfillStamp(f.StoreOf(n), offsets))
		}
	}
	return stamp
}

// doubtBackfill is for the windows and events that were over at the start, and that a backfill has
// corrected since. The recomputation has their old rows, and does not send them again. Nor does it
// send an old row that the backfill has brought back to an output.
func (v *view) doubtBackfill(t *target) []doubt {
	isBackfilled := v.Start != nil && v.backfillStamp(t, v.after) > v.backfillStamp(t, v.atStart)
	mayHaveOldRows := t.store == nil && !t.HasEvents
	if !isBackfilled || !t.hasTimes() && !mayHaveOldRows || t.isByValue {
		return nil
	}
	reached := int64(-1)
	for p, c := range v.atStart {
		if t.upstream[v.inputs[p.Topic].Node] {
			reached = max(reached, c.Meta.PartitionTime, c.Meta.IdleTime())
		}
	}
	return []doubt{{kind: backfilledSinceStart, why: backfilledSinceStart.say(), concerns: func(r diff.Row) bool {
		wasOver := t.hasTimes() && cmp.Or(r.End, r.Start).UnixMilli() <= reached
		hadBegun := !t.hasTimes() || r.Start.UnixMilli() <= reached+1
		return mayHaveOldRows && hadBegun && r.Want == nil || wasOver && (t.store != nil || r.Want == nil)
	}}}
}

// dropReplaced takes the replaced events out of a group. row returns its time or its window.
func (t *tally) dropReplaced(g *group, row func() diff.Row) {
	if !t.HasEvents || t.isByValue || t.backfilled.IsZero() {
		return
	}
	n := Replaced(len(g.cells[want]), g.cells[got], func(c cell) []byte { return c.value })
	if n == 0 {
		return
	}
	// The events of a window may have several times, and a backfill replaces only those of one time.
	isRight := func(c cell) bool { return bytes.Equal(c.value, g.cells[want][0].value) }
	hasSeveralTimes := !t.isByTime && !t.HasOnePerKey
	if hasSeveralTimes && !isRight(g.cells[got][n]) && slices.ContainsFunc(g.cells[got], isRight) {
		return
	}
	// The application has sent a later result by itself, so two values for it are a fault.
	if r := row(); r.Start.After(t.backfilled) || r.End.After(t.backfilled) {
		return
	}
	g.cells[got] = slices.Delete(g.cells[got], 0, n)
	t.ignored[byBackfill] += int64(n)
}
