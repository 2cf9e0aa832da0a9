package graph

import (
	"cmp"
	"time"
)

// Strict is what topology.NewStrict has declared. No result depends on it directly: kolk.New turns
// it into settings, and Build into fields of nodes and inputs. Its methods accept nil, which stands
// for topology.NewUnordered.
type Strict struct {
	// MaxDelay is the longest time from an event until its record is in Kafka, in whole ms.
	MaxDelay time.Duration
}

// StrictMaxAhead is how far the clocks of producers may be ahead, unless the program says more.
const StrictMaxAhead = time.Minute

// Grace returns the grace period of windows that declare none. It covers MaxAhead, or one clock
// that is a little fast would close the windows of all other producers. It does not go by the
// settings, so that tests, commands and all instances have the same windows.
func (s *Strict) Grace() time.Duration {
	if s == nil {
		return 0
	}
	return s.MaxDelay + StrictMaxAhead
}

// Resolve returns MaxIdle and MaxAhead for those of a kolk.Config, where zero means unset.
func (s *Strict) Resolve(maxIdle, maxAhead time.Duration) (idle, ahead time.Duration) {
	if s == nil {
		return maxIdle, maxAhead
	}
	return cmp.Or(maxIdle, s.MaxDelay), cmp.Or(maxAhead, StrictMaxAhead)
}

// MakeStrict marks the nodes and inputs of a graph of topology.NewStrict. Call it after LinkTopics.
func (g *Graph) MakeStrict(s *Strict) {
	g.Strict = s
	for _, sub := range g.Subs {
		for _, n := range sub.Nodes {
			n.ExpectsNoDrops = true
		}
	}
	for _, in := range g.Inputs() {
		in.DropsWrongDates = in.HasOwnTime && !in.HasUpstream()
		in.MaxDelay = s.MaxDelay.Milliseconds()
	}
	g.findIgnoredTimes()
}
