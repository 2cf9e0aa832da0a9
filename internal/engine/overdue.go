package engine

import "github.com/kolkstreams/kolk/internal/engine/graph"

// The queues say which deadlines a late record may miss, and the operators show whether it has:
//
//   - It must reach the node. Otherwise a duplicate that comes a minute after its original would
//     fire the alert, although Deduplicate removes it.
//   - If it has kept to the delay, and is only out of order in its partition, it must find a newer
//     row of its own key. Most partitions are a little out of order, and nearly always harmlessly.

// NewerRows returns the counter of a join for the records that have found a row which is newer than
// they are.
func (t *Context) NewerRows(join *graph.Node) *int64 { return &t.countersOf(join).newerRows }

// evidenceAt returns the count that rises if the current record misses a deadline.
func (t *Task) evidenceAt(d *graph.Deadline) int64 {
	if t.queues.KeptToDelay() {
		return *t.context().NewerRows(d.Node)
	}
	return t.totalRecordsIn(d.Node)
}

// evidenceBefore returns evidenceAt for some deadlines, before the operators get the record.
func (t *Task) evidenceBefore(missed []*graph.Deadline) (counts []int64) {
	for _, d := range missed {
		counts = append(counts, t.evidenceAt(d))
	}
	return counts
}

// countOverdue is called after the operators have had a record that may miss some deadlines.
func (t *Task) countOverdue(input int, missed []*graph.Deadline, before []int64) {
	for i, d := range missed {
		mayArriveLater := !d.IsImmediate && !t.queues.KeptToDelay()
		if mayArriveLater || t.evidenceAt(d) > before[i] {
			t.queues.CountOverdue(input, d)
			return
		}
	}
}
