package worker

import (
	"slices"
	"time"

	"github.com/kolkstreams/kolk/exactlyonce"
	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/graph"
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
func (l *lightTraffic) called() { l.commits, l.calledAt = 0, time.Now() }

func (l *lightTraffic) worked(d time.Duration) { l.busy += d }

func (l *lightTraffic) planSurvey(at time.Time) { l.askAt = at }

// postponesSurvey reports whether a survey must wait for askAt. One is enough for each commit.
func (l *lightTraffic) postponesSurvey(now time.Time) bool {
	return l.isSteady(now) && now.Before(l.askAt)
}

func (l *lightTraffic) gotSurvey(took time.Duration) {
	l.survey, l.surveyed = smooth(l.survey, took), time.Now()
}

// committed counts a successful commit. roundTrip is the time of one of its requests.
func (l *lightTraffic) committed(isLight bool, every, roundTrip time.Duration) {
	now := time.Now()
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
func (l *lightTraffic) needsSurveys(every time.Duration) bool {
	return time.Since(l.surveyed) < 3*every
}

// lead returns how long it takes to fetch and process the records of an interval.
func (l *lightTraffic) lead(every time.Duration) time.Duration {
	lead := max(leastLead, l.roundTrip)
	if l.needsSurveys(every) { // the survey begins during the fetch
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

// planSleep follows a successful commit of so many records, whose interval has run for elapsed. It
// returns how much shorter the next interval is.
func (w *Worker) planSleep(records int, elapsed time.Duration, out exactlyonce.Outcome) (headStart time.Duration) {
	// With an interval that the user has set, functions could run much later than they do. Another
	// linger, or at-least-once, means that somebody reads results before their commit.
	if !w.env.AdaptsCommits || !w.sink.earlySends.isEnabled || w.env.Guarantee != exactlyonce.ExactlyOnce {
		return 0
	}
	every, now := w.interval.shortest, time.Now()
	isEarly := elapsed < every // somebody has wanted the results sooner
	isLight := records < mostLight && !isEarly && w.maySleep()
	w.light.committed(isLight, every, max(out.Flush, out.End))
	lead := w.light.lead(every)
	if lead > every/2 { // little could be saved, and the estimate may be off by as much
		w.light.end()
	}
	if !w.light.isSteady(now) {
		return 0
	}
	needsSurveys := w.light.needsSurveys(every)
	if needsSurveys { // with a single survey, more records miss a commit; this makes up for it
		headStart = min(max(out.Total/4, every/10), every/4)
	}
	wake := w.nextDue(now.Add(every - headStart)).Add(-lead)
	// A survey helps only with the records that the tasks have when they ask. So let the fetch lead.
	ask := wake.Add(w.light.roundTrip / 4)
	if slot := w.surveySlot(); slot > 0 && needsSurveys {
		wake = beginOfSlot(wake, slot).Add(-askAhead)
		ask = wake
	}
	w.inputs.gatherUntil = wake
	w.light.planSurvey(ask)
	return headStart
}

// maySleep reports whether the tasks can take their records later.
func (w *Worker) maySleep() bool {
	if w.env.MaxIdle > 0 || w.isResting() { // a wait for MaxIdle would begin later
		return false
	}
	now := w.clock.uptime()
	return !slices.ContainsFunc(w.tasks, func(t *Task) bool {
		isAhead := t.WaitsFor(now).Reason == engine.Alignment // it needs surveys to go on
		return isAhead || len(t.watchers.keys) > 0 || t.isPrompt
	})
}

// gatherTime returns how long records may still gather on the brokers before the next poll.
func (w *Worker) gatherTime() time.Duration {
	rest := time.Until(w.inputs.gatherUntil)
	if rest <= 0 || len(w.callers.waiting) > 0 {
		return 0
	}
	now := w.clock.uptime()
	isBehind := func(t *Task) bool { return t.WaitsFor(now).Reason == engine.Unfetched }
	if slices.ContainsFunc(w.tasks, isBehind) { // a backlog may have begun
		return 0
	}
	return rest
}

// isPrompt reports whether it matters when the tasks of a sub-topology get their records.
func isPrompt(sub *graph.Sub, isOrdered bool) bool {
	// Without Ordered, arrival decides whether a record finds its row. After a sleep, the responses of
	// two brokers would race, although the row was written long before.
	if len(sub.Inputs) > 1 && !isOrdered {
		return true
	}
	return slices.ContainsFunc(sub.Nodes, func(n *graph.Node) bool {
		looksUpCurrentRows := len(n.Globals) > 0 // the table does not wait for the task
		return looksUpCurrentRows || n.IsProcessor || n.Holds == graph.UntilAnswer || isOnlyForEffects(sub, n)
	})
}

// isOnlyForEffects reports whether a node has no result to commit, like a Peek at the end.
func isOnlyForEffects(sub *graph.Sub, n *graph.Node) bool {
	isSink := slices.ContainsFunc(sub.Outputs, func(o *graph.Output) bool { return o.Node == n })
	hasChild := slices.ContainsFunc(sub.Nodes, func(c *graph.Node) bool { return slices.Contains(c.Parents, n) })
	return n.IsRowByRow && n.WrittenStore == "" && !isSink && !hasChild
}

// nextDue returns when the first timer of the wall clock is due, or latest. The timer must not
// overtake records that wait on the brokers.
func (w *Worker) nextDue(latest time.Time) time.Time {
	now, due := time.Now().UnixMilli(), latest.UnixMilli()
	for _, t := range w.tasks {
		due = min(due, t.Clocks().NextWall(now))
	}
	return latest.Add(time.Duration(max(due, now)-latest.UnixMilli()) * time.Millisecond)
}

// surveySlot returns the time between two surveys of the instance in light traffic.
func (w *Worker) surveySlot() time.Duration {
	return min(time.Duration(w.env.Fit.Workers()-2)*slotEach, longestSlot)
}

// surveyAt returns when a whole survey begins that the worker asks for now.
func (w *Worker) surveyAt(now time.Time) time.Time {
	slot := w.surveySlot()
	if slot <= 0 || !w.light.isSteady(now) {
		return now
	}
	return beginOfSlot(now, slot).Add(slot)
}

// beginOfSlot keeps the monotonic reading, which Truncate drops. Otherwise a worker would sleep for
// as long as somebody has set the clock back.
func beginOfSlot(t time.Time, slot time.Duration) time.Time { return t.Add(t.Truncate(slot).Sub(t)) }

// wakeUp ends a sleep, and light traffic with it.
func (w *Worker) wakeUp() {
	w.light.end()
	w.inputs.gatherUntil = time.Time{}
}
