package worker

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/state"
)

// callers are the queries that wait for a commit of the worker. The gate guards them.
type callers struct {
	waiting    []*caller
	lastCommit time.Duration // how long it took
}

type caller struct {
	ctx    context.Context
	task   *Task
	input  int
	next   int64
	result chan error

	otherCalls []string // see state.Question
}

func (c *caller) isTaken() bool {
	return c.task.HasUncommitted() && c.task.Inputs().Next(c.input) >= c.next
}

// anyReady reports whether a commit would have the records of a caller.
func (all *callers) anyReady() bool {
	type line struct {
		route
		upTo *graph.Node
	}
	finished := make(map[line]int64) // each answer looks at all calls under way
	for _, c := range all.waiting {
		if !c.isTaken() || c.ctx.Err() != nil {
			continue
		}
		isBehind := func(l finishLine) bool {
			if !l.counts(c.otherCalls) {
				return false
			}
			at := line{route{c.task, c.input}, l.upTo}
			if _, ok := finished[at]; !ok {
				finished[at] = c.task.Finished(c.input, l.upTo)
			}
			return finished[at] < c.next
		}
		if !slices.ContainsFunc(c.task.finished, isBehind) {
			return true
		}
	}
	return false
}

// inputOf returns -1 if the task does not read the topic of a mark: a pattern has yet to match it.
func (t *Task) inputOf(m state.Mark) int {
	for _, i := range t.inputs {
		if in := t.sub.Inputs[i]; t.topic(i) == m.Topic && (!in.IsMatch() || m.ID == [16]byte{} || m.ID == in.Match.ID) {
			return i
		}
	}
	return -1
}

// lacks reports whether the last commit may lack what follows from the records before a mark.
func (t *Task) lacks(m state.Mark, otherCalls []string) bool {
	i := t.inputOf(m)
	return i < 0 || t.finished.next(i, otherCalls) < m.Next
}

// Await makes the task commit as soon as it has finished the records before a mark, unless ctx has
// ended by then. The channel gets the result. It is nil if there is nothing to wait for.
func (t *Task) Await(ctx context.Context, m state.Mark, otherCalls []string) (result chan error, err error) {
	if !t.lacks(m, otherCalls) {
		return nil, nil
	}
	c := &caller{ctx, t, t.inputOf(m), m.Next, make(chan error, 1), otherCalls}
	return c.result, passing(t.look(ctx, func() {
		w := t.Worker()
		w.pacer.Called(time.Now())
		switch {
		case !t.answers.isOpen:
			c.result <- t.whyClosed()
		case c.input < 0:
			c.result <- fmt.Errorf("%w: task %s does not read topic %s yet", state.ErrMoved, t.id(), m.Topic)
		case !t.lacks(m, otherCalls):
			c.result <- nil
		default:
			if len(w.callers.waiting) == cap(w.callers.waiting) { // in an outage nothing else drops those who gave up
				w.answerCallers()
			}
			w.callers.waiting = append(w.callers.waiting, c)
			if c.isTaken() || w.pacer.IsAsleep(time.Now()) {
				w.wake()
			}
		}
	}))
}

// Settle answers state.OpSettle for a mark that the task has committed.
func (t *Task) Settle(ctx context.Context, m state.Mark, since int64, otherCalls []string) (e state.Found, err error) {
	stuck := t.look(ctx, func() {
		if !t.answers.isOpen {
			err = t.whyClosed()
			return
		}
		i := t.inputOf(m)
		m.Next = t.finished.next(i, otherCalls)
		e = m.Entry()
		if e.At = t.Calls().Settled(i, m.Next, since); e.At < m.Next {
			e.Hi = max(e.Hi, t.Inputs().Next(i)) // the next round begins after all that was noted
		}
	})
	if stuck != nil {
		return state.Found{}, passing(stuck)
	}
	return e, err
}

// MayHaveChosen reports whether a committed record may have chosen a topic.
func (t *Task) MayHaveChosen(topic string) bool {
	c := t.chosen.Load()
	return c != nil && c.MayHave(topic)
}

// passing makes a busy worker a reason to ask again.
func passing(err error) error {
	if errors.Is(err, errStuck) {
		return fmt.Errorf("%w: %w", state.ErrUnreachable, err)
	}
	return err
}

// Unblock makes the worker commit if its transaction has written the partition of a mark. Readers
// of committed records cannot pass it.
func (w *Worker) Unblock(marks []state.Mark) {
	if slices.ContainsFunc(marks, w.sink.trail.mayHide) && !w.sink.trail.isInTheWay.Swap(true) {
		w.wake()
	}
}

// untilAwaited returns the time until a commit for a caller is due. With a backlog, such commits
// take at most half of the worker's time.
func (w *Worker) untilAwaited() time.Duration {
	if !w.sink.trail.isInTheWay.Load() && !w.callers.anyReady() {
		return longestSleep
	}
	now, rest := w.clock.uptime(), w.callers.lastCommit-time.Since(w.pacer.Began())
	hasBacklog := func(t *Task) bool {
		wait := t.WaitsFor(now)
		return wait.Until <= now || wait.Reason == engine.Unfetched
	}
	// Records that came during the wait to begin still belong in this transaction.
	hasMore := w.fetcher.MayHavePrefetched() || slices.ContainsFunc(w.tasks, hasBacklog)
	if rest > 0 && hasMore {
		return rest
	}
	// The last commit's output is readable only once its markers are written. If this commit did not
	// wait for it, each hop would take two. The wait is short, as another writer may hide the output.
	rest -= w.callers.lastCommit / 2
	if rest > 0 && slices.ContainsFunc(w.tasks, w.hasInputInFlight) {
		return rest
	}
	return 0
}

// hasInputInFlight reports whether the worker has committed records for one of its own tasks, and
// is about to fetch them.
func (w *Worker) hasInputInFlight(t *Task) bool {
	return slices.ContainsFunc(t.inputs, func(i int) bool {
		ends, p := w.sink.trail.of(t.topic(i)), int(t.taskID.Partition)
		return p < len(ends) && ends[p].next.Load() > t.Inputs().Position(i) && !w.fetcher.IsPaused(t, i)
	})
}

// noteFinished is called while the task is as its last commit has left it.
func (t *Task) noteFinished() {
	t.chosen.Store(t.Drops().Chosen())
	for _, i := range t.inputs {
		for _, l := range t.finished {
			l.next[i].Store(min(t.Inputs().Next(i), max(t.Finished(i, l.upTo), l.next[i].Load())))
		}
	}
}

// answerCallers is called after a commit, and when a task has gone.
func (w *Worker) answerCallers() {
	w.callers.waiting = slices.DeleteFunc(w.callers.waiting, func(c *caller) bool {
		switch {
		case c.task.finished.next(c.input, c.otherCalls) >= c.next:
			c.result <- nil
		case !c.task.answers.isOpen:
			c.result <- state.ErrMoved
		default:
			return c.ctx.Err() != nil
		}
		return true
	})
}
