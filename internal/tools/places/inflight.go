package places

import (
	"context"
	"errors"
	"slices"

	"github.com/kolkstreams/kolk/changelog"
	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/engine"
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
		first = min(first, stampedPlace(record))
		return nil
	})
	if errors.Is(err, changelog.ErrTruncated) { // the application has gone on, and has purged them
		return min(first, at.Meta.Marked().Order.Place.Or(order.Beginning)), nil
	}
	return first, err
}

// stampedPlace returns the time in the stamp of a record, or engine.Never if it has no place.
func stampedPlace(r changelog.Record) int64 {
	for _, h := range slices.Backward(r.Headers) {
		if h.Key != order.Header {
			continue
		}
		if s, ok := order.ParseStamp(h.Value); ok && s.Time > order.Beginning {
			return s.Time
		}
	}
	return engine.Never
}
