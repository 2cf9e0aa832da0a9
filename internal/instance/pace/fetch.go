package pace

import (
	"time"

	"github.com/kolkstreams/kolk/internal/engine"
)

const (
	// ManyTasks is the number of tasks from which a fetch is costly even if it has few records. The
	// worker and the broker spend about costPerTask on each.
	ManyTasks   = 64
	costPerTask = 100 * time.Microsecond
	// maxIdleParts limits what a sleep adds to a wait for MaxIdle, which begins only with the fetch.
	maxIdleParts = 10
	// unlimited is longer than any sleep, and short enough to add to a time.
	unlimited = 24 * time.Hour
)

// wakeUp is the end of the sleep in one interval of light traffic.
type wakeUp struct {
	fetchAt, commitAt time.Time
	// pollEvery is how far apart the polls before fetchAt may be.
	pollEvery time.Duration
}

// Poll describes a poll that has returned records.
type Poll struct {
	Records int
	// HasMore is set if the client or the brokers have further records already.
	HasMore bool
}

// lastPoll is what the time of the next poll depends on.
type lastPoll struct {
	at time.Time
	// pausedUntil is when the next poll should begin, even if the tasks want their records promptly.
	// It outlasts further polls, since these may only take what the client has fetched already.
	pausedUntil time.Time
}

// Polled is called for each poll that has returned records, before the tasks get them.
func (p *Pacer) Polled(w Worker, poll Poll) {
	p.poll.at = w.Now
	tasks := w.Tasks.Len() + p.config.MoreTasks
	wasCostly := tasks >= ManyTasks && poll.Records < 2*tasks && !poll.HasMore
	// A task that still has records waits for something, which the next poll may bring.
	if wasCostly && !w.Tasks.HasQueued() {
		p.poll.pausedUntil = w.Now.Add(min(time.Duration(tasks)*costPerTask, p.config.CommitEvery/4))
	}
}

// nextFetch returns until when records may wait on the brokers: see the package comment.
func (p *Pacer) nextFetch(now time.Time) time.Time {
	if !p.light.isSteady(now) {
		return p.poll.pausedUntil
	}
	return earlier(p.wakeUp.fetchAt, p.poll.at.Add(p.wakeUp.pollEvery))
}

// UntilFetch returns how long the worker should sleep before its next poll.
func (p *Pacer) UntilFetch(w Worker) time.Duration {
	at := p.nextFetch(w.Now)
	if !at.After(w.Now) || mustStayAwake(w) {
		return 0
	}
	if p.light.isSteady(w.Now) { // a record may have started a timer since the commit
		at = p.leadTimers(w, at)
	}
	return max(0, at.Sub(w.Now))
}

// mustStayAwake reports whether something has come up that does not wait for the end of a sleep.
func mustStayAwake(w Worker) bool {
	mayHaveBacklog := func(t Task) bool { return t.WaitsFor == engine.Unfetched }
	return w.HasCaller || w.HasLargeBatches || w.hasTask(mayHaveBacklog)
}

// leadTimers returns a time for a fetch, or an earlier one if a timer of the wall clock is due by
// then. The timer would overtake the records that wait on the brokers otherwise.
func (p *Pacer) leadTimers(w Worker, fetchAt time.Time) time.Time {
	lead := p.light.lead(w.Now, p.interval.shortest)
	return w.Tasks.NextTimer(fetchAt.Add(lead)).Add(-lead)
}

// IsAsleep reports whether the worker may be asleep now. That stays true after light traffic has
// ended, because the worker learns of it only when somebody wakes it.
func (p *Pacer) IsAsleep(now time.Time) bool { return p.sleepsPast(now) }

// sleepsPast reports whether the last sleep that was planned ends after a time.
func (p *Pacer) sleepsPast(t time.Time) bool {
	return p.poll.pausedUntil.After(t) || p.wakeUp.fetchAt.After(t)
}

// MayRestDuringCommit reports whether records can wait on the brokers during the commit that begins
// now, as they have done in its interval.
func (p *Pacer) MayRestDuringCommit(w Worker) bool {
	if !p.sleepsPast(p.began) {
		return false
	}
	// A timer that falls due during the commit may fire right after it, and would overtake them.
	// Nobody knows how long the commit will take.
	latestEnd := w.Now.Add(p.config.TransactionTimeout)
	return !w.Tasks.NextTimer(latestEnd).Before(latestEnd)
}

// WakeUp ends a sleep, and light traffic with it.
func (p *Pacer) WakeUp() {
	p.light.end()
	p.wakeUp, p.poll = wakeUp{}, lastPoll{}
}

// PlanWakeUp follows a successful commit after which the tasks go on.
func (p *Pacer) PlanWakeUp(w Worker, c Commit) {
	every, now := p.interval.shortest, w.Now
	isEarly := c.Elapsed < every // somebody has wanted the results sooner
	isLight := c.Records < mostLight && !isEarly && p.mayDelay(w)
	p.light.committed(now, isLight, every, max(c.Flush, c.End))
	if !p.light.isSteady(now) {
		return
	}
	commitAt, lead := now.Add(every), p.light.lead(now, every)
	// A record comes through a repartition topic just as a commit ends, so it waits for a whole
	// interval and the next commit. Making up for a whole commit would cost a third more requests.
	if p.config.Repartitions {
		commitAt = commitAt.Add(-min(c.Took, every) / 2)
	}
	// Workers that commit at different times would each need a survey of their own.
	if p.light.needsSurveys(now, every) {
		lead = lead.Truncate(leadStep) + leadStep
		commitAt = p.config.Instance.join(now.Add(lead), commitAt)
	}
	p.headStart = now.Add(every).Sub(commitAt)
	fetchAt := p.leadTimers(w, commitAt.Add(-lead))
	p.wakeUp = wakeUp{fetchAt: fetchAt, commitAt: commitAt, pollEvery: p.pollEvery(w)}
}

// mayDelay reports whether nobody can tell when the tasks take their records, as long as they do it
// before the commit.
func (p *Pacer) mayDelay(w Worker) bool {
	// With an interval that the user has set, functions could run much later than they do. Another
	// linger, or at-least-once, means that somebody reads results before their commit.
	onlyCommitsCount := p.config.Adapts && p.config.OutputLingers && p.config.IsExactlyOnce
	if !onlyCommitsCount || w.IsResting || p.light.expectsCallers(w.Now) {
		return false
	}
	return !w.hasTask(func(t Task) bool {
		isAhead := t.WaitsFor == engine.Alignment // it needs surveys to go on
		return isAhead || t.IsWatched || t.IsPrompt
	})
}

// pollEvery returns how far apart polls may be, if mayDelay is true.
func (p *Pacer) pollEvery(w Worker) time.Duration {
	if w.hasTask(func(t Task) bool { return t.MayWaitForMaxIdle }) {
		return p.config.MaxIdle / maxIdleParts
	}
	return unlimited
}

func earlier(a, b time.Time) time.Time {
	if b.Before(a) {
		return b
	}
	return a
}
