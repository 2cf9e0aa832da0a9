package standby

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/kolkstreams/kolk/internal/engine/replica"
	"github.com/kolkstreams/kolk/internal/instance/report"
	"github.com/kolkstreams/kolk/internal/notice"
)

const (
	coldAfter  = 30 * time.Second // a warm standby loads again when it is so far behind
	stuckAfter = 5 * time.Minute  // it has failed if its lag has not shrunk for so long
	// It has also failed if it has waited so long for the first commit, which a task makes as soon as
	// it runs, or after so many errors without being warm in between.
	earlyAtMost  = 10 * time.Second
	mostFailures = 3
)

// status says how a standby gets on. Set.mu guards it.
type status struct {
	report.Replica
	restores   []report.Restore // of the round that is under way
	share      float64          // how much of them was done at the last look
	leastLag   int64            // at the beginning of a round, since the standby was last warm
	isGaining  bool             // the round began with leastLag
	isQueued   bool             // it waits for a bulk load of others
	progressAt time.Time        // when it last came closer to being warm
	pace       pace
	hurryUntil time.Time
	failures   int
	trouble    error    // the last error since a round has finished
	disk       *diskUse // nil between two attempts
}

// update calls f with the lock, and reports what has changed.
func (b *standby) update(f func()) {
	b.set.mu.Lock()
	defer b.set.mu.Unlock()
	was := b.State
	if f(); b.set.kept[b.id] == b {
		b.env.Observer.Replica(b.Replica)
		if b.State != was {
			b.set.changed()
		}
	}
}

// reading is called when a round begins to read, and done when it ends. After a promotion, the task
// waits for these restores, so they are reported as its own.
func (b *standby) reading(restores []report.Restore) (done func()) {
	b.update(func() {
		b.restores, b.share = restores, 0
		b.measure()
		b.isGaining, b.leastLag = b.Lag < b.leastLag, min(b.Lag, b.leastLag)
	})
	reported := make(chan func(), 1)
	stop := context.AfterFunc(b.wanted, func() {
		defer close(reported)
		if b.ctx.Err() == nil && len(restores) > 0 {
			reported <- b.env.Observer.Restoring(b.env.Context, b.id.String(), restores)
		}
	})
	return func() {
		if !stop() {
			for end := range reported {
				end()
			}
		}
		b.update(b.measure)
	}
}

// measure looks how far the round is. The lock is held.
func (b *standby) measure() {
	was := b.share
	b.Lag, b.share = 0, 0
	for _, s := range report.States(b.restores) {
		b.Lag, b.share = b.Lag+max(0, s.End-s.Position), b.share+s.Share
		if b.wanted.Err() != nil && !s.StalledSince.IsZero() && time.Since(s.StalledSince) > coldAfter {
			b.cancel() // the task waits, and can do more: it looks up the end again, and fences
		}
	}
	if b.isGaining && b.share != was {
		if b.progressAt = time.Now(); b.CurrentAt.IsZero() {
			b.set.progressAt = b.progressAt
		}
	}
	if b.isQueued && b.set.progressAt.After(b.progressAt) {
		b.progressAt = b.set.progressAt
	}
}

// finished is called after a round. It returns the pause before the next one.
func (b *standby) finished(p *poll, completeAt time.Time) (pause time.Duration) {
	b.update(func() {
		now := time.Now()
		b.CurrentAt, b.CompleteAt, b.trouble = p.began, completeAt, nil
		b.pace.add(now.Sub(p.ended), report.States(b.restores))
		hasCaughtUp := b.pace.hasCaughtUp()
		if hasCaughtUp && b.State != report.ReplicaWarm {
			b.State, b.hurryUntil = report.ReplicaWarm, now.Add(hurryFor)
		}
		if b.State == report.ReplicaWarm {
			b.progressAt, b.leastLag, b.failures = now, math.MaxInt64, 0
		}
		switch {
		case hasCaughtUp && b.IsWarmUp && now.Before(b.hurryUntil):
			pause = hurryEvery
		case hasCaughtUp:
			pause = roundEvery
		}
	})
	return pause
}

// failed is called after an error. It returns the pause before the next attempt.
func (b *standby) failed(err error) (pause time.Duration) {
	b.env.Log.Warn("standby failed; it is opened again", "task", b.id.String(), "error", err)
	b.update(func() {
		pause = time.Second << min(b.failures, 10)
		b.failures++
		b.pace = pace{}
		b.trouble, b.CurrentAt, b.CompleteAt = err, time.Time{}, time.Time{}
		switch {
		case isDiskFull(err):
			b.State, pause = report.ReplicaFailed, 60*pause
		case b.failures >= mostFailures:
			b.State = report.ReplicaFailed
		case b.State == report.ReplicaWarm:
			b.State = report.ReplicaLoading
		}
	})
	return min(pause, longestRetry)
}

// watch judges the standby from outside, because a round may hang.
func (b *standby) watch() {
	defer b.env.Observer.Notice(notice.End(b.subject()))
	tick := time.NewTicker(time.Second)
	defer tick.Stop()
	for {
		select {
		case <-b.ctx.Done():
			return
		case <-tick.C:
		}
		b.checkDisk()
		n := notice.Notice{Kind: notice.Standby, Task: b.id.String(), Subject: b.subject()}
		b.update(func() {
			if b.judge(); b.State == report.ReplicaFailed {
				n.Problem, n.Remedy = b.problem()
			}
		})
		b.env.Observer.Notice(n)
	}
}

// judge lowers the state of a standby that does not get on. The lock is held.
func (b *standby) judge() {
	b.measure()
	idle := time.Since(b.progressAt)
	switch {
	case idle > stuckAfter, idle > earlyAtMost && errors.Is(b.trouble, replica.ErrEarly):
		b.State = report.ReplicaFailed
	case b.State == report.ReplicaWarm && time.Since(cmp.Or(b.CurrentAt, b.progressAt)) > coldAfter:
		b.State = report.ReplicaLoading
	}
}

func (b *standby) problem() (problem, remedy string) {
	const meanwhile = "; the standby tries again, and until it is warm, the task restores its state if it moves here"
	switch {
	case isDiskFull(b.trouble):
		return fmt.Sprintf("it has given way to the tasks: %v", b.trouble), "free space, or give a larger disk" + meanwhile
	case b.trouble != nil:
		return fmt.Sprintf("it cannot follow its changelogs: %v", b.trouble),
			"check whether the task runs and all brokers answer" + meanwhile
	case b.pace.isBoundByFetches():
		return fmt.Sprintf("it does not catch up with its changelogs: it has little to read, but needs %v for that",
				b.pace.took.Round(time.Second)),
			"check whether the instance lacks CPUs or bandwidth, and how quickly the brokers answer fetches; if those are " +
				"slow, add instances, or use fewer stores or partitions, because each changelog partition needs one" + meanwhile
	}
	return "it does not catch up with its changelogs",
		"check whether all brokers answer, and give the instance more CPUs or a faster disk" + meanwhile
}
