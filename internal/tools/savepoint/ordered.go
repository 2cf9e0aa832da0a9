package savepoint

import (
	"context"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/input"
	"github.com/kolkstreams/kolk/internal/engine/order"
)

// Unread returns the records of an internal topic that were not processed, as an input must get
// them. With ordering, the files also have records that the cursors of the offsets say are done.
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
			return input.SortUnread(cursors, read, emit)
		}
	}
	if to.IsSorted {
		return rows
	}
	return rows.Through(func(p int32, r *engine.Record, emit Emit) error {
		flags := r.RemoveStamp() // no cursor keeps 0.4.0 from these records, and it would pass the header on
		if to.SkipsOldRows && flags&order.OldRow != 0 {
			return Refuse("rows wait to be sorted in %s, and this build would put older ones over newer ones; "+
				"use the build of the savepoint, and deploy this one afterwards", t.Name)
		}
		return emit(p, r)
	})
}
