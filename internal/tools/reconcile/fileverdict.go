package reconcile

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/text"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/tools/diff"
)

// judge returns the function that counts the rows of one id.
func (f *fileJob) judge(v *view, t *tally, isBehind bool) func(*group) error {
	isClosed, hasFinals := f.closed(v), f.t.upstream.has(isFinal)
	return func(g *group) error {
		at := int64(binary.BigEndian.Uint64(g.id()))
		if f.clock != nil { // else the group has events of any time
			t.dropReplaced(g, func() diff.Row { return diff.Row{Start: text.Time(at)} })
		}
		equal, rest := g.match(false, f.same)
		t.Equal += equal
		if f.t.HasEvents {
			var found int64
			found, rest = g.standIn(rest, f.same)
			t.Equal += found
		}
		for _, p := range rest {
			row := diff.Row{Key: f.ids.show(g.id()[8:]), Want: f.values.show(p.want.value), Got: f.values.show(p.got.value)}
			if f.clock != nil {
				row.Start = text.Time(at)
			}
			if row.Want != nil {
				row.Note = fmt.Sprint("line ", p.want.place)
			}
			switch isAbsent := row.Got == nil; {
			case at < f.first && f.Since.IsZero() || at > f.last && f.Until.IsZero():
				t.ignored["they are earlier or later than all rows of the file; give --since and --until to compare them"]++
			case row.Want == nil && g.isEarlier && f.t.HasEvents && (len(rest) > 1 || equal > 0):
				t.ignored[beforeReset]++
			case isAbsent && len(f.values) > 0 && isNull(string(p.want.value)):
				t.ignored["the file has only NULL for them, and the application no row"]++
			case isClosed != nil && !isClosed(at, p.want.value, p.got.value) &&
				(hasFinals && isAbsent || !hasFinals && isBehind):
				if f.Until.IsZero() && row.Want == nil {
					t.ignored["their windows are still open in some task, and the file lacks them"]++
				} else {
					t.count(row, openWindows.say())
				}
			case isClosed == nil && isBehind:
				t.count(row, notAtRest.say())
			case isClosed == nil && hasFinals && isAbsent:
				t.count(row, absentFinals.say())
			default:
				t.count(row, cmp.Or(f.excuse(v, g, row), t.excuse(row)))
			}
		}
		return nil
	}
}

// doubtColumns finds the differences that may come from a wrong reading of the file.
func (f *fileJob) doubtColumns(t *tally) {
	switch {
	case t.Verdict() == diff.Different && f.sheet.AssumedUTC:
		t.Distrust(noZone.say())
	case t.Equal+t.Different == 0 && t.Missing > 0 && t.Extra > 0:
		t.Distrust(noCommonRow.say())
	}
}

// closed returns a function that tells whether all tasks have closed the window of a row, given its
// start and its cells on both sides. It returns nil for rows without windows, and for sessions
// without a column for their ends.
func (f *fileJob) closed(v *view) func(start int64, sides ...[]byte) bool {
	column := slices.IndexFunc(f.values, func(x *field) bool { return x.path == "end" })
	i := slices.IndexFunc(f.Nodes, func(n *graph.Node) bool {
		d := f.StoreOf(n)
		return f.t.upstream[n] && (d.Ends != nil || d.Layout.Form == state.BySession && column >= 0) &&
			!d.Layout.IsByID && !n.IsProcessor
	})
	if i < 0 || f.clock == nil {
		return nil
	}
	d, grace := f.StoreOf(f.Nodes[i]), int64(0)
	for _, n := range f.Writers[d.Name] {
		grace = max(grace, n.Grace)
	}
	earliest, _ := v.before.Clocks(d, nil)
	return func(start int64, sides ...[]byte) bool {
		if d.WindowEnds != nil {
			return d.WindowEnds(max(start, 0))+grace < earliest
		}
		if d.Ends != nil {
			return d.Ends(max(start, 0))+grace < earliest
		}
		return !slices.ContainsFunc(sides, func(cells []byte) bool {
			var end time.Time
			return cells != nil && end.UnmarshalJSON([]byte(strings.Split(string(cells), "\n")[column])) == nil &&
				end.UnixMilli()+grace >= earliest
		})
	}
}

var totalRow = regexp.MustCompile(`(?i)^"(grand |sub)?(totals?|sum|summe|gesamt|all):?"$|^null$`)

func (f *fileJob) excuse(v *view, g *group, row diff.Row) string {
	row.End = row.Start
	switch {
	case len(g.cells[want]) > 1 && (!f.t.HasEvents || f.t.hasWindows()):
		return duplicateLines.say()
	case f.t.store == nil && !f.t.HasEvents && g.places[got] > 1 && !f.t.hasSessions: // sessions share their starts
		return scattered.say()
	case row.Want == nil && g.isEarlier:
		return stale.say()
	case row.Want == nil:
		return f.t.otherRuns
	case !v.mayBeDeleted(f.t, row):
		return ""
	case totalRow.Match(row.Key):
		return totalLine.say()
	case v.hasExpired(f.t, row):
		return expiredWindows.say()
	}
	return v.incomplete[f.t]
}
