package overview

import (
	"fmt"

	"github.com/kolkstreams/kolk/internal/notice"
)

// Bottleneck says why more instances would not help a task that is behind.
//
// These are the causes:
//
//   - task: it has a worker to itself, and fills it.
//   - partitions: the same, with an even load and no more tasks than workers.
//   - service: it mostly waits for LookUpAsync, and its worker has time.
//   - brokers: it has work, but its worker has time. This is always a guess.
//   - waiting: it waits for another task that lags.
//
// The first two are guesses if the instance has more busy workers than CPUs.
type Bottleneck struct {
	Cause string `json:"cause"` // task, partitions, service, brokers or waiting
	Guess bool   `json:"guess"` // the measurements also allow another cause

	problem, remedy string
}

const (
	mostly         = 0.5  // of the time
	fullWorker     = 0.75 // a less busy worker with a backlog loses much of its time to commits
	ownWorker      = 0.9  // a task with this part of its worker's work gains little from another worker
	hotTask        = 1.5  // times the mean load of the other tasks of the sub-topology
	backlogSeconds = 5    // a task with less to read keeps up

	morePartitions = "use more partitions (docs/rescaling.md), or speed up the busiest operator"
)

// checkBottlenecks sets the Bottleneck of the tasks that have been behind for a minute.
func (t *triage) checkBottlenecks(isSlipping map[string]bool) {
	if t.s.Pause != nil || t.isRebalancing {
		return
	}
	for i := range t.s.Tasks {
		task := &t.s.Tasks[i]
		isBehind := isSlipping[task.ID] || task.hasBacklog()
		if !isBehind {
			continue
		}
		// It gets no line of its own: whether instances help depends on the other task.
		task.Bottleneck = t.s.waitOf(task, isSlipping)
		if task.Bottleneck != nil {
			continue
		}
		// A task that stands still has a notice. If a function hangs, its worker would even look idle.
		if task.Load == nil || task.Rate == 0 {
			continue
		}
		b := t.s.bottleneckOf(task)
		if b == nil {
			continue
		}
		task.Bottleneck = b
		verdict := "more instances would not help: "
		if b.Guess {
			verdict = "more instances may not help (guess): "
		}
		t.addOf(*task, fmt.Sprint(task.Sub, verdict, b.Cause, b.remedy),
			Attention{Severity: notice.Info, Kind: "scaling", Problem: verdict + b.problem, Remedy: b.remedy})
	}
}

// bottleneckOf returns nil if the task competes for its worker, or waits for other tasks.
func (s *Status) bottleneckOf(task *Task) *Bottleneck {
	l := task.Load
	switch {
	case l.WorkerBusy >= fullWorker && l.Busy >= ownWorker*l.WorkerBusy:
		b := s.fillsWorker(task)
		b.Guess = s.lacksCPUs(task.Instance)
		if b.Guess {
			b.remedy = "check the instance's CPU usage, as it has more busy workers than CPUs; otherwise " + b.remedy
		}
		return b
	case l.WorkerBusy >= fullWorker, l.WorkerBusy >= mostly && s.sharesWorker(task):
		return nil
	case l.Calling > mostly:
		return &Bottleneck{Cause: "service",
			problem: fmt.Sprintf("it mostly waits for the calls of a LookUpAsync, and its worker is %.0f %% busy",
				100*l.WorkerBusy),
			remedy: "raise Calls.AtOnce if the service can take more, or speed up the service (docs/services.md)"}
	case l.Runnable > mostly:
		// More connections do help if the limit is the latency, or the network of one machine.
		return &Bottleneck{Cause: "brokers", Guess: true,
			problem: fmt.Sprintf("it is behind, but its worker is only %.0f %% busy, and probably waits for brokers",
				100*l.WorkerBusy),
			remedy: "check the duration of commits, the brokers' load and quotas, and the network to them"}
	}
	return nil
}

// fillsWorker explains a task that already has a worker to itself.
func (s *Status) fillsWorker(task *Task) *Bottleneck {
	b := &Bottleneck{Cause: "task", remedy: morePartitions,
		problem: fmt.Sprintf("this task alone keeps a worker %.0f %% busy, and cannot use a second one", 100*task.Load.Busy)}
	others, n := busyOf(s.Tasks, func(t *Task) bool { return t.Sub == task.Sub && t != task })
	isHot := n > 0 && task.Load.Busy > hotTask*others/float64(n)
	workers := 0 // an instance that does not report its workers can only add to them
	for _, in := range s.Instances {
		workers += in.Workers
	}
	switch {
	case len(task.HotKeys) > 0 && task.HotKeys[0].Share >= mostly:
		b.remedy = "one key has most of its records: " + s.hotKeyRemedy(task.HotKeys[0])
	case !isHot && len(s.Tasks) <= workers:
		b.Cause = "partitions"
		b.problem = fmt.Sprintf("there are no more tasks (%d) than workers, and this one keeps its worker %.0f %% busy",
			len(s.Tasks), 100*task.Load.Busy)
	}
	return b
}
