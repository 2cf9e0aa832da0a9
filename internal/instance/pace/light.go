package pace

import "time"

const (
	// steadyAfter is how many small commits in a row tell steady traffic from lone records.
	steadyAfter = 3
	// mostLight is the number of records in a small commit.
	mostLight = 1000
	// callersLast is how long after a caller the worker expects the next one.
	callersLast = 5 * time.Minute
	// leastLead covers timers that fire late.
	leastLead = 5 * time.Millisecond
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
}

func (l *lightTraffic) isSteady(now time.Time) bool {
	return l.commits == steadyAfter && now.Before(l.until)
}

// end makes the worker take each record at once again.
func (l *lightTraffic) end() { l.commits = 0 }

// called notes a caller. A worker that sleeps would cost it a round trip.
func (l *lightTraffic) called(now time.Time) { l.commits, l.calledAt = 0, now }

func (l *lightTraffic) expectsCallers(now time.Time) bool { return now.Sub(l.calledAt) < callersLast }

func (l *lightTraffic) worked(d time.Duration) { l.busy += d }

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
	// With a long lead little could be saved, and the estimate may be off by as much.
	if !isLight || l.lead(now, every) > every/2 {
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
