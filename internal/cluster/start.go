package cluster

import (
	"context"
	"fmt"
	"time"

	"github.com/kolkstreams/kolk/internal/engine/graph"
)

// Beginning returns the offset at which an input without a committed offset begins.
func (c *Cluster) Beginning(ctx context.Context, topic string, p int32, at graph.Start) (int64, error) {
	if at.Back > 0 {
		at.At = time.Now().UnixMilli() - at.Back
	}
	if at.At > 0 { // brokers take negative times for commands
		offset, err := List(ctx, c.Client, Bound(at.At), topic).At(topic, p)
		if err != nil {
			return 0, fmt.Errorf("look up the offset of %s/%d at %s: %w", topic, p,
				time.UnixMilli(at.At).UTC().Format(time.RFC3339), err)
		}
		return offset, nil
	}
	start, end, err := c.Changelogs.End(ctx, topic, p)
	if err != nil {
		return 0, fmt.Errorf("look up where an input begins: %w", err)
	}
	if at.Latest {
		return end, nil
	}
	return start, nil
}
