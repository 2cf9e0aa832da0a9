package reconcile

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/tools/diff"
)

const expired = "they have expired"

// judge counts the rows of one id: as equal, as different, or with an excuse.
func (v *view) judge(t *tally, g *group) {
	if t.hasVersions() {
		t.history.enter(g)
		defer t.leaveVersion(g)
	}
	if g.isCut {
		t.leaveOut(tooManyEvents)
		return
	}
	t.dropReplaced(g, func() diff.Row { return t.row(g.id()) })
	equal, rest := t.match(v, g)
	if len(rest) > 0 && g.places[later] > 0 {
		var passed int64
		passed, rest = t.matchLater(g, rest)
		equal += passed
		if len(rest) > 0 && !t.showsEachValue {
			t.moved++
			return
		}
	}
	cells, twin := g.cells[got], -1
	if g.isScattered {
		twin = slices.IndexFunc(cells, func(c cell) bool { return c.partition() != cells[0].partition() })
	}
	if len(rest) == 0 && (twin < 0 || !v.hasOnePlace(t.target)) {
		t.Equal += equal
		return
	}
	row := t.row(g.id())
	if len(rest) == 0 { // the recomputation has repeated a producer's mistake
		t.countTwins(row, cells[0], cells[twin])
		return
	}
	t.Equal += equal
	for _, p := range rest {
		row.Want, row.Got = t.json(p.want.value), t.json(p.got.value)
		if t.store != nil {
			row.Partition = new(max(p.want.partition(), p.got.partition()))
		}
		excuse := t.excuse(row)
		switch {
		case (v.mayBeDeleted(t.target, row) || row.Want == nil && v.Start != nil) && v.hasExpired(t.target, row) &&
			(!t.hasVersions() || t.history.mayLack(row)):
			t.ignored[expired]++
			continue
		case row.Want == nil && g.isEarlier && t.HasEvents && !v.after.IsRestored():
			t.ignored[beforeReset]++
			continue
		case row.Want == nil && (g.isEarlier || t.HasSlots && g.hadBeforeReset(p.got.value, t.same)):
			excuse = stale.say()
		case row.Want == nil && t.otherRuns != "":
			excuse = t.otherRuns
		case row.Want == nil && !t.showsEachValue && v.mayBeMerged(t.target, row):
			t.moved++
			continue
		case row.Got == nil && v.incomplete[t.target] != "":
			excuse = v.incomplete[t.target]
		case t.otherWriters != "" && (row.Want == nil || g.places[got] > 0 && t.isShared && !t.HasEvents):
			excuse = t.otherWriters
		case t.store == nil && !t.HasEvents && g.isScattered:
			excuse = scattered.say()
		case t.HasSlots:
			row.Note = "a value in the slots of the key"
		case t.store != nil && (len(rest) > 1 || equal > 0):
			row.Note = "the key is in another partition too, or instead"
		case equal > 0 && row.Want == nil:
			row.Note = "another record has the same key and time"
			if v.Env.KeepsAborted {
				excuse = cmp.Or(excuse, repeated.say())
			} else if v.wasResent {
				excuse = cmp.Or(excuse, resent.say())
			}
		case row.Element != nil:
			row.Note = "element " + string(row.Element)
		}
		t.count(row, excuse)
	}
}

// countTwins counts a key that is in two partitions as different.
func (t *tally) countTwins(row diff.Row, a, b cell) {
	row.Partition, row.Got = new(a.partition()), t.json(a.value)
	row.Note = fmt.Sprintf("partition %d has this key too, with %s: the input has it in both", b.partition(),
		t.json(b.value))
	t.count(row, "")
}

// hasOnePlace reports whether each key of a target belongs into one partition.
func (f *facts) hasOnePlace(t *target) bool {
	return t.store != nil && t.store.Decl.KeyPartitioner != nil && !t.upstream.has(func(n *graph.Node) bool {
		return n.IsProcessor || f.Input[n] != nil && f.Input[n].HasPartitioner
	})
}

// mayBeDeleted reports whether the last record of a row may have left the log unread.
func (v *view) mayBeDeleted(t *target, row diff.Row) bool {
	return row.Got == nil || slices.Contains(v.overtaken, t)
}

// hasExpired reports whether a window or a version is older than the changelog must keep it.
func (v *view) hasExpired(t *target, row diff.Row) bool {
	if t.store == nil || !t.hasWindows() && !t.isByTime {
		return false
	}
	d := t.store.Decl
	_, latest := v.after.Clocks(d, row.Partition)
	if t.isByTime {
		return row.Start.UnixMilli() <= latest-d.Retention
	}
	return d.Layout.Form.ExpiresBy(row.Start.UnixMilli(), row.End.UnixMilli()) <= latest-d.Retention
}

// hasMoved reports whether some nodes may have taken records while the application was read.
// nil stands for all nodes.
func (v *view) hasMoved(up nodes) bool {
	for p, c := range v.before {
		in := v.inputs[p.Topic]
		if (up == nil || up[in.Node]) &&
			!in.IsInternal() && (c.Next != v.after[p].Next || v.Ranges[p].End > max(c.Next, 0)) {
			return true
		}
	}
	return false
}

// mayBeMerged reports whether a row may be a session that exists for a moment, and only in some
// orders of the records that were on their way.
func (v *view) mayBeMerged(t *target, row diff.Row) bool {
	return !t.HasEvents && v.hasMoved(nil) && t.upstream.has(func(n *graph.Node) bool {
		d := v.StoreOf(n)
		earliest, _ := v.before.Clocks(d, nil)
		return d.Layout.Form == state.BySession && row.End.UnixMilli() >= earliest-n.Grace
	})
}

// doubtCoverage finds the reasons why even equal rows prove nothing. isBehind says that unread
// input would change rows of the period.
func (w *witness) doubtCoverage(t *tally, isBehind bool) {
	if isBehind || t.upstream.has(func(n *graph.Node) bool { return w.unread[n] }) {
		remedy := "let it run"
		if w.End != nil {
			remedy = "give --end a later savepoint"
		}
		t.leaveOut(unreadPeriod, remedy)
	}
	if why := w.splitBefore(t.target); why != "" {
		t.Doubt("%s", why)
	}
}

// addReports adds the verdict on each target.
func (f *facts) addReports(out *Result, tallies []*tally) {
	for _, t := range f.leftOut {
		if t.isGap {
			out.Reports = append(out.Reports, diff.Report{Name: t.name, Want: "recomputed", Got: "application",
				Doubts: []string{unfitTarget.say(t.unfit)}})
		} else {
			out.LeftOut = append(out.LeftOut, t.name+": "+t.unfit)
		}
	}
	for i, t := range tallies {
		if t.compaction != "" {
			continue
		}
		if i+1 < len(tallies) && tallies[i+1].compaction != "" && tallies[i+1].Verdict() > t.Verdict() {
			t = tallies[i+1]
		}
		if t.isEmpty() && len(f.Stores)+len(f.Topics) == 0 {
			out.LeftOut = append(out.LeftOut, t.name+": it has no rows to compare")
			continue
		}
		f.addHints(t)
		isRepairable := t.Missing+t.Different > 0 || t.Extra > 0 && !tallies[i].HasEvents
		switch {
		case !isRepairable || !tallies[i].HasEvents:
		case t.HasEvents:
			out.WrongEvents = append(out.WrongEvents, t.log)
		default:
			out.WrongRows = append(out.WrongRows, t.log)
		}
		lacksHistory := func(d doubt) bool { return d.kind == truncatedInput || d.kind == restored }
		out.IsRepairable = out.IsRepairable || isRepairable
		out.LacksHistory = out.LacksHistory || slices.ContainsFunc(t.doubts, lacksHistory)
		out.Reports = append(out.Reports, t.report())
	}
}

// addHints names the causes of wrong results that leave no trace in the log.
func (f *facts) addHints(t *tally) {
	if t.Verdict() != diff.Different {
		return
	}
	for _, n := range f.Nodes {
		if t.upstream[n] && callsOut(n) {
			t.Notes = append(t.Notes, fmt.Sprintf("%q has asked its service again; if the answers have changed, "+
				"the application may have been right", n.Label()))
		}
	}
	if !f.graph.IsOrdered && f.isRacy(t.upstream) && t.hasTimes() {
		t.Notes = append(t.Notes, "if a producer was slow, the application may have dropped records as late; "+
			"its totals do not always show that")
	}
}
