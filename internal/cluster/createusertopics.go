package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kolkstreams/kolk/changelog"
	"github.com/kolkstreams/kolk/internal/engine/graph"
)

// CreateTopics creates the topics of the graph that do not exist yet. Then it checks all topics, as
// Open does. partitions is for topics that need not have as many partitions as another one.
// deadLetters are the topics of the error policies, which a start does not need; names may be
// empty.
func CreateTopics(ctx context.Context, cfg Config, partitions int32, deadLetters ...string) (err error) {
	c, err := New(cfg)
	if err != nil {
		return err
	}
	defer c.Close()
	if err := c.connect(ctx); err != nil {
		return err
	}
	return c.Retry(ctx, "topics", func() error {
		if err := c.createUserTopics(ctx, partitions, deadLetters); err != nil {
			return err
		}
		_, err := c.findTopics(ctx)
		return err
	})
}

// createUserTopics creates the missing topics of the user. They keep records of any age, because
// event times may be old.
func (c *Cluster) createUserTopics(ctx context.Context, partitions int32, deadLetters []string) error {
	inputs, outputs := c.Graph.UserTopics()
	needed := slices.Concat(inputs, outputs)
	names := slices.Concat(needed, deadLetters)
	found, err := c.Admin.ListTopics(ctx, needed...)
	if err != nil {
		return lookUpError("topics", "READ or WRITE", needed, err)
	}
	counts := make(map[string]int32)
	for name, d := range found {
		if n := len(d.Partitions); d.Err == nil && n > 0 {
			counts[name] = int32(n)
		}
	}
	wanted := graph.FillPartitionCounts(c.Graph, c.Application, counts, partitions)
	slices.Sort(names)
	var faults []error
	for _, name := range slices.Compact(names) {
		if counts[name] > 0 || name == "" {
			continue
		}
		config := map[string]*string{"retention.ms": kadm.StringPtr("-1")}
		if c.mustCompact(name) {
			config["cleanup.policy"] = kadm.StringPtr("compact")
		}
		_, err := c.Admin.CreateTopic(ctx, cmp.Or(wanted[name], partitions), -1, config, name)
		switch {
		case err == nil || errors.Is(err, kerr.TopicAlreadyExists):
		case IsTemporary(err):
			return fmt.Errorf("create topic %s: %w", name, err)
		case !slices.Contains(needed, name):
			c.Log.Warn("a dead letter topic cannot be created; create it unless it exists", "topic", name, "error", err)
		default:
			faults = append(faults, &changelog.TopicError{
				Topic:   name,
				Problem: fmt.Sprintf("it does not exist and cannot be created: %v", err),
				Remedy:  fmt.Sprintf("create it with %d partitions, or grant CREATE", wanted[name]),
			})
		}
	}
	return errors.Join(faults...)
}

// mustCompact reports whether a table that is restored or copied from the topic would lose rows if
// the topic deleted records.
func (c *Cluster) mustCompact(topic string) bool {
	for _, d := range c.Graph.Stores() {
		if d.Source == topic {
			return true
		}
	}
	return slices.ContainsFunc(c.Graph.Globals, func(g *graph.GlobalTable) bool { return g.Topic == topic })
}
