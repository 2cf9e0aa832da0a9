package savepoint

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/engine/upgrade"
	"github.com/kolkstreams/kolk/internal/state"
)

// Lookup returns the offset to which a start position leads in a partition.
type Lookup func(ctx context.Context, topic string, partition int32, at graph.Start) (int64, error)

// Starts says where the tasks of a topology would have begun at the savepoint. Only lookup can
// fail. It is called for inputs with a start position, and may be nil unless Starts.Input is used.
func (m *Manifest) Starts(g *graph.Graph, lookup Lookup) *upgrade.Starts {
	return (&past{Manifest: m, lookup: lookup}).starts(g)
}

// past implements upgrade.Offsets for a savepoint.
type past struct {
	*Manifest
	// renamed has the saved topics that inputs continue under other names.
	renamed map[string]*Topic
	lookup  Lookup
	all     []upgrade.Offset
}

func (p *past) starts(g *graph.Graph) *upgrade.Starts {
	return upgrade.NewStarts(g, p.Application, func(topic string) int32 { return p.topic(topic).Count() }, p)
}

// continues notes that an input continues a saved topic, which may be nil.
func (p *past) continues(in *graph.Input, t *Topic) {
	if name := in.Full(p.Application); t != p.Topic(name) {
		if p.renamed == nil {
			p.renamed = make(map[string]*Topic)
		}
		p.renamed[name] = t
	}
}

func (p *past) topic(name string) *Topic {
	if t, ok := p.renamed[name]; ok {
		return t
	}
	return p.Topic(name)
}

// At implements upgrade.Offsets.
func (p *past) At(topic string, partition int32) meta.Committed {
	return p.topic(topic).Committed(partition)
}

// Log implements upgrade.Offsets.
func (p *past) Log(d *state.Decl) uint16 {
	if t := p.Manifest.Log(d); t != nil && t.ID != "" {
		return meta.LogHash(t.id())
	}
	return 0
}

// Group implements upgrade.Offsets.
func (p *past) Group(context.Context) ([]upgrade.Offset, error) {
	if p.all != nil {
		return p.all, nil
	}
	names := slices.Collect(maps.Keys(p.renamed))
	for _, t := range p.Topics {
		names = append(names, t.Name)
	}
	slices.Sort(names)
	for _, name := range slices.Compact(names) {
		for partition, c := range p.topic(name).offsets() {
			if c.Next >= 0 {
				p.all = append(p.all, upgrade.Offset{Topic: name, Partition: int32(partition), Committed: c})
			}
		}
	}
	return p.all, nil
}

// Stable implements upgrade.Offsets.
func (p *past) Stable(_ context.Context, offsets []upgrade.Offset) ([]upgrade.Offset, error) {
	return offsets, nil
}

// Beginning implements upgrade.Offsets.
func (p *past) Beginning(ctx context.Context, topic string, partition int32, at graph.Start) (int64, error) {
	if at != (graph.Start{}) {
		return p.lookup(ctx, topic, partition, at)
	}
	if t := p.topic(topic); partition < t.Count() {
		return t.Partitions[partition].Start, nil
	}
	return 0, nil
}

// Source returns the saved topic of an input, or nil. It also returns the number of partitions by
// which the state was placed: the topic may have grown before the savepoint.
func (m *Manifest) Source(s *graph.Sub, in *graph.Input) (t *Topic, count int32) {
	p, declared := &past{Manifest: m}, cmp.Or(in.Match.Anchor, in)
	p.continues(declared, m.topicOf(declared))
	// RanWith looks at no other sub-topology, so it needs no graph. A savepoint gives it no error.
	count, _ = p.starts(nil).RanWith(context.Background(), s, in)
	return m.topicOf(in), count
}

// topicOf returns the saved topic of an input, or nil. The name of an anchor has the number of its
// partitions, which may have been lower.
func (m *Manifest) topicOf(in *graph.Input) *Topic {
	t := m.Topic(in.Full(m.Application))
	for n := int32(1); t == nil && in.Pattern != nil && n < in.Pattern.Partitions; n++ {
		narrower := graph.Topic{Name: in.Name, Pattern: &graph.Pattern{Partitions: in.Pattern.Partitions - n}}
		t = m.Topic(narrower.Full(m.Application))
	}
	return t
}
