package places

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/kolkstreams/kolk/changelog"
	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/input"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/engine/order"
)

// FirstInFlight returns the time of the earliest place that a task has yet to take from a partition
// of a repartition topic, or engine.Never. It reads all records after the committed offset, because
// those of several writers are not sorted.
func FirstInFlight(ctx context.Context, c *cluster.Cluster, r changelog.Range, at meta.Committed) (int64, error) {
	first := int64(engine.Never)
	r.From = max(r.From, at.Next)
	if r.From >= r.End {
		return first, nil
	}
	err := c.Read(ctx, r, func(record changelog.Record) error {
		if at := PlaceOf(recordOf(record)); at > order.Beginning {
			first = min(first, at)
		}
		return nil
	})
	if errors.Is(err, changelog.ErrTruncated) { // the application has gone on, and has purged them
		return min(first, at.Meta.Marked().Order.Place.Or(order.Beginning)), nil
	}
	return first, err
}

// FirstWaiting is FirstInFlight for a task at rest. It leaves out the records that are done, and
// gives order.Beginning for one without a place.
func FirstWaiting(ctx context.Context, c *cluster.Cluster, r changelog.Range, at meta.Committed) (int64, error) {
	first := int64(engine.Never)
	r.From = max(r.From, at.Next)
	if r.From >= r.End {
		return first, nil
	}
	read := func(_ int32, add func(*engine.Record) error) error {
		return c.Read(ctx, r, func(record changelog.Record) error { return add(recordOf(record)) })
	}
	cursor := cmp.Or(at.Meta.Cursor, new(order.Cursor))
	err := input.SortUnread([]order.Cursor{*cursor}, read, func(_ int32, record *engine.Record) error {
		first = min(first, PlaceOf(record))
		return nil
	})
	return first, err
}

// PlaceOf returns the time in the stamp of a record, or order.Beginning if it has no place.
func PlaceOf(r *engine.Record) int64 { return stampOf(r).Time }

// OriginOf returns the offset that a record of a sorting topic has in the user's topic.
func OriginOf(r *engine.Record) (offset int64, ok bool) {
	s := stampOf(r)
	return s.Offset, s.Flags&order.Unsorted != 0
}

func stampOf(r *engine.Record) order.Stamp {
	for _, h := range slices.Backward(r.Headers) {
		if h.Key != order.Header {
			continue
		}
		if s, ok := order.ParseStamp(h.Value); ok && s.Time > order.Beginning {
			return s
		}
	}
	return order.Unordered()
}

// VisitUnsorted visits the places of the records in a range of a repartition topic that its reader
// has to sort for their source.
func VisitUnsorted(ctx context.Context, c *cluster.Cluster, r changelog.Range, visit func(order.Place)) error {
	if r.From >= r.End {
		return nil
	}
	return c.Read(ctx, r, func(record changelog.Record) error {
		if s := stampOf(recordOf(record)); s.Flags&order.Unsorted != 0 {
			visit(s.Place)
		}
		return nil
	})
}

func recordOf(x changelog.Record) *engine.Record {
	r := &engine.Record{Key: x.Key, Value: x.Value, Time: x.Timestamp, Offset: x.Offset}
	for _, h := range x.Headers {
		r.Headers = append(r.Headers, engine.Header(h))
	}
	return r
}
