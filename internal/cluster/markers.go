package cluster

import (
	"context"
	"maps"

	"github.com/kolkstreams/kolk/internal/cluster/markers"
	"github.com/kolkstreams/kolk/internal/engine/graph"
)

// Markers returns the cluster as package markers needs it.
func (c *Cluster) Markers() markers.Brokers {
	return markers.Brokers{Client: c.Client, Log: c.Log, Written: c.writtenTopics, Notice: c.Notice,
		Stable: func(ctx context.Context, topics []string) func(string, int32) (int64, error) {
			return List(ctx, c.Client, Stable, topics...).At
		}}
}

// WatchMarkers sets notices for transactions of the application whose markers are lost, until ctx
// ends.
func (c *Cluster) WatchMarkers(ctx context.Context) { markers.Watch(ctx, c.Markers(), c.Fencer.Prefix) }

// writtenTopics returns the number of partitions of the topics that tasks write to.
func (c *Cluster) writtenTopics() map[string]int32 {
	counts := c.Topics.Counts()
	c.Topics.mu.Lock()
	written := maps.Clone(c.Topics.written)
	c.Topics.mu.Unlock()
	for topic := range c.Topics.Changelogs() {
		written[topic] = true
	}
	for _, topic := range c.Graph.DeadLetters {
		written[topic] = true
	}
	written[graph.DroppedTopic(c.Application)] = true
	for _, out := range c.Graph.Outputs() {
		written[out.Full(c.Application)] = true
	}
	maps.DeleteFunc(counts, func(topic string, _ int32) bool { return !written[topic] })
	return counts
}
