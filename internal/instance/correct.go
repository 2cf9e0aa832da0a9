package instance

import (
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/instance/worker"
	"github.com/kolkstreams/kolk/rebalance"
)

// TaskAt returns a task of this instance, which may not be open yet; nil if it is elsewhere.
func (in *Instance) TaskAt(sub *graph.Sub, partition int32) *worker.Task {
	in.tasks.mu.Lock()
	defer in.tasks.mu.Unlock()
	return in.tasks.open[rebalance.TaskID{Sub: sub.ID, Partition: partition}]
}
