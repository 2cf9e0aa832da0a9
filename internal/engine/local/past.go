package local

import (
	"cmp"
	"context"
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/engine/upgrade"
	"github.com/kolkstreams/kolk/internal/state"
)

// past implements upgrade.Offsets for a Group. Its method Group misses later commits.
type past struct {
	group *Group
	all   []upgrade.Offset
}

// Past returns the offsets that the group has committed so far.
func (g *Group) Past() upgrade.Offsets { return &past{group: g} }

func (g *Group) starts() *upgrade.Starts { return upgrade.NewStarts(g.Graph, g.App, g.Count, g.Past()) }

// At implements upgrade.Offsets.
func (p *past) At(topic string, partition int32) meta.Committed {
	c, _ := p.group.at(Partition{topic, partition}) // Open reports the error
	return c
}

// at returns the committed offset of a partition. With an error, it is not Known.
func (g *Group) at(p Partition) (meta.Committed, error) {
	o, ok := g.Offsets[p]
	if !ok {
		return meta.NotCommitted(), nil
	}
	m, err := meta.DecodeMeta(o.Metadata) // not Group.decode: a task changes the maps that it gets
	return o.committed(&m, err)
}

// committed returns the offset with the result of decoding its metadata.
func (o Offset) committed(m *meta.Meta, err error) (meta.Committed, error) {
	if err != nil {
		return meta.Committed{Next: o.Next, Meta: meta.Meta{PartitionTime: -1}}, err
	}
	return meta.Committed{Next: o.Next, Known: true, Meta: *m}, nil
}

// Log implements upgrade.Offsets. Topics have no ids here.
func (p *past) Log(*state.Decl) uint16 { return 0 }

// Group implements upgrade.Offsets.
func (p *past) Group(context.Context) ([]upgrade.Offset, error) {
	if p.all != nil {
		return p.all, nil
	}
	all := make([]upgrade.Offset, 0, len(p.group.Offsets))
	for at, o := range p.group.Offsets {
		c, err := o.committed(p.group.decode(at, o))
		if err != nil {
			return nil, err
		}
		all = append(all, upgrade.Offset{Topic: at.Topic, Partition: at.Number, Committed: c})
	}
	slices.SortFunc(all, func(a, b upgrade.Offset) int {
		return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
	})
	p.all = all
	return all, nil
}

// Stable implements upgrade.Offsets.
func (p *past) Stable(_ context.Context, offsets []upgrade.Offset) ([]upgrade.Offset, error) {
	return offsets, nil
}

// Beginning implements upgrade.Offsets.
func (p *past) Beginning(_ context.Context, topic string, partition int32, at graph.Start) (int64, error) {
	if p.group.Beginning == nil {
		return 0, nil
	}
	return p.group.Beginning(Partition{topic, partition}, at), nil
}
