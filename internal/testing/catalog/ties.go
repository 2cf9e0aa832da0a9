//go:build scenarios

package catalog

import (
	"errors"
	"slices"
)

// A deploy that adds or removes an input shifts the ranks of all sources, and records in flight
// keep theirs. So records of the same place may swap at a repartition topic: docs/event-time.md.

// errTie marks a difference from the reference that such a swap explains.
var errTie = errors.New("it is a tie at a repartition topic")

// maySwap reports whether the cause of a node's result shares its place with a record of another
// partition, which it meets in a topic before the node.
func (j *judge) maySwap(n *node, r result) bool {
	log := j.merged(j.Backlog)
	if r.step > len(log) { // idle time has caused it
		return false
	}
	cause := log[r.step-1]
	return slices.ContainsFunc(log, func(x logged) bool {
		isOfOtherPartition := x.source != cause.source || x.Partition != cause.Partition
		return x.place == cause.place && isOfOtherPartition &&
			n.follows(func(m *node) bool { return m.sortsTogether(x.source, cause.source) })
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
