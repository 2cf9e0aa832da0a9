package kolk

import (
	"context"
	"time"

	"github.com/kolkstreams/kolk/changelog"
	"github.com/kolkstreams/kolk/internal/instance/report"
)

// restores are the restores of a task's stores, or the copies of a global table's partitions.
type restores struct {
	task string
	all  []report.Restore
}

// progress returns the restores as a part of Health.
func (r restores) progress() (out []RestoreProgress) {
	for i, st := range report.States(r.all) {
		p := RestoreProgress{Task: r.task, Store: r.all[i].Store, Topic: st.Topic, Partition: st.Partition,
			Position: st.Position, End: st.End, Records: st.Records, Bytes: st.Bytes, Share: st.Share,
			RecordsPerSec: st.Rate, Left: st.Left, Done: st.Done}
		if !st.StalledSince.IsZero() {
			p.Stalled = time.Since(st.StalledSince)
		}
		out = append(out, p)
	}
	return out
}

// watch calls the hook for each restore about once a second, until the caller calls done. A restore
// that is done is reported once.
func (r restores) watch(ctx context.Context, hook func(RestoreProgress)) (done func()) {
	if hook == nil {
		return func() {}
	}
	isDone := make([]bool, len(r.all))
	call := func() {
		for i, p := range r.progress() {
			if !isDone[i] {
				hook(p)
				isDone[i] = p.Done
			}
		}
	}
	ctx, cancel := context.WithCancel(ctx)
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		tick := time.NewTicker(time.Second)
		defer tick.Stop()
		for {
			call()
			select {
			case <-tick.C:
			case <-ctx.Done():
				call()
				return
			}
		}
	}()
	return func() { cancel(); <-ended }
}

// Restoring implements report.Observer.
func (s *status) Restoring(ctx context.Context, task string, all []report.Restore) (done func()) {
	r := restores{task, all}
	s.mu.Lock()
	if t := s.tasks[task]; t != nil {
		t.restores = r
	}
	s.mu.Unlock()
	return r.watch(ctx, s.hooks.OnRestore)
}

// logRestoresEvery is the time between two lines in the log while tasks are being restored.
const logRestoresEvery = 10 * time.Second

// summary returns the restores of all tasks together. The caller holds the lock.
func (s *status) summary() changelog.Summary {
	var tasks [][]changelog.State
	for _, t := range s.tasks {
		tasks = append(tasks, report.States(t.restores.all))
	}
	return changelog.Summarize(tasks)
}

// logRestores logs how far the restores are. It returns when the App is no longer in the state
// Restoring that began at since.
func (s *status) logRestores(since time.Time) {
	tick := time.NewTicker(logRestoresEvery)
	defer tick.Stop()
	for {
		s.mu.Lock()
		changed, isOver := s.changed, s.health.State != Restoring || s.health.Since != since
		s.mu.Unlock()
		if isOver {
			return
		}
		select {
		case <-changed:
		case <-tick.C:
			s.mu.Lock()
			sum, reason := s.summary(), s.health.Reason
			s.mu.Unlock()
			s.log.Info("restoring", "tasks", sum.Tasks, "remaining_records", sum.Remaining,
				"records_per_second", int64(sum.Rate), "left", sum.Left.Round(time.Second), "reason", reason)
		}
	}
}
