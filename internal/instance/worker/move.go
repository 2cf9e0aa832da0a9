package worker

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"github.com/kolkstreams/kolk/exactlyonce"
)

// meetWithin is how long a worker waits for the one that is to take a task. If that one is in a
// slow function or commit, the task stays and continues.
const meetWithin = 75 * time.Millisecond

// slowSurvey is how long a worker may wait for a survey, and still give or take a task. If a move
// split an outage, neither part might reach outageAfter, and the outage would count as idle time.
const slowSurvey = outageAfter / 10

// moves is what a worker keeps because tasks can move.
type moves struct {
	rebuilds int // calls of RebuildOperators that the worker has seen
	// formerLogs are the changelogs of tasks that have moved to other workers. Only this worker's
	// producer can repeat the marker of its last commit there.
	formerLogs map[exactlyonce.TopicPartition]bool
}

// Permit calls rebind, unless the instance has begun to release the task or to stop. Neither may
// begin until rebind returns, or the request would go to a worker that no longer has the task.
type Permit func(t *Task, rebind func())

// MoveTo commits, and hands the open task to another worker: see "Moving a task" in the package
// comment. It returns false if the task cannot move now, or if ctx ends first.
func (t *Task) MoveTo(ctx context.Context, to *Worker, permit Permit) bool {
	var hasMoved atomic.Bool // the function may still run when do gives up
	from := t.Worker()
	from.do(ctx, func() {
		if from == to || ctx.Err() != nil || !from.canGive(t) {
			return
		}
		from.commit()
		if from.canGive(t) && !from.hasWork() {
			hasMoved.Store(from.handOver(t, to, permit))
		}
	})
	return hasMoved.Load()
}

// isSteady reports whether the worker commits and surveys as usual, and follows no pause or end of
// the input.
func (w *Worker) isSteady() bool {
	order := w.env.Pauses.Order()
	isHalted := w.pausing.order != order || len(order.Pauses) > 0 || w.isCatchingUp || w.isAdvancing()
	isSlow := func(l lane) bool { return l.isOpen && time.Since(l.unanswered) >= slowSurvey }
	mayLackBrokers := w.failures > 0 || slices.ContainsFunc(w.lanes[:], isSlow)
	return w.state == processing && w.ctx.Err() == nil && !mayLackBrokers && !isHalted
}

// canGive reports whether a task runs on the worker, and is in the middle of nothing.
func (w *Worker) canGive(t *Task) bool {
	if !w.isSteady() || !slices.Contains(w.tasks, t) {
		return false
	}
	isChecked := func(x *tombstoneWatch) bool { return x != nil && x.isBusy }
	// The response goes to this worker.
	awaitsResponse := t.isOutOfRange || t.drainWatch.isBusy || slices.ContainsFunc(t.tombstones, isChecked)
	mustReopen := t.isDamaged() || t.isOutdated()
	return !awaitsResponse && !mustReopen && !t.Clocks().Unfinished() && t.retryAt.IsZero()
}

// handOver stops the other worker between two records, and gives it a committed task.
func (w *Worker) handOver(t *Task, to *Worker, permit Permit) (hasMoved bool) {
	stopped, handed := make(chan struct{}), make(chan []*caller, 1)
	defer close(handed)
	to.post(func() { to.awaitTask(t, stopped, handed) })
	hasStopped := w.awaitStop(stopped)
	// With other rebuilds, the task could miss one, and never use the new partitions of an output.
	if !hasStopped || !w.isSteady() || !to.isSteady() || to.moves.rebuilds != w.moves.rebuilds {
		return false
	}
	permit(t, func() { t.worker.current.Store(to) })
	if t.Worker() != to {
		return false
	}
	w.remove(t)
	w.dropQuestions(t)
	w.moves.keepLogs(t)
	handed <- w.callers.take(t)
	return true
}

// awaitStop serves queries while it waits.
func (w *Worker) awaitStop(stopped <-chan struct{}) bool {
	w.gate.open()
	defer w.gate.close()
	select {
	case <-stopped:
		return true
	case <-time.After(meetWithin):
		return false
	}
}

// awaitTask is the other side of handOver. handed gets the callers of the task if it moves.
func (w *Worker) awaitTask(t *Task, stopped chan<- struct{}, handed <-chan []*caller) {
	select {
	case stopped <- struct{}{}:
	case <-handed: // the other worker has given up
		return
	}
	callers, hasMoved := <-handed
	if !hasMoved {
		return
	}
	w.clock.read() // else the task's wall clock could go back
	t.Env().Output, t.Env().TransactionalID = t.output(), w.transactionalID()
	w.callers.waiting = append(w.callers.waiting, callers...)
	w.add(t)
	w.hurryFetch(t)
	w.joinSurveys(t)
}

// dropQuestions takes a task out of the surveys in flight. Its next worker asks again.
func (w *Worker) dropQuestions(t *Task) {
	for i := range w.lanes {
		delete(w.lanes[i].questions, t)
	}
}

// joinSurveys lets a task that has arrived ask soon. A request in flight has no answer for it, but
// must tell it of an outage, since the task cannot ask until that request ends.
func (w *Worker) joinSurveys(t *Task) {
	for i := range w.lanes {
		l := &w.lanes[i]
		l.hurry(i)
		if l.isOpen && t.needs[i].Exists() {
			l.questions[t] = nil
		}
	}
}

// take removes the callers of a task, and returns them.
func (all *callers) take(t *Task) (taken []*caller) {
	for _, c := range all.waiting {
		if c.task == t {
			taken = append(taken, c)
		}
	}
	all.waiting = slices.DeleteFunc(all.waiting, func(c *caller) bool { return c.task == t })
	return taken
}

func (m *moves) keepLogs(t *Task) {
	if m.formerLogs == nil {
		m.formerLogs = make(map[exactlyonce.TopicPartition]bool)
	}
	for _, log := range t.changelogs() {
		m.formerLogs[log] = true
	}
}

// dropLogs undoes keepLogs, for a task that has come back.
func (m *moves) dropLogs(t *Task) {
	for _, log := range t.changelogs() {
		delete(m.formerLogs, log)
	}
}
