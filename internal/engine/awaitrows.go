package engine

import (
	"github.com/kolkstreams/kolk/internal/engine/graph"
)

// The rows of a Repartitioned table reach a task later than the records of a stream that is joined
// with it. So the stream waits, in rounds:
//
//  1. The task notes where its partitions of the stream end.
//  2. It learns where all partitions of the table's own topic end.
//  3. Once they are committed up to there, it learns where its repartition topic ends.
//  4. Once it has read that far, it takes the stream up to the ends of step 1.
//
// Nothing of this is stored: a new owner begins with step 1.

// RowRound is such a round.
type RowRound struct {
	streams []int64   // by input: the ends of step 1
	origins [][]int64 // by input and partition: the ends of step 2
}

// awaitedRows is the state of the rounds.
type awaitedRows struct {
	open    *RowRound // in step 2 or 3; nil if there is none
	streams []int64   // of the round in step 4
	tables  Watermark // the ends of its step 3
}

// holds reports whether the next record of an input must wait for rows. needsRound is set if no
// round in step 4 covers the record.
func (t *Task) holds(input int) (waits, needsRound bool) {
	q, a := &t.queues[input], &t.awaited
	if !t.env.Watermarks || !t.Sub.Inputs[input].AwaitsRows || t.env.MaxIdle < 0 || q.len() == 0 {
		return false, false
	}
	needsRound = a.streams == nil || q.recs[q.head].Offset >= a.streams[input]
	return needsRound || !t.reached(&a.tables), needsRound
}

// RowRound returns the round that waits for offsets, or nil. Request them after this call, the
// committed offsets before the ends, and pass them to AdvanceRound.
func (t *Task) RowRound() *RowRound {
	a := &t.awaited
	for i := range t.queues {
		if _, needs := t.holds(i); needs && a.open == nil {
			a.open = &RowRound{origins: make([][]int64, len(t.queues))}
			for _, q := range t.queues {
				a.open.streams = append(a.open.streams, max(q.position, q.end))
			}
		}
	}
	return a.open
}

// Offsets returns the committed offsets and the ends of all partitions of some declared inputs.
type Offsets func(...*graph.Input) (committed, ends []int64)

// AdvanceRound reports whether the offsets bring a round to step 4.
func (t *Task) AdvanceRound(r *RowRound, offsets Offsets) bool {
	if r == nil || r != t.awaited.open {
		return false
	}
	tables, isSent := make([]int64, len(t.queues)), true
	for i, in := range t.Sub.Inputs {
		if in.AwaitedOrigins == nil || !t.queues[i].started {
			continue
		}
		committed, ends := offsets(in.AwaitedOrigins...)
		if len(r.origins[i]) != len(ends) { // the first answer, or a pattern has other matches
			r.origins[i] = ends
		}
		for p, end := range r.origins[i] {
			isSent = isSent && max(committed[p], 0) >= min(end, ends[p]) // a partition can lose records
		}
		_, ends = offsets(in)
		tables[i] = ends[t.Partition]
	}
	if isSent {
		t.awaited = awaitedRows{streams: r.streams, tables: Watermark{Ends: tables}}
	}
	return isSent
}
