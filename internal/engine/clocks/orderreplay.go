package clocks

import "github.com/kolkstreams/kolk/internal/engine/meta"

// A replay must know whether the application has kept to the order of the log. This file looks for
// times in which it went by another order than this build.

// noteOtherOrder is called with the committed offset of each input.
func (pl *places) noteOtherOrder(input int, m *meta.Meta) {
	wasUnordered, wasSorted := pl.hasPlaces(input) && !m.IsOrdered(), !pl.isOrdered && m.Sorting.IsSorted
	if m.PartitionTime >= 0 && (wasUnordered || wasSorted) {
		pl.noteDisorder()
	}
}

func (pl *places) hasPlaces(input int) bool {
	in := pl.sub.Inputs[input]
	return pl.isOrdered && (in.IsSorted || !in.IsInternal())
}

// isSwitched reports whether an offset is from before ordering was added or removed. The task then
// commits at once. An idle partition would keep its cursor otherwise, which 0.4.0 refuses.
func (pl *places) isSwitched(input int, m *meta.Meta) bool {
	return pl.hasPlaces(input) != m.IsOrdered() || pl.sub.Inputs[input].IsSorted != (m.Cursor != nil)
}
