package clocks

import (
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/input"
	"github.com/kolkstreams/kolk/internal/engine/progress"
)

// All that a task learns of other tasks, and of the ends of its inputs, comes with a survey. The
// driver looks at Needs, takes a Question, asks the brokers, and passes the result to Answer.
//
// An end is only as good as its moment. So a question notes the task's times before the request is
// sent, and a partition at its end takes those, not later ones. It may have got records since. See
// TestEndIsOnlyAsGoodAsItsMoment.

// Need says when a task wants a survey.
type Need struct {
	IsUrgent bool  // a result or a record waits for it
	At       int64 // else: when to ask, on the clock of Process; Never if the task needs none
}

// Exists reports whether the task has any use for a survey.
func (n Need) Exists() bool { return n.IsUrgent || n.At != Never }

// Needs are the needs for a whole survey, and for only the ends of the task's own sources.
type Needs struct {
	Survey, Ends Need
	StopsRecords bool // a record waits for Ends
	IsPrompt     bool // a record waits for Survey, and probably only for the next commits
	// IdleAt is when the wall clock may next move a clock if no record comes, or Never.
	IdleAt int64
}

// The longest times between two surveys, in ms.
const (
	surveyForWall        = 200  // while a result waits for a watermark that moves with the wall clock
	surveyForNudge       = 1000 // while a clock is stalled with something to do
	surveyForIdleSources = 2500 // if its sources stand still too; longer gaps would count as their pauses
	surveyForDownstream  = 1000 // while only tasks downstream wait, which go by its commits
	surveyAtRest         = 5000 // while a clock is held back and nothing waits
)

// maxPending is how many watermarks an input keeps while the task has not read up to their ends. If
// there are more, every second one is left out. The clocks then only move later.
const maxPending = 256

// surveys is what a task keeps of surveys.
type surveys struct {
	last          *progress.Survey      // with offsets
	asked         [2]int64              // when the last question with offsets was asked, and the last of any kind
	pending       [][]pendingWatermarks // by input, ascending
	hasAnyPending bool
}

// pendingWatermarks are those of an input that hold once the task has read it up to an end.
type pendingWatermarks struct {
	end, asked int64
	isSource   bool             // the input is a source, which must also be at its end
	watermarks []inputWatermark // by gate
}

// Question is the state of a task before a survey is asked for.
type Question struct {
	at        int64 // on the clock of Process
	queues    input.Question
	times     map[*gate][]int64 // by input: see presentTime
	mostAtEnd []int64           // by input: see mostAtEnd
	sent      map[*graph.Node]int64
	returns   []*progress.Barrier
	backlog   *progress.Barrier
	releases  map[*Item]*progress.Barrier
}

// mayAsk reports whether the clocks or the queues can have any use for a survey.
func (lim *limits) mayAsk() bool {
	awaitsRows := func(in *graph.Input) bool { return in.AwaitsRows }
	return len(lim.gates) > 0 || lim.isOrdered || lim.env.AheadRecords > 0 || lim.queues.HasMeetings() ||
		len(lim.returns) > 0 || slices.ContainsFunc(lim.sub.Inputs, awaitsRows)
}

// needsOfBacklog asks for surveys while keyed timers of the wall clock wait for the backlog.
func (lim *limits) needsOfBacklog(n *Needs) {
	isWaiting := lim.agenda.isAwaitingBacklog()
	if !isWaiting {
		return
	}
	need, asked := lim.needOfInputs(n)
	need.IsUrgent = need.IsUrgent || lim.agenda.backlog.ends == nil
	need.At = min(need.At, asked+surveyAtRest)
}

// needOfInputs returns the need that concerns a backlog, and when that was last met.
func (lim *limits) needOfInputs(n *Needs) (need *Need, asked int64) {
	if slices.ContainsFunc(lim.sub.Inputs, (*graph.Input).HasUpstream) {
		return &n.Survey, lim.surveys.asked[0]
	}
	return &n.Ends, lim.surveys.asked[1]
}

// needOf returns the need that concerns a gate, and when that was last met.
func (lim *limits) needOf(g *gate, withDownstream bool, n *Needs) (need *Need, asked int64) {
	// Only committed offsets tell whether a processor of another task has timers. Without them, no
	// nudge would learn that those timers wait. See TestTimerBehindARegroupCausesANudge.
	mayDelayTimers := withDownstream && g.feedsProcessor
	if g.followsTopic || mayDelayTimers || g.HasRemoteLenders(withDownstream) {
		return &n.Survey, lim.surveys.asked[0]
	}
	return &n.Ends, lim.surveys.asked[1]
}

// needsOfLimit asks if a later watermark would move a clock.
func (lim *limits) needsOfLimit(g *gate, n *Needs) {
	received := lim.agenda.newest
	if g.time != nil {
		received = g.time.Received()
	}
	isClockOrInput := g.time != nil || g.input >= 0
	if received <= g.limit || !isClockOrInput {
		return
	}
	newest, _ := lim.ownNewest(g.Lenders(false), func(i int) int64 { return lim.presentTime(g, i) }, lim.sentBy)
	known, hoped := lim.limitAfter(g, false, 0), min(received, lim.limitAfter(g, true, newest))
	if g.followsTopic { // only a survey can tell how far the tasks upstream have come
		hoped = received
	}
	if hoped <= g.limit {
		return
	}
	need, asked := lim.needOf(g, false, n)
	every := int64(surveyAtRest)
	if len(lim.sinks) > 0 {
		every = surveyForDownstream
	}
	need.At = min(need.At, asked+every)
	// A clock that is held back lets its stores forget nothing, even if no result waits.
	isAwaited := g.time != nil && hoped-g.limit > lim.slack
	for _, x := range lim.agenda.items {
		if x.Time != nil && x.Time.link.gate == g.index {
			due := x.Due()
			// What is due by known needs no survey: the task only has to read on.
			isAwaited = isAwaited || due > known && due <= hoped && due != Never
		}
	}
	switch {
	case isAwaited && g.followsWall: // each survey has a later watermark, so urgent ones would never back off
		need.At = min(need.At, asked+surveyForWall)
	case isAwaited:
		need.IsUrgent = true
	}
}

// limitAfter returns the limit of a gate once the task has read up to the ends of its surveys. With
// advancesIdle, sources that seem to be at their ends also take a time.
func (lim *limits) limitAfter(g *gate, advancesIdle bool, newest int64) int64 {
	return max(g.limit, g.least(func(i int) int64 {
		at := lim.watermarkOf(g, i)
		if all := lim.surveys.pending[i]; len(all) > 0 && lim.sub.Inputs[i].HasUpstream() {
			at = max(at, all[len(all)-1].watermarks[g.index].limit)
		} else if advancesIdle && lim.queues.IsAtEnd(i) {
			at = max(at, newest)
		}
		return at
	}).At)
}

// question is Clocks.Question.
func (lim *limits) question(now int64) *Question {
	q := &Question{at: now, queues: lim.queues.Question(now), sent: make(map[*graph.Node]int64),
		returns: lim.returnBarriers()}
	for i := range lim.sub.Inputs {
		q.mostAtEnd = append(q.mostAtEnd, lim.sources.mostAtEnd(i))
	}
	q.backlog, q.releases = lim.agenda.backlog.barrier, make(map[*Item]*progress.Barrier)
	for x := range lim.agenda.sorters {
		q.releases[x] = x.release.backlog.barrier
	}
	q.times = make(map[*gate][]int64)
	for _, g := range lim.gates {
		for i := range lim.sub.Inputs {
			q.times[g] = append(q.times[g], lim.presentTime(g, i))
		}
	}
	for n, c := range lim.agenda.processors {
		q.sent[n] = *c.sent
	}
	return q
}

// noteSurvey begins to take the answer to a question, and reports whether it has ended a hold.
func (lim *limits) noteSurvey(q *Question, s *progress.Survey) (hasEndedHold bool) {
	lim.surveys.asked[1] = q.at
	if !s.HasOffsets {
		return false
	}
	lim.surveys.last, lim.surveys.asked[0] = s, q.at
	return lim.passReturns(q.returns, s)
}

// addWatermarks takes what deriveWatermarks has found, by input. It reports whether any of it is
// new.
func (lim *limits) addWatermarks(next []pendingWatermarks, q *Question, s *progress.Survey) (isNew bool) {
	for i, p := range next {
		if p.watermarks == nil {
			continue
		}
		p.end, _ = s.End(lim.partitionOf(i))
		p.asked, p.isSource = q.at, !lim.sub.Inputs[i].HasUpstream()
		// A source that stops before its end never reaches that, so a goal would wait for ever.
		if stop := s.Limit(lim.partitionOf(i)); p.isSource && stop < p.end && lim.hasAnyGoal() {
			p.end, p.isSource = stop, false
			for k := range p.watermarks {
				p.watermarks[k].limit = -1 // only the goal holds there
			}
		}
		isLater := lim.addPending(i, p)
		isNew = isNew || isLater
	}
	return isNew
}

// addPending reports whether a watermark is later than all before it.
func (lim *limits) addPending(input int, p pendingWatermarks) (isLater bool) {
	// An end goes back if the broker has lost records. The task might never come to the old one.
	all := slices.DeleteFunc(lim.surveys.pending[input], func(old pendingWatermarks) bool { return old.end > p.end })
	for k, g := range lim.gates {
		before := g.watermarks[input].limit
		if len(all) > 0 {
			before = max(before, all[len(all)-1].watermarks[k].limit)
		}
		isLater = isLater || g.HasLimit && p.watermarks[k].limit > before
		g.watermarks[input].by = p.watermarks[k].by
	}
	switch {
	case !lim.sub.Inputs[input].HasUpstream():
		all = all[:0] // only the latest end of a source can be its end
	case !isLater && len(all) > 0:
		lim.surveys.pending[input] = all
		return false
	case len(all) == maxPending:
		// If only the newest were kept, the clock would stand still for most of a backlog. See
		// TestBacklogKeepsSomeWatermarks.
		i := 0
		all = slices.DeleteFunc(all, func(pendingWatermarks) bool { i++; return i%2 == 1 })
	}
	lim.surveys.pending[input], lim.surveys.hasAnyPending = append(all, p), true
	return isLater
}

// hasReached reports whether the first pending watermarks of an input hold now.
func (lim *limits) hasReached(input int) bool {
	qs, all := lim.queues, lim.surveys.pending[input]
	if len(all) == 0 {
		return false
	}
	isRead := qs.Next(input) >= all[0].end
	if isRead && all[0].isSource { // with a further record it is not idle, and that could be late
		isRead = qs.IsAtEnd(input)
	}
	return isRead || !qs.IsStarted(input)
}

// hasToFollow reports whether the task has something to do before its next record.
func (lim *limits) hasToFollow() bool {
	for i := 0; lim.surveys.hasAnyPending && i < len(lim.sub.Inputs); i++ {
		if lim.hasReached(i) {
			return true
		}
	}
	if lim.areStale() {
		return true
	}
	return lim.halt.flushes && lim.agenda.nextToFlush() != nil
}

// takeSurveys takes over the watermarks that hold now, and reports whether there were any.
func (lim *limits) takeSurveys() (hasTaken bool) {
	s := &lim.surveys
	s.hasAnyPending = false
	for i := range s.pending {
		for ; lim.hasReached(i); s.pending[i] = s.pending[i][1:] {
			p := &s.pending[i][0]
			for k, g := range lim.gates {
				own := &g.watermarks[i]
				lim.staleIf(g.HasLimit && p.watermarks[k].limit > own.limit)
				own.limit = max(own.limit, p.watermarks[k].limit)
				if p.asked >= g.movedAt { // a record since the question has ended the stall
					own.nudge = max(own.nudge, p.watermarks[k].nudge)
				}
				if lim.sub.Inputs[i].HasUpstream() && own.limit != Never {
					lim.surveyed[i] = max(lim.surveyed[i], own.limit)
				}
			}
			hasTaken = true
		}
		s.hasAnyPending = s.hasAnyPending || len(s.pending[i]) > 0
	}
	return hasTaken
}

// findSlack returns by how many ms a limit may hold a clock back before the stores grow much larger
// than they need to be.
func findSlack(s *graph.Sub) int64 {
	slack := int64(Never)
	for _, d := range s.Stores {
		if life := d.Life(); life > 0 {
			slack = min(slack, life/4)
		}
	}
	return slack
}
