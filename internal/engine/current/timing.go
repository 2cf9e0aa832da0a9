package current

import (
	"time"

	"github.com/kolkstreams/kolk/internal/engine/graph"
)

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
	busy   map[*graph.Node]time.Duration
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

// BeginSample is called before a record is decoded. It begins to measure if it is this record's
// turn.
func (c *Record) BeginSample() {
	if c.timing.left == 0 {
		c.SetWeight(timedEvery)
	}
}

// EndSample is called when the operators have had a record.
func (c *Record) EndSample() {
	c.timing.left--
	if c.timing.left < 0 {
		c.endSample()
	}
}

// endSample is the rare part of EndSample, which would otherwise be too large to be inlined.
func (c *Record) endSample() {
	c.SetWeight(0)
	c.timing.left = timedEvery - 1
}

// IsTimed reports whether the present work is measured.
func (c *Record) IsTimed() bool { return c.timing.weight != 0 }

// Busy returns an estimate of how long a node has worked, without the nodes that it calls.
func (c *Record) Busy(n *graph.Node) time.Duration { return c.timing.busy[n] }

// SetWeight sets how often the work from now on counts, and returns what was set before. With 0,
// work is not measured. Operators set 1 before work that does not come with each record, and
// afterwards what was set before.
func (c *Record) SetWeight(weight time.Duration) (before time.Duration) {
	before = c.timing.weight
	if weight != before {
		c.timing.changeWeight(weight, c.node)
	}
	return before
}

func (m *timing) changeWeight(weight time.Duration, running *graph.Node) {
	if m.weight != 0 { // the work so far counts with the old weight
		m.endPiece(running)
		m.addPieces()
	}
	if m.pieces == nil {
		m.start, m.pieces = time.Now(), make([]piece, 0, piecesAtOnce)
		m.busy = make(map[*graph.Node]time.Duration)
	}
	m.weight = weight
	if weight != 0 {
		m.since = time.Since(m.start)
	}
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

// endPiece ends the work of a node.
func (m *timing) endPiece(n *graph.Node) {
	m.pieces = append(m.pieces, piece{n, time.Since(m.start)})
	if len(m.pieces) == piecesAtOnce {
		m.addPieces()
		m.since = time.Since(m.start) // adding up is not the work of the next node
	}
}

// addPieces adds the pieces to the totals of their nodes. Each piece includes one reading of the
// clock, which is taken off.
func (m *timing) addPieces() {
	for _, p := range m.pieces {
		worked := p.end - m.since - clockCost
		if worked > 0 && p.node != nil {
			m.busy[p.node] += worked * m.weight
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
