package clocks

import (
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/order"
	"github.com/kolkstreams/kolk/internal/state/span"
)

// This file answers whether a time that user code gives to a record follows from the timestamp of
// an imported tombstone, which that code may have stored or set back.

// shifts knows by how much user code sets times back. It is not committed.
type shifts struct {
	ofRows map[*graph.Node]int64 // by how much a node has last set back a row
	// times has the timestamp of the last tombstone, and then the earlier times made of it.
	times []int64
}

func newShifts() shifts { return shifts{ofRows: make(map[*graph.Node]int64)} }

func (s *shifts) beginTombstone(timestamp int64) { s.times = append(s.times[:0], timestamp) }

func (s *shifts) noteRow(n *graph.Node, by int64) { s.ofRows[n] = by }

// isUsual reports whether a node sets a tombstone back as it does rows, or only a little. Otherwise
// the new time is taken for that of a row: a shift repeats exactly, and the age of a row does not.
func (s *shifts) isUsual(n *graph.Node, by int64) bool {
	return by <= order.ClockSkew || by == s.ofRows[n]
}

func (s *shifts) noteTombstone(was, at int64) {
	if at < s.times[0] && slices.Contains(s.times, was) {
		s.times = append(s.times, at)
	}
}

// estimateFor returns the estimate for a record with a time, given that of the tombstone. It goes
// back with the timestamp, or it would make the next rows late. That of a punctual tombstone does
// not, or a time that is rounded down would miss the end of its window.
func (s *shifts) estimateFor(at, estimate int64) int64 {
	if s.times[0]-estimate <= order.ClockSkew || !slices.Contains(s.times, at) {
		return estimate
	}
	return max(estimate-(s.times[0]-at), 0)
}

// noteShift takes a time that user code at a node gives to the present record.
func (ag *agenda) noteShift(n *graph.Node, at int64) {
	r := ag.current.Rec()
	switch {
	case !ag.isOrdered || at == r.Time:
	case ag.most != Never:
		if at > ag.most || ag.shifts.isUsual(n, r.Time-at) {
			ag.shifts.noteTombstone(r.Time, at)
		}
	case at < r.Time && r.Input >= 0 && !ag.isTimeOfTombstone(n, r.Time):
		ag.shifts.noteRow(n, r.Time-at)
	}
}

// isAmongImported reports whether a time is among the timestamps of an input's imported tombstones.
func (src *sources) isAmongImported(at int64) bool {
	for i := range src.inputs {
		if at >= span.Sub(src.trust.imported[i], order.ClockSkew) && src.isImported(i, at) {
			return true
		}
	}
	return false
}

// mayHaveStoredTombstone reports whether a time that a node sends may be the timestamp of an
// earlier tombstone from one of its stores (TestTombstoneThatAProcessorHasStoredMakesNoRowLate).
// If the node has really chosen that time, its windows wait until the rows have come that far.
func (ag *agenda) mayHaveStoredTombstone(n *graph.Node, at int64) bool {
	if len(n.Stores) == 0 || !ag.sources.isAmongImported(at) {
		return false
	}
	// The time of a keyed timer may follow from a tombstone, but not that of a periodic one.
	isTick := ag.inTimer == PeriodicTimers && at == ag.current.Rec().Time
	return !isTick && ag.isAheadOfUpstream(n, at)
}

// followsFromTombstone reports whether a time that a processor sends says nothing about its next
// records, because it may follow from the timestamp of a stored tombstone or of the present one.
func (ag *agenda) followsFromTombstone(n *graph.Node, at int64) bool {
	if !ag.isOrdered {
		return false
	}
	if was := ag.current.Rec().Time; ag.isTimeOfTombstone(n, was) {
		return ag.isAheadOfUpstream(n, at) || ag.shifts.isUsual(n, was-at)
	}
	return ag.mayHaveStoredTombstone(n, at)
}

// mayBeBehindItsPlace reports whether user code upstream of a node may have set back a record with
// the timestamp of an imported tombstone. Its time then does not say by how much. A producer that
// keeps to the declared delay makes no import.
func (ag *agenda) mayBeBehindItsPlace(n *graph.Node, at int64) bool {
	input := ag.current.Rec().Input
	delay := ag.sub.Inputs[input].MaxDelay
	isImported := ag.sources.isImported(input, span.Sub(ag.queues.PartitionTime(input), delay)) ||
		ag.isTimeOfTombstone(n, span.Sub(at, delay))
	setsTime := func(m *graph.Node) bool { return m != nil && (m.SetsTime || m.IsProcessor) }
	return isImported && slices.ContainsFunc(ag.upstreams.of(n).nodes, setsTime)
}
