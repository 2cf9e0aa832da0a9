package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kolkstreams/kolk/changelog"
	"github.com/kolkstreams/kolk/internal/cluster/retry"
	"github.com/kolkstreams/kolk/internal/engine/graph"
)

// This file has what sorting topics need beyond other repartition topics: they grow with their
// inputs, and a build may do without one that is drained.

// growSortingTopics gives the sorting topics that exist the partitions that their inputs have got.
// A read-only Cluster only changes specs to what it finds.
func (c *Cluster) growSortingTopics(ctx context.Context, specs []changelog.Spec) error {
	var names []string
	for _, in := range c.Graph.Inputs() {
		if in.Sorts != nil {
			names = append(names, in.Full(c.Application))
		}
	}
	if len(names) == 0 {
		return nil
	}
	found, err := c.Find(ctx, names)
	for _, f := range found {
		spec := &specs[slices.IndexFunc(specs, func(s changelog.Spec) bool { return s.Name == f.Name })]
		switch {
		case f.Partitions >= spec.Partitions:
		case c.IsReadOnly:
			c.noteDifference(f.Name, fmt.Sprintf("it has %d partitions, and its input %d: the next start adds the others, "+
				"for which it needs ALTER", f.Partitions, spec.Partitions))
			spec.Partitions = f.Partitions
		default:
			err = errors.Join(err, c.addPartitions(ctx, f, spec.Partitions))
		}
	}
	return err
}

// addPartitions returns when a broker shows n partitions of a topic.
func (c *Cluster) addPartitions(ctx context.Context, topic Found, n int32) error {
	added, err := c.Admin.UpdatePartitions(ctx, int(n), topic.Name)
	err = cmp.Or(err, added[topic.Name].Err)
	switch {
	case errors.Is(err, kerr.InvalidPartitions): // another instance was first
	case IsTemporary(err):
		return err
	case err != nil:
		return &changelog.TopicError{Topic: topic.Name,
			Problem: fmt.Sprintf("it has %d partitions and its input %d, and kolk could not add the others: %v",
				topic.Partitions, n, err),
			Remedy: fmt.Sprintf("run kafka-topics.sh --bootstrap-server BROKER:9092 --alter --topic %s --partitions %d",
				strings.ReplaceAll(topic.Name, ".", "'[.]'"), n)} // --topic takes a regular expression
	}
	isGrown := func(f Found) bool { return f.Partitions >= n && f.HasLeaders }
	for until := time.Now().Add(10 * time.Second); time.Now().Before(until); {
		found, err := c.Find(ctx, []string{topic.Name})
		if err != nil || slices.ContainsFunc(found, isGrown) {
			return err
		}
		if !retry.Sleep(ctx, 250*time.Millisecond) {
			return ctx.Err()
		}
	}
	return nil // the check of the internal topics says what is wrong
}

// dropDrainedTopics lets inputs continue without the sorting topics that they were committed with,
// where those are drained. Package upgrade refuses the others.
func (o *Offsets) dropDrainedTopics(ctx context.Context) error {
	dropped := o.droppedSortingTopics()
	if len(dropped) == 0 {
		return nil
	}
	// In this order, an offset at the end proves that nothing is left.
	readers, err := o.c.groupOffsets(ctx, false)
	if err != nil {
		return err
	}
	ends := List(ctx, o.c.Client, Written, dropped...)
	err = cmp.Or(readers.Err(), ends.ErrUnlessGone())
	if err != nil {
		return fmt.Errorf("look for records in former sorting topics: %w", err)
	}
	for at, c := range o.by {
		topic := o.c.Application + c.Meta.Sorting.Topic
		if !slices.Contains(dropped, topic) {
			continue
		}
		reader := readers.At(topic, at.Partition).Committed
		// A deleted topic has no end and no offset, so the stores downstream count as left behind.
		if end, _ := ends.At(topic, at.Partition); max(reader.Next, 0) >= end && !reader.Moved() {
			c.Meta = c.Meta.WithoutSorting(&reader)
			o.by[at] = c
		}
	}
	return nil
}

// droppedSortingTopics returns those that the offsets name, and that the topology does not read.
func (o *Offsets) droppedSortingTopics() (topics []string) {
	isNamed := make(map[string]bool)
	for _, c := range o.by {
		if name := c.Meta.Sorting.Topic; name != "" {
			isNamed[name] = true
		}
	}
	for name := range isNamed {
		if !slices.ContainsFunc(o.c.Graph.Inputs(), func(in *graph.Input) bool { return in.Full("") == name }) {
			topics = append(topics, o.c.Application+name)
		}
	}
	return topics
}
