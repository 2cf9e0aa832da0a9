package cluster

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kolkstreams/kolk/changelog"
)

const minInSync = "min.insync.replicas"

// With these, a topic loses no committed record with one broker, and takes writes without it.
const safeReplicas, safeInSync = 3, 2

// create creates the internal topics that are missing, and checks all.
func (c *Cluster) create(ctx context.Context, specs []changelog.Spec) (changelog.Topics, error) {
	specs, err := c.replicated(ctx, specs)
	if err != nil {
		return nil, err
	}
	return changelog.Ensure(ctx, c.Admin, specs)
}

// replicated gives the topics that are missing their replication. The others keep their specs: a
// topic with one replica must not be told to have two in sync.
func (c *Cluster) replicated(ctx context.Context, specs []changelog.Spec) ([]changelog.Spec, error) {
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
	input, ofInput, err := c.MostReplicatedInput(ctx)
	if err != nil {
		return nil, err
	}
	factor, err := c.newFactor(ctx, missing, ofInput)
	if err != nil {
		return nil, err
	}
	if factor < ofInput { // the input's minimum could stop writes whenever a broker restarts
		input = ""
	}
	common, err := c.withMinInSync(ctx, missing, factor, input)
	if err != nil {
		return nil, err
	}
	specs = slices.Clone(specs)
	for i := range specs {
		if slices.Contains(missing, specs[i].Name) {
			specs[i].Replicas, specs[i].Common = factor, common
		}
	}
	return specs, nil
}

// newFactor returns the replication factor for new topics, or 0 for the brokers' default.
func (c *Cluster) newFactor(ctx context.Context, topics []string, ofInput int16) (int16, error) {
	if c.Internal.Replicas > 0 {
		return c.Internal.Replicas, nil
	}
	metadata, err := c.Admin.BrokerMetadata(ctx)
	if err != nil {
		return 0, fmt.Errorf("count the brokers: %w", err)
	}
	brokers := len(metadata.Brokers) // those that are up
	wanted := max(ofInput, int16(min(brokers, safeReplicas)))
	if wanted <= 1 {
		return 0, nil
	}
	// Reading the default from the brokers' settings would need an ACL for the cluster.
	byDefault, err := c.dryRun(ctx, topics, -1, nil)
	if err != nil || byDefault.Err != nil {
		return wanted, err
	}
	for _, factor := range slices.Compact([]int16{wanted, ofInput}) {
		if factor <= max(byDefault.ReplicationFactor, 1) {
			break
		}
		if int(factor) > brokers { // a start may fail while brokers are down, but a lower factor would last
			return factor, nil
		}
		dry, err := c.dryRun(ctx, topics, factor, nil)
		if err != nil || !refusesSettings(dry.Err) {
			return factor, err
		}
	}
	return max(byDefault.ReplicationFactor, 0), nil
}

// withMinInSync returns InternalTopics.Config with a min.insync.replicas for new topics. It is no
// lower than that of the input, which may be empty. Brokers that refuse it keep their default.
func (c *Cluster) withMinInSync(ctx context.Context, topics []string, factor int16,
	input string) (map[string]string, error) {
	common := c.Internal.Config
	if common[minInSync] != "" || factor <= 1 {
		return common, nil
	}
	least := min(int64(factor)-1, safeInSync)
	if input != "" {
		found, err := ReadSettings(ctx, c.Client, input)
		if err != nil && !IsDenied(err) { // a command may lack that ACL
			return nil, lookUpError("configurations of topics", "DESCRIBE_CONFIGS", []string{input}, err)
		}
		least = max(least, found[input].Get(minInSync).Or(0))
	}
	if least <= 1 {
		return common, nil
	}
	dry, err := c.dryRun(ctx, topics, factor, nil)
	if err != nil {
		return nil, err
	}
	byDefault := dry.Configs[minInSync]
	if n, _ := strconv.ParseInt(byDefault.MaybeValue(), 10, 64); n >= least { // 0 if the brokers do not say
		return common, nil
	}
	value := strconv.FormatInt(least, 10)
	dry, err = c.dryRun(ctx, topics, factor, map[string]*string{minInSync: &value})
	if err != nil || refusesSettings(dry.Err) {
		return common, err
	}
	with := map[string]string{minInSync: value}
	maps.Copy(with, common)
	return with, nil
}

// dryRun returns what the brokers would answer to the creation of one of some topics. It passes
// over those that another instance has just created, because their answer says nothing else.
func (c *Cluster) dryRun(ctx context.Context, topics []string, factor int16,
	config map[string]*string) (answer kadm.CreateTopicResponse, err error) {
	for _, topic := range topics {
		all, err := c.Admin.ValidateCreateTopics(ctx, 1, factor, config, topic)
		if err != nil {
			return answer, fmt.Errorf("ask how topic %s may be replicated: %w", topic, err)
		}
		answer = all[topic]
		if !errors.Is(answer.Err, kerr.TopicAlreadyExists) {
			break
		}
	}
	return answer, nil
}

// refusesSettings reports whether the brokers do not allow a topic as it was asked for.
func refusesSettings(err error) bool {
	return slices.ContainsFunc([]error{kerr.InvalidConfig, kerr.PolicyViolation, kerr.InvalidReplicationFactor,
		kerr.InvalidRequest}, func(refusal error) bool { return errors.Is(err, refusal) })
}

// MostReplicatedInput returns the user's input topic with the highest replication factor, and that
// factor. It is 0 if no input exists.
func (c *Cluster) MostReplicatedInput(ctx context.Context) (topic string, factor int16, err error) {
	inputs, err := c.inputsAndMatches(ctx)
	if err != nil {
		return "", 0, err
	}
	replicas, err := c.Replicas(ctx, inputs...)
	for _, name := range inputs {
		if replicas[name] > factor {
			topic, factor = name, replicas[name]
		}
	}
	return topic, factor, err
}

// inputsAndMatches returns the user's input topics, with those that patterns match now. Internal
// topics are created before the matches are taken up.
func (c *Cluster) inputsAndMatches(ctx context.Context) ([]string, error) {
	inputs, _ := c.Graph.UserTopics()
	if len(c.Graph.Anchors()) == 0 {
		return inputs, nil
	}
	all, err := c.Find(ctx, nil)
	for _, f := range all {
		if len(c.Graph.Matching(c.Application, f.Name)) > 0 {
			inputs = append(inputs, f.Name)
		}
	}
	return inputs, err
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
