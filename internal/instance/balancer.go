package instance

import (
	"context"
	"math/rand/v2"
	"slices"
	"time"
	"weak"

	"github.com/kolkstreams/kolk/internal/cluster/retry"
	"github.com/kolkstreams/kolk/internal/instance/balance"
	"github.com/kolkstreams/kolk/internal/instance/worker"
	"github.com/kolkstreams/kolk/rebalance"
)

const (
	steadyCheck = time.Second      // between two checks whether tasks may move again
	moveWithin  = 10 * time.Second // for a worker that hangs
	moveTries   = 8
	moveBackOff = 500 * time.Millisecond // at most
)

// balancer moves tasks between the workers, as package balance plans.
type balancer struct {
	in      *Instance
	planner balance.Planner

	// The measurement under way: when it began, and the usage of each task then. It lasts through
	// a restore or a pause, and must not keep the queues of closed tasks in memory.
	began time.Time
	usage map[weak.Pointer[worker.Task]]worker.Usage
	// isDisturbed is set if a pause or a restore makes the measurement worthless.
	isDisturbed bool
	owesRepair  bool
}

// balanceWorkers runs until the instance ends.
func (in *Instance) balanceWorkers() {
	if len(in.workers) < 2 {
		return
	}
	b := balancer{in: in, planner: balance.Planner{Workers: len(in.workers)}, began: time.Now()}
	for {
		wait := b.step()
		select {
		case <-in.env.Context.Done():
			return
		case <-in.tasks.assigned:
		case <-time.After(wait):
		}
	}
}

// wakeBalancer is called after each assignment.
func (in *Instance) wakeBalancer() {
	select {
	case in.tasks.assigned <- struct{}{}:
	default:
	}
}

// step makes the moves that are due, and returns the time until the next step.
func (b *balancer) step() time.Duration {
	if !b.in.allowsMoves() {
		b.isDisturbed = true
		return steadyCheck
	}
	tasks, elapsed := b.in.tasks.all(), time.Since(b.began)
	now := make(balance.Placement)
	for _, t := range tasks {
		now[t.TaskID()] = t.Worker().Index()
	}
	isMeasured := false
	switch {
	case !b.isMeasuring(tasks):
		b.owesRepair = true
	case b.isDisturbed: // the loads are not typical, so only begin a new measurement
	case elapsed < balance.Interval: // an assignment has changed nothing here
		return balance.Interval - elapsed
	default:
		b.measure(tasks, elapsed)
		isMeasured = true
	}
	if b.owesRepair {
		isDone := b.moveAll(b.planner.Repair(now))
		b.owesRepair = !isDone
	} else if isMeasured {
		b.moveAll(b.planner.Relieve(now))
	}
	b.beginMeasurement(tasks)
	return balance.Interval
}

func (b *balancer) beginMeasurement(tasks []*worker.Task) {
	b.began, b.usage, b.isDisturbed = time.Now(), make(map[weak.Pointer[worker.Task]]worker.Usage), false
	for _, t := range tasks {
		b.usage[weak.Make(t)] = t.Usage()
	}
}

// isMeasuring reports whether the measurement has begun with the same tasks.
func (b *balancer) isMeasuring(tasks []*worker.Task) bool {
	isNew := func(t *worker.Task) bool {
		_, ok := b.usage[weak.Make(t)]
		return !ok
	}
	return len(tasks) == len(b.usage) && !slices.ContainsFunc(tasks, isNew)
}

func (b *balancer) measure(tasks []*worker.Task, elapsed time.Duration) {
	loads, paces := make(balance.Loads), make(balance.Paces)
	for _, t := range tasks {
		before, now := b.usage[weak.Make(t)], t.Usage()
		loads[t.TaskID()] = min(1, (now.Busy-before.Busy).Seconds()/elapsed.Seconds())
		switch {
		case now.Behind-before.Behind > elapsed*3/4:
			paces[t.TaskID()] = balance.Behind
		case now.Offsets != before.Offsets:
			paces[t.TaskID()] = balance.Live
		}
	}
	b.planner.Measure(loads, paces)
}

// moveAll stops at a move that fails, since the others may depend on it. The next plan starts from
// where the tasks are.
func (b *balancer) moveAll(moves []balance.Move) (isDone bool) {
	for _, m := range moves {
		hasMoved := b.move(m)
		if !hasMoved {
			return false
		}
	}
	return true
}

func (b *balancer) move(m balance.Move) bool {
	for range moveTries {
		hasMoved := b.in.MoveTask(m.Task, m.To)
		if hasMoved || !b.in.allowsMoves() {
			return hasMoved
		}
		// With a fixed pause, each try could find the other worker in a commit.
		retry.Sleep(b.in.env.Context, rand.N(moveBackOff))
	}
	return false
}

// MoveTask tries once to move a task to another worker, and reports whether it has moved.
//
// A move costs one early commit, and the task resumes with the next fetch of its new worker. It
// keeps its stores, processors, timers and calls in flight, so there is no restore and no call of
// Init. Readiness, queries and Watch are not affected. A move waits while one of its two workers
// has failed commits, or overdue responses from brokers.
func (in *Instance) MoveTask(id rebalance.TaskID, to int) bool {
	t := in.TaskAt(in.env.Graph.Sub(id.Sub), id.Partition)
	if t == nil || !in.allowsMoves() {
		return false
	}
	ctx, cancel := context.WithTimeout(in.env.Context, moveWithin)
	defer cancel()
	from := t.Worker().Index()
	hasMoved := t.MoveTo(ctx, in.workers[to], in.tasks.permitMove)
	if hasMoved {
		in.cfg.Log.Info("task moved to another worker", "task", id.String(), "from", from, "to", to)
	}
	return hasMoved
}

// allowsMoves reports whether all tasks run, and are meant to continue. Nothing moves during a
// restore or a drain, or from the request of a pause to its end. That includes the pauses of
// commands such as backfill.
func (in *Instance) allowsMoves() bool {
	if len(in.Pauses().Pauses) > 0 || in.env.Context.Err() != nil {
		return false
	}
	in.tasks.mu.Lock()
	defer in.tasks.mu.Unlock()
	for _, t := range in.tasks.open {
		if !t.IsOpen() {
			return false
		}
	}
	return in.tasks.areStaying()
}

// areStaying needs the lock.
func (t *tasks) areStaying() bool { return !t.isEnding && !t.isDraining.Load() && len(t.going) == 0 }

// permitMove is a worker.Permit.
func (t *tasks) permitMove(task *worker.Task, rebind func()) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.areStaying() && t.open[task.TaskID()] == task {
		rebind()
	}
}
