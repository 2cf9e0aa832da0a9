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
	for _, c := range o.committed {
		for _, name := range c.Meta.Inputs {
			isRead := slices.ContainsFunc(inputs, func(in *graph.Input) bool {
				return meta.NameHash(in.Full(o.env.Application)) == name
			})
			if !isRead {
				o.Accept(meta.RemovedClock(name), now)
			}
		}
	}
}
