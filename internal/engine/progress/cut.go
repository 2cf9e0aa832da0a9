package progress

import (
	"github.com/kolkstreams/kolk/internal/engine/graph"
)

// Cut sums up the partitions that are at the offsets of a user's pause.
type Cut struct {
	// At is the least time of a place that is known to follow the offsets, or Never. It stops clocks,
	// but no record.
	At int64
	// The least places of the partitions whose next record is not known: of those that have one or
	// have a busy producer, and of all.
	expected, possible Mark
}

func noCut() Cut { return Cut{At: Never, expected: Mark{At: Never}, possible: Mark{At: Never}} }

// add takes a partition at its limit, and the least time that its next place can have.
func (c *Cut) add(p *Partition, next int64) {
	marks := p.Meta.Marked().Order
	at, isKnown := marks.Cut.Get()
	peeked := marks.Peeked.Or(-1)
	hasMore := p.End < 0 || max(p.Next, peeked, 0) < p.End
	by := Cause{TopicPartition: p.TopicPartition}
	switch {
	case isKnown:
		c.At = min(c.At, at)
	case p.Input.Repartition: // its task does not peek
		if hasMore {
			c.At = min(c.At, next)
		}
	case hasMore:
		c.expected.lower(next, by)
		c.possible.lower(next, by)
	default:
		c.expected.lower(max(p.most, next), by)
		c.possible.lower(next, by)
	}
}

// Frontier returns the place from which on records must wait, because At may yet turn out to be
// earlier. waitsForSources is as for Frontier.At.
func (c Cut) Frontier(waitsForSources bool) Mark {
	if waitsForSources {
		return c.possible
	}
	return c.expected
}

// Cut returns the cut of a sorted topic and of all inputs upstream.
func (s *Survey) Cut(topic *graph.Node) Cut {
	c := noCut()
	for _, n := range graph.Walk(s.plan.before, topic) {
		if x := s.places[n]; x != nil {
			c.At = min(c.At, x.cut.At)
			c.expected.lower(x.cut.expected.At, x.cut.expected.By)
			c.possible.lower(x.cut.possible.At, x.cut.possible.By)
		}
	}
	return c
}

// Overtaken returns the least meta.Marks.Overtaken of the tasks upstream of a topic, or Never.
func (s *Survey) Overtaken(topic *graph.Node) int64 {
	least := int64(Never)
	for _, n := range graph.Walk(s.plan.before, s.plan.flow.Before[topic]...) {
		for _, p := range s.byInput[n] {
			least = min(least, p.Meta.Marked().Overtaken.Or(Never))
		}
	}
	return least
}

// OwnInputs is Inputs without the sources whose records move the clock, but reach none of its
// users.
func (c *Clock) OwnInputs() []*graph.Node {
	if c.KeepsOrder {
		return c.Inputs[:len(c.Inputs)-len(c.leaders)]
	}
	return c.Inputs
}
