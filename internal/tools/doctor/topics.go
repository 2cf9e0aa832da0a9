package doctor

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/cluster/admin"
)

func (x *examiner) topicSettings(ctx context.Context) error {
	c := x.c
	inv, err := c.Inventory(ctx)
	if err == nil {
		err = x.findTopics(ctx, inv)
	}
	if err == nil && len(c.Graph.Globals) > 0 {
		err = c.CheckGlobals(ctx)
	}
	if c.TopicFaults != nil {
		for line := range strings.SplitSeq(c.TopicFaults.Error(), "\n") {
			x.add(Problem, "", strings.TrimPrefix(line, "kolk: "), "")
		}
	}
	for _, n := range *x.Notices {
		if n.Problem != "" {
			x.add(Warning, n.Subject, n.Problem, n.Remedy)
		}
	}
	for _, t := range inv.Shared {
		n := t.Collision()
		x.add(Problem, t.Name, n.Problem, n.Remedy)
	}
	for _, topic := range c.DeadLetters {
		if x.configs[topic].Compacts {
			x.add(Warning, topic, "compaction keeps only the last dead letter of a key", "set cleanup.policy=delete")
		}
	}
	if !c.HasTopology() {
		x.add(Unchecked, "", "their settings, and all outputs, need the topology", ownBinary)
	}
	return err
}

// findTopics sets topics and configs.
func (x *examiner) findTopics(ctx context.Context, inv admin.Inventory) error {
	c := x.c
	offsets, err := c.Committed(ctx, false)
	if err != nil {
		return err
	}
	if !c.HasTopology() && len(inv.Groups) == 0 {
		x.add(Problem, "", "there is no group "+c.Application, "check --application and --brokers")
	}
	names := slices.Concat(slices.Concat(c.Graph.UserTopics()), c.DeadLetters,
		[]string{cluster.OfGroups.Topic, cluster.OfTransactions.Topic})
	for _, o := range offsets {
		names = append(names, o.Topic)
		if cluster.IsUndecided(&o.Meta) {
			x.add(Problem, o.Topic, cluster.UndecidedProblem, cluster.UndecidedRemedy)
		} else if o.Meta.Lock() != "" {
			x.add(Problem, "", fmt.Sprintf("`%s` has not finished", o.Meta.Lock()), "run it again")
		}
	}
	for _, t := range slices.Concat(inv.Topics, inv.Shared) {
		names = append(names, t.Name)
	}
	slices.Sort(names)
	for _, name := range slices.Compact(names) { // one at a time, because a missing ACL fails the whole call
		found, err := c.Admin.Metadata(ctx, name)
		if err = cmp.Or(err, found.Topics[name].Err); err == nil {
			x.topics = append(x.topics, found.Topics[name])
			described, _ := cluster.ReadSettings(ctx, c.Client, name)
			x.configs[name], err = described[name], described[name].Err
		}
		switch {
		case cluster.IsDenied(err):
			x.add(Unchecked, name, "access is denied, so all checks leave something out", "grant READ and DESCRIBE_CONFIGS")
		case cluster.IsGone(err) && slices.Contains(c.DeadLetters, name):
			x.add(Problem, name, "it does not exist, so the first dead letter ends the application", "create it")
		case err != nil && !cluster.IsGone(err):
			return fmt.Errorf("describe topic %s: %w", name, err)
		}
	}
	return nil
}

func (x *examiner) replication(context.Context) error {
	if len(x.topics) == 0 {
		x.add(Unchecked, "", "no topic was found", "")
	}
	for _, t := range x.topics {
		least := int(x.configs[t.Topic].Get("min.insync.replicas").Or(0))
		for _, p := range t.Partitions.Sorted() {
			const remedy = "bring back the brokers that are down"
			switch name := fmt.Sprintf("%s/%d", t.Topic, p.Partition); {
			case p.Leader < 0:
				x.add(Problem, name, "no leader", remedy)
			case len(p.ISR) < min(least, len(p.Replicas)):
				x.add(Problem, name, "fewer replicas are in sync than min.insync.replicas, so writes fail", remedy)
			case len(p.ISR) < len(p.Replicas):
				x.add(Warning, name, "not all replicas are in sync", remedy)
			}
			const three = "use three replicas with min.insync.replicas=2 (docs/production.md)"
			switch {
			case len(p.Replicas) == 1:
				x.add(Warning, t.Topic, "one replica: a lost disk loses the records", three)
			case least == 1:
				x.add(Warning, t.Topic, "min.insync.replicas is 1: a committed record may be on one disk only", three)
			case least >= len(p.Replicas):
				x.add(Warning, t.Topic, "min.insync.replicas needs all replicas: writes stop while a broker restarts", three)
			}
		}
		if x.configs[t.Topic].Get("unclean.leader.election.enable").Text == "true" {
			x.add(Warning, t.Topic, "an unclean election loses committed records", "set unclean.leader.election.enable=false")
		}
	}
	return nil
}
