package engine

import (
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/order"
	"github.com/kolkstreams/kolk/internal/engine/progress"
)

// A task with a sorted input takes a record only with an order.Permit. A round begins with a survey
// for all records that the task knows of then. Each later survey moves the round's frontier, and
// gives a permit, until upstream has committed all that it had at the beginning.
//
// A pause without offsets never passes the frontier, or a savepoint would change results. So that
// the topics still drain, its sources first go on to the latest place that any of them has taken.

// frontiers is what a task knows of the records that are in flight to it. Nothing of it is stored.
type frontiers struct {
	awaitsFrontier bool
	writers        []int // by input: see progress.Plan.Writers
	rounds         []*round
	permits        order.Permits
	chosen         *order.Permit  // for the record that Task.choose has returned; may be nil
	slowest        progress.Cause // of the frontier that the oldest round has
	touchesSorted  bool           // see progress.Plan.TouchesSorted
	commonPlace    int64          // see Halt.Levels
	// The number of the last record that has waited for the frontier, and since when.
	waitsFor, waitsSince int64
}

type round struct {
	progress.Frontier
	*Question
	reached int64 // the frontier of its last permit
}

const (
	mostRounds = 8
	// askAhead is the time between two rounds while records still have a permit, in ms.
	askAhead = 50
	// promptFor is for how many ms a wait is likely to end with the next commits upstream.
	promptFor = 300
	// mostSought is how many bytes go to files in search of a record before the frontier. While a task
	// upstream is down, all that the others write would.
	mostSought = 64 << 20
)

// forgetSurveys is called when ends or limits have changed. o may be nil.
func (o *ordering) forgetSurveys() {
	if o != nil {
		o.rounds, o.permits = nil, order.Permits{}
	}
}

// awaitsFrontier reports whether the task's records need permits.
func (t *Task) awaitsFrontier() bool { return t.order != nil && t.order.awaitsFrontier }

// permitFor returns the permit for the head of an input, or why that must wait. It returns neither
// for a record that needs no permit.
func (t *Task) permitFor(input int) (*order.Permit, Wait) {
	q, in := &t.queues[input], t.Sub.Inputs[input]
	if in.Repartition && (!in.IsSorted || q.sorted.IsOverdue()) {
		return nil, Wait{}
	}
	p, toFetch := t.order.permits.Find(input, q.recs[q.head].Offset, t.stampOf(input).Time, t.unfetched)
	switch {
	case p != nil:
		return p, Wait{}
	case toFetch >= 0:
		return nil, Wait{Reason: Unfetched, Input: toFetch, Until: Never}
	}
	return nil, Wait{Reason: Frontier, Until: Never}
}

// unfetched returns a sorted input that may have an earlier record before the end of a permit, or
// -1.
func (t *Task) unfetched(p *order.Permit) int {
	for i := range t.queues {
		q := &t.queues[i]
		if q.sorted == nil || t.AtLimit(i) {
			continue
		}
		// A hold says nothing of the results before the end, so these must be in the queue.
		mayHideResults := p.Holds[i] != Never && p.Holds[i] >= 0
		if q.position < max(p.Ends[i], q.sorted.Cursor().Seen) && (mayHideResults || !t.knowsHead(i)) {
			return i
		}
	}
	return -1
}

// knowsHead reports whether no unfetched record of a sorted input goes before its head.
// At-least-once, second copies do, and clocks must wait for them.
func (t *Task) knowsHead(input int) bool {
	q := &t.queues[input]
	return q.len() > 0 && !t.env.KeepsAborted && q.sorted.HasAll(t.order.writers[input])
}

// MustFetch reports whether an input must be fetched however long its queue is: its earliest record
// may be among the unfetched ones.
func (t *Task) MustFetch(input int, now int64) bool {
	q := &t.queues[input]
	if q.sorted == nil || t.failed != nil || t.halt.IsFrozen {
		return false
	}
	if q.len() == 0 {
		return true
	}
	w := t.waitForRecord(now)
	if w.Reason == Frontier {
		_, inFiles := q.sorted.Bytes()
		return !t.knowsHead(input) && inFiles < mostSought
	}
	return w.Reason == Unfetched && w.Input == input
}

// Slowest returns the partition for which the task waits if Wait says Frontier. It is zero before
// the first survey.
func (t *Task) Slowest() progress.TopicPartition { return t.order.slowest.TopicPartition }

// needsOfOrder asks while records wait.
func (t *Task) needsOfOrder(now int64, n *Needs) {
	o := t.order
	if t.levels() {
		n.Survey.IsUrgent = true
	}
	if !o.awaitsFrontier || !t.hasRecords() {
		return
	}
	n.Survey.At = min(n.Survey.At, t.surveys.asked[0]+askAhead)
	if t.waitForRecord(now).Reason == Frontier {
		n.Survey.IsUrgent = true
		if o.waitsFor != t.processed+1 {
			o.waitsFor, o.waitsSince = t.processed+1, now
		}
		n.IsPrompt = now-o.waitsSince < promptFor
	}
}

// answerOrder takes a survey with offsets, and reports whether a record has waited for it.
func (t *Task) answerOrder(q *Question, s *progress.Survey) (isNew bool) {
	o := t.order
	if t.levels() {
		latest := s.LatestPlace(t.Sub)
		isNew = latest > o.commonPlace
		o.commonPlace = max(o.commonPlace, latest)
	}
	if !o.awaitsFrontier || !t.hasRecords() {
		return isNew
	}
	permit, ok := t.permitOf(s)
	if !ok {
		return isNew
	}
	hasWaited := t.waitForRecord(q.at).Reason == Frontier
	o.permits.Drop(t.isSpent)
	o.slowest = progress.Cause{}
	patience, open := int64(t.patience()), o.rounds
	if n := len(open); n == 0 || !slices.Equal(open[n-1].known, q.known) {
		open = append(open, &round{Question: q, reached: order.Beginning})
	}
	o.rounds = nil
	for _, r := range open {
		if t.hasTakenAll(r.known) {
			continue
		}
		isFinal := t.moveFrontier(r, s, permit, q.at-r.at < patience)
		// With MaxIdle, rounds last long. If all began at once, later records would wait twice.
		n := len(o.rounds)
		hasRoom := n == 0 || n < mostRounds && r.at-o.rounds[n-1].at >= patience/(mostRounds-1)
		if !isFinal && hasRoom {
			o.rounds = append(o.rounds, r)
		}
	}
	return isNew || hasWaited && t.waitForRecord(q.at).Reason != Frontier
}

// permitOf returns the ends and holds of a survey. ok is false if a leader has not answered.
func (t *Task) permitOf(s *progress.Survey) (p order.Permit, ok bool) {
	p.Ends, p.Holds = make([]int64, len(t.queues)), slices.Repeat([]int64{Never}, len(t.queues))
	for i, in := range t.Sub.Inputs {
		end, hasEnd := s.End(t.partitionOf(i))
		if !hasEnd && t.queues[i].started {
			return p, false
		}
		if in.IsSorted { // confirmEnds sees to the sources
			p.Ends[i], p.Holds[i] = end, s.Hold(in)
		}
		if t.halt.CutsLog && in.IsSorted { // else windows would close over the records behind the limit
			p.Holds[i] = min(p.Holds[i], max(s.Cut(in.Node).At, -1))
		}
	}
	return p, true
}

// moveFrontier completes a permit for a round, and reports whether it is the last one.
func (t *Task) moveFrontier(r *round, s *progress.Survey, p order.Permit, waitsForSources bool) (isFinal bool) {
	o, least := t.order, progress.Mark{At: Never}
	isFinal = true
	for i, in := range t.Sub.Inputs {
		if !in.IsSorted || !t.queues[i].started {
			continue
		}
		m, isRead := r.At(s, in.Node, waitsForSources && !t.halt.Rests)
		if t.halt.CutsLog {
			cut := s.Cut(in.Node).Frontier(waitsForSources)
			if cut.At < m.At {
				m, isRead = cut, false
			}
		}
		isFinal = isFinal && isRead
		if m.At < least.At {
			least = m
		}
	}
	if o.slowest.Topic == "" {
		o.slowest = least.By
	}
	// The same frontier with later ends would be of no use.
	if least.At > r.reached || isFinal {
		r.reached = least.At
		p.Known, p.Frontier = r.known, least.At
		o.permits.Add(&p)
	}
	return isFinal
}

// hasTakenAll reports whether the task has done all records before some offsets.
func (t *Task) hasTakenAll(offsets []int64) bool {
	for i := range t.queues {
		if t.queues[i].next < offsets[i] {
			return false
		}
	}
	return true
}

// isSpent reports whether a permit covers no record that is left.
func (t *Task) isSpent(p *order.Permit) bool {
	for i := range t.queues {
		if t.queues[i].next >= p.Known[i] {
			continue
		}
		if !t.hasHead(i) || t.stampOf(i).Time < p.Frontier || t.unfetched(p) >= 0 {
			return false
		}
	}
	return true
}

// TouchesSorted reports whether the task reads or writes a sorted topic.
func (t *Task) TouchesSorted() bool { return t.order != nil && t.order.touchesSorted }

// levels reports whether stopped sources still go on to the common place.
func (t *Task) levels() bool {
	return t.halt.Levels && t.halt.isStrict && t.TouchesSorted()
}

// isBeforeCommonPlace reports whether a stopped source may have a record that it must still take.
func (t *Task) isBeforeCommonPlace(input int) bool {
	if q := &t.queues[input]; !q.known {
		return !q.isAtEnd()
	}
	return t.stampOf(input).Time <= t.order.commonPlace
}
