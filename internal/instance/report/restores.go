package report

import (
	"context"
	"time"

	"github.com/kolkstreams/kolk/changelog"
	"github.com/kolkstreams/kolk/internal/cluster/fetch"
	"github.com/kolkstreams/kolk/internal/notice"
)

// Restore is the restore of a store, or the copy of a partition of a global table.
type Restore struct {
	Store    string
	Progress *changelog.Progress
}

// RestoreState is a Restore at one moment.
type RestoreState struct {
	Store string
	changelog.State
}

// standsStill reports whether the restore needs a notice. StalledSince alone is set after a moment,
// to begin the search for a dead producer's transaction. A distant or busy broker takes longer.
func (r RestoreState) standsStill() bool {
	return !r.StalledSince.IsZero() && time.Since(r.StalledSince) >= slowNotice
}

// States returns the states of the restores of a task, or of the copies of a global table.
func States(all []Restore) (out []RestoreState) {
	for i, s := range progressOf(all) {
		out = append(out, RestoreState{all[i].Store, s})
	}
	return out
}

func progressOf(all []Restore) []changelog.State {
	progress := make([]*changelog.Progress, len(all))
	for i, r := range all {
		progress[i] = r.Progress
	}
	return changelog.States(progress)
}

// Restoring is called before a task restores stores, and done after it. The caller keeps the
// progress up to date.
func (s *Status) Restoring(ctx context.Context, task string, all []Restore) (done func()) {
	s.mu.Lock()
	if t, isKnown := s.now.Tasks[task]; isKnown {
		t.restores = all
		s.now.Tasks[task] = t
	}
	s.mu.Unlock()
	return s.hooks.Restoring(ctx, task, all)
}

// logRestoresEvery is the time between two lines in the log while tasks are being restored.
const logRestoresEvery = 10 * time.Second

// summary returns the restores of all tasks together. The caller holds the lock.
func (s *Status) summary() changelog.Summary {
	var tasks [][]changelog.State
	for _, t := range s.now.Tasks {
		tasks = append(tasks, progressOf(t.restores))
	}
	return changelog.Summarize(tasks)
}

// logRestores logs how far the restores are. It returns when the instance is no longer in the state
// Restoring that began at since.
func (s *Status) logRestores(since time.Time) {
	tick := time.NewTicker(logRestoresEvery)
	defer tick.Stop()
	for {
		s.mu.Lock()
		changed, isOver := s.changed, s.now.State != Restoring || s.now.Since != since
		s.mu.Unlock()
		if isOver {
			return
		}
		select {
		case <-changed:
		case <-tick.C:
			s.logProgress()
		}
	}
}

// logProgress says what keeps the instance in the state Restoring. A task has that state from its
// assignment on, also if it has nothing to restore, as at a first start.
func (s *Status) logProgress() {
	s.mu.Lock()
	sum, opening, reason := s.summary(), s.now.CountTasks(TaskRestoring), s.now.Reason
	s.mu.Unlock()
	switch {
	case sum.Tasks > 0:
		s.log.Info("restoring", "tasks", sum.Tasks, "remaining_records", sum.Remaining,
			"records_per_second", int64(sum.Rate), "left", sum.Left.Round(time.Second))
	case opening > 0:
		s.log.Info("opening tasks", "tasks", opening)
	default:
		s.log.Info("not ready yet", "reason", reason)
	}
}

// RestoreThrottled is called when a quota pauses the client that restores and standbys share.
func (s *Status) RestoreThrottled(broker int32, pause time.Duration) {
	s.mu.Lock()
	isDue := s.now.throttles.add(pause)
	s.mu.Unlock()
	if isDue {
		s.log.Warn("a quota of the brokers slows restores or standbys down", "broker", broker, "pause", pause,
			"remedy", fetch.QuotaRemedy)
	}
}

const (
	// logThrottlesEvery is the least time between two lines in the log about a quota.
	logThrottlesEvery = time.Minute
	// throttleLasts is how long a quota counts as the cause of a stall after its last pause. A
	// restore that it still holds back has its next pause within moments.
	throttleLasts = 10 * time.Second
)

// throttles is what the brokers have told restores about their quotas.
type throttles struct{ pausedUntil, loggedAt time.Time }

// add notes a pause that begins now, and reports whether it should be logged.
func (t *throttles) add(pause time.Duration) (isDue bool) {
	now := time.Now()
	if until := now.Add(pause); until.After(t.pausedUntil) {
		t.pausedUntil = until
	}
	if now.Sub(t.loggedAt) < logThrottlesEvery {
		return false
	}
	t.loggedAt = now
	return true
}

// explain names the quota in the notice of a restore that stands still, if restores are throttled.
func (t *throttles) explain(n notice.Notice) notice.Notice {
	if time.Since(t.pausedUntil) < throttleLasts {
		n.Problem += ", and a quota of the brokers throttles restores"
		n.Remedy = fetch.QuotaRemedy
	}
	return n
}
