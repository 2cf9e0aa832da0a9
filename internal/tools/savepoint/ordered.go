package savepoint

import (
	"context"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/engine/order"
)

// Unread returns the records of an internal topic that were not processed, as an input must get
// them. With Ordered, the files also have records that the cursors of the offsets say are done.
func (s *Savepoint) Unread(t *Topic, to *graph.Input) Rows {
	rows, cursors, wasSorted := s.Rows(t), make([]order.Cursor, t.Count()), false
	for p, c := range t.offsets() {
		if c.Meta.Cursor != nil {
			cursors[p], wasSorted = *c.Meta.Cursor, true
		}
	}
	if wasSorted {
		rows = func(ctx context.Context, emit Emit) error {
			read := func(p int32, add func(*engine.Record) error) error { return s.Read(ctx, t, p, add) }
			return engine.SortUnread(cursors, read, emit)
		}
	}
	if to.IsSorted {
		return rows
	}
	return rows.Through(func(p int32, r *engine.Record, emit Emit) error {
		r.RemoveStamp() // no cursor keeps 0.4.0 from these records, and it would pass the header on
		return emit(p, r)
	})
}

// movePlaces fits the marks of package order to the offset at which a partition goes on.
func (p *Plan) movePlaces(x *Position, partition int32, m *meta.Meta) {
	saved, next, from := x.Committed(partition), x.Offsets[partition], p.from(x, partition)
	isMirror := from != nil && from.IsSaved
	keepsOffsets, isNew := isMirror || p.isSame(x.Topic, x.Saved), x.origin(partition) != partition
	// A partition that continues a single old one keeps its place, so that the records of a key stay
	// in order.
	goesBack := keepsOffsets && !isNew && next < saved.Next
	if x.Input.IsInternal() || goesBack || x.Partitions%max(x.Was, 1) != 0 {
		m.ForgetPlaces()
	}
	switch loadEnd, loads := m.Marks.Time(meta.LoadMark); {
	case !loads:
	case keepsOffsets && !isNew:
		m.Marks.Share(meta.LoadMark, loadEnd)
	case !keepsOffsets && saved.Next < loadEnd: // the rest of the load is at unknown offsets
		m.Marks.Share(meta.LoadMark, p.ranges[x.Topic][partition].End)
	default:
		m.Marks.Share(meta.LoadMark, 0)
	}
	if x.Input.IsSorted {
		m.Cursor = new(order.Cursor)
	}
}
