package cluster

import (
	"github.com/kolkstreams/kolk/changelog"
	"github.com/kolkstreams/kolk/internal/engine/graph"
)

// Internal topics get the largest max.message.bytes of the inputs, at the start and when a new
// topic matches a pattern. That needs ALTER_CONFIGS. A lower limit that the program sets is kept,
// with a warning, and so is a topic-level limit of 1 MB or less.

// Specs returns the internal topics that a start creates. counts is from graph.PartitionCounts.
func Specs(cfg Config, counts map[string]int32) []changelog.Spec {
	c := &Cluster{Config: cfg}
	specs, _ := c.internalTopics(counts)
	if cfg.Graph.HasShapes() {
		specs = append(specs, c.shapesTable().Spec)
	}
	return specs
}

func (c *Cluster) shapesTable() Table {
	return c.Table(graph.ShapesTopic(c.Application), "the JSON types")
}

// MustCompact reports whether a user's topic needs cleanup.policy=compact.
func MustCompact(cfg Config, topic string) bool { return (&Cluster{Config: cfg}).mustCompact(topic) }
