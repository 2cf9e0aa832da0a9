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
	source, rules := u.source(), Rules()
	return r.Cluster.Read(ctx, u.Range, func(x changelog.Record) error {
		times, err := TimesOf(r.Catalog, u.Topic, u.Input, x)
		if err != nil || times.At < 0 {
			return err
		}
		turn := source.Next(times, rules)
		source.Take(turn)
		if !visit(x.Offset, turn.Time) {
			return cluster.ErrStop
		}
		return nil
	})
}

// Rules returns those by which a task would place a record now.
func Rules() order.Rules { return order.Rules{Wall: time.Now().UnixMilli()} }

// TimesOf returns the times of a record of an input. At is negative if it has no event time. An
// error is an outage.
func TimesOf(catalog *text.Catalog, topic string, in *graph.Input, x changelog.Record) (order.Times, error) {
	times := order.Times{Offset: x.Offset, Timestamp: x.Timestamp, At: x.Timestamp}
	if !in.HasOwnTime {
		return times, nil
	}
	rec := engine.Record{Key: x.Key, Value: x.Value, Time: x.Timestamp}
	for _, h := range x.Headers {
		rec.Headers = append(rec.Headers, engine.Header(h))
	}
	t, _ := catalog.Topic(topic)
	at, err := t.EventTime(&rec)
	if engine.IsOutage(err) {
		return times, err
	}
	if err != nil {
		at = -1
	}
	times.At, times.HasOtherClock = at, x.Value == nil
	return times, nil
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
