package worker

import (
	"context"
	"slices"
	"time"
)

// The client sends its next fetch only when the last one has been polled completely. So a worker
// polls ahead of its tasks, which then have work while the fetch is in flight.
//
// When they have enough, it stops polling. To pause a partition would discard what the client has
// fetched of it. That is left for when other inputs need the polls.

const (
	readAheadBytes = 8 << 20 // of all queues that are being processed
	mostPolls      = 20      // in one round
	// pollEvery is how long an empty input waits for a poll while others have enough records. It is
	// just below the default interval, so that each interval has a poll.
	pollEvery = 90 * time.Millisecond
	// slotCost is what a record takes beyond engine.Task.BufferedBytes: the array of a queue has up
	// to twice as many slots as records.
	slotCost = 100
)

// noWait makes a poll return at once.
var noWait context.Context

// lastPoll is when the worker last polled, and how many records it has processed since.
type lastPoll struct {
	at      time.Time
	records int
}

// pollAhead polls without waiting, as far as the queues need records.
func (w *Worker) pollAhead() {
	last := w.inputs.lastPoll
	isOverdue := time.Since(last.at) >= min(pollEvery, w.env.CommitEvery) && w.hasStarvedInput()
	if !isOverdue && len(w.callers.waiting) == 0 && !w.hasRoom() {
		return
	}
	// Beside a slow task, live records would wait for many rounds behind the rest of its fetch.
	takesAll := isOverdue && last.records < pollRecords/2
	for range mostPolls {
		w.gate.open()
		fetches := w.driver.Client().PollRecords(noWait, pollRecords)
		w.gate.close()
		w.takePolled(fetches)
		hasMore := fetches.NumRecords() == pollRecords
		if !hasMore || !(takesAll || w.hasRoom()) {
			return
		}
	}
}

// hasStarvedInput reports whether an input could use new records at once.
func (w *Worker) hasStarvedInput() bool {
	now := w.clock.uptime()
	return slices.ContainsFunc(w.tasks, func(t *Task) bool {
		isStarved := func(i int) bool {
			isAnchor := t.sub.Inputs[i].Pattern != nil
			return !isAnchor && (t.Inputs().Buffered(i) == 0 || t.mustFetch(i, now))
		}
		return slices.ContainsFunc(t.inputs, isStarved)
	})
}

// hasRoom reports whether the worker should poll further ahead. Tasks that wait do not count: they
// may wait for the very next poll.
func (w *Worker) hasRoom() bool {
	now, ahead := w.clock.uptime(), 0
	for _, t := range w.tasks {
		i := t.scarcestInput(now)
		if i < 0 {
			continue
		}
		isNearPause := t.Inputs().TouchesSorted() && t.queuedBytes(i) > w.inputs.most/2
		if isNearPause || w.inputs.paused[route{t, i}] {
			return false
		}
		ahead += t.queuedBytes(i)
	}
	return ahead <= min(readAheadBytes, int(w.env.Limits.Queued/4))
}

// scarcestInput returns the input with the shortest queue among those with unfetched records. It
// returns -1 if there is none, or if the task waits.
func (t *Task) scarcestInput(now int64) int {
	scarcest := -1
	for _, i := range t.inputs {
		hasUnfetched := t.Inputs().Position(i) < t.Inputs().Next(i)+t.Inputs().Lag(i)
		if hasUnfetched && (scarcest < 0 || t.queuedBytes(i) < t.queuedBytes(scarcest)) {
			scarcest = i
		}
	}
	if scarcest < 0 || t.waitsFor(now).Until > now {
		return -1
	}
	return scarcest
}

// isLong reports whether a queue has used up its memory. A fetch fills one queue at a time, so
// one that is being processed may borrow from the others. A sorted one would spill to files.
func (w *Worker) isLong(r route) bool {
	bytes := r.task.queuedBytes(r.input)
	if bytes <= w.inputs.most {
		return false
	}
	mayBorrow := bytes <= pauseBytes && !r.task.Inputs().TouchesSorted() &&
		r.task.scarcestInput(w.clock.uptime()) == r.input
	return !mayBorrow || int64(w.queued()) > w.env.Limits.Queued*3/4
}

// queued returns the bytes of all queues.
func (w *Worker) queued() (bytes int) {
	for _, t := range w.tasks {
		for _, i := range t.inputs {
			bytes += t.queuedBytes(i)
		}
	}
	return bytes
}

// queuedBytes returns the memory that the queue of an input takes.
func (t *Task) queuedBytes(input int) int {
	if t.sub.Inputs[input].IsSorted { // its records are packed
		return t.Inputs().BufferedBytes(input)
	}
	return t.Inputs().BufferedBytes(input) + slotCost*t.Inputs().Buffered(input)
}

// mustFetch is input.Queues.MustFetch. A task that has failed needs no records.
func (t *Task) mustFetch(input int, now int64) bool {
	return !t.Failed() && t.Inputs().MustFetch(input, now)
}
