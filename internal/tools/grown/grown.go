// Package grown tells a verb that it is about to have an input read from before it got more
// partitions. Kafka does not record that, so a sample of keys must tell, and the result is a guess.
package grown

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/kolkstreams/kolk/changelog"
	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/cluster/admin"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/keycheck"
	"github.com/kolkstreams/kolk/internal/state/span"
)

const (
	perPartition   = 100 // records
	mostPartitions = 16
	within         = 20 * time.Second // for a topic
)

// Note returns a sentence if the first keys of some ranges were placed by fewer partitions, or
// could not be read; else nothing. The ranges are all partitions of an input. Without a topology,
// keys are taken to be hashed as in Java.
func Note(ctx context.Context, c *admin.Client, ranges []changelog.Range) []string {
	if len(ranges) < 2 {
		return nil
	}
	check, tail, n := keycheck.PartitionCheck{Topic: ranges[0].Topic}, 0, int32(len(ranges))
	if inputs := c.Resolved().Inputs(); c.HasTopology() {
		i := slices.IndexFunc(inputs, func(in *graph.Input) bool { return !in.IsInternal() && in.Name == check.Topic })
		if i < 0 || !inputs[i].ChecksPartitions || inputs[i].HasPartitioner || inputs[i].Node.Placing == nil {
			return nil
		}
		placing := inputs[i].Node.Placing(c.Application)
		check.Hash, tail = placing.Hash, span.TailOf(placing.Own)
	}
	ctx, cancel := context.WithTimeout(ctx, within)
	defer cancel()
	others := []graph.KeyHash{graph.Librdkafka, graph.Sarama} // those that explain the place of each key
	for _, r := range ranges[:min(n, mostPartitions)] {
		if r.From >= r.End {
			continue
		}
		left := perPartition
		err := c.Read(ctx, r, func(x changelog.Record) error {
			if key := x.Key[:max(0, len(x.Key)-tail)]; x.Key != nil {
				check.Count(key, n, r.Partition, check.Hash.Partition(key, n), x.Offset, func() string { return "" })
				isElsewhere := func(h graph.KeyHash) bool { return h.Partition(key, n) != r.Partition }
				others = slices.DeleteFunc(others, isElsewhere)
			}
			if left--; left == 0 {
				return cluster.ErrStop
			}
			return nil
		})
		if err != nil {
			return notChecked(check.Topic, err)
		}
	}
	hasGrown := check.HasGrown()
	if !hasGrown && check.FitsFewer() && len(others) == 0 {
		// State follows a growth only by a restore. After one, a single key is evidence enough.
		offsets, err := c.Committed(ctx, false)
		if err != nil {
			return notChecked(check.Topic, err)
		}
		hasGrown = slices.ContainsFunc(offsets, func(o cluster.Offset) bool { return o.Meta.RestoredAt() > 0 })
	}
	if !hasGrown {
		return nil
	}
	return []string{fmt.Sprintf("%s has probably got more partitions: %d of %d sampled keys lie where fewer would put "+
		"them. If it is read from there, the old and the new records of a key go to different tasks, and results are "+
		"wrong. A savepoint moves the state instead (docs/savepoints.md).", check.Topic, check.Misplaced, check.Sampled)}
}

func notChecked(topic string, err error) []string {
	return []string{fmt.Sprintf("Not checked: whether %s has grown: %v.", topic, err)}
}
