package input

import (
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/order"
	"github.com/kolkstreams/kolk/internal/engine/progress"
)

// A task with a sorted input takes a record only with an order.Permit. A round begins with a survey
// for all records that the task knows of then. Each later survey moves the round's frontier, and
// gives a permit, until upstream has committed all that it had at the beginning.
//
// With MaxIdle, a round is only for the records whose wait was over at its beginning. Each survey
// then gives one more permit, for the records that all sources have passed.

// frontiers is what a task knows of the records that are in flight to it. Nothing of it is stored.
type frontiers struct {
	areAwaited bool  // records need permits
	writers    []int // by input: see progress.Plan.Writers
	// hasOneWriter is set if the task has one sorted input, which one task writes in order.
	hasOneWriter bool
	rounds       []*round
	permits      order.Permits
	chosen       *order.Permit  // for the record that Choose has returned; may be nil
	slowest      progress.Cause // of the frontier that the oldest round has
}

type round struct {
	progress.Frontier
	Question
	reached int64 // the frontier of its last permit
}

const (
	mostRounds = 8
	// mostSought is how many bytes go to files in search of a record before the frontier. While a task
	// upstream is down, all that the others write would.
	mostSought = 64 << 20
)

func newFrontiers(c *Config) (f frontiers) {
	sorted := 0
	for _, in := range c.Sub.Inputs {
		writers := c.Plan.Writers(in)
		f.writers = append(f.writers, writers)
		if in.IsSorted {
			sorted++
			f.hasOneWriter = sorted == 1 && writers == 1 && !in.HasUnsorted
		}
	}
	f.areAwaited = sorted > 0 && !c.IsReplay
	return f
}

// timeToPass returns the time that the frontier must have passed before the head of a queue goes.
func (f *frontiers) timeToPass(q *queue) int64 {
	at := q.headStamp().Time
	// A record of the same time could only follow it. Without this, the last record of a single
	// partition would wait MaxIdle for that partition.
	if f.hasOneWriter && q.in.IsSorted {
		return at - 1
	}
	return at
}

// forgetSurveys is called when ends or limits have changed.
func (f *frontiers) forgetSurveys() { f.rounds, f.permits = nil, order.Permits{} }

// NeedsPermits reports whether there are records that may be taken only after a survey.
func (qs *Queues) NeedsPermits() bool { return qs.frontiers.areAwaited && qs.HasRecords() }

// AwaitsFrontier reports whether the next record waits for a survey with a later frontier.
func (qs *Queues) AwaitsFrontier(now int64) bool {
	_, w := qs.Wait(now)
	return w.Reason == Frontier
}

// Slowest returns the partition for which records wait if Wait says Frontier. It is zero before the
// first survey.
func (qs *Queues) Slowest() progress.TopicPartition { return qs.frontiers.slowest.TopicPartition }

// permitFor returns the permit for the head of an input, or why that must wait. It returns neither
// for a record that needs no permit. began is its waitBegan.
func (qs *Queues) permitFor(input int, began, now int64) (*order.Permit, Wait) {
	q := &qs.all[input]
	if q.in.Repartition && (!q.in.IsSorted || q.sorted.IsOverdue()) {
		return nil, Wait{}
	}
	// A permit may be older than the end of the wait for the task's own sources.
	if qs.waits.areUsed && qs.firstUnconfirmed(input, began, now) >= 0 {
		return nil, Wait{Reason: Frontier, Until: never}
	}
	waitEnd := qs.endOfWaitUpstream(began)
	at := qs.frontiers.timeToPass(q)
	p, toFetch := qs.frontiers.permits.Find(input, q.recs[q.head].Offset, at, waitEnd, qs.unfetched)
	switch {
	case p != nil:
		return p, Wait{}
	case toFetch >= 0:
		return nil, Wait{Reason: Unfetched, Input: toFetch, Until: never}
	case waitEnd > now:
		return nil, Wait{Reason: Frontier, Until: waitEnd}
	}
	return nil, Wait{Reason: Frontier, Until: never}
}

// unfetched returns a sorted input that may have an earlier record before the end of a permit, or
// -1.
func (qs *Queues) unfetched(p *order.Permit) int {
	for i := range qs.all {
		q := &qs.all[i]
		if q.sorted == nil || qs.AtLimit(i) {
			continue
		}
		// A hold says nothing of the results before the end, so these must be in the queue.
		mayHideResults := p.Holds[i] != never && p.Holds[i] >= 0
		if q.position < max(p.Ends[i], q.sorted.Cursor().Seen) && (mayHideResults || !qs.knowsHead(i)) {
			return i
		}
	}
	return -1
}

// knowsHead reports whether no unfetched record of a sorted input goes before its head.
// At-least-once, second copies do, and clocks must wait for them.
func (qs *Queues) knowsHead(input int) bool {
	q := &qs.all[input]
	switch writers := qs.frontiers.writers[input]; {
	case q.len() == 0 || qs.config.KeepsAborted:
		return false
	case q.in.Sorts != nil: // only the task of the same number writes the partition
		return q.sorted.IsPassedByAll(1, q.in.WriterDisorder)
	case q.in.HasUnsorted:
		return q.sorted.IsPassedByAll(writers, q.in.WriterDisorder)
	default:
		return q.sorted.HasAll(writers)
	}
}

// MustFetch reports whether an input must be fetched however long its queue is: its earliest record
// may be among the unfetched ones.
func (qs *Queues) MustFetch(input int, now int64) bool {
	q := &qs.all[input]
	if qs.failed != nil || qs.halt.IsFrozen {
		return false
	}
	if q.sorted == nil {
		return qs.awaitsBehind(input)
	}
	if q.len() == 0 {
		return true
	}
	if qs.KeepsWaiting(input) { // an unfetched record may be before the end of the pause
		return qs.halt.Until != nil || qs.Levels()
	}
	_, w := qs.Wait(now)
	if w.Reason == Frontier {
		_, inFiles := q.sorted.Bytes()
		return !qs.knowsHead(input) && inFiles < mostSought
	}
	return w.Reason == Unfetched && w.Input == input
}

// notePermits takes a survey with offsets, and reports whether a record has waited for it.
func (qs *Queues) notePermits(question Question, s *progress.Survey) (isNew bool) {
	if !qs.NeedsPermits() {
		return false
	}
	permit, ok := qs.permitOf(s)
	if !ok {
		return false
	}
	f, hasWaited := &qs.frontiers, qs.AwaitsFrontier(question.at)
	f.permits.Drop(qs.isSpent)
	f.slowest = progress.Cause{}
	waitEnd := qs.firstWaitEnd(question.at)
	open := slices.DeleteFunc(f.rounds, func(r *round) bool { return r.at < waitEnd })
	n := len(open)
	coversAll := n > 0 && slices.Equal(open[n-1].known, question.known)
	if !coversAll && question.at >= waitEnd {
		frontier := progress.Frontier{HasWaits: qs.waits.areUsed}
		open = append(open, &round{Frontier: frontier, Question: question, reached: order.Beginning})
	}
	f.rounds = nil
	for _, r := range open {
		if qs.hasTakenAll(r.known) {
			continue
		}
		isFinal := qs.moveFrontier(r, s, permit)
		if !isFinal && len(f.rounds) < mostRounds {
			f.rounds = append(f.rounds, r)
		}
	}
	if qs.waits.areUsed {
		qs.permitPassed(question, s, permit)
	}
	return hasWaited && !qs.AwaitsFrontier(question.at)
}

// firstWaitEnd returns from when on a round is of use to the next record.
func (qs *Queues) firstWaitEnd(now int64) int64 {
	input, _ := qs.first()
	if input < 0 {
		return noWait
	}
	return qs.endOfWaitUpstream(qs.waitBegan(&qs.all[input], now))
}

// permitOf returns the ends and holds of a survey. ok is false if a leader has not answered.
func (qs *Queues) permitOf(s *progress.Survey) (p order.Permit, ok bool) {
	p.Ends, p.Holds = make([]int64, len(qs.all)), slices.Repeat([]int64{never}, len(qs.all))
	for i := range qs.all {
		q := &qs.all[i]
		end, hasEnd := s.End(q.partition)
		if !hasEnd && q.started {
			return p, false
		}
		if q.in.IsSorted { // confirmEnds sees to the sources
			p.Ends[i], p.Holds[i] = end, s.Hold(q.in)
		}
	}
	return p, true
}

// moveFrontier completes a permit for a round, and reports whether it is the last one.
func (qs *Queues) moveFrontier(r *round, s *progress.Survey, p order.Permit) (isFinal bool) {
	least, isFinal := qs.frontierOf(&r.Frontier, s, false)
	// The same frontier with later ends would be of no use.
	if least > r.reached || isFinal {
		r.reached = least
		p.Known, p.Frontier, p.WaitEnd = r.known, least, r.at
		qs.frontiers.permits.Add(&p)
	}
	return isFinal
}

// permitPassed completes a permit for the records that all sources have passed.
func (qs *Queues) permitPassed(question Question, s *progress.Survey, p order.Permit) {
	p.Known, p.WaitEnd = question.known, never
	p.Frontier, _ = qs.frontierOf(new(progress.Frontier), s, true)
	if !qs.isSpent(&p) {
		qs.frontiers.permits.Add(&p)
	}
}

// frontierOf is progress.Frontier.At for all sorted inputs. It notes the first cause of a survey.
func (qs *Queues) frontierOf(f *progress.Frontier, s *progress.Survey, waitsForSources bool) (at int64, isFinal bool) {
	least := progress.Mark{At: never}
	isFinal = true
	for i := range qs.all {
		q := &qs.all[i]
		if !q.in.IsSorted || !q.started {
			continue
		}
		m, isRead := f.At(s, q.in.Node, waitsForSources)
		isFinal = isFinal && isRead
		if m.At < least.At {
			least = m
		}
	}
	if qs.frontiers.slowest.Topic == "" {
		qs.frontiers.slowest = least.By
	}
	return least.At, isFinal
}

// hasTakenAll reports whether all records before some offsets are done.
func (qs *Queues) hasTakenAll(offsets []int64) bool {
	for i := range qs.all {
		if qs.all[i].next < offsets[i] {
			return false
		}
	}
	return true
}

// isSpent reports whether a permit covers no record that is left.
func (qs *Queues) isSpent(p *order.Permit) bool {
	for i := range qs.all {
		q := &qs.all[i]
		if q.next >= p.Known[i] {
			continue
		}
		if !qs.hasHead(i) || qs.frontiers.timeToPass(q) < p.Frontier || qs.unfetched(p) >= 0 {
			return false
		}
	}
	return true
}
