package engine

import "github.com/kolkstreams/kolk/internal/engine/meta"

// A replay must know whether the application has kept to the order of the log. This file looks for
// times in which it ran without Ordered.

// noteUnorderedPast is called with the committed offset of each input.
func (t *Task) noteUnorderedPast(input int, m *meta.Meta) {
	if t.hasPlaces(input) && m.PartitionTime >= 0 && !m.IsOrdered() {
		*t.order.disorderedAt = t.env.Wall()
	}
}

func (t *Task) hasPlaces(input int) bool {
	in := t.Sub.Inputs[input]
	return t.order != nil && (in.IsSorted || !in.IsInternal())
}

// isSwitched reports whether an offset is from before Ordered was added or removed. The task then
// commits at once. An idle partition would keep its cursor otherwise, which 0.4.0 refuses.
func (t *Task) isSwitched(input int, m *meta.Meta) bool {
	return t.hasPlaces(input) != m.IsOrdered() || t.Sub.Inputs[input].IsSorted != (m.Cursor != nil)
}
