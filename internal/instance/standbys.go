package instance

import (
	"slices"
	"time"

	"github.com/kolkstreams/kolk/internal/instance/worker"
	"github.com/kolkstreams/kolk/rebalance"
)

func (in *Instance) assignment() (a rebalance.Assignment) {
	if group := in.group.Load(); group != nil {
		a = group.Assignment()
	}
	return a
}

// keepReplicas opens and closes standbys and warm-ups as the group has planned. The new tasks must
// have their leases, so that the stores of a promoted standby stay open.
func (in *Instance) keepReplicas(assigned []rebalance.TaskID) {
	a := in.assignment()
	in.watchOwners(a)
	in.tasks.mu.Lock()
	defer in.tasks.mu.Unlock()
	in.tasks.standbys.Retain(a.Replicas, assigned)
	for _, id := range a.Replicas {
		if in.tasks.open[id] == nil && !in.tasks.isEnding {
			in.tasks.standbys.Keep(id, in.replica(id), slices.Contains(a.Incoming, id), false)
		}
	}
}

// demote lets standbys take over the open stores of tasks that are about to be released.
func (in *Instance) demote(going []*worker.Task) {
	a := in.assignment()
	in.tasks.mu.Lock()
	defer in.tasks.mu.Unlock()
	for _, t := range going {
		if id := t.TaskID(); slices.Contains(a.Replicas, id) && !in.tasks.isEnding {
			in.tasks.standbys.Keep(id, in.replica(id), slices.Contains(a.Incoming, id), t.IsOpen())
		}
	}
}

// grades returns how soon the instance could run the tasks whose stores it has open.
func (in *Instance) grades() map[rebalance.TaskID]rebalance.Grade {
	in.tasks.mu.Lock()
	defer in.tasks.mu.Unlock()
	out := in.tasks.standbys.Grades()
	for id, t := range in.tasks.open {
		switch {
		case !in.replica(id).Sub.Stateful():
		case t.IsRunning():
			out[id] = rebalance.Running
		default:
			out[id] = rebalance.Loading
		}
	}
	return out
}

func (in *Instance) reportGrades() {
	if group := in.group.Load(); group != nil {
		group.Report()
	}
}

// FreeDisk implements worker.Host.
func (in *Instance) FreeDisk(since time.Time) (wait func()) { return in.tasks.standbys.FreeDisk(since) }
