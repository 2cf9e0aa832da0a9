package savepoint

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/engine/upgrade"
)

// Obstacles returns why a restore will refuse a new savepoint for the same graph and topics.
// Under SourceIsChangelog, a topic whose last task has not committed yet can look as if it had got
// more partitions.
func (m *Manifest) Obstacles(g *graph.Graph) (all []string) {
	handover, _ := m.Starts(g, nil).Handover(context.Background()) // a savepoint gives it no error
	for _, sub := range g.Subs {
		for _, in := range sub.Inputs {
			t, was := m.Source(sub, in)
			for _, d := range sub.Stores {
				if t.Records() > 0 && d.Source == t.Name && was < t.Count() {
					all = append(all, lacksOffset(d, was))
				}
			}
		}
		isNewlySorted := slices.ContainsFunc(sub.Inputs, func(in *graph.Input) bool { return m.isNewlySorted(g, sub, in) })
		isRerouted := m.isRerouted(g, sub, func(topic string) int32 { return m.Topic(topic).Count() })
		if isRerouted && m.hasUnfinishedStep(g, sub) {
			all = append(all, "a task had sent only some of the results that were due when this build was deployed. "+
				"Run it until all tasks have committed, and take another savepoint")
		}
		if isNewlySorted || isRerouted {
			continue // the offsets of the former input stand in
		}
		for slot, d := range sub.Stores {
			if d.Source == "" && m.Log(d).Records() > 0 && !m.listsStore(handover, sub, slot) {
				all = append(all, fmt.Sprintf("no input of store %s has an offset that lists it. If this build is being "+
					"deployed, run it until all tasks have committed, and take another savepoint. Otherwise, %s",
					d.Name, sameBuild))
			}
		}
	}
	return all
}

// hasUnfinishedStep reports whether an offset that a rerouted sub-topology goes on from was
// committed between two steps.
func (m *Manifest) hasUnfinishedStep(g *graph.Graph, sub *graph.Sub) bool {
	return slices.ContainsFunc(sub.Inputs, func(in *graph.Input) bool {
		t, was := m.formerInput(g, sub, in)
		if was == 0 {
			t, _ = m.Source(sub, in)
		}
		t = cmp.Or(m.replacedSortingTopic(g, sub, in), t)
		isUnfinished := func(c meta.Committed) bool { return c.Meta.IsUnfinished() }
		return in.Repartition && slices.ContainsFunc(t.offsets(), isUnfinished)
	})
}

// listsStore reports whether a restore finds a store in an offset of the inputs that feed it.
func (m *Manifest) listsStore(handover *upgrade.Handover, sub *graph.Sub, slot int) bool {
	name := meta.NameHash(sub.Stores[slot].Full())
	for _, in := range sub.Inputs {
		if !slices.Contains(in.Stores, slot) {
			continue
		}
		t, was := m.Source(sub, in)
		for partition := range was {
			c := t.Committed(partition)
			if c.Next < 0 { // a savepoint gives Handover no error
				c, _ = handover.At(context.Background(), sub, in, partition, t.Records() == 0)
			}
			if new(c.Meta.ForInput(sub, in)).Part(name) != nil {
				return true
			}
		}
	}
	return false
}
