// Package places reads where the unread records of a source stand in the order of event time. For
// an Ordered topology, offsets are a consistent position only if no unread record has an earlier
// place than a read one.
package places

import (
	"context"
	"time"

	"github.com/kolkstreams/kolk/changelog"
	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/engine/order"
	"github.com/kolkstreams/kolk/internal/engine/text"
)

// Unread is a range of a source that begins at a committed offset.
type Unread struct {
	changelog.Range
	Input *graph.Input
	Marks meta.Marks // of the offset
}

// Reader reads the sources of an application.
type Reader struct {
	Cluster *cluster.Cluster
	Catalog *text.Catalog
}

// Scan visits the records with the times that a task would give their places, until visit returns
// false. It leaves out those that have no event time.
func (r Reader) Scan(ctx context.Context, u Unread, visit func(offset, place int64) bool) error {
	if u.From >= u.End {
		return nil
	}
	topic, _ := r.Catalog.Topic(u.Topic)
	source, future := u.source(), time.Now().UnixMilli()+meta.ClockSkew
	return r.Cluster.Read(ctx, u.Range, func(x changelog.Record) error {
		rec := engine.Record{Key: x.Key, Value: x.Value, Time: x.Timestamp}
		for _, h := range x.Headers {
			rec.Headers = append(rec.Headers, engine.Header(h))
		}
		at, err := topic.EventTime(&rec)
		if engine.IsOutage(err) {
			return err
		} else if err != nil || at < 0 {
			return nil
		}
		skew, hasOtherClock := x.Timestamp-at, u.Input.HasOwnTime && x.Value == nil
		if hasOtherClock {
			at = max(at-source.Skew, 0)
		}
		if at > future {
			at = 0
		}
		place := source.TimeOf(x.Offset, at)
		if !hasOtherClock {
			source.Time, source.Skew = place, skew
		}
		if !visit(x.Offset, place) {
			return cluster.ErrStop
		}
		return nil
	})
}

func (u Unread) source() order.Source {
	o := u.Marks.Order
	return order.Source{Time: o.Place.Or(order.Beginning), Skew: o.Skew.Or(0), LoadEnd: u.Marks.LoadEnd.Or(-1)}
}

// First returns the time of the earliest place in some ranges, or engine.Never.
func (r Reader) First(ctx context.Context, all []Unread) (int64, error) {
	first := int64(engine.Never)
	for _, u := range all {
		err := r.Scan(ctx, u, func(_, place int64) bool {
			first = min(first, place)
			return false
		})
		if err != nil {
			return 0, err
		}
	}
	return first, nil
}
