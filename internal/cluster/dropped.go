package cluster

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/kolkstreams/kolk/changelog"
	"github.com/kolkstreams/kolk/internal/engine/graph"
)

const retentionMs, segmentMs = "retention.ms", "segment.ms"

// keepsDroppedFor is the retention of a new graph.DroppedTopic, unless an input has a shorter one.
const keepsDroppedFor = 7 * 24 * time.Hour

// droppedSpec returns graph.DroppedTopic as it is created for inputs that keep their records long.
func (c *Cluster) droppedSpec(counts map[string]int32) changelog.Spec {
	// Like a join's buffer, the topic has records of equal keys, and deletes them only by age.
	s := changelog.Spec{Name: graph.DroppedTopic(c.Application), Kind: changelog.JoinBuffer, For: "dropped records",
		Overrides: retaining(keepsDroppedFor.Milliseconds())}
	for _, sub := range c.Graph.Subs {
		s.Partitions = max(s.Partitions, sub.Tasks(c.Application, counts))
	}
	return s
}

func retaining(ms int64) map[string]string {
	return map[string]string{retentionMs: strconv.FormatInt(ms, 10)}
}

// fitDropped fits the spec of graph.DroppedTopic to the cluster. The topic has the bytes of input
// records, so it must not keep them longer than the inputs do. Otherwise an existing topic stays as
// it is: no state depends on its partitions or its retention.
func (c *Cluster) fitDropped(ctx context.Context, specs []changelog.Spec) error {
	name := graph.DroppedTopic(c.Application)
	i := slices.IndexFunc(specs, func(s changelog.Spec) bool { return s.Name == name })
	if i < 0 {
		return nil
	}
	if slices.Contains(slices.Concat(c.Graph.UserTopics()), name) {
		return &changelog.TopicError{Topic: name, Problem: "the topology uses it, but kolk keeps dropped records there",
			Remedy: "use a topic of another name"}
	}
	found, err := c.Find(ctx, []string{name})
	if err != nil {
		return err
	}
	inputs, err := c.inputsAndMatches(ctx)
	if err != nil {
		return err
	}
	inputs = slices.DeleteFunc(inputs, func(topic string) bool { // no record of a global table is kept
		return !c.Graph.Reads(c.Application, topic)
	})
	settings, err := readSomeSettings(ctx, c.Client, []string{"cleanup.policy", retentionMs}, append(inputs, name))
	if err != nil && !IsDenied(err) { // the later checks name the topic that lacks an ACL
		return lookUpError("configurations of topics", "DESCRIBE_CONFIGS", inputs, err)
	}
	shortest := int64(forever)
	for _, input := range inputs {
		shortest = min(shortest, lifetimesOf(settings[input]).retention)
	}
	own := settings[name]
	has := lifetimesOf(own).retention
	specs[i].Overrides = retaining(min(keepsDroppedFor.Milliseconds(), shortest, has)) // a start raises a shorter one
	if len(found) == 0 {
		return c.refuseMatchOfDropped(ctx, specs[i])
	}
	specs[i].Partitions = found[0].Partitions
	if own.RetentionMs.IsKnown && has > shortest {
		c.shortenDropped(ctx, specs[i], own.RetentionMs.Text, shortest)
	}
	return nil
}

// shortenDropped lowers the retention of graph.DroppedTopic. A failure loses no record, so it stops
// no start.
func (c *Cluster) shortenDropped(ctx context.Context, s changelog.Spec, has string, ms int64) {
	note := fmt.Sprintf("retention.ms is %s, but an input keeps its records for only %d", has, ms)
	if c.IsReadOnly {
		c.noteDifference(s.Name, note+": the next start lowers it, for which it needs ALTER_CONFIGS")
		return
	}
	set := func(key, value string) error {
		altered, err := c.Admin.AlterTopicConfigs(ctx, []kadm.AlterConfig{{Name: key, Value: &value}}, s.Name)
		for _, a := range altered {
			err = cmp.Or(err, a.Err)
		}
		return err
	}
	if err := set(retentionMs, strconv.FormatInt(ms, 10)); err != nil {
		c.noteDifference(s.Name, fmt.Sprintf("%s: lower it, or grant ALTER_CONFIGS; kolk could not: %v", note, err))
		return
	}
	if config, err := s.Config(); err == nil {
		_ = set(segmentMs, config[segmentMs]) // some hosted brokers refuse it, as they do for a new topic
	}
}

// refuseMatchOfDropped refuses to create graph.DroppedTopic for an application that has run without
// it, if a pattern matches its name. Up to 0.7.0, an instance takes the topic for an input.
func (c *Cluster) refuseMatchOfDropped(ctx context.Context, s changelog.Spec) error {
	anchors := c.Graph.Anchors()
	i := slices.IndexFunc(anchors, func(in *graph.Input) bool { return in.Pattern.Regexp.MatchString(s.Name) })
	if i < 0 {
		return nil
	}
	offsets, err := c.Committed(ctx, false)
	if err != nil || len(offsets) == 0 {
		return err
	}
	return &changelog.TopicError{Topic: s.Name,
		Problem: fmt.Sprintf("it is to keep dropped records, but kolk 0.7.0 and earlier would read it as a match of %#q",
			anchors[i].Pattern.Expr),
		Remedy: fmt.Sprintf("stop all instances of those releases, and create the topic with %d partitions and "+
			"retention.ms=%s; delete it before a rollback", s.Partitions, s.Overrides[retentionMs])}
}
