package input

import (
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/engine/order"
)

// progressed says how far an input is processed.
type progressed struct {
	// next is after the last record that was popped, and after the control records that follow this
	// record. For a sorted input, it is the first offset that is not done.
	next int64
	// partitionTime is the largest event time, in ms, of the records taken from the partition; -1
	// if none was taken.
	partitionTime int64
	// source has the time of the last place. For a sorted input, no later record has an earlier one.
	source order.Source
}

// committed is an input at the last commit.
type committed struct {
	progressed
	cursor order.Cursor
}

// Start sets where an input goes on. next is the first offset to read, and m its metadata. end is
// the end of the partition if it is known, else -1. trusted is the time of the last place, unless m
// has one.
func (qs *Queues) Start(input int, next, end int64, m *meta.Meta, trusted int64) {
	q := &qs.all[input]
	q.next, q.position, q.end, q.partitionTime = next, next, end, m.PartitionTime
	q.started = q.in.Pattern == nil
	q.startPlaces(m, trusted)
	q.noteRestore(m)
	q.startSorted(m.Cursor, qs.config.ScratchDir)
	q.hadUnsorted = m.Sorting.Waits
	qs.markCommitted()
}

// RestorePartitionTime sets the committed partition time before Start. A restore needs it to decode
// records again.
func (qs *Queues) RestorePartitionTime(input int, at int64) { qs.all[input].partitionTime = at }

// FollowMatches brings the partition times of anchors as far as their topics have come. timeOf
// returns that for an input.
func (qs *Queues) FollowMatches(timeOf func(input int) int64) {
	for i := range qs.all {
		if q := &qs.all[i]; q.in.IsMatch() {
			anchor := &qs.all[slices.Index(qs.config.Sub.Inputs, q.in.Match.Anchor)]
			anchor.partitionTime = max(anchor.partitionTime, timeOf(i))
		}
	}
}

// SavedSize is by how many bytes the cursor and the marks of Save can grow.
const SavedSize = 80

// Save adds what Start reads, and what frontiers go by, to the metadata of an input's next offset.
func (qs *Queues) Save(input int, m *meta.Meta) {
	q := &qs.all[input]
	m.PartitionTime = q.partitionTime
	qs.savePlaces(q, m)
	// The field makes 0.4.0 refuse the offset. It would repeat records, and pass the headers on.
	if q.sorted != nil && (q.in.IsSorted || q.next < q.stampedEnd) {
		m.Cursor = new(q.sorted.Cursor())
		m.Sorting.Waits = q.mayHaveUnsorted()
	}
}

// marksOf returns the marks of some metadata, and adds them if it has none.
func marksOf(m *meta.Meta) *meta.Marks {
	if m.Marks == nil {
		m.Marks = new(meta.Marks)
	}
	return m.Marks
}

// HasUncommitted reports whether an offset has moved since the last commit, or other tasks wait
// for something that Save adds.
func (qs *Queues) HasUncommitted() bool { return qs.hasUncommitted }

// Committed says that the present offsets were committed, with what Save has added.
func (qs *Queues) Committed() {
	qs.markCommitted()
	qs.hasUncommitted = false
}

// markCommitted notes the state to which Rollback returns.
func (qs *Queues) markCommitted() {
	qs.ahead.committed = qs.ahead.taken
	for i := range qs.all {
		q := &qs.all[i]
		q.committed.progressed = q.progressed
		if q.sorted != nil {
			q.committed.cursor = q.sorted.Cursor()
		}
	}
}

// CommittedOffsets returns the offsets of the last commit, by input.
func (qs *Queues) CommittedOffsets() []int64 {
	offsets := make([]int64, len(qs.all))
	for i := range qs.all {
		offsets[i] = qs.all[i].committed.next
	}
	return offsets
}

// Rollback empties the queues, and returns to the last commit. Each input must be fetched again
// from its Position. What is known of the ends of partitions stays.
func (qs *Queues) Rollback() {
	for i := range qs.all {
		q := &qs.all[i]
		q.free()
		q.progressed, q.position = q.committed.progressed, q.committed.next
		q.idleSince = -1
		if q.sorted != nil {
			q.resetSorted(q.committed.cursor)
		}
	}
	qs.ahead.rollback()
	qs.frontiers.forgetSurveys()
	qs.taken = noPlaces()
	qs.hasUncommitted, qs.failed = false, nil
}

// Close removes the scratch files.
func (qs *Queues) Close() {
	for i := range qs.all {
		if q := &qs.all[i]; q.sorted != nil {
			q.free()
			q.source = q.committed.source
			q.resetSorted(q.committed.cursor)
		}
	}
}
