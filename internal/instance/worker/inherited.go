package worker

import (
	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/meta"
)

// inheritedClocks returns the clocks of processors and stores that a deploy has moved to the task.
func (o *opener) inheritedClocks() (map[meta.Clock]int64, error) {
	return engine.InheritedClocks(o.env.Graph, o.sub, o.committed, o.upstreamOffsets)
}

// upstreamOffsets does not wait for open transactions, since a running task may always have one.
func (o *opener) upstreamOffsets(s *graph.Sub) (committed []meta.Committed, err error) {
	err = o.wait("offsets of the upstream task", func() error {
		offsets, err := o.env.Cluster.Offsets(o.ctx, false)
		if err == nil {
			committed = offsets.Task(s, o.taskID.Partition)
		}
		return err
	})
	return committed, err
}
