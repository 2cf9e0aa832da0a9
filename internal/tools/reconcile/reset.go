package reconcile

import (
	"bytes"
	"slices"
)

// After a reset, an output has the results of two runs. Those of the earlier one are a side of
// their own in the ledger. They count only where the present run need not have sent them again:
// after the restore of a savepoint, and for a file.

// Repeated is the excuse for records that a reset may have left in an output.
var Repeated = earlierRun.say()

// beforeReset is the reason for which such records are left out.
const beforeReset = "they are from before the reset"

// match is group.match for a recomputation.
func (t *tally) match(v *view, g *group) (equal int64, rest []pair) {
	clear(t.decoded) // values may be large, and only a group has a bound on its memory
	if g.isEarlier && len(g.cells[want]) > 0 && !v.after.IsRestored() {
		g.cells[got] = g.cells[got][:0] // the present run had to send them again
	}
	equal, rest = g.match(t.store != nil, t.same)
	if n := int64(len(g.cells[earlier])); n > 0 && t.HasEvents {
		var found int64
		if len(rest) > 0 && v.after.IsRestored() {
			found, rest = g.standIn(rest, t.same)
		}
		if equal += found; n > found {
			t.ignored[beforeReset] += n - found
		}
	}
	return equal, rest
}

// standIn lets events from before the reset stand for missing ones, where others of their key and
// time have followed it. It returns how many do, and the pairs that are left.
func (g *group) standIn(rest []pair, same func(want, got []byte) bool) (equal int64, _ []pair) {
	slices.SortStableFunc(g.cells[earlier], byValue)
	rest = slices.DeleteFunc(rest, func(p pair) bool {
		if p.got.value != nil {
			return false
		}
		cells := g.cells[earlier]
		i, hasSameBytes := slices.BinarySearchFunc(cells, p.want, byValue)
		if !hasSameBytes {
			i = slices.IndexFunc(cells, func(c cell) bool { return same(p.want.value, c.value) })
		}
		if i >= 0 {
			g.cells[earlier], equal = slices.Delete(cells, i, i+1), equal+1
		}
		return i >= 0
	})
	return equal, rest
}

// hadBeforeReset reports whether the earlier run has left a value in a slot of the key. Equal
// values are not told apart by their slots.
func (g *group) hadBeforeReset(value []byte, same func(want, got []byte) bool) bool {
	return slices.ContainsFunc(g.cells[earlier], func(c cell) bool {
		return bytes.Equal(c.value, value) || same(c.value, value)
	})
}
