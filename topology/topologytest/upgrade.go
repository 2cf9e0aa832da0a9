package topologytest

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/engine/upgrade"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/topology"
)

// Upgrade starts another version of the topology with the state and the offsets of the current one,
// as a deployment does. Before that it commits and stops the current version. Local state stays on
// the disk; call Restart afterwards to lose it too.
//
// If kolk.App.Run would refuse to start the new version, Upgrade returns the same error, and the
// driver goes on with the current version. Reasons are state in another format, a JSON type that
// would drop or misread stored members, a store that a rolled-back version has left behind, and a
// store that seems to be renamed. Inputs and Outputs of the test stay valid. Of the options only
// AllowMovedOffsets has an effect.
func (d *Driver) Upgrade(top *topology.Topology, opts ...Option) error {
	d.t.Helper()
	defer d.change()()
	all := d.opts
	for _, o := range opts {
		o.set(&all)
	}
	if top == nil || graph.GraphOf(top) == nil {
		d.fail("topologytest: there is no topology: give Upgrade what Builder.Build returned, after looking at its error")
	}
	d.commit(true)
	if d.failed {
		return nil
	}
	previous, count := d.graph, d.count
	d.graph, d.count = graph.GraphOf(top), nil
	if d.resolve(); d.failed || !d.countPartitions() {
		return nil
	}
	found, err := upgrade.Compare(context.Background(), d.graph, Application, d.count, (*past)(d), all.allowMoved)
	if !d.check(err) {
		return nil
	}
	faults := found.Faults
	if len(faults) == 0 {
		faults = append(faults,
			upgrade.CompareShapes(context.Background(), d.graph, Application, d.count, d.shapeLog, false))
	}
	for _, topic := range slices.Sorted(maps.Keys(d.logs)) {
		if n, ok := d.count[topic]; ok && len(d.logs[topic].parts) != int(n) {
			faults = append(faults,
				fmt.Errorf("topic %s has %d partitions, and %d are wanted", topic, len(d.logs[topic].parts), n))
		}
	}
	if err := errors.Join(faults...); err != nil {
		d.graph, d.count = previous, count
		return err
	}
	for _, t := range d.tasks {
		d.shut(t)
	}
	if !d.failed && d.recordShapes() && d.openAll(false) {
		d.run()
		d.commit(true)
	}
	return nil
}

// past implements upgrade.Past for a Driver.
type past Driver

// Task implements upgrade.Past.
func (p *past) Task(s *graph.Sub, partition int32) []meta.Committed {
	committed, err := p.group.Committed(s, partition)
	(*Driver)(p).check(err)
	return committed
}

// All implements upgrade.Past.
func (p *past) All(context.Context) (out []meta.Committed, err error) {
	for _, c := range p.group.Offsets {
		m, err := meta.DecodeMeta(c.Metadata)
		if err != nil {
			return nil, err
		}
		out = append(out, meta.Committed{Next: c.Next, Known: true, Meta: m})
	}
	return out, nil
}

// Parts implements upgrade.Past.
func (p *past) Parts(_ context.Context, s *graph.Sub, partition int32, asked func(name uint32) bool) (
	out []meta.Part, err error) {
	for at, c := range p.group.Offsets {
		if at.Number != partition ||
			slices.ContainsFunc(s.Inputs, func(in *graph.Input) bool { return in.Full(Application) == at.Topic }) {
			continue
		}
		m, err := meta.DecodeMeta(c.Metadata)
		if err != nil {
			return nil, err
		}
		for _, part := range m.Parts {
			if asked(part.Name) {
				out = append(out, part)
			}
		}
	}
	return out, nil
}

// Log implements upgrade.Past.
func (p *past) Log(*state.Decl) uint16 { return 0 }

// HasRecord implements upgrade.Past.
func (p *past) HasRecord(_ context.Context, d *state.Decl, partition int32) (bool, error) {
	l := p.changelogs[d.Full()]
	return l != nil && int(partition) < len(l.parts) && len(l.parts[partition]) > 0, nil
}

// Used implements upgrade.Past.
func (p *past) Used(_ context.Context, o *graph.Output) (bool, error) {
	l := p.logs[o.Full(Application)]
	return l != nil && slices.ContainsFunc(l.all, func(e *entry) bool { return !e.aborted }), nil
}

// Unread implements upgrade.Past.
func (p *past) Unread(context.Context) (out []upgrade.Unread, err error) {
	for at, c := range p.group.Offsets {
		reads := slices.Contains(p.graph.InputTopics(Application), at.Topic)
		if l := p.logs[at.Topic]; reads || l == nil || l.end(at.Number) <= c.Next {
			continue
		}
		m, err := meta.DecodeMeta(c.Metadata)
		if err != nil {
			return nil, err
		}
		out = append(out, upgrade.Unread{Topic: at.Topic, Meta: m})
	}
	return out, nil
}

// Changelogs implements upgrade.Past.
func (p *past) Changelogs(context.Context) ([]string, error) {
	return slices.Collect(maps.Keys(p.changelogs)), nil
}
