package cluster

import (
	"github.com/kolkstreams/kolk/changelog"
	"github.com/kolkstreams/kolk/internal/engine/graph"
)

// Specs returns the internal topics that a start creates. counts is from graph.PartitionCounts.
func Specs(cfg Config, counts map[string]int32) []changelog.Spec {
	specs, _ := (&Cluster{Config: cfg}).internalTopics(counts)
	if cfg.Graph.HasShapes() {
		specs = append(specs, cfg.shapesSpec())
	}
	return specs
}

func (c *Config) shapesSpec() changelog.Spec {
	return changelog.Spec{Name: graph.ShapesTopic(c.Application), Kind: changelog.KeyValue, Partitions: 1,
		Replicas: c.Internal.Replicas, Common: c.Internal.Config, For: "the JSON types"}
}

// MustCompact reports whether a user's topic needs cleanup.policy=compact.
func MustCompact(cfg Config, topic string) bool { return (&Cluster{Config: cfg}).mustCompact(topic) }
