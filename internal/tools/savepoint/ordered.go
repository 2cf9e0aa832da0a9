package savepoint

import (
	"context"
	"slices"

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
		flags := r.TrimStamp()
		if to.SkipsOldRows && flags&order.OldRow != 0 {
			return Refuse("rows wait to be sorted in %s, and this build would put older ones over newer ones; "+
				"use the build of the savepoint, and deploy this one afterwards", t.Name)
		}
		return emit(p, r)
	})
}

// Unprocessed returns, by partition of an input, the offset from which the restored application
// processes every record. That is before Position.Offsets if the last records had only been copied
// to the sorting topic.
func (p *Plan) Unprocessed(ctx context.Context, in *Position) ([]int64, error) {
	from := slices.Clone(in.Offsets)
	i := slices.IndexFunc(p.Fills, func(f *Fill) bool { return f.Input != nil && f.Input.Input == in.Input.SortedBy })
	if i < 0 || p.Fills[i].Saved == nil || in.Input.IsMatch() || in.Input.Pattern != nil { // matches share that topic
		return from, nil
	}
	waiting := make(map[place]bool)
	err := p.Savepoint.Unread(p.Fills[i].Saved, in.Input.SortedBy)(ctx, func(_ int32, r *engine.Record) error {
		if origin, ok := originIn(r); ok {
			waiting[origin] = true
		}
		return nil
	})
	for partition := range int32(len(from)) {
		for p.KeepsOffsets(in, partition) && waiting[place{partition, from[partition] - 1}] {
			from[partition]--
		}
	}
	return from, err
}

// originIn returns where a record of a sorting topic is in the user's topic.
func originIn(r *engine.Record) (_ place, ok bool) {
	last := len(r.Headers) - 1
	if last < 0 || r.Headers[last].Key != order.Header {
		return place{}, false
	}
	s, ok := order.ParseStamp(r.Headers[last].Value)
	return place{s.Partition, s.Offset}, ok && s.Flags&order.Unsorted != 0
}
