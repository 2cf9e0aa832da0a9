package worker

import (
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/progress"
	"github.com/kolkstreams/kolk/internal/instance/pace"
)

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
	at, now, hadBacklog := time.Now(), w.clock.uptime(), w.hasBacklog()
	for _, t := range w.tasks {
		var next int64
		for _, i := range t.inputs {
			next += t.Inputs().Next(i)
		}
		isPaced := t.Inputs().IsPacedByMaxIdle(now)
		t.backlog.Committed(at, pace.Progress{Next: next, Lag: t.lag(), IsPacedByMaxIdle: isPaced})
		t.usage.offsets.Store(next)
		if t.backlog.Lasts() && t.WaitsFor(now).Until <= now {
			t.usage.behind.Add(int64(period))
		}
	}
	if hadBacklog && !w.hasBacklog() {
		for _, t := range w.tasks {
			t.backlog.AllCaughtUp()
		}
	}
}

func (w *Worker) hasBacklog() bool {
	return slices.ContainsFunc(w.tasks, func(t *Task) bool { return t.backlog.Lasts() })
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
