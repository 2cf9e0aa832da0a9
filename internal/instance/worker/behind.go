package worker

import (
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/progress"
)

const (
	// liveAfter bounds how long a task that has caught up puts up with the long intervals of others.
	liveAfter = 5 * time.Minute
	// downtimeAge is the age of a task's first records from which it has started behind.
	downtimeAge = 5 * time.Second
)

// recovery is the time after a task was behind. Its results were late a moment ago, so their
// latency is not yet worth half the throughput of the tasks that are still catching up.
type recovery struct {
	until      time.Time
	hasRecords bool // the task has committed some
}

// committed takes engine.Task.OldestTaken. After downtime a small input catches up within one
// commit, so only the age of its records shows that it was behind. Later records do not count,
// because the event times of some inputs are always old.
func (r *recovery) committed(oldest int64) {
	if r.hasRecords || oldest == engine.Never {
		return
	}
	r.hasRecords = true
	if time.Since(time.UnixMilli(oldest)) >= downtimeAge {
		r.begin()
	}
}

func (r *recovery) begin()      { r.until = time.Now().Add(liveAfter) }
func (r *recovery) end()        { r.until = time.Time{} }
func (r *recovery) lasts() bool { return time.Now().Before(r.until) }

// Usage has the totals by which tasks are balanced.
type Usage struct {
	Busy    time.Duration // see Task.Busy
	Behind  time.Duration // with a backlog, and waiting for nothing but its worker
	Offsets int64         // the sum of its committed offsets
}

// usage has the parts of Usage that change with commits.
type usage struct{ behind, offsets atomic.Int64 }

// Usage may be called by any goroutine.
func (t *Task) Usage() Usage {
	return Usage{t.Busy(), time.Duration(t.usage.behind.Load()), t.usage.offsets.Load()}
}

// noteBacklogs follows a successful commit. It takes the time since the end of the one before.
func (w *Worker) noteBacklogs(period time.Duration) {
	now, hadBacklog := w.clock.uptime(), w.hasBacklog()
	for _, t := range w.tasks {
		var next, lag int64
		for _, i := range t.inputs {
			next, lag = next+t.Inputs().Next(i), lag+t.Inputs().Lag(i)
		}
		if t.Inputs().IsPacedByMaxIdle(now) { // longer intervals would only add to the delay
			lag = 0
		}
		t.lagStreak.committed(next, next+lag)
		t.usage.offsets.Store(next)
		if !t.lagStreak.isBacklog() {
			continue
		}
		t.recovery.begin()
		if t.WaitsFor(now).Until <= now {
			t.usage.behind.Add(int64(period))
		}
	}
	if hadBacklog && !w.hasBacklog() {
		for _, t := range w.tasks {
			t.recovery.end()
		}
	}
}

func (w *Worker) hasBacklog() bool {
	return slices.ContainsFunc(w.tasks, func(t *Task) bool { return t.lagStreak.isBacklog() })
}

// awaited returns the partition whose task holds this one back, or "".
func (t *Task) awaited(w engine.Wait) string {
	// At the frontier, a task also waits to fetch what the slowest one has just written.
	awaitsSorted := w.Reason == engine.Unfetched && t.Inputs().TouchesSorted() && t.sub.Inputs[w.Input].IsSorted
	var by progress.TopicPartition
	switch {
	case w.Reason == engine.Alignment:
		by = t.Inputs().Turn().Slowest
	case w.Reason == engine.Frontier || awaitsSorted:
		by = t.Inputs().Slowest()
	}
	if by.Topic == "" {
		return ""
	}
	return fmt.Sprintf("%s/%d", by.Topic, by.Partition)
}
