package dlq

import (
	"context"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk/internal/cluster/admin"
	"github.com/kolkstreams/kolk/internal/engine/order"
)

// sortedTopics are the repartition topics that an ordered application sorts.
type sortedTopics map[string]bool

// findSorted goes by the offsets, since the command may have no topology.
func findSorted(ctx context.Context, c *admin.Client) (sortedTopics, error) {
	sorted := make(sortedTopics)
	if c.HasTopology() && !c.Graph.IsOrdered {
		return sorted, nil
	}
	offsets, err := c.Committed(ctx, false)
	if admin.IsDenied(err) && !c.HasTopology() { // an application without ordering needs no such right
		return sorted, nil
	}
	for _, o := range offsets {
		if o.Meta.Cursor != nil {
			sorted[o.Topic] = true
		}
	}
	return sorted, err
}

// stamped says in a record for a sorted topic that it has no place. Without a stamp, it would make
// the task take all records before it at once, although earlier ones are in flight.
func (sorted sortedTopics) stamped(r *kgo.Record) *kgo.Record {
	if sorted[r.Topic] {
		r.Headers = append(r.Headers, kgo.RecordHeader{Key: order.Header, Value: new(order.Unordered()).Append(nil)})
	}
	return r
}
