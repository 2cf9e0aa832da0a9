package migrate

import (
	"context"

	"github.com/kolkstreams/kolk/changelog"
	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/order"
	"github.com/kolkstreams/kolk/internal/engine/text"
	"github.com/kolkstreams/kolk/internal/tools/places"
	"github.com/kolkstreams/kolk/internal/tools/savepoint"
)

// recordTimes has the two times of a record, in ms. They differ with TimedBy.
type recordTimes struct{ timestamp, event int64 }

func (t recordTimes) latest(other recordTimes) recordTimes {
	return recordTimes{max(t.timestamp, other.timestamp), max(t.event, other.event)}
}

// timesOf returns the times of a record. The event time is at most 0 if none can be trusted.
func timesOf(catalog *text.Catalog, in *savepoint.Position, r changelog.Record) (recordTimes, error) {
	if !in.Input.HasOwnTime {
		return recordTimes{r.Timestamp, r.Timestamp}, nil
	}
	times, err := places.TimesOf(catalog, in.Topic, in.Input, r)
	if err != nil || times.At < 0 || times.HasOtherClock {
		return recordTimes{r.Timestamp, -1}, err
	}
	var first order.Source
	return recordTimes{r.Timestamp, first.Next(times, order.Behind{}, places.Rules(in.Input)).Time}, nil
}

// raiseTo raises the limits of an input up to the next records that are later than newest.
func (x *CatchUp) raiseTo(ctx context.Context, from places.Reader, in *savepoint.Position, newest recordTimes) error {
	ranges, err := from.Cluster.Ranges(ctx, cluster.Stable, in.Topic)
	if err != nil {
		return err
	}
	limits := x.Until[in.Topic]
	for _, r := range ranges {
		if r.Partition >= in.Was {
			continue
		}
		// With TimedBy, one timestamp of an import can span hours of event time.
		if !in.Input.HasOwnTime {
			next, err := from.Cluster.Beginning(ctx, in.Topic, r.Partition, graph.Start{At: newest.timestamp + 1})
			if err != nil {
				return err
			}
			limits[r.Partition] = max(limits[r.Partition], next)
		}
		r.From = max(r.From, limits[r.Partition])
		if r.From >= r.End {
			continue
		}
		// The lookup may have found a transaction marker, which has the broker's time. Joins need the
		// earlier records after it too.
		err = from.Cluster.Read(ctx, r, func(rec changelog.Record) error {
			at, err := timesOf(from.Catalog, in, rec)
			if err != nil {
				return err
			}
			if at.timestamp > newest.timestamp || at.event > newest.event {
				return cluster.ErrStop
			}
			limits[r.Partition] = rec.Offset + 1
			return nil
		})
		if err != nil {
			return err
		}
	}
	return nil
}
