package clocks

import (
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/engine/progress"
)

// Refunds may be in order among themselves, but five minutes behind the sales of their partition. A
// nudge to the time of the sales would close their windows too early. So a clock remembers the lag
// of its newest record, if no grace covers that, and nudges stay as far back. A newer record
// without lag ends this, and so does idle time: see nudging.decide and
// TestNudgeStaysBehindRareRecordsWithLag.
//
// If the sales are filtered out before a topic, only the task upstream sees the lag. It commits the
// lag of the newest record that it has sent.
//
// In one log, clocks follow all records of their sources, so no lag is noted.

// recordLag is the event time of the record that the task has taken last, and how far that was
// behind its input, in ms.
type recordLag struct{ time, lag int64 }

// of returns the lag of a record at an operator, or -1. One with another time has waited somewhere
// or comes from a timer, and a hold has covered it.
func (r *recordLag) of(at int64) int64 {
	if at != r.time || r.lag <= 0 {
		return -1
	}
	return r.lag
}

// clockLag is the lag of the newest record of a clock.
type clockLag struct {
	ms     *int64 // -1 if it is within the grace; it is committed
	grace  int64
	record *recordLag
	// estimated is the progress.Lag.OtherTime that ms covers, or -1. It is committed.
	estimated     *int64
	isOwnEstimate bool // and not that of a former owner
}

// noteNewest is called for a record that is later than all that the clock has received.
func (l *clockLag) noteNewest(at int64) {
	*l.ms, *l.estimated = -1, -1
	l.raise(l.record.of(at))
}

func (l *clockLag) raise(lag int64) {
	if lag > l.grace {
		*l.ms = max(*l.ms, lag)
	}
}

// noteSurvey takes the lag upstream, and reports whether that needs a commit. A new owner keeps the
// estimate for a record. Its own would include all the time since, and so restart the wait. See
// TestRestartDoesNotRenewTheWaitForAnotherProducer.
func (l *clockLag) noteSurvey(lag progress.Lag) (mustCommit bool) {
	l.raise(lag.Own)
	if lag.OtherTime > *l.estimated {
		*l.estimated, l.isOwnEstimate, mustCommit = lag.OtherTime, true, true
	}
	if l.isOwnEstimate { // it grows while the sources have a backlog
		l.raise(lag.Other)
	}
	return mustCommit
}

// sentLag is the newest record that the task has sent to a topic with a watermark.
type sentLag struct {
	out       *graph.Output
	topic     string
	time, lag *int64 // see progress.LagMarks
}

// lags is what a task knows of lag, beside that of its clocks.
type lags struct {
	isUsed bool
	record recordLag
	sent   []sentLag
}

// openLags is called once, before the committed marks are read.
func (lim *limits) openLags() {
	lim.lags.isUsed = !lim.env.Plan.IsOneLog()
	for _, out := range lim.sub.Outputs {
		if lim.lags.isUsed && (out.Repartition || out.Linked) {
			time, lag := progress.LagMarks(out)
			lim.lags.sent = append(lim.lags.sent,
				sentLag{out, out.Full(lim.env.App), lim.carried.Mark(time), lim.carried.Mark(lag)})
		}
	}
}

// noteLag is called before a record of an input moves the clocks.
func (lim *limits) noteLag(input int, at int64) {
	if !lim.lags.isUsed {
		return
	}
	watermark := lim.surveyed[input]
	if lim.isInOrder(input) && at < lim.queues.PartitionTime(input) {
		watermark = max(watermark, lim.sources.trustedTime(input))
	}
	// No nudge goes by such a time: see wallCeilingOf. A lag of a year would stop all nudges.
	if watermark > at && lim.sources.distrusts(watermark) {
		watermark = lim.sources.trust.present[input]
	}
	lim.lags.record = recordLag{at, watermark - at}
	if at > lim.agenda.newest {
		for _, c := range lim.agenda.taskClocks {
			c.link.lag.noteNewest(at)
		}
	}
}

func (l *lags) noteSent(topic string, at int64) {
	for i := range l.sent {
		if s := &l.sent[i]; at > *s.time && topic == s.topic {
			*s.time, *s.lag = at, l.record.of(at)
		}
	}
}

// trimMarks removes the times that nobody needs. For a user's topic, they also tell the
// application's records from those of other producers.
func (l *lags) trimMarks(x *meta.Marks) {
	for _, s := range l.sent {
		if *s.lag < 0 && !s.out.Linked {
			time, _ := progress.LagMarks(s.out)
			x.Delete(time)
		}
	}
}

// readMarks assumes that an owner who has not noted what it sent to a user's topic has sent all.
func (l *lags) readMarks(m *meta.Meta) {
	for _, s := range l.sent {
		time, _ := progress.LagMarks(s.out)
		if !m.Marks.Get(time).IsSet && s.out.Linked {
			*s.time = max(*s.time, m.LatestSent(), 0)
		}
	}
}

// updateLag adds what a survey says of the tasks upstream to the lag of a clock, and returns that.
func (lim *limits) updateLag(g *gate, s *progress.Survey, sources int64) int64 {
	if !lim.lags.isUsed {
		return -1
	}
	if g.followsTopic {
		mustCommit := g.lag.noteSurvey(s.LagBefore(g.Clock, g.time.Received(), sources))
		if mustCommit && !lim.halt.rests {
			lim.noteChange()
		}
	}
	return *g.lag.ms
}
