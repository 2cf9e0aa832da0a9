package cluster

import (
	"context"
	"slices"

	"github.com/kolkstreams/kolk/changelog"
)

func (c *Cluster) ensure(ctx context.Context, specs []changelog.Spec) (changelog.Topics, error) {
	if c.IsReadOnly {
		return changelog.Check(ctx, c.Admin, specs)
	}
	return c.create(ctx, specs)
}

// inspectTopics sets Topics and TopicFaults. Operators need to see an application most of all when
// its start is refused.
func (c *Cluster) inspectTopics(ctx context.Context) error {
	t, faults := c.findTopics(ctx)
	if faults != nil && IsTemporary(faults) {
		return faults
	}
	if t == nil {
		t = newTopics(c.Client, c.Application)
	}
	c.Topics, c.TopicFaults = t, faults
	names := slices.Concat(c.Graph.UserTopics())
	specs, _ := c.internalTopics(nil)
	for _, s := range specs {
		names = append(names, s.Name)
	}
	if len(names) == 0 {
		return nil
	}
	slices.Sort(names)
	t.missing = slices.Compact(names)
	found, err := c.Find(ctx, t.missing)
	for _, f := range found {
		t.counts[f.Name], t.ids[f.Name] = f.Partitions, f.ID
		t.missing = slices.DeleteFunc(t.missing, func(name string) bool { return name == f.Name })
	}
	wanted, _, _ := c.partitionCounts(ctx, t.counts) // TopicFaults has what is wrong
	specs, _ = c.internalTopics(wanted)
	for _, s := range specs {
		if t.IsMissing(s.Name) {
			t.counts[s.Name] = s.Partitions
		}
	}
	return err
}

// IsMissing reports whether a read-only Cluster has not found a topic of the graph. If the topic is
// internal, Count is the number of partitions that a start would give it.
func (t *Topics) IsMissing(topic string) bool { return slices.Contains(t.missing, topic) }

// LacksShapes reports whether CompareShapes had to do without the recorded JSON types.
func (c *Cluster) LacksShapes() bool {
	if c.Topics.shapes == nil {
		return false
	}
	defer c.Topics.shapes.lock()()
	return c.Topics.shapes.isOff
}
