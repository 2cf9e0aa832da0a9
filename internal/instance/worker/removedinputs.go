package worker

import (
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/meta"
)

// noteRemovedInputs makes the task commit which of its inputs the topology no longer has. Brokers
// expire their offsets, so one that comes back would pass for new, and its records count twice.
func (o *opener) noteRemovedInputs(now int64) {
	inputs := o.env.Graph.Inputs()
	isRead := func(name uint32) bool {
		return slices.ContainsFunc(inputs, func(in *graph.Input) bool {
			return meta.NameHash(in.Full(o.env.Application)) == name
		})
	}
	for _, c := range o.committed {
		for _, name := range c.Meta.Inputs {
			if !isRead(name) {
				o.Accept(meta.RemovedClock(name), now)
			}
		}
	}
	// If the only topic of a table was replaced, no offset of this task names it. One clock is enough
	// to show that the table has other rows, however many topics a pattern has matched.
	isNoted := func(name uint32) bool { return o.Carried().KeptTime(meta.RemovedClock(name)) >= 0 }
	for _, d := range o.sub.Stores {
		removed := slices.DeleteFunc(slices.Clone(o.env.Past.FormerInputs[d.Name]), isRead)
		if len(removed) > 0 && !slices.ContainsFunc(removed, isNoted) {
			o.Accept(meta.RemovedClock(removed[0]), now)
		}
	}
}
