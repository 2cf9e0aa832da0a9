package cluster

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kolkstreams/kolk/changelog"
)

const minInSync = "min.insync.replicas"

// create creates the internal topics that are missing, and checks all.
func (c *Cluster) create(ctx context.Context, specs []changelog.Spec) (changelog.Topics, error) {
	if c.Internal.FollowsInputs {
		var err error
		if specs, err = c.replicatedLikeInputs(ctx, specs); err != nil {
			return nil, err
		}
	}
	return changelog.Ensure(ctx, c.Admin, specs)
}

// replicatedLikeInputs gives the topics that are missing the replication of the inputs. The others
// keep their specs: a topic with one replica must not be told to have two in sync.
func (c *Cluster) replicatedLikeInputs(ctx context.Context, specs []changelog.Spec) ([]changelog.Spec, error) {
	var names []string
	for _, s := range specs {
		names = append(names, s.Name)
	}
	replicas, err := c.Replicas(ctx, names...)
	if err != nil {
		return nil, err
	}
	missing := slices.DeleteFunc(names, func(name string) bool { return replicas[name] > 0 })
	if len(missing) == 0 {
		return specs, nil
	}
	input, least, err := c.MostReplicatedInput(ctx)
	if err != nil || least <= 1 { // the brokers' default is no less
		return specs, err
	}
	factor := c.Internal.Replicas
	if factor == 0 {
		factor = max(least, c.defaultReplicas(ctx, missing[0]))
	}
	common := c.Internal.Config
	// With fewer replicas than the input, its minimum could stop writes whenever a broker restarts.
	if common[minInSync] == "" && factor >= least {
		if common, err = c.withMinInSyncOf(ctx, input, missing[0], factor); err != nil {
			return nil, err
		}
	}
	specs = slices.Clone(specs)
	for i := range specs {
		if slices.Contains(missing, specs[i].Name) {
			specs[i].Replicas, specs[i].Common = factor, common
		}
	}
	return specs, nil
}

// defaultReplicas returns the replication factor that the brokers would give a new topic, or 0 if
// they do not say. Reading their settings would need an ACL for the cluster.
func (c *Cluster) defaultReplicas(ctx context.Context, topic string) int16 {
	dry, err := c.Admin.ValidateCreateTopics(ctx, 1, -1, nil, topic)
	if err != nil || dry[topic].Err != nil {
		return 0
	}
	return dry[topic].ReplicationFactor
}

// withMinInSyncOf returns InternalTopics.Config with the min.insync.replicas of an input, unless
// the brokers refuse that setting for a new topic, as some hosted ones do.
func (c *Cluster) withMinInSyncOf(ctx context.Context, input, topic string, factor int16) (map[string]string, error) {
	found, err := ReadSettings(ctx, c.Client, input)
	if err != nil {
		return nil, lookUpError("configurations of topics", "DESCRIBE_CONFIGS", []string{input}, err)
	}
	least := found[input].Get(minInSync).Or(0)
	if least <= 1 { // the brokers' default is no less
		return c.Internal.Config, nil
	}
	value := strconv.FormatInt(least, 10)
	dry, err := c.Admin.ValidateCreateTopics(ctx, 1, factor, map[string]*string{minInSync: &value}, topic)
	if err != nil {
		return nil, fmt.Errorf("ask whether topic %s may have %s=%s: %w", topic, minInSync, value, err)
	}
	if refusal := dry[topic].Err; errors.Is(refusal, kerr.InvalidConfig) || errors.Is(refusal, kerr.PolicyViolation) {
		return c.Internal.Config, nil
	}
	common := map[string]string{minInSync: value}
	maps.Copy(common, c.Internal.Config)
	return common, nil
}

// MostReplicatedInput returns the user's input topic with the highest replication factor, and that
// factor. It is 0 if no input exists.
func (c *Cluster) MostReplicatedInput(ctx context.Context) (topic string, factor int16, err error) {
	inputs, _ := c.Graph.UserTopics()
	if len(c.Graph.Anchors()) > 0 { // internal topics are created before the matches are taken up
		all, err := c.Find(ctx, nil)
		if err != nil {
			return "", 0, err
		}
		for _, f := range all {
			if len(c.Graph.Matching(c.Application, f.Name)) > 0 {
				inputs = append(inputs, f.Name)
			}
		}
	}
	replicas, err := c.Replicas(ctx, inputs...)
	for _, name := range inputs {
		if replicas[name] > factor {
			topic, factor = name, replicas[name]
		}
	}
	return topic, factor, err
}

// Replicas returns the replication factors of those of some topics that exist.
func (c *Cluster) Replicas(ctx context.Context, topics ...string) (map[string]int16, error) {
	if len(topics) == 0 { // Find would return all topics
		return nil, nil
	}
	found, err := c.Find(ctx, topics)
	replicas := make(map[string]int16)
	for _, f := range found {
		replicas[f.Name] = f.Replicas
	}
	return replicas, err
}
