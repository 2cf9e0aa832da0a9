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
	// estimate: see timing.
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
	busy        time.Duration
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
		w := t.context().countersOf(n)
		if isSource := len(n.Parents) == 0; isSource || w.hasRecords || w.busy > 0 || dropped[n] != nil {
			out = append(out, NodeStats{
				Node: n, Records: t.totalRecordsIn(n), Busy: w.busy, Dropped: dropped[n], DeadLetters: w.deadLetters,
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

// timing measures how long operators work. Reading the clock for each record would cost more than
// many operators do. So only one record in timedEvery is measured, and counts for all of them.
//
// Some work does not come with each record: timers, and the results of windows that close. It is
// rare and may take long. Of such work every piece is measured, and counts once; but see
// ItemWeight.
//
//	record 61   source 40 ns, filter 10 ns, count 200 ns      each counts 61 times
//	record 62   not measured
//	            but 50 windows close: final results 3 ms    counts once
type timing struct {
	left   int           // records before the next one that is measured
	weight time.Duration // how often the present piece counts; 0 if nothing is measured
	start  time.Time     // the clock counts from here
	since  time.Duration // when the present operator began
	pieces []piece
}

// piece is work that an operator has done until it returned or called another one.
type piece struct {
	node *graph.Node
	end  time.Duration
}

const (
	// timedEvery is prime, so that no pattern in the records repeats with it.
	timedEvery = 61
	// piecesAtOnce is how many pieces are kept before they are added up.
	piecesAtOnce = 64
)

// SetWeight sets how often the work from now on counts, and returns what was set before. With 0,
// work is not measured. Operators set 1 before work that does not come with each record, and
// afterwards what was set before.
func (t *Context) SetWeight(weight time.Duration) (before time.Duration) {
	m := &t.timing
	if before = m.weight; before == weight {
		return before
	}
	if before != 0 {
		t.endPiece()
		t.addPieces()
	}
	if m.pieces == nil {
		m.start, m.pieces = time.Now(), make([]piece, 0, piecesAtOnce)
	}
	if m.weight = weight; weight != 0 {
		m.since = time.Since(m.start)
	}
	return before
}

// ItemWeight returns the weight for the nth of many items of the same kind, counted from 1. The
// first ones are all measured, and the others as records are.
func ItemWeight(n int) time.Duration {
	switch {
	case n <= timedEvery:
		return 1
	case n%timedEvery == 0:
		return timedEvery
	}
	return 0
}

// endPiece ends the work of the present node.
func (t *Context) endPiece() {
	m := &t.timing
	m.pieces = append(m.pieces, piece{t.node, time.Since(m.start)})
	if len(m.pieces) == piecesAtOnce {
		t.addPieces()
		m.since = time.Since(m.start)
	}
}

// addPieces adds the pieces to the counters of their nodes. Each piece includes one reading of the
// clock, which is taken off.
func (t *Context) addPieces() {
	m := &t.timing
	for _, p := range m.pieces {
		if worked := p.end - m.since - clockCost; worked > 0 && p.node != nil {
			t.countersOf(p.node).busy += worked * m.weight
		}
		m.since = p.end
	}
	m.pieces = m.pieces[:0]
}

// clockCost is how long it takes to read the clock.
var clockCost = func() time.Duration {
	const times = 100
	least := time.Second
	for range 5 { // the process may lose its CPU in one round
		start := time.Now()
		for range times - 1 {
			time.Since(start)
		}
		least = min(least, time.Since(start)/times)
	}
	return least
}()
