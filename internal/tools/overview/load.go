package overview

import (
	"slices"
	"time"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/instance/report"
)

// Load is how a task has spent the last minute. Its shares of that time go from 0 to 1.
type Load struct {
	Worker     int     `json:"worker"` // its number in the instance
	Busy       float64 `json:"busy"`
	WorkerBusy float64 `json:"worker_busy"` // with all tasks of its worker
	// These come from one sample every 5 s.
	Lagging  float64 `json:"lagging"`  // it had lag
	Runnable float64 `json:"runnable"` // it had work, and needed only its turn or a fetch
	Calling  float64 `json:"calling"`  // it waited for the calls of a LookUpAsync
}

// usage is the part of a level from which Load is computed.
type usage struct {
	worker           int
	busy, workerBusy time.Duration
	waitsFor         engine.Reason
	awaited          string
}

func usageOf(w report.Snapshot, t report.TaskStatus) usage {
	return usage{worker: t.Worker, busy: t.Busy, workerBusy: w.BusyTimes[t.Worker], waitsFor: t.WaitsFor,
		awaited: t.Awaited}
}

// loadOf returns nil unless the task has run on one worker for a minute, without a pause.
func loadOf(trend []level) *Load {
	if len(trend) <= perMinute {
		return nil
	}
	trend = trend[len(trend)-1-perMinute:]
	first, last := trend[0], trend[perMinute]
	var lagging, runnable, calling float64
	for i, l := range trend[1:] {
		hasReopened := l.busy < trend[i].busy
		if hasReopened || l.worker != first.worker || l.waitsFor == engine.Paused {
			return nil
		}
		if l.lag > 0 {
			lagging++
		}
		switch l.waitsFor {
		case engine.NoReason, engine.DueFirst, engine.Unfetched:
			runnable++
		case engine.Calls:
			calling++
		}
	}
	// A turn is reported when it ends, so a minute can have more than a minute of them.
	share := func(d time.Duration) float64 { return min(1, d.Seconds()/max(1, last.at.Sub(first.at).Seconds())) }
	samples := float64(perMinute)
	return &Load{Busy: share(last.busy - first.busy), WorkerBusy: share(last.workerBusy - first.workerBusy),
		Lagging: lagging / samples, Runnable: runnable / samples, Calling: calling / samples, Worker: last.worker}
}

// busyOf returns the summed load of the measured tasks that match, and their number.
func busyOf(tasks []Task, matches func(*Task) bool) (sum float64, n int) {
	for i := range tasks {
		if t := &tasks[i]; t.Load != nil && matches(t) {
			sum += t.Load.Busy
			n++
		}
	}
	return sum, n
}

// lacksCPUs reports whether the workers of an instance are busy for longer than its CPUs could be.
// They then wait either for a CPU or in a function, and busy time does not tell which.
func (s *Status) lacksCPUs(instance string) bool {
	busy, _ := busyOf(s.Tasks, func(t *Task) bool { return t.Instance == instance })
	return slices.ContainsFunc(s.Instances, func(in Instance) bool {
		return in.ID == instance && in.Workers > in.CPUs && busy > float64(in.CPUs)
	})
}
