// Package figures records what the parts of a running instance report. It makes metrics of it, and
// answers the probes of an orchestrator.
package figures

import (
	"context"
	"strconv"
	"sync"
	"time"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/instance/report"
	"github.com/kolkstreams/kolk/metrics"
)

// Recorder is an observer that records all reports, and passes them on to the next observer.
type Recorder struct {
	report.Observer
	application string
	started     time.Time

	mu          sync.Mutex
	workers     map[int]func() (busy time.Duration, hasEnded bool)
	hasTasks    bool             // the group has assigned tasks at least once
	tasks       map[string]*task // those of this instance, also while they are restored
	globals     []*report.Global
	commits     map[string]*durations // by result
	checkpoints map[string]*durations
	rebalances  map[string]int64 // by cause
}

type task struct {
	report.Task
	state    report.TaskState
	restores []report.Restore
	started  time.Time // when the task came to this instance
}

// New returns a Recorder without figures. It passes reports on to next.
func New(application string, next report.Observer) *Recorder {
	return &Recorder{
		Observer: next, application: application, started: time.Now(),
		workers: make(map[int]func() (time.Duration, bool)), tasks: make(map[string]*task),
		commits: results(), checkpoints: results(), rebalances: make(map[string]int64),
	}
}

// The results of commits and checkpoints.
const (
	succeeded = "ok"
	failed    = "failed"
)

func results() map[string]*durations {
	return map[string]*durations{succeeded: new(durations), failed: new(durations)}
}

func resultOf(err error) string {
	if err != nil {
		return failed
	}
	return succeeded
}

// Worker implements report.Observer.
func (r *Recorder) Worker(index int, busy func() (time.Duration, bool)) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.workers[index] = busy
}

// Assigned implements report.Observer.
func (r *Recorder) Assigned(isAssigned bool) {
	r.mu.Lock()
	r.hasTasks = r.hasTasks || isAssigned
	r.mu.Unlock()
	r.Observer.Assigned(isAssigned)
}

// TaskState implements report.Observer.
func (r *Recorder) TaskState(id string, worker int, to report.TaskState) {
	r.mu.Lock()
	switch t := r.tasks[id]; {
	case to == report.TaskClosed:
		delete(r.tasks, id)
	case t == nil:
		r.tasks[id] = &task{state: to, started: time.Now()}
	default:
		t.state = to
	}
	r.mu.Unlock()
	r.Observer.TaskState(id, worker, to)
}

// Task implements report.Observer.
func (r *Recorder) Task(t report.Task) {
	r.mu.Lock()
	if known := r.tasks[t.ID]; known != nil { // else the task has just moved away
		known.Task = t
	}
	r.mu.Unlock()
	r.Observer.Task(t)
}

// Commit implements report.Observer.
func (r *Recorder) Commit(worker int, took time.Duration, err error) {
	r.mu.Lock()
	r.commits[resultOf(err)].add(took)
	r.mu.Unlock()
	r.Observer.Commit(worker, took, err)
}

// Checkpoint implements report.Observer.
func (r *Recorder) Checkpoint(task string, rows int, took time.Duration, err error) {
	r.mu.Lock()
	r.checkpoints[resultOf(err)].add(took)
	r.mu.Unlock()
	r.Observer.Checkpoint(task, rows, took, err)
}

// Rebalanced implements report.Observer.
func (r *Recorder) Rebalanced(cause string) {
	r.mu.Lock()
	r.rebalances[cause]++
	r.mu.Unlock()
	r.Observer.Rebalanced(cause)
}

// Restoring implements report.Observer.
func (r *Recorder) Restoring(ctx context.Context, task string, restores []report.Restore) (done func()) {
	r.mu.Lock()
	if t := r.tasks[task]; t != nil {
		t.restores = restores
	}
	r.mu.Unlock()
	return r.Observer.Restoring(ctx, task, restores)
}

// Global implements report.Observer.
func (r *Recorder) Global(table *graph.GlobalTable) *report.Global {
	g := r.Observer.Global(table)
	r.mu.Lock()
	defer r.mu.Unlock()
	r.globals = append(r.globals, g)
	return g
}

// App is the state of the application, which others than the Recorder know.
type App struct {
	State, Reason string // as in kolk.Health
	IsReady       bool
	Notices       int
	RestoreLeft   time.Duration

	Standbys        []report.Replica
	MissingStandbys int
	PlannedMoves    int
	IsPaused        bool
}

// view returns what a snapshot or an answer is made of. It locks the recorder until done is called.
// Once the application has ended, nothing is left of tasks and tables.
func (r *Recorder) view(app App) (v *view, done func()) {
	r.mu.Lock()
	v = &view{Recorder: r, app: app, now: time.Now()}
	if app.State != "failed" && app.State != "stopped" {
		v.tasks = r.tasks
		for _, g := range r.globals {
			v.globals = append(v.globals, g.State())
		}
	}
	return v, r.mu.Unlock
}

// Snapshot returns all metrics.
func (r *Recorder) Snapshot(app App) metrics.Snapshot {
	v, done := r.view(app)
	defer done()
	out := metrics.Snapshot{Application: r.application, Started: r.started}
	for _, m := range table {
		f := m.Family
		v.add = func(s metrics.Series) { f.Series = append(f.Series, s) }
		m.read(v)
		sortSeries(f.Series)
		out.Families = append(out.Families, f)
	}
	return out
}

func partition(n int32) string { return strconv.Itoa(int(n)) }
