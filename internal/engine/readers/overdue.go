package readers

import "github.com/kolkstreams/kolk/internal/engine/graph"

// The queues say which deadlines a late record may miss, and the operators show whether it has:
//
//   - It must reach the node. Otherwise a duplicate that comes a minute after its original would
//     fire the alert, although Deduplicate removes it.
//   - If it has kept to the delay, and is only out of order in its partition, it must find a newer
//     row of its own key. Most partitions are a little out of order, and nearly always harmlessly.
//   - A row misses a join with WaitFor only if the join's own clock has ended the wait. In a
//     backlog, that clock can be far behind the task.

// evidenceAt returns the count that rises if the current record misses a deadline.
func (t *Set) evidenceAt(d *graph.Deadline) int64 {
	if t.env.Queues.KeptToDelay() {
		return *t.env.Drops.Node(d.Node).NewerRows()
	}
	return t.env.Drops.Node(d.Node).Taken()
}

// suspicion is a deadline that the current record may miss, with evidenceAt before the operators
// have had the record.
type suspicion struct {
	deadline *graph.Deadline
	evidence int64
}

// suspicions returns those for the current record.
func (t *Set) suspicions() (all []suspicion) {
	for _, d := range t.env.Queues.Missed() {
		isStillAwaited := d.IsAwaited() &&
			t.env.Clocks.View().ReachedBy(d.Node).UnixMilli() < t.env.Current.Rec().Time+d.Node.Waits
		if !isStillAwaited {
			all = append(all, suspicion{d, t.evidenceAt(d)})
		}
	}
	return all
}

// countOverdue is called after the operators have had the record.
func (t *Set) countOverdue(input int, all []suspicion) {
	for _, s := range all {
		needsNoEvidence := !s.deadline.IsImmediate && !t.env.Queues.KeptToDelay()
		if needsNoEvidence || t.evidenceAt(s.deadline) > s.evidence {
			t.env.Queues.CountOverdue(input, s.deadline)
			return
		}
	}
}
