package readers

import "github.com/kolkstreams/kolk/internal/engine/input"

// The queues say which deadlines a late record may miss, and the operators show whether it has.
// Most partitions are a little out of order, and nearly always harmlessly. So as a rule the node
// must prove it: see drops.Node.Overtaken. Where a miss is presumed, two conditions remain:
//
//   - The record must reach the node. Otherwise a duplicate that comes a minute after its original
//     would fire the alert, although Deduplicate removes it.
//   - A row misses a join with WaitFor only if the join's own clock has ended the wait. In a
//     backlog, that clock can be far behind the task.

// evidenceOf returns the count that rises if the current record misses a deadline.
func (t *Set) evidenceOf(m input.Miss) int64 {
	if m.IsPresumed {
		return t.env.Drops.Node(m.Node).Taken()
	}
	return *t.env.Drops.Node(m.Node).Overtaken()
}

// suspicion is a deadline that the current record may miss, with evidenceOf before the operators
// have had the record.
type suspicion struct {
	miss     input.Miss
	evidence int64
}

// suspect sets the suspicions for the current record.
func (t *Set) suspect() {
	t.suspicions = t.suspicions[:0]
	for _, m := range t.env.Queues.Misses() {
		isStillAwaited := m.IsAwaited() &&
			t.env.Clocks.View().ReachedBy(m.Node).UnixMilli() < t.env.Current.Rec().Time+m.Node.Waits
		if !isStillAwaited {
			t.suspicions = append(t.suspicions, suspicion{m, t.evidenceOf(m)})
		}
	}
}

// countOverdue is called after the operators have had the record.
func (t *Set) countOverdue(input int) {
	for _, s := range t.suspicions {
		needsNoEvidence := s.miss.IsPresumed && !s.miss.IsImmediate
		if needsNoEvidence || t.evidenceOf(s.miss) > s.evidence {
			t.env.Queues.CountOverdue(input, s.miss.Deadline)
			return
		}
	}
}
