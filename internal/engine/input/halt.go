package input

import (
	"cmp"
	"math"
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/progress"
)

// A pause without offsets never passes the frontier, or a savepoint would change results. So that
// the topics still drain, its sources first go on to the latest place that any of them has taken.
//
// A source that Build sorts has no such offset, because each of its records may precede the one
// before. So the topic that sorts it stops at that place, and keeps the later records. The source
// goes on until it can have no earlier one.

// Halt is what a pause asks of the inputs: see engine.Stop. The zero Halt asks nothing.
type Halt struct {
	Limits     []int64 // engine.Stop.Offsets
	Stopped    []bool
	Until      *int64
	Levels     bool
	KeepsWaits bool
	AwaitsAll  bool
	Rests      bool
	IsFrozen   bool
}

// NoLimit is the limit of an input that has none.
const NoLimit = math.MaxInt64

type halt struct {
	Halt
	isStrict      bool  // an input is stopped
	touchesSorted bool  // see progress.Plan.TouchesSorted
	commonPlace   int64 // see Levels
}

// SetHalt replaces the last Halt. Records past a limit are dropped from the queues, so mustFetch
// says that an input has to be fetched again from its Position. It raises a limit of h that lies
// before records that are done. After an error, call Rollback or Close.
func (qs *Queues) SetHalt(h Halt) (mustFetch bool, err error) {
	if !slices.Equal(h.Limits, qs.halt.Limits) {
		qs.awaited = awaitedRows{} // a round takes the limits of tables for their ends
		qs.frontiers.forgetSurveys()
	}
	for i := range qs.all {
		q := &qs.all[i]
		limit := int64(NoLimit)
		if h.Limits != nil {
			limit = h.Limits[i]
		}
		mustFetch = mustFetch || qs.AtLimit(i) && limit > q.position
		if q.sorted != nil && limit != NoLimit { // records before the cursor are done, and cannot come again
			limit = max(limit, q.sorted.Cursor().Seen)
			h.Limits[i] = limit // also for the driver, which waits for it
		}
		end := q.end
		err = cmp.Or(err, qs.Truncate(i, max(limit, q.next)))
		q.end = end
	}
	qs.halt.Halt, qs.halt.isStrict = h, slices.Contains(h.Stopped, true)
	qs.hasUncommitted = qs.hasUncommitted || qs.Levels() || h.Until != nil && !h.IsFrozen // see savePlaces
	return mustFetch, err
}

// HasLimits reports whether the Halt has Limits.
func (qs *Queues) HasLimits() bool { return qs.halt.Limits != nil }

// AtLimit reports whether an input was fetched up to its limit.
func (qs *Queues) AtLimit(input int) bool {
	return qs.halt.Limits != nil && qs.all[input].position >= qs.halt.Limits[input]
}

// IsDrained reports whether an input is done up to its limit.
func (qs *Queues) IsDrained(input int) bool { return qs.AtLimit(input) && qs.all[input].len() == 0 }

// IsStopped reports whether the records in the queue of an input wait for the end of a pause.
func (qs *Queues) IsStopped(input int) bool {
	if qs.halt.IsFrozen || qs.halt.Until != nil && qs.KeepsWaiting(input) {
		return true
	}
	return qs.halt.isStrict && qs.halt.Stopped[input] && !(qs.Levels() && qs.isBeforeCommonPlace(input))
}

// KeepsWaiting reports whether a topic that sorts a source has records, and all of them are later
// than the place at which the Halt stops it.
func (qs *Queues) KeepsWaiting(input int) bool {
	q, h := &qs.all[input], &qs.halt
	if !q.in.HasUnsorted || !qs.IsSorted(input) || q.len() == 0 {
		return false
	}
	at := q.headStamp().Time
	return h.Until != nil && at > *h.Until || h.isStrict && h.Stopped[input] && at > h.commonPlace
}

// IsHalted reports whether an input is stopped, and no other has a record. Nothing may be decoded
// then, since that could drop records.
func (qs *Queues) IsHalted() bool { return qs.halt.isStrict && !qs.HasRecords() }

// isPaused reports whether a pause is the reason why an input has no record to take.
func (qs *Queues) isPaused(input int) bool {
	q := &qs.all[input]
	restsAtEnd := qs.halt.Rests && q.position >= q.end
	return qs.IsStopped(input) || qs.AtLimit(input) || restsAtEnd
}

// withinLimit cuts the arguments of Add.
func (qs *Queues) withinLimit(input int, recs []Record, position int64) ([]Record, int64) {
	if qs.halt.Limits == nil {
		return recs, position
	}
	limit := qs.halt.Limits[input]
	for len(recs) > 0 && recs[len(recs)-1].Offset >= limit {
		recs = recs[:len(recs)-1]
	}
	return recs, min(position, limit)
}

// TouchesSorted reports whether the task reads or writes a sorted topic.
func (qs *Queues) TouchesSorted() bool { return qs.halt.touchesSorted }

// Levels reports whether stopped sources still go on to the common place, which surveys give.
func (qs *Queues) Levels() bool { return qs.halt.Levels && qs.halt.isStrict && qs.halt.touchesSorted }

// noteCommonPlace takes a survey with offsets, and reports whether the common place has moved.
func (qs *Queues) noteCommonPlace(s *progress.Survey) (isLater bool) {
	if !qs.Levels() {
		return false
	}
	latest := s.LatestPlace(qs.config.Sub)
	isLater = latest > qs.halt.commonPlace
	qs.halt.commonPlace = max(qs.halt.commonPlace, latest)
	return isLater
}

// isBeforeCommonPlace reports whether a stopped source may have a record that it must still take.
func (qs *Queues) isBeforeCommonPlace(input int) bool {
	q := &qs.all[input]
	if !qs.hasHead(input) {
		return !q.isAtEnd()
	}
	if q.in.Disorder > 0 { // that is the frontier which it commits
		return q.nextPlace()-q.in.Disorder <= qs.halt.commonPlace
	}
	return q.headStamp().Time <= qs.halt.commonPlace
}
