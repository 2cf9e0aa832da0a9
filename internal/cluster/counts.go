package cluster

import (
	"context"
	"errors"

	"github.com/kolkstreams/kolk/changelog"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/engine/upgrade"
)

// partitionCounts returns the counts of all inputs, given those of the user's topics. refusal says
// why a start cannot use them.
func (c *Cluster) partitionCounts(ctx context.Context, users map[string]int32) (
	counts map[string]int32, refusal, err error,
) {
	if c.Kept != nil {
		counts, misfits := graph.KeptPartitionCounts(c.Graph, c.Application, users, c.Kept)
		return counts, misfitErrors(misfits), nil
	}
	topics := &pastTopics{c: c}
	found, err := upgrade.CountPartitions(ctx, c.Graph, c.Application, users, topics)
	switch {
	case err != nil:
		return found.Counts, nil, err
	case len(found.Grown) > 0: // co-partitioned repartition topics only follow them
		return found.Counts, c.growthErrors(ctx, grownInputs(found.Grown)), nil
	case len(found.Changed) > 0:
		var faults []error
		for _, x := range found.Changed {
			faults = append(faults, repartitionError(x.Input.Full(c.Application), x.Was, x.Now))
		}
		return found.Counts, errors.Join(faults...), nil
	}
	grown, err := c.grownSourceTables(ctx, found.Counts, topics)
	if err != nil || len(grown) > 0 {
		return found.Counts, c.growthErrors(ctx, grown), err
	}
	return found.Counts, misfitErrors(found.Misfits), nil
}

func grownInputs(changes []upgrade.Change) (all []grownInput) {
	for _, x := range changes {
		all = append(all, grownInput{sub: x.Sub, in: x.Input, was: x.Was, now: x.Now, isNew: x.IsNew})
	}
	return all
}

func misfitErrors(misfits []graph.PartitionFault) error {
	var faults []error
	isReported := make(map[string]bool) // several joins may have the same topic
	for _, m := range misfits {
		if !isReported[m.Topic] {
			faults = append(faults, &changelog.TopicError{Topic: m.Topic, Problem: m.Problem, Remedy: m.Remedy})
		}
		isReported[m.Topic] = true
	}
	return errors.Join(faults...)
}

// pastTopics implements upgrade.Topics. It works before Cluster.Topics is set.
type pastTopics struct {
	c     *Cluster
	group []upgrade.Offset
}

func (p *pastTopics) Group(ctx context.Context) ([]upgrade.Offset, error) {
	if p.group == nil {
		all, err := p.c.Committed(ctx, false)
		if err != nil {
			return nil, err
		}
		p.group = all.ForUpgrade(func(string) (unknown [16]byte) { return unknown })
	}
	return p.group, nil
}

func (p *pastTopics) Find(ctx context.Context, names []string) (map[string]upgrade.Topic, error) {
	found, err := p.c.Find(ctx, names)
	out := make(map[string]upgrade.Topic)
	for _, f := range found {
		out[f.Name] = upgrade.Topic{Partitions: f.Partitions, Log: meta.LogHash(f.ID)}
	}
	return out, err
}

func (p *pastTopics) Created(ctx context.Context, names []string) (created []string, _ error) {
	found, err := ReadSettings(ctx, p.c.Client, names...)
	if err != nil {
		return nil, lookUpError("configurations of topics", "DESCRIBE_CONFIGS", names, err)
	}
	// A topic that a broker has created by itself has no retention of its own.
	for _, name := range names {
		if found[name].RetentionMs.IsOwn {
			created = append(created, name)
		}
	}
	return created, nil
}
