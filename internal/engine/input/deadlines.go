package input

import (
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/order"
)

// A record that takes longer than MaxIdle to reach Kafka shows in one of two ways. Either the task
// has passed its place, or it is further behind its own partition than MaxIdle. This file finds out
// whether such a record can have changed a result: see graph.Deadline. It knows no keys, so a row
// of any key counts.

// ReplayHeader has the ID of the letter in a replayed record.
const ReplayHeader = "kolk.replay"

// leastDelay is the shortest delay that counts, in ms. Concurrent calls of Send overtake each other
// by less, and either order is right for them.
const leastDelay = 500

// Overdue describes the records of an input that have missed a deadline since the task was opened.
type Overdue struct {
	Records  int64
	Deadline *graph.Deadline // that the last of them has missed
	// NeededIdle is a MaxIdle that would have covered them all, in ms.
	NeededIdle int64
	// Lag is by how many ms they were out of order within their own partition, if that is more than
	// MaxIdle. No wait of the task would have sorted those.
	Lag int64
}

// Overdue returns that of an input.
func (qs *Queues) Overdue(input int) Overdue { return qs.all[input].overdue }

// checkDeadlines is called for a head that is no result of a clock, and is not dated ahead. passed
// is the time that the task has reached, and isOvertaken is set if it has taken a later place.
func (qs *Queues) checkDeadlines(q *queue, passed int64, isOvertaken bool) {
	s := q.headStamp()
	at, place := min(q.time.At, s.Time), s.Time
	isHeldUpstream := q.in.Delay > graph.MaybeTimers
	switch {
	case s.Flags&order.OtherClock != 0:
		// The place of a tombstone is an estimate, which may be far too early.
		at, place = q.time.At, max(q.time.At, place)
		isOvertaken = place < passed
	case isHeldUpstream || s.Flags&order.SetBack != 0: // its time is old by design
		at = place
	}
	// A task upstream has passed the record, and the queue has raised its place.
	isRaised := s.Flags&order.Inexact != 0 && !isHeldUpstream
	isSlow := isOvertaken || place < passed || isRaised
	lag, behind := place-at, max(passed, place)-at
	isUnsorted := lag > qs.config.MaxIdle
	if !isSlow && !isUnsorted || behind+qs.config.MaxIdle < leastDelay {
		return
	}
	i := slices.IndexFunc(q.in.Deadlines, func(d graph.Deadline) bool { return qs.misses(&d, at, behind) })
	if i < 0 || isReplayed(&q.recs[q.head]) { // dlq replay has its own warning
		return
	}
	x := &q.overdue
	x.Records++
	x.Deadline = &q.in.Deadlines[i]
	x.NeededIdle = max(x.NeededIdle, qs.idleToCover(at, max(passed, place)))
	if isUnsorted && !isRaised {
		x.Lag = max(x.Lag, lag)
	}
}

// misses reports whether a record of some time, which is so many ms behind, has missed a deadline.
func (qs *Queues) misses(d *graph.Deadline, at, behind int64) bool {
	switch d.Kind {
	case graph.RecordAtJoin:
		return qs.newestOf(d.Others) > at
	case graph.RowAtJoin: // a row goes before the records of its own time
		return behind >= d.Allowance && qs.newestOf(d.Others) >= at
	}
	return behind > d.Allowance
}

// newestOf returns the latest event time that the task has taken from some sources, or -1. Rows
// that are loaded first are meant to be found by earlier records, so they do not count.
func (qs *Queues) newestOf(sources []*graph.Node) int64 {
	newest := int64(-1)
	for i := range qs.all {
		if q := &qs.all[i]; q.source.Time >= 0 && slices.Contains(sources, q.in.Node) {
			newest = max(newest, q.partitionTime)
		}
	}
	return newest
}

func isReplayed(r *Record) bool {
	return slices.ContainsFunc(r.Headers, func(h Header) bool { return h.Key == ReplayHeader })
}
