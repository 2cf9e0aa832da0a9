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
	"github.com/kolkstreams/kolk/topology"
)

// Upgrade starts another version of the topology with the state and the offsets of the current one,
// as a deployment does. Before that it commits and stops the current version. Local state stays on
// the disk; call Restart afterwards to lose it too.
//
// If kolk.App.Run would refuse to start the new version, Upgrade returns the same error, and the
// driver goes on with the current version. Reasons are state in another format, a JSON type that
// would drop or misread stored members, a store that a rolled-back version has left behind, a store
// that seems to be renamed, and records that wait in a removed operator. Inputs and Outputs of the
// test stay valid. Of the options only AllowMovedOffsets has an effect.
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
	d.release()
	d.commit(true)
	if d.failed {
		return nil
	}
	previous, count := d.graph, d.count
	d.graph, d.count = graph.GraphOf(top), nil
	if d.resolve(); d.failed || !d.countPartitions() {
		return nil
	}
	before := past{d.group.Past(), d}
	found, err := upgrade.CompareState(context.Background(), d.graph, Application, d.count, before, all.allowMoved)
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
type past struct {
	upgrade.Offsets
	d *Driver
}

// HasRecords implements upgrade.Past.
func (p past) HasRecords(_ context.Context, topic string, partitions []int32) (bool, error) {
	l := p.d.logs[topic]
	for _, d := range p.d.graph.Stores() {
		if graph.Changelog(Application, d) == topic {
			l = p.d.changelogs[d.Full()]
		}
	}
	return l != nil && slices.ContainsFunc(l.all, func(e *entry) bool {
		return !e.aborted && (partitions == nil || slices.Contains(partitions, e.partition))
	}), nil
}

// IsTrimmed implements upgrade.Past. A Driver deletes no records.
func (past) IsTrimmed(context.Context, string, []int32) (bool, error) { return false, nil }

// Unread implements upgrade.Past.
func (p past) Unread(context.Context) (out []upgrade.Unread, err error) {
	for at, c := range p.d.group.Offsets {
		reads := slices.Contains(p.d.graph.InputTopics(Application), at.Topic)
		if l := p.d.logs[at.Topic]; reads || l == nil || l.end(at.Number) <= c.Next {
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
func (p past) Changelogs(context.Context) ([]string, error) {
	return slices.Collect(maps.Keys(p.d.changelogs)), nil
}
