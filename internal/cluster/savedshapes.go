package cluster

import (
	"context"
	"encoding/hex"
	"slices"

	"github.com/kolkstreams/kolk/changelog"
	"github.com/kolkstreams/kolk/internal/engine/upgrade"
)

// WrittenShapes returns the JSON types that have written to changelogs, by topic. Each range ends
// after its last committed record. The changelogs need not be in the graph.
func (c *Cluster) WrittenShapes(ctx context.Context, logs []changelog.Range) (map[string][]upgrade.Shape, error) {
	t, err := c.openShapesTopic(ctx)
	if err != nil {
		return nil, err
	}
	out := make(map[string][]upgrade.Shape)
	for _, r := range logs {
		for _, s := range t.recorded(r.String()+"/", hex.EncodeToString(r.ID[:])) {
			if s.From < r.End && !slices.ContainsFunc(out[r.Topic], func(x upgrade.Shape) bool { return x.ID() == s.ID() }) {
				s.From = 0
				out[r.Topic] = append(out[r.Topic], s)
			}
		}
	}
	return out, nil
}

// RecordShapes says that all partitions of a changelog may have rows of some JSON types.
func (c *Cluster) RecordShapes(ctx context.Context, topic string, all []upgrade.Shape) (err error) {
	if c.Topics.shapes == nil && len(all) > 0 {
		err = c.Retry(ctx, "JSON types", func() (err error) {
			c.Topics.shapes, err = c.openShapesTopic(ctx)
			return err
		})
	}
	for _, s := range all {
		for p := int32(0); p < c.Topics.Count(topic) && err == nil; p++ {
			err = shapeLog{c: c, topic: topic, partition: p}.Record(ctx, s)
		}
	}
	return err
}
