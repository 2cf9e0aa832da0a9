package pace

import (
	"time"

	"github.com/kolkstreams/kolk/internal/engine"
)

// In light traffic, requests cost far more than records do, and nobody sees a result before its
// commit. So the worker lets records gather on the brokers until shortly before the next commit.
// Then it fetches them, gets one survey, and processes them.
//
//	commit | no requests | fetch, survey, process | commit
//	                     '--------- lead ---------'

const (
	// steadyAfter is how many small commits in a row tell steady traffic from lone records.
	steadyAfter = 3
	// mostLight is the number of records in a small commit.
	mostLight = 1000
	// callersLast is how long after a caller the worker expects the next one.
	callersLast = 5 * time.Minute
	// leastLead covers timers that fire late.
	leastLead = 5 * time.Millisecond
	// Surveys in light traffic begin at times that all workers of the instance share. They are
	// slotEach apart for each worker beyond two, and at most longestSlot.
	slotEach    = 10 * time.Millisecond
	longestSlot = 60 * time.Millisecond
	// askAhead is how long before a slot a worker wakes. If it asked too late, its records would
	// miss their commit.
	askAhead = 4 * time.Millisecond
)

// lightTraffic says whether a worker has steady light traffic, and how long before a commit it must
// begin with its records.
type lightTraffic struct {
	commits  int       // small ones in a row
	until    time.Time // without a further commit, the traffic is no longer steady then
	calledAt time.Time

	busy      time.Duration // in the current interval
	mostBusy  time.Duration // of the recent intervals
	roundTrip time.Duration // at most; smoothed
	survey    time.Duration // how long one takes; smoothed
	surveyed  time.Time     // when the last one ended
	askAt     time.Time     // for the next one
}

func (l *lightTraffic) isSteady(now time.Time) bool {
	return l.commits == steadyAfter && now.Before(l.until)
}

// end makes the worker take each record at once again.
func (l *lightTraffic) end() { l.commits = 0 }

// called notes a caller. A worker that sleeps would cost it a round trip.
func (l *lightTraffic) called(now time.Time) { l.commits, l.calledAt = 0, now }

func (l *lightTraffic) worked(d time.Duration) { l.busy += d }

func (l *lightTraffic) planSurvey(at time.Time) { l.askAt = at }

func (l *lightTraffic) gotSurvey(now time.Time, took time.Duration) {
	l.survey, l.surveyed = smooth(l.survey, took), now
}

// committed counts a successful commit. roundTrip is the time of one of its requests.
func (l *lightTraffic) committed(now time.Time, isLight bool, every, roundTrip time.Duration) {
	// A function that is slow now and then must not wait for a sleep either, so forget slowly.
	l.mostBusy, l.busy = max(l.busy, l.mostBusy-l.mostBusy/64), 0
	l.roundTrip = smooth(l.roundTrip, roundTrip)
	if now.After(l.until) {
		l.commits = 0
	}
	l.commits, l.until = min(l.commits+1, steadyAfter), now.Add(3*every+4*roundTrip)
	if !isLight || now.Sub(l.calledAt) < callersLast {
		l.commits = 0
	}
}

// needsSurveys reports whether the worker has had a survey since about its last commit.
func (l *lightTraffic) needsSurveys(now time.Time, every time.Duration) bool {
	return now.Sub(l.surveyed) < 3*every
}

// lead returns how long it takes to fetch and process the records of an interval.
func (l *lightTraffic) lead(now time.Time, every time.Duration) time.Duration {
	lead := max(leastLead, l.roundTrip)
	if l.needsSurveys(now, every) { // the survey begins during the fetch
		lead = max(lead, l.survey+lead/2)
	}
	return lead + l.mostBusy
}

func smooth(mean, sample time.Duration) time.Duration {
	if mean == 0 {
		return sample
	}
	return mean + (sample-mean)/4
}

// Called notes a read that waits for a commit.
func (p *Pacer) Called(now time.Time) { p.light.called(now) }

// Worked notes time that the worker has spent on a task.
func (p *Pacer) Worked(d time.Duration) { p.light.worked(d) }

// Surveyed notes a whole survey that has ended now.
func (p *Pacer) Surveyed(now time.Time, took time.Duration) { p.light.gotSurvey(now, took) }

// PlanSleep follows a successful commit after which the tasks go on.
func (p *Pacer) PlanSleep(w Worker, c Commit) {
	// With an interval that the user has set, functions could run much later than they do. Another
	// linger, or at-least-once, means that somebody reads results before their commit.
	if !p.config.Adapts || !p.config.OutputLingers || !p.config.IsExactlyOnce {
		return
	}
	every, now := p.interval.shortest, w.Now
	isEarly := c.Elapsed < every // somebody has wanted the results sooner
	isLight := c.Records < mostLight && !isEarly && p.maySleep(w)
	p.light.committed(now, isLight, every, max(c.Flush, c.End))
	lead := p.light.lead(now, every)
	if lead > every/2 { // little could be saved, and the estimate may be off by as much
		p.light.end()
	}
	if !p.light.isSteady(now) {
		return
	}
	needsSurveys := p.light.needsSurveys(now, every)
	if needsSurveys { // with a single survey, more records miss a commit; this makes up for it
		p.headStart = min(max(c.Total/4, every/10), every/4)
	}
	wake := w.NextTimer(now.Add(every - p.headStart)).Add(-lead)
	// A survey helps only with the records that the tasks have when they ask. So let the fetch lead.
	ask := wake.Add(p.light.roundTrip / 4)
	if slot := p.surveySlot(); slot > 0 && needsSurveys {
		wake = beginOfSlot(wake, slot).Add(-askAhead)
		ask = wake
	}
	p.fetchAt = wake
	p.light.planSurvey(ask)
}

// maySleep reports whether the tasks can take their records later.
func (p *Pacer) maySleep(w Worker) bool {
	if p.config.HasMaxIdle || w.IsResting { // a wait for MaxIdle would begin later
		return false
	}
	return !w.hasTask(func(t Task) bool {
		isAhead := t.WaitsFor == engine.Alignment // it needs surveys to go on
		return isAhead || t.IsWatched || t.IsPrompt
	})
}

// A fetch costs the worker and the broker time for each partition, however few records it has. So
// a worker with many tasks fetches less often.
const (
	ManyTasks  = 64
	gatherEach = 100 * time.Microsecond // for each task
)

// Gather lets records gather before the next poll if this one had few, and has reached the ends.
// Call it before the tasks get them: a task with a queue waits for something.
func (p *Pacer) Gather(w Worker, tasks, records int) {
	crowd := tasks + p.config.MoreTasks
	if crowd < ManyTasks || p.light.isSteady(w.Now) { // then PlanSleep decides
		return
	}
	if records < 2*crowd && !w.hasTask(func(t Task) bool { return t.HasQueued }) {
		p.fetchAt = w.Now.Add(min(time.Duration(crowd)*gatherEach, p.config.CommitEvery/4))
	}
}

// UntilFetch returns how long records may still gather on the brokers before the next poll.
func (p *Pacer) UntilFetch(w Worker) time.Duration {
	rest := p.fetchAt.Sub(w.Now)
	if rest <= 0 || w.HasCaller {
		return 0
	}
	if w.hasTask(func(t Task) bool { return t.WaitsFor == engine.Unfetched }) { // a backlog may have begun
		return 0
	}
	return rest
}

// IsAsleep reports whether the next poll is not due yet.
func (p *Pacer) IsAsleep(now time.Time) bool { return now.Before(p.fetchAt) }

// HasSlept reports whether records have gathered on the brokers in this interval.
func (p *Pacer) HasSlept() bool { return p.fetchAt.After(p.began) }

// NextSurvey returns when the worker may ask for a whole survey, if it must wait for that. One is
// enough for each commit.
func (p *Pacer) NextSurvey(now time.Time) (at time.Time, mustWait bool) {
	return p.light.askAt, p.light.isSteady(now) && now.Before(p.light.askAt)
}

// surveySlot returns the time between two surveys of the instance in light traffic.
func (p *Pacer) surveySlot() time.Duration {
	return min(time.Duration(p.config.Workers-2)*slotEach, longestSlot)
}

// SurveyAt returns when a whole survey begins that the worker asks for now.
func (p *Pacer) SurveyAt(now time.Time) time.Time {
	slot := p.surveySlot()
	if slot <= 0 || !p.light.isSteady(now) {
		return now
	}
	return beginOfSlot(now, slot).Add(slot)
}

// beginOfSlot keeps the monotonic reading, which Truncate drops. Otherwise a worker would sleep for
// as long as somebody has set the clock back.
func beginOfSlot(t time.Time, slot time.Duration) time.Time { return t.Add(t.Truncate(slot).Sub(t)) }

// WakeUp ends a sleep, and light traffic with it.
func (p *Pacer) WakeUp() {
	p.light.end()
	p.fetchAt = time.Time{}
}
