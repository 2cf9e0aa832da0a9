//go:build scenarios

package catalog

import (
	"errors"
	"slices"
)

// A deploy that adds or removes an input shifts the ranks of all sources, and records in flight
// keep theirs. So records of the same place may swap at a repartition topic: see NewStrict.

// errTie marks a difference from the reference that such a swap explains.
var errTie = errors.New("it is a tie at a repartition topic")

// maySwap reports whether the cause of a node's result shares its place with a record of another
// partition, which it meets in a topic upstream, or when one of them is read from such a topic.
func (j *judge) maySwap(n *node, r result) bool {
	log := j.merged(j.Backlog)
	if r.step > len(log) { // idle time has caused it
		return false
	}
	cause, ranks := log[r.step-1], j.ranks()
	return slices.ContainsFunc(log, func(x logged) bool {
		isOfOtherPartition := x.source != cause.source || x.Partition != cause.Partition
		swapsAt := func(m *node) bool {
			a, b := x.source, cause.source
			return m.sortsTogether(a, b) || m.mayPass(a, b, ranks) || m.mayPass(b, a, ranks)
		}
		return x.place == cause.place && isOfOtherPartition && n.follows(swapsAt)
	})
}

// firstOfKey returns the earliest of the wanted results of a key, in whichever window.
func firstOfKey(wanted map[rec][]result, key string) (first result, exists bool) {
	for group, rest := range wanted {
		if group.key == key && len(rest) > 0 && (!exists || rest[0].step < first.step) {
			first, exists = rest[0], true
		}
	}
	return first, exists
}

// sortsTogether reports whether the records of two sources reach the node through the same topic.
func (n *node) sortsTogether(a, b *node) bool {
	if n.isSource() {
		return n.has(viaTopic) && a == n && b == n
	}
	for i, p := range n.parents {
		if from := p.sources(); n.crosses(i) && slices.Contains(from, a) && slices.Contains(from, b) {
			return true
		}
	}
	return false
}

// mayPass reports whether a record of source a, with an old rank from a topic, can change places
// with one of source b that reaches the node through another parent. The task keeps an old rank
// within those of the sources upstream of the topic, so the rank of b must be between them.
func (n *node) mayPass(a, b *node, ranks map[*node]string) bool {
	isBelow := func(m *node) bool { return m.isSource() && ranks[m] < ranks[b] }
	isAbove := func(m *node) bool { return m.isSource() && ranks[m] > ranks[b] }
	for i, p := range n.parents {
		bringsOldRank := (n.crosses(i) || p.isRemote) && slices.Contains(p.sources(), a)
		meetsB := slices.ContainsFunc(n.parents, func(q *node) bool { return q != p && slices.Contains(q.sources(), b) })
		if bringsOldRank && meetsB && p.follows(isBelow) && p.follows(isAbove) {
			return true
		}
	}
	return false
}
