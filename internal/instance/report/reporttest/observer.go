// Package reporttest has an Observer for tests of the packages that report.
package reporttest

import (
	"context"
	"maps"
	"sync"
	"time"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/instance/report"
	"github.com/kolkstreams/kolk/internal/notice"
)

// Observer keeps notices and the states of tasks. The zero value is ready.
type Observer struct {
	mu       sync.Mutex
	notices  map[string]notice.Notice
	states   map[string]report.TaskState
	replicas sync.Map // by task
}

var _ report.Observer = (*Observer)(nil)

// Notices returns the notices that are set, by subject.
func (o *Observer) Notices() map[string]notice.Notice {
	o.mu.Lock()
	defer o.mu.Unlock()
	return maps.Clone(o.notices)
}

// State returns the state of a task.
func (o *Observer) State(task string) report.TaskState {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.states[task]
}

// Notice implements report.Observer.
func (o *Observer) Notice(n notice.Notice) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.notices == nil {
		o.notices = make(map[string]notice.Notice)
	}
	if o.notices[n.Subject] = n; n.Problem == "" {
		delete(o.notices, n.Subject)
	}
}

// TaskState implements report.Observer.
func (o *Observer) TaskState(task string, _ int, to report.TaskState) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.states == nil {
		o.states = make(map[string]report.TaskState)
	}
	o.states[task] = to
}

// Replica implements report.Observer.
func (o *Observer) Replica(r report.Replica) { o.replicas.Store(r.Task, r) }

// ReplicaOf returns the last report of a task's standby or warm-up.
func (o *Observer) ReplicaOf(task string) report.Replica {
	r, _ := o.replicas.LoadOrStore(task, report.Replica{})
	return r.(report.Replica)
}

// Joining implements report.Observer.
func (o *Observer) Joining(string) {}

// Assigned implements report.Observer.
func (o *Observer) Assigned(bool) {}

// Worker implements report.Observer.
func (o *Observer) Worker(int, func() (time.Duration, bool)) {}

// Rebalanced implements report.Observer.
func (o *Observer) Rebalanced(string) {}

// Task implements report.Observer.
func (o *Observer) Task(report.Task) {}

// Count implements report.Observer.
func (o *Observer) Count(int64, int64) {}

// Commit implements report.Observer.
func (o *Observer) Commit(int, time.Duration, error) {}

// Checkpoint implements report.Observer.
func (o *Observer) Checkpoint(string, int, time.Duration, error) {}

// Restoring implements report.Observer.
func (o *Observer) Restoring(context.Context, string, []report.Restore) (done func()) {
	return func() {}
}

// Global implements report.Observer.
func (o *Observer) Global(table *graph.GlobalTable) *report.Global {
	return report.NewGlobal(table, func(ctx context.Context, copies []report.Restore) (done func()) {
		return o.Restoring(ctx, "", copies)
	})
}
