package worker

import (
	"errors"
	"math"
	"slices"
	"time"

	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/clocks"
	"github.com/kolkstreams/kolk/internal/engine/progress"
	"github.com/kolkstreams/kolk/internal/notice"
)

// A worker gets the surveys that its tasks need in the background. It has a lane for whole surveys,
// and one for the ends of its own sources. Records may wait for those ends, so they must wait
// neither for the group's coordinator nor for the leaders of other partitions.

// The lanes. A task whose leader has not answered moves to the last one, so that it delays no
// other.
const (
	wholeSurveys = iota
	ownEnds
	missingEnds
	lanes
)

// The times between two requests of a lane while something waits.
const (
	askSoon   = 10 * time.Millisecond  // for a whole survey
	askEnds   = time.Millisecond       // for ends
	askPrompt = 40 * time.Millisecond  // while a record waits for the next commits upstream
	askLater  = 500 * time.Millisecond // at most, if the answer does not change
)

// lane is a request that a worker sends again and again.
type lane struct {
	isOpen    bool          // the answer has not come yet
	next      time.Time     // do not ask before
	askedAt   int64         // the uptime at the last request
	pause     time.Duration // between two urgent requests
	need      clocks.Need   // of all tasks
	wasUrgent bool
	// unanswered is when the first request after the last complete response began; zero if there is
	// none.
	unanswered time.Time
	err        error // of the last request

	questions map[*Task]*engine.Question // of the request in flight; for nil values, see joinSurveys
}

// isOverdue reports whether no request has succeeded for long.
func (l *lane) isOverdue(now time.Time) bool {
	return !l.unanswered.IsZero() && now.Sub(l.unanswered) >= longWait
}

// endLimits lets all sources go on, because their limits cannot be renewed. One partition without a
// leader must not stop the others. The watermarks stay, so no record becomes late.
func (w *Worker) endLimits() {
	for _, t := range w.tasks {
		t.Inputs().SetAheadLimit(math.MaxInt64)
	}
	problem := "they cannot be looked up; behind repartition topics, results that go by event time wait, and state grows"
	if err := w.lanes[wholeSurveys].err; err != nil {
		problem += ": " + err.Error()
	}
	w.noticeWatermarks(problem)
}

func (w *Worker) noticeWatermarks(problem string) {
	w.env.Observer.Notice(notice.Notice{Kind: notice.Watermarks, Subject: "watermarks of " + w.subject(), Problem: problem,
		Remedy: "check whether all input partitions have a leader, and whether the group's coordinator answers; " +
			"kolk keeps trying"})
}

// mayAskAt returns when a lane may send its next request. earliest is from Pacer.EarliestSurvey.
func (l *lane) mayAskAt(index int, earliest time.Time) time.Time {
	if l.followsSleep(index) && !earliest.IsZero() {
		return earliest
	}
	return l.next
}

// followsSleep reports whether a lane asks once after each sleep of the worker. One that has
// failed, or asks leaders that have not answered, keeps its own pauses.
func (l *lane) followsSleep(index int) bool { return index != missingEnds && l.err == nil }

// untilSurvey returns wait, or less if a request is due before.
func (w *Worker) untilSurvey(wait time.Duration, earliest time.Time) time.Duration {
	for i := range w.lanes {
		l := &w.lanes[i]
		next := l.mayAskAt(i, earliest)
		if left := l.need.At - w.clock.uptime(); l.isOpen || !l.need.IsUrgent && left >= wait.Milliseconds() {
			continue
		} else if l.need.IsUrgent {
			wait = min(wait, max(0, time.Until(next)))
		} else {
			wait = min(wait, max(0, time.Until(next), time.Duration(left)*time.Millisecond))
		}
	}
	return wait
}

// askSurveys sends the requests that are due.
func (w *Worker) askSurveys() {
	now := time.Now()
	if w.lanes[wholeSurveys].isOverdue(now) {
		w.endLimits()
	}
	if w.state != processing {
		return
	}
	for i := range w.lanes {
		l := &w.lanes[i]
		l.wasUrgent, l.need = l.need.IsUrgent, clocks.Need{At: engine.Never}
	}
	if l := &w.lanes[wholeSurveys]; l.err != nil { // only a response ends the notice
		l.need.At = 0
	}
	uptime, awaitsCommits := w.clock.uptime(), false
	for _, t := range w.tasks {
		needs, err := t.Needs(uptime)
		if err != nil {
			w.failed(t, err)
			return
		}
		needs.Survey.IsUrgent = needs.Survey.IsUrgent || t.settles()
		if t.waitsWithFullQueue(uptime) {
			needs.Ends.At = min(needs.Ends.At, w.lanes[ownEnds].askedAt+askLater.Milliseconds())
		}
		t.needs = [lanes]clocks.Need{needs.Survey, needs.Ends, {At: engine.Never}}
		if l := &w.lanes[ownEnds]; needs.StopsRecords && !t.lacksEnds && l.err == nil {
			l.hurry(ownEnds)
		}
		isBackingOff := w.lanes[wholeSurveys].pause > askPrompt
		awaitsCommits = awaitsCommits || needs.IsPrompt || isBackingOff && t.expectsCommits(uptime)
		if t.lacksEnds {
			t.needs[ownEnds], t.needs[missingEnds] = t.needs[missingEnds], needs.Ends
		}
		for i, need := range t.needs {
			all := &w.lanes[i].need
			all.IsUrgent, all.At = all.IsUrgent || need.IsUrgent, min(all.At, need.At)
		}
	}
	earliest := w.pacer.EarliestSurvey(w.forPacer())
	for i := range w.lanes {
		l := &w.lanes[i]
		if l.need.IsUrgent && !l.wasUrgent && l.err == nil { // the pauses were for another question
			l.hurry(i)
		}
		// In steady traffic some record always waits. More surveys would cost more than the records do.
		if i == wholeSurveys && awaitsCommits && l.err == nil {
			l.next, l.pause = l.next.Add(askPrompt-l.pause), askPrompt
		}
		next := l.mayAskAt(i, earliest)
		// A pause that outlasts the sleep would make the records miss their commit.
		if next.Before(l.next) {
			l.next = next
		}
		if !l.isOpen && !now.Before(next) && (l.need.IsUrgent || l.need.At <= uptime) {
			w.ask(i, now, uptime)
		}
	}
}

// waitsWithFullQueue reports whether only a survey can tell the task of new records. Their MaxIdle
// would begin only after that of the queued ones otherwise.
func (t *Task) waitsWithFullQueue(now int64) bool {
	isFull := func(i int) bool { return t.Worker().fetcher.IsPaused(t, i) }
	return t.Env().Plan.IsOneLog() && slices.ContainsFunc(t.inputs, isFull) && t.WaitsFor(now).Reason == engine.MaxIdle
}

// hurry ends the back-off of a lane.
func (l *lane) hurry(index int) {
	l.next, l.pause = l.next.Add(min(0, shortestPause(index)-l.pause)), shortestPause(index)
}

func shortestPause(lane int) time.Duration {
	if lane == wholeSurveys {
		return askSoon
	}
	return askEnds
}

// ask sends the request of a lane, for all tasks that have any need of it.
func (w *Worker) ask(index int, now time.Time, uptime int64) {
	l, questions := &w.lanes[index], make(map[*Task]*engine.Question)
	var sources []progress.TopicPartition
	for _, t := range w.tasks {
		if t.needs[index].Exists() {
			questions[t], sources = t.Question(uptime), append(sources, t.sources()...)
		}
	}
	if l.isOpen = true; l.unanswered.IsZero() {
		l.unanswered = now
	}
	l.questions, l.askedAt = questions, uptime
	begins := now
	if index == wholeSurveys {
		begins = w.pacer.SurveyAt(w.forPacer())
	}
	w.env.Host.Go(func() {
		var s *progress.Survey
		var err error
		if index == wholeSurveys {
			s, err = w.env.Surveyor.surveyFrom(w.env.Context, begins)
		} else {
			s, err = w.env.Cluster.SurveyEnds(w.env.Context, sources)
		}
		if errors.Is(err, cluster.ErrUnconfirmed) {
			w.env.Patterns.Wake() // a match may have grown
		}
		// A task that has just moved may have waited up to slowSurvey on its former worker.
		wasSlow := time.Since(now) >= outageAfter-slowSurvey
		wasAway := s == nil || err == nil && wasSlow
		took := time.Since(begins)
		w.post(func() {
			l.questions = nil
			if index == wholeSurveys {
				w.pacer.Surveyed(time.Now(), took)
			}
			if l.isOpen, l.err = false, err; err != nil {
				w.env.Log.Debug("a survey has failed; trying again", "worker", w.index, "error", err)
			} else {
				if index == wholeSurveys && l.isOverdue(time.Now()) {
					w.noticeWatermarks("")
				}
				l.unanswered = time.Time{}
			}
			for t, q := range questions {
				// Without a question, a task does not learn from the survey that its ends are missing.
				if wasAway || wasSlow && q == nil {
					t.NoteOutage()
				}
			}
			if s != nil && w.answer(questions, s) {
				l.pause = shortestPause(index)
			} else {
				l.pause = min(2*max(l.pause, shortestPause(index)), askLater)
			}
			l.next = time.Now().Add(l.pause)
		})
	})
}

// sources returns the partitions of the task's inputs that have no watermark.
func (t *Task) sources() (all []progress.TopicPartition) {
	for _, i := range t.inputs {
		if in := t.sub.Inputs[i]; !in.HasUpstream() && !in.IsInternal() {
			all = append(all, progress.TopicPartition{Topic: t.topic(i), Partition: t.taskID.Partition})
		}
	}
	return all
}

// answer hands a survey to the tasks that have asked. It reports whether it has anything new.
func (w *Worker) answer(questions map[*Task]*engine.Question, s *progress.Survey) (isNew bool) {
	for _, t := range w.tasks {
		if questions[t] == nil || w.state != processing {
			continue
		}
		slowest := t.Inputs().Turn()
		hasNew, err := t.Answer(questions[t], s)
		if err != nil {
			w.failed(t, err)
			return false
		}
		if isNew = isNew || hasNew; t.Inputs().Turn().Until != slowest.Until {
			t.wait.since = time.Now() // to wait for a source that moves is no fault
		}
		w.fetcher.Took(t, 0) // a sorted input may have to be fetched up to the ends of the survey
		if s.HasOffsets {
			t.noteSurvey(s, hasNew)
		} else {
			t.lacksEnds = slices.ContainsFunc(t.sources(), func(p progress.TopicPartition) bool {
				_, ok := s.End(p)
				return !ok
			})
		}
	}
	return isNew
}
