package pace

import (
	"sync"
	"time"
)

// A survey is a handful of requests, and serves all workers of an instance that ask at the same
// time. So workers with light traffic try to ask together.

const (
	// leadStep is the unit of the lead of a worker that needs surveys. Workers with about the same
	// work then have the same lead.
	leadStep = 4 * time.Millisecond
	// askTogether is how long a survey waits for the questions of the other workers.
	askTogether = time.Millisecond
)

// Instance is what the Pacers of an instance share. Any goroutine may use it.
type Instance struct {
	mu sync.Mutex
	// commitAt is when the workers commit next that have steady light traffic and need surveys. One
	// survey before that serves them all, and shows the last commits of all.
	commitAt time.Time
}

// join returns the shared time of the next commit if it is between two times. Otherwise latest
// becomes the shared time.
func (in *Instance) join(earliest, latest time.Time) time.Time {
	in.mu.Lock()
	defer in.mu.Unlock()
	if in.commitAt.Before(earliest) || in.commitAt.After(latest) {
		in.commitAt = latest
	}
	return in.commitAt
}

// EarliestSurvey returns the time until which the worker asks for no survey and for no ends of its
// inputs, because once for each commit is enough. The result is zero if the worker need not wait.
func (p *Pacer) EarliestSurvey(w Worker) time.Time {
	// A survey helps only with the records that the tasks have when they ask. So let the fetch lead.
	afterFetch := p.light.roundTrip / 4
	isAsleep := p.light.isSteady(w.Now) && w.Now.Before(p.wakeUp.fetchAt.Add(afterFetch))
	if !isAsleep || mustStayAwake(w) {
		return time.Time{}
	}
	at := p.leadTimers(w, p.wakeUp.fetchAt).Add(afterFetch)
	if !w.Now.Before(at) {
		return time.Time{}
	}
	return at
}

// SurveyAt returns when a whole survey begins that the worker asks for now.
func (p *Pacer) SurveyAt(w Worker) time.Time {
	every, isSteady := p.interval.shortest, p.light.isSteady(w.Now)
	isForCommit := isSteady && w.Now.Before(p.wakeUp.commitAt)
	switch {
	case isForCommit:
		return w.Now.Add(askTogether)
	case p.mayAwaitQuietPartitions(w):
		return nextMultiple(w.Now, min(p.pollEvery(w), every))
	case isSteady: // it had nothing to commit, and waits for the commits of the others
		return nextMultiple(w.Now, every/2)
	}
	return w.Now
}

// mayAwaitQuietPartitions reports whether the worker repeats its survey for a few records, in an
// application with a MaxIdle. Some task upstream probably waits for a quiet partition then. Commits
// are rare, but nearly all the time some record waits. Without shared times, ten records a second
// cause two hundred surveys: see TestNewStrictNeedsFewRequests.
func (p *Pacer) mayAwaitQuietPartitions(w Worker) bool {
	isRepeat := w.Now.Sub(p.light.surveyed) < p.interval.shortest
	if !isRepeat || p.config.MaxIdle <= 0 || !p.mayDelay(w) {
		return false
	}
	var lag int64
	for i := range w.Tasks.Len() {
		lag += w.Tasks.At(i).Lag
	}
	return lag < mostLight // a backlog needs its surveys promptly
}

// nextMultiple keeps the monotonic reading, which Truncate drops. Otherwise a worker would sleep
// for as long as somebody has set the clock back.
func nextMultiple(t time.Time, of time.Duration) time.Time {
	return t.Add(t.Truncate(of).Sub(t) + of)
}
