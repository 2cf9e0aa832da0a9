package engine

import (
	"time"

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

// nodeCounters has the counters of one node.
type nodeCounters struct {
	records     int64
	hasRecords  bool // something counts the records
	isOwn       bool // the operator itself does
	deadLetters int64
	newerRows   int64 // see Context.NewerRows

	successes    int64 // see Context.Successes
	hasSuccesses bool
}

func (t *Context) countersOf(n *graph.Node) *nodeCounters {
	w := t.nodes[n]
	if w == nil {
		w = new(nodeCounters)
		t.nodes[n] = w
	}
	return w
}

// RecordsIn returns the counter for the records that a node's operator takes in. Whoever calls the
// operator must count them. RecordsIn returns nil if the operator counts its records itself. Call
// RecordsIn after the operator was built.
func (t *Context) RecordsIn(n *graph.Node) *int64 {
	if t.countersOf(n).isOwn {
		return nil
	}
	return t.count(n)
}

// OwnRecordsIn returns the counter to an operator that counts its records itself. This saves the
// additional function call that counting in the caller needs.
func (t *Context) OwnRecordsIn(n *graph.Node) *int64 {
	t.countersOf(n).isOwn = true
	return t.count(n)
}

func (t *Context) count(n *graph.Node) *int64 {
	w := t.countersOf(n)
	if !w.hasRecords {
		w.hasRecords = true
		for key, c := range t.counters {
			if key.node == n {
				c.recordsIn = &w.records
			}
		}
	}
	return &w.records
}

// totalRecordsIn returns how many records a node has taken in. A node without a counter has taken
// in what its parents have. For a source, the queues of its inputs know the number.
func (t *Task) totalRecordsIn(n *graph.Node) (sum int64) {
	if w := t.nodes[n]; w != nil && w.hasRecords {
		return w.records
	}
	for i, in := range t.Sub.Inputs {
		if in.Node == n {
			sum += t.queues.TakenFrom(i)
		}
	}
	for _, p := range n.Parents {
		sum += t.totalRecordsIn(p)
	}
	return sum
}

// NodeStats returns what each operator has done, in the order of declaration. It leaves out nodes
// that do nothing by themselves.
func (t *Task) NodeStats() []NodeStats {
	dropped := make(map[*graph.Node]map[string]int64)
	for _, c := range t.counters {
		if n := c.Count(); n > 0 {
			if dropped[c.Node] == nil {
				dropped[c.Node] = make(map[string]int64)
			}
			dropped[c.Node][c.Reason] += n
		}
	}
	out := make([]NodeStats, 0, len(t.Sub.Nodes))
	for _, n := range t.Sub.Nodes {
		w, busy := t.context().countersOf(n), t.current.Busy(n)
		if isSource := len(n.Parents) == 0; isSource || w.hasRecords || busy > 0 || dropped[n] != nil {
			out = append(out, NodeStats{
				Node: n, Records: t.totalRecordsIn(n), Busy: busy, Dropped: dropped[n], DeadLetters: w.deadLetters,
				Clock: t.reachedBy(n),
			})
		}
	}
	return out
}

// reachedBy returns NodeStats.Clock. Clocks by which stores only forget do not count.
func (t *Task) reachedBy(n *graph.Node) time.Time {
	at := int64(-1)
	if c := t.processors[n]; c != nil {
		at = c.Now()
	}
	for _, g := range t.limits.gates {
		if g.node == n && g.time != nil && !g.time.ofTask {
			at = max(at, g.time.Now())
		}
	}
	if at < 0 {
		return time.Time{}
	}
	return time.UnixMilli(at)
}
