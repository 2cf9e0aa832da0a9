package engine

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
// sent, and a partition at its end takes those, not later ones.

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
	// IdleAt is when CloseIdle may next move a clock if no record comes; Never if it cannot.
	IdleAt int64
}

// The longest times between two surveys, in ms.
const (
	askNudge = 1000 // while a clock stands still with something to do
	askStill = 2500 // if its sources stand still too; longer gaps would count as their pauses
	askRelay = 1000 // while only tasks behind this one wait, which go by its commits
	askIdle  = 5000 // while a clock is held back and nothing waits
)

// maxPending is how many watermarks an input keeps while the task has not read up to their ends. If
// there are more, every second one is left out. The clocks then only move later.
const maxPending = 256

// surveys is what a task keeps of surveys.
type surveys struct {
	last          *progress.Survey // with offsets
	asked         [2]int64         // when the last question with offsets was asked, and the last of any kind
	pending       [][]pending      // by input, ascending
	mayNudge      bool             // something has changed since the task last looked for a nudge
	hasAnyPending bool
}

// pending are watermarks of an input that hold once the task has read it up to an end.
type pending struct {
	end, asked int64
	isLent     bool   // the input is a source, which must also be at its end
	lent       []lent // by gate
}

// Question is the state of a task before a survey is asked for.
type Question struct {
	at      int64 // on the clock of Process
	queues  input.Question
	times   map[*gate][]int64 // by input: see presentTime
	most    []int64           // by input: see mostAtEnd
	sent    map[*graph.Node]int64
	returns []*progress.Barrier
	samples []*progress.Barrier
	backlog *progress.Barrier
}

// Needs returns when the task wants a survey. Call it often: it also notes since when clocks and
// inputs stand still. After an error, the task must be rolled back or closed.
func (t *Task) Needs(now int64) (n Needs, err error) {
	n = Needs{Survey: Need{At: Never}, Ends: Need{At: Never}, IdleAt: Never}
	if t.failed != nil || t.commitFirst || t.halt.IsFrozen || len(t.limits.gates) == 0 && !t.asksWithoutClocks() {
		return n, t.failed
	}
	defer t.recoverError("process", &err)
	t.globals.Pin()
	t.endEmptyHolds()
	t.noteMoves(now)
	t.queues.NoteWall(now, t.env.Wall())
	t.queues.NoteQuiet(now)
	n.StopsRecords = t.queues.NeedsEnds(now)
	n.Ends.IsUrgent = n.StopsRecords
	// This begins the round. Without one, a task that needs a new limit too would wait for ever.
	round := t.queues.RowRound()
	n.Survey.IsUrgent = t.queues.NeedsAheadLimit() || round != nil || t.returnBarriers() != nil
	n.Survey.IsUrgent = n.Survey.IsUrgent || t.ending.round != nil
	if t.order != nil {
		t.needsOfOrder(now, &n)
	}
	if t.awaitsVerdict() {
		n.Survey.At = min(n.Survey.At, t.surveys.asked[0]+askIdle)
	}
	for _, g := range t.limits.active {
		t.needsOfLimit(g, &n)
	}
	for _, x := range t.agenda.items {
		if x.Time != nil {
			t.needsOfNudge(x, &n)
		}
	}
	t.needsOfBacklog(&n)
	t.needsOfOvertaking(&n)
	return n, nil
}

func (t *Task) asksWithoutClocks() bool {
	return t.order != nil || t.env.AheadRecords > 0 || t.queues.HasMeetings() || len(t.returns) > 0 ||
		t.overtaking.isPossible || t.overtaking.hasBegun() ||
		t.awaitsVerdict() || slices.ContainsFunc(t.Sub.Inputs, func(in *graph.Input) bool { return in.AwaitsRows })
}

// needOf returns the need that concerns a gate, and when that was last met.
func (t *Task) needOf(g *gate, withBehind bool, n *Needs) (need *Need, asked int64) {
	if g.followsTopic || withBehind && g.feedsProcessor || g.HasRemoteLenders(withBehind) {
		return &n.Survey, t.surveys.asked[0]
	}
	return &n.Ends, t.surveys.asked[1]
}

// needsOfLimit asks if a later watermark would move a clock.
func (t *Task) needsOfLimit(g *gate, n *Needs) {
	received := t.newest
	if g.time != nil {
		received = g.time.Received()
	}
	if received <= g.limit || g.time == nil && g.input < 0 {
		return
	}
	newest, _ := t.ownNewest(g.Lenders(false), func(i int) int64 { return t.presentTime(g, i) }, t.sentBy)
	known, hoped := t.limitAfter(g, false, 0), min(received, t.limitAfter(g, true, newest))
	if g.followsTopic {
		hoped = received
	}
	if hoped <= g.limit {
		return
	}
	need, asked := t.needOf(g, false, n)
	every := int64(askIdle)
	if len(t.sinks) > 0 {
		every = askRelay
	}
	need.At = min(need.At, asked+every)
	need.IsUrgent = need.IsUrgent || g.time != nil && hoped-g.limit > t.slack
	for _, x := range t.agenda.items {
		if x.Time != nil && x.Time.gate == g {
			due := x.Due()
			need.IsUrgent = need.IsUrgent || due > known && due <= hoped && due != Never
		}
	}
}

// limitAfter returns the limit of a gate once the task has read up to the ends of its surveys. With
// lends, sources that seem to be at their ends also take a time.
func (t *Task) limitAfter(g *gate, lends bool, newest int64) int64 {
	k := slices.Index(t.limits.gates, g)
	return max(g.limit, g.least(func(i int) int64 {
		at := t.watermarkOf(g, i)
		if all := t.surveys.pending[i]; len(all) > 0 && t.Sub.Inputs[i].HasUpstream() {
			at = max(at, all[len(all)-1].lent[k].limit)
		} else if lends && t.queues.IsAtEnd(i) {
			at = max(at, newest)
		}
		return at
	}).At)
}

// needsOfNudge asks while an item waits for a clock that gets no records.
func (t *Task) needsOfNudge(x *Item, n *Needs) {
	g := x.Time.gate
	if g.goal > x.Time.Now() {
		n.Survey.IsUrgent = true
	}
	if t.halt.Rests || t.nudgeableAt(x) == Never {
		return
	}
	need, asked := t.needOf(g, true, n)
	askAt, idleAt := g.nextSurvey(asked, t.standsFor(), t.env.CloseIdle)
	need.At, n.IdleAt = min(need.At, askAt), min(n.IdleAt, idleAt)
}

// Question returns the question for a survey that the driver asks for next. Call Needs before.
func (t *Task) Question(now int64) *Question {
	q := &Question{at: now, queues: t.queues.Question(now), sent: make(map[*graph.Node]int64),
		returns: t.returnBarriers()}
	for i := range t.sources {
		q.most = append(q.most, t.mostAtEnd(i))
	}
	q.backlog = t.backlog.barrier
	q.times = make(map[*gate][]int64)
	for _, g := range t.limits.gates {
		for i := range t.sources {
			q.times[g] = append(q.times[g], t.presentTime(g, i))
		}
	}
	q.samples = t.witnesses.barriers()
	for n, c := range t.processors {
		q.sent[n] = *c.sent
	}
	return q
}

// Answer gives the task the survey for a question, and reports whether it has anything new. After
// an error, the task must be rolled back or closed.
func (t *Task) Answer(q *Question, s *progress.Survey) (isNew bool, err error) {
	if t.failed != nil {
		return false, nil
	}
	defer t.recoverError("process", &err)
	t.globals.Pin()
	isNew = t.queues.Answer(q.queues, s)
	t.surveys.asked[1] = q.at
	if s.HasOffsets {
		t.surveys.last, t.surveys.asked[0] = s, q.at
		isNew = t.passReturns(q.returns, s) || isNew
		t.judgeSamples(q.samples, s)
	}
	t.passBacklog(q.backlog, s)
	next := make([]pending, len(t.sources))
	for k, g := range t.limits.gates {
		t.lend(g, q, s, func(i int, l lent) {
			if next[i].lent == nil {
				next[i].lent = slices.Repeat([]lent{{limit: -1, nudge: -1}}, len(t.limits.gates))
			}
			next[i].lent[k] = l
		})
	}
	for i, p := range next {
		if p.lent != nil {
			p.end, _ = s.End(t.partitionOf(i))
			p.asked, p.isLent = q.at, !t.Sub.Inputs[i].HasUpstream()
			if limit := s.Limit(t.partitionOf(i)); p.isLent && limit < p.end && t.isPursuing() {
				p.end, p.isLent = limit, false
				for k := range p.lent {
					p.lent[k].limit = -1 // only the goal holds there
				}
			}
			isNew = t.addPending(i, p) || isNew
		}
	}
	t.takeSurveys()
	isNew = t.lendGoal(s) || isNew
	isNew = t.joinOvertaking() || isNew
	canEndLimits := t.answerOvertaking(q, s)
	t.limits.isStale, isNew = t.limits.isStale || canEndLimits, isNew || canEndLimits
	if !t.steps.isUnfinished && !t.limits.isStale {
		x, _ := t.nextNudge()
		t.limits.isStale, isNew = x != nil, isNew || x != nil
	}
	t.surveys.mayNudge = t.limits.isStale || t.steps.isUnfinished
	return isNew, nil
}

// addPending reports whether a watermark is later than all before it.
func (t *Task) addPending(input int, p pending) (isLater bool) {
	// An end goes back if the broker has lost records. The task might never come to the old one.
	all := slices.DeleteFunc(t.surveys.pending[input], func(old pending) bool { return old.end > p.end })
	for k, g := range t.limits.gates {
		before := g.lent[input].limit
		if len(all) > 0 {
			before = max(before, all[len(all)-1].lent[k].limit)
		}
		isLater, g.lent[input].by = isLater || g.isLimited() && p.lent[k].limit > before, p.lent[k].by
	}
	switch {
	case !t.Sub.Inputs[input].HasUpstream():
		all = all[:0] // only the latest end of a source can be its end
	case !isLater && len(all) > 0:
		t.surveys.pending[input] = all
		return false
	case len(all) == maxPending:
		i := 0
		all = slices.DeleteFunc(all, func(pending) bool { i++; return i%2 == 1 })
	}
	t.surveys.pending[input], t.surveys.hasAnyPending = append(all, p), true
	return isLater
}

// hasReached reports whether the first pending watermarks of an input hold now.
func (t *Task) hasReached(input int) bool {
	qs, all := t.queues, t.surveys.pending[input]
	if len(all) == 0 {
		return false
	}
	isRead := qs.Next(input) >= all[0].end && (!all[0].isLent || qs.IsAtEnd(input))
	return isRead || !qs.IsStarted(input)
}

// hasToFollow reports whether the task has something to do before its next record.
func (t *Task) hasToFollow() bool {
	for i := 0; t.surveys.hasAnyPending && i < len(t.sources); i++ {
		if t.hasReached(i) {
			return true
		}
	}
	return t.limits.isStale || t.halt.Flushes && t.nextToFlush() != nil
}

// takeSurveys takes over the watermarks that hold now.
func (t *Task) takeSurveys() {
	s := &t.surveys
	s.hasAnyPending = false
	for i := range s.pending {
		for ; t.hasReached(i); s.pending[i] = s.pending[i][1:] {
			p := &s.pending[i][0]
			for k, g := range t.limits.gates {
				own := &g.lent[i]
				t.limits.isStale = t.limits.isStale || g.isLimited() && p.lent[k].limit > own.limit
				if own.limit = max(own.limit, p.lent[k].limit); p.asked >= g.movedAt {
					own.nudge = max(own.nudge, p.lent[k].nudge)
				}
				if t.Sub.Inputs[i].HasUpstream() && own.limit != Never {
					t.sources[i].surveyed = max(t.sources[i].surveyed, own.limit)
				}
			}
			s.mayNudge = true
		}
		s.hasAnyPending = s.hasAnyPending || len(s.pending[i]) > 0
	}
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
