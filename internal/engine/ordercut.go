package engine

import (
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/state/span"
)

// A user may pause an Ordered topology at any offsets. Clocks must follow the log up to the first
// record that stays unprocessed, or windows would count late records. They must not pass it, or the
// pause would make it late. So a source at its limit peeks at its next record, and commits the time
// of that place: its cut. Until then, other records wait for the source as they do without a pause.

// mostPeeks is after how many fetches without a usable record a source takes its last place as the
// cut. Each causes a commit, so a steady flow of them would keep the pause from taking effect.
const mostPeeks = 100

// lookahead is what a source has fetched past its limit.
type lookahead struct {
	recs []Record // fetched, and not peeked at
	// The offsets up to which the source has fetched and peeked; 0 at first.
	fetched, peeked int64
	peeks           int
	cut             int64
	hasCut          bool
}

// add keeps the records of a fetch from an offset on.
func (a *lookahead) add(recs []Record, from, position int64) {
	from = max(from, a.fetched)
	if position <= from {
		return
	}
	first := slices.IndexFunc(recs, func(r Record) bool { return r.Offset >= from })
	if first >= 0 {
		a.recs = append(a.recs, recs[first:]...)
	}
	a.fetched = position
}

// isPending reports whether a fetch has not been peeked at.
func (a *lookahead) isPending() bool { return a.peeked < a.fetched }

// peek looks for the cut in what was fetched. last is the time of the source's last place.
func (a *lookahead) peek(last int64, placeOf func(*Record) (int64, bool)) {
	for i := 0; i < len(a.recs) && !a.hasCut; i++ {
		a.cut, a.hasCut = placeOf(&a.recs[i])
	}
	a.recs, a.peeked = nil, a.fetched
	a.peeks++
	if !a.hasCut && a.peeks == mostPeeks {
		a.cut, a.hasCut = last, true
	}
}

// writeMarks adds what progress.Survey.Cut reads.
func (a *lookahead) writeMarks(x *meta.Order) {
	switch {
	case a.hasCut:
		x.Cut = meta.Some(a.cut)
	case a.peeked > 0:
		x.Peeked = meta.Some(a.peeked)
	}
}

// hasUnseen reports whether the broker has records that are neither in the queue nor peeked at.
func (q *queue) hasUnseen() bool { return max(q.position, q.pastLimit.peeked) < q.end }

// seeksCut reports whether an input needs the first record past its limit.
func (t *Task) seeksCut(input int) bool {
	q := &t.queues[input]
	return t.halt.CutsLog && t.order != nil && q.started && !t.Sub.Inputs[input].Repartition && !q.pastLimit.hasCut
}

// isCutOff reports whether a pause has ended an input, so that no record waits for it.
func (t *Task) isCutOff(input int) bool { return t.AtLimit(input) && !t.seeksCut(input) }

// HasFetchedEnough reports whether a pause leaves nothing of an input to fetch for now.
func (t *Task) HasFetchedEnough(input int) bool {
	return t.isCutOff(input) || t.queues[input].pastLimit.isPending()
}

// Fetched is like Position, but includes what was fetched past the limit to find the cut.
func (t *Task) Fetched(input int) int64 {
	return max(t.queues[input].position, t.queues[input].pastLimit.fetched)
}

// nextToPeek returns an input with a fetch to peek at, or -1. Its queue must be empty: a reader
// holds one decoded record, and a place depends on those before it.
func (t *Task) nextToPeek() int {
	for i := 0; t.halt.CutsLog && i < len(t.queues); i++ {
		if q := &t.queues[i]; q.len() == 0 && q.pastLimit.isPending() {
			return i
		}
	}
	return -1
}

// peek looks for the cut of one input, and reports whether there was one to look at.
func (t *Task) peek() bool {
	input := t.nextToPeek()
	if input < 0 {
		return false
	}
	q := &t.queues[input]
	q.pastLimit.peek(q.source.Time, func(r *Record) (int64, bool) { return t.peekPlace(input, r) })
	t.hasUncommitted = true
	return true
}

// peekPlace returns the time of the place that a record will have; ok is false if it gets none.
func (t *Task) peekPlace(input int, r *Record) (place int64, ok bool) {
	q, node := &t.queues[input], t.Sub.Inputs[input].Node
	t.rec = t.record(input, r)
	t.doing.set(&t.rec)
	t.context().SetNode(node)
	q.hasOtherClock = false
	at, err := q.reader.Peek(r)
	if IsOutage(err) {
		t.isDecoding = true // so the driver tries again
		t.Fatal(t.recordError("decode", node, err))
	}
	switch {
	case err != nil: // it fails in its turn, and a corrected build may give it any time
		return q.source.Time, true
	case at < 0 || t.exceedsMaxAhead(at):
		return 0, false
	}
	return t.newStamp(input, r.Offset, at).Time, true
}

// exceedsMaxAhead reports whether Env.MaxAhead drops a record with an event time.
func (t *Task) exceedsMaxAhead(at int64) bool {
	return t.env.MaxAhead > 0 && at > span.Add(max(t.env.Wall(), 0), t.env.MaxAhead)
}
