package standby

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/engine/replica"
	"github.com/kolkstreams/kolk/internal/instance/report"
	"github.com/kolkstreams/kolk/internal/instance/worker"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/rebalance"
)

// Set has the standbys and warm-ups of an instance. Any goroutine may call its methods.
type Set struct {
	env     *worker.Env
	changed func()
	// budget is apart from that of the tasks, because a store evicts only its own rows.
	budget  *state.Budget
	loading chan struct{} // has an element during a bulk load
	poll    atomic.Pointer[poll]
	wg      sync.WaitGroup

	mu         sync.Mutex // also guards the status of each standby
	kept       map[rebalance.TaskID]*standby
	running    map[*standby]bool // also those that are about to end
	progressAt time.Time         // when a bulk load last got further
	freedAt    time.Time         // when a standby last gave up its directory
}

// NewSet returns an empty set. It calls changed, which must not block, when a grade has changed.
// The standbys end with env.Context.
func NewSet(env *worker.Env, changed func()) *Set {
	s := &Set{env: env, changed: changed, budget: state.NewBudget(max(1, env.Memory/32)), loading: make(chan struct{}, 1),
		kept: make(map[rebalance.TaskID]*standby), running: make(map[*standby]bool)}
	s.poll.Store(newPoll())
	return s
}

// Keep makes a replica follow its changelogs, unless it does so already. The standby takes the next
// lease. isWarm says that the task has run here until now.
func (s *Set) Keep(id rebalance.TaskID, r *replica.Replica, isWarmUp, isWarm bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if b := s.kept[id]; b != nil {
		if isWarmUp && !b.IsWarmUp {
			b.hurryUntil = time.Now().Add(hurryFor)
		}
		b.IsWarmUp = isWarmUp
		return
	}
	b := newStandby(s, id, r.Lease())
	if b.IsWarmUp = isWarmUp; isWarm {
		b.State = report.ReplicaWarm
	}
	s.kept[id], s.running[b] = b, true
	s.env.Observer.Replica(b.Replica)
	s.wg.Go(b.run)
	s.wg.Go(b.watch)
}

// Retain ends the standbys that are not among replicas. Those among tasks are promoted: they first
// read what they have begun to read. The tasks must have taken their leases.
func (s *Set) Retain(replicas, tasks []rebalance.TaskID) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for b := range s.running {
		switch {
		case slices.Contains(tasks, b.id):
			b.promote()
		case !slices.Contains(replicas, b.id):
			b.cancel()
		default:
			continue
		}
		s.forget(b)
	}
}

// forget ends the reports of a standby. The lock is held.
func (s *Set) forget(b *standby) {
	if s.kept[b.id] == b {
		delete(s.kept, b.id)
		s.env.Observer.Replica(report.Replica{Task: b.Task})
	}
}

// Wait waits until all standbys have ended their leases.
func (s *Set) Wait() { s.wg.Wait() }

var grades = map[report.ReplicaState]rebalance.Grade{report.ReplicaLoading: rebalance.Loading,
	report.ReplicaWarm: rebalance.Warm, report.ReplicaFailed: rebalance.Failed}

// Grades returns the grade of each standby.
func (s *Set) Grades() map[rebalance.TaskID]rebalance.Grade {
	s.mu.Lock()
	defer s.mu.Unlock()
	out := make(map[rebalance.TaskID]rebalance.Grade)
	for id, b := range s.kept {
		out[id] = grades[b.State]
	}
	return out
}

// poll is the requests of a round, which all standbys share.
type poll struct {
	done         chan struct{}
	began, ended time.Time
	cluster.Commits
}

func newPoll() *poll { return &poll{done: make(chan struct{})} }

const pollWithin = 10 * time.Second

// nextPoll returns the first poll that begins after the call. Unless another standby begins it
// sooner, it begins after the pause.
func (s *Set) nextPoll(ctx context.Context, pause time.Duration) (*poll, error) {
	p := s.poll.Load()
	for due := time.After(pause); ctx.Err() == nil; {
		select {
		case <-ctx.Done():
		case <-p.done:
			return p, nil
		case <-due:
			if s.poll.CompareAndSwap(p, newPoll()) {
				go func() {
					defer close(p.done)
					ctx, cancel := context.WithTimeout(s.env.Context, pollWithin)
					defer cancel()
					p.began = time.Now()
					p.Commits = s.env.Cluster.Commits(ctx)
					p.ended = time.Now()
				}()
			}
		}
	}
	return nil, ctx.Err()
}
