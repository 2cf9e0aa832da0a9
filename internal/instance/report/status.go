package report

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/notice"
)

// Status takes the reports of an instance. Its methods may be called from several goroutines.
type Status struct {
	// Reword adapts the commands in a remedy to the program. It may be replaced before the start.
	Reword func(remedy string) string

	hooks Hooks
	log   *slog.Logger

	mu         sync.Mutex
	now        Snapshot // without the parts that Snapshot derives
	changed    chan struct{}
	restored   chan struct{}
	isAssigned bool // the group has assigned tasks
	globals    []*Global
	sinks      []func() SinkState
	notices    map[string]notice.Notice // by subject
	lastEvents map[string]time.Time     // by subject: see endEventNotices
	ended      endedNotices
	isLogged   map[string]bool // topics and subjects whose misplaced keys are in the log
	losses     *Losses
	copies     map[string]Copy // by task
	readiness
}

// Hooks are the functions that a Status calls, without its lock. None may be nil.
type Hooks struct {
	State      func(from, to State)
	Task       func(task string, from, to TaskState)
	Commit     func(worker int, took time.Duration, err error)
	Checkpoint func(task string, rows int, took time.Duration, err error)
	Restoring  func(ctx context.Context, task string, restores []Restore) (done func())
}

// NewStatus returns the Status of an instance that is Created.
func NewStatus(hooks Hooks, log *slog.Logger) *Status {
	return &Status{
		Reword: func(remedy string) string { return remedy },

		hooks: hooks, log: log, changed: make(chan struct{}), restored: make(chan struct{}, 1), losses: NewLosses(),
		notices: make(map[string]notice.Notice), isLogged: make(map[string]bool), copies: make(map[string]Copy),
		lastEvents: make(map[string]time.Time),
		now: Snapshot{Started: time.Now(), Since: time.Now(), Tasks: make(map[string]TaskStatus),
			Replicas: make(map[string]Replica), Workers: make(map[int]Busy), Rebalances: make(map[string]int64),
			BusyTimes: make(map[int]time.Duration)},
	}
}

// locked calls f with the lock. Then it writes the log lines that f has returned.
func (s *Status) locked(f func() (logs []func())) {
	s.mu.Lock()
	logs := f()
	s.mu.Unlock()
	for _, log := range logs {
		log()
	}
}

// SetURL says where other instances reach this one.
func (s *Status) SetURL(url string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.now.URL = url
}

// Worker is called when a worker starts.
func (s *Status) Worker(index int, busy Busy) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.now.Workers[index] = busy
	s.now.BusyTimes[index] = 0
}

// Rebalanced is called each time the group has assigned tasks, before Assigned.
func (s *Status) Rebalanced(cause string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.now.Rebalances[cause]++
}

// TaskState is called when a task changes its state.
func (s *Status) TaskState(id string, worker int, to TaskState) {
	var from TaskState
	s.locked(func() []func() {
		t, isKnown := s.now.Tasks[id]
		if !isKnown {
			t = TaskStatus{Task: Task{ID: id, Worker: worker}, Started: time.Now(), isPromoted: s.warm[id]}
		}
		from, t.State = t.State, to
		if s.now.Tasks[id] = t; to != TaskClosed {
			return nil
		}
		s.pruneCopy(id)
		s.ended.add(s.now.keyNotices()...) // those that rest on this task end with it
		if delete(s.now.Tasks, id); s.now.State >= Stopping {
			return nil // the notices stay, for those who look after the end
		}
		return s.setNotices(s.losses.Close(id), ends(t.Notices, nil))
	})
	if from != to {
		s.log.Debug("task state changed", "task", id, "from", from.String(), "to", to.String())
		s.hooks.Task(id, from, to)
	}
	s.change(s.stateOfTasks)
}

// Task is called up to four times a second for each task that runs. It returns the notices that
// show wrong results of the task.
func (s *Status) Task(r Task) (wrong []notice.Notice) {
	s.locked(func() []func() {
		t, isKnown := s.now.Tasks[r.ID]
		if !isKnown { // the task has just moved away
			return nil
		}
		logs := s.setNotices(s.losses.Add(r.ID, r.Losses), ends(t.Notices, r.Notices), r.Notices)
		t.Task, t.HasReport = r, true
		s.now.Tasks[r.ID] = t
		s.endEventNotices()
		logs = slices.Concat(s.keyLogs(r), logs)
		wrong = s.wrongOf(r)
		return logs
	})
	return wrong
}

// Replica is called at least once a second for each standby and warm-up, and at last with
// ReplicaClosed. It neither blocks nor calls hooks.
func (s *Status) Replica(r Replica) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.now.Replicas[r.Task] = r; r.State == ReplicaClosed {
		delete(s.now.Replicas, r.Task)
		s.pruneCopy(r.Task)
	}
}

// Count adds to the numbers of commits and of processed records.
func (s *Status) Count(commits, records int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.now.Commits += commits
	s.now.Records += records
}

// Commit is called after each commit of a worker. The error says why nothing was committed.
func (s *Status) Commit(worker int, took time.Duration, err error) {
	s.mu.Lock()
	s.now.CommitTimes.add(took, err)
	s.mu.Unlock()
	s.hooks.Commit(worker, took, err)
}

// Checkpoint is called after each checkpoint of a task.
func (s *Status) Checkpoint(task string, rows int, bytes int64, took time.Duration, err error) {
	s.mu.Lock()
	s.now.CheckpointTimes.add(took, err)
	if err == nil {
		s.now.CheckpointSizes.add(bytes)
	}
	s.mu.Unlock()
	s.hooks.Checkpoint(task, rows, took, err)
}

// Global is called before a global table is copied.
func (s *Status) Global(table *graph.GlobalTable) *Global {
	g := &Global{watch: s.hooks.Restoring, state: GlobalState{
		Table: table, Store: Store{Name: table.Store.Name, Expected: table.Store.Expected}, Dropped: make(map[string]int64),
	}}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.globals = append(s.globals, g)
	return g
}
