package meta

import "github.com/kolkstreams/kolk/internal/engine/order"

// IsOrdered reports whether a task of an Ordered topology has committed the offset. Anchors, and
// repartition topics that are not sorted, do not tell.
func (m *Meta) IsOrdered() bool {
	_, is := m.Marks.Time(PlaceMark)
	return is
}

// ForgetPlaces is for an offset that other records follow than at its commit. A stale cursor would
// skip them, and a stale place would let the frontier pass them.
func (m *Meta) ForgetPlaces() {
	if m.Cursor != nil {
		m.Cursor = new(order.Cursor)
	}
	if m.IsOrdered() {
		m.Marks.Set(PlaceMark, order.Beginning)
		m.Marks.forgetNext()
	}
}

// forgetNext removes what the marks say of the records after the offset.
func (m *Marks) forgetNext() {
	for _, name := range []string{NextPlaceMark, CutMark, PeekedMark} {
		delete(m.Times, NameHash(name))
	}
}
