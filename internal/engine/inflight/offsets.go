package inflight

import (
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/graph"
)

// Finished returns the offset of an input before which no record waits for a call. Only the calls
// of the node upTo and of those upstream count; none if it is nil.
func (s *Calls) Finished(input int, upTo *graph.Node) int64 {
	next := s.config.Queues.Next(input)
	for _, c := range s.list {
		if c.node == upTo || slices.Contains(c.downstream, upTo) {
			next = min(next, c.firstOrigin(input))
		}
	}
	return next
}

// FirstOrigin returns the first offset of an input from which a call in flight may follow, or
// Never.
func (s *Calls) FirstOrigin(input int) int64 {
	first := int64(Never)
	for _, c := range s.list {
		first = min(first, c.firstOrigin(input))
	}
	return first
}

// Origins returns, by input, the first offset from which a record at a node may follow, if it is of
// no input: a timer has sent it, or an operator at a commit. isByWallClock is set for a timer of
// the wall clock, which no record has made due.
func (s *Calls) Origins(n *graph.Node, isByWallClock bool) []int64 {
	queues := s.config.Queues
	all := queues.CommittedOffsets()
	if last := s.config.Current.LastInput(); last >= 0 && !isByWallClock {
		// The last record may be committed already, although the work that it made due is not done.
		all[last] = min(all[last], max(queues.Next(last)-1, 0))
	}
	for _, c := range s.list {
		if !slices.Contains(c.downstream, n) {
			continue
		}
		// The results of calls upstream may follow from records before the last commit.
		for i, from := range c.sentFrom {
			all[i] = min(all[i], from)
		}
	}
	return all
}
