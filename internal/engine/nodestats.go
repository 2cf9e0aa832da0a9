package engine

import (
	"time"

	"github.com/kolkstreams/kolk/internal/engine/drops"
	"github.com/kolkstreams/kolk/internal/engine/graph"
)

// NodeStats is what one operator has done since the task was opened.
type NodeStats struct {
	Node *graph.Node
	// Records is how many records the operator has taken in.
	Records int64
	// Busy is how long the operator has worked, without the operators that it calls. It is an
	// estimate.
	Busy time.Duration
	// Dropped is how many records the operator has dropped, by reason; nil if it has dropped none.
	Dropped map[string]int64
	// DeadLetters is how many records it has sent to a dead letter topic.
	DeadLetters int64
	// Clock is the event time that the operator has reached; zero without a clock or a record.
	Clock time.Time
}

// NodeStats returns what each operator has done, in the order of declaration. It leaves out nodes
// that do nothing by themselves.
func (t *Task) NodeStats() []NodeStats {
	out := make([]NodeStats, 0, len(t.Sub.Nodes))
	for _, n := range t.Sub.Nodes {
		counts, busy := t.drops.Node(n).Stats(), t.current.Busy(n)
		if isSource := len(n.Parents) == 0; isSource || counts.IsCounted || busy > 0 || counts.Dropped != nil {
			out = append(out, NodeStats{Node: n, Records: t.drops.Node(n).Taken(), Busy: busy, Dropped: counts.Dropped,
				DeadLetters: counts.DeadLetters, Clock: t.clocks.View().ReachedBy(n)})
		}
	}
	return out
}

// Losses returns the losses of all operators: see drops.Counters.Losses.
func (t *Task) Losses() []drops.Loss { return t.drops.Losses(t.clocks.View().NudgedTo() >= 0) }
