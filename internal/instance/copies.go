package instance

import (
	"errors"
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/instance/peercopy"
	"github.com/kolkstreams/kolk/internal/instance/serve"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/state/diskimage"
	"github.com/kolkstreams/kolk/rebalance"
)

func (in *Instance) newCopier() *peercopy.Client {
	if !in.cfg.HTTP.CopyStores {
		return nil
	}
	return &peercopy.Client{HTTP: serve.NewClient(in.cfg.HTTP), Peers: in.copySources, Observer: in.cfg.Observer}
}

// copySources returns the other instances with the stores of a task. The owner comes last, because
// sending takes from its processing.
func (in *Instance) copySources(sub *graph.Sub, partition int32) []state.Owner {
	all := in.Standbys(sub, partition)
	if owner, ok := in.Owner(sub, partition); ok {
		all = append(all, owner)
	}
	return slices.DeleteFunc(all, func(o state.Owner) bool { return o.IsHere })
}

// SharedStores returns the stores of a task or a warm standby, for a peer to copy.
func (in *Instance) SharedStores(sub *graph.Sub, partition int32) (diskimage.Store, error) {
	id := rebalance.TaskID{Sub: sub.ID, Partition: partition}
	isAssigned := slices.Contains(in.assignment().Tasks, id)
	in.tasks.mu.Lock()
	defer in.tasks.mu.Unlock()
	if grade, isStandby := in.tasks.standbys.Grades()[id]; isStandby && !isAssigned && grade != rebalance.Warm {
		return nil, errors.New("the standby is not warm")
	}
	if r := in.tasks.replicas[id]; r != nil {
		if stores := r.Shared(); stores != nil {
			return stores, nil
		}
	}
	if isAssigned {
		return nil, peercopy.ErrOpening
	}
	return nil, errors.New("the instance does not have the task's stores")
}
