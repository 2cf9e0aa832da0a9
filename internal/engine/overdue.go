package engine

import "github.com/kolkstreams/kolk/internal/engine/graph"

// A late record misses a deadline only if it reaches the node. Otherwise a duplicate that comes a
// minute after its original would fire the alert, although Deduplicate removes it.

// arrivalsAt returns how many records the nodes of some deadlines have taken in so far.
func (t *Task) arrivalsAt(deadlines []*graph.Deadline) (counts []int64) {
	for _, d := range deadlines {
		counts = append(counts, t.totalRecordsIn(d.Node))
	}
	return counts
}

// countOverdue is called after the operators have had a record that misses some deadlines. before
// is from arrivalsAt.
func (t *Task) countOverdue(input int, missed []*graph.Deadline, before []int64) {
	for i, d := range missed {
		if !d.IsImmediate || t.totalRecordsIn(d.Node) > before[i] {
			t.queues.CountOverdue(input, d)
			return
		}
	}
}
