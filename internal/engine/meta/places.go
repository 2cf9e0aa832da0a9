package meta

import "github.com/kolkstreams/kolk/internal/engine/order"

// Order has the marks of package order. Places are given by their times.
type Order struct {
	Place     Number // of the last record of the input
	NextPlace Number // of its next record, if that is known and later
	Least     Number // of the records of a sorted input that wait before the offset LeastEnd
	LeastEnd  Number
	Cut       Number // this and Peeked are only read: up to 0.7.0, a pause at offsets wrote them
	Peeked    Number
	Skew      Number // see order.Source
	SetsBack  Number // 1 if user code has given a record of an ordered task an earlier time
	Disorder  Number // the wall clock when the task last deviated from the order of the log
}

// IsOrdered reports whether a task of an ordered topology has committed the offset. Anchors, and
// repartition topics that are not sorted, do not tell.
func (m *Meta) IsOrdered() bool { return m.Marked().Order.Place.IsSet }

// ForgetPlaces is for an offset that other records follow than at its commit. A stale cursor would
// skip them, and a stale place would let the frontier pass them.
func (m *Meta) ForgetPlaces() {
	if m.Cursor != nil {
		m.Cursor = new(order.Cursor)
	}
	if m.IsOrdered() {
		o := &m.Marks.Order
		o.Place = Some(order.Beginning)
		o.NextPlace, o.Cut, o.Peeked = Number{}, Number{}, Number{}
		o.Least, o.LeastEnd = Number{}, Number{}
	}
}
