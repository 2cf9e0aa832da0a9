//go:build scenarios

package catalog

import (
	"hash/crc32"
	"math"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"
)

// This file says which partitions meet, and which results must have been sent. It is the part of
// the oracle that states the guarantee of event time.

// sources is a set of source partitions.
type sources uint64

const mostSources = 64 / mostPartitions

func union(sets [mostPartitions]sources) (all sources) {
	for _, set := range sets {
		all |= set
	}
	return all
}

// places are the facts about a node in each partition.
type places struct {
	first int // a source's first bit in a set of sources
	// reach has the sources whose records come here. before adds the tables that joins wait for. meet
	// has those that reach a clock here or behind.
	reach, before, meet [mostPartitions]sources
	// isReached: a source that reaches it goes on. isFree: nothing before it stands still.
	// isMoved: its clock goes on too.
	isReached, isFree, isMoved [mostPartitions]bool
	// isAlone: no topic is before it, and nothing behind it waits for its time. Expiry does not wait.
	isAlone bool
	// waitsForReader: it is, or is behind, a table whose expiry waits. See expiresLate.
	waitsForReader bool
}

// taskOf returns the partition in which a node gets the records of a key.
func (c *Case) taskOf(n *node, key string) int { return place(key, c.partitions, n.isForeign) }

// inputOf returns the partition of a key in the topic of a source.
func (n *node) inputOf(key string) int { return place(key, n.width, n.uses("written by librdkafka")) }

func place(key string, partitions int, isForeign bool) int {
	if isForeign {
		return int(crc32.ChecksumIEEE([]byte(key)) % uint32(partitions))
	}
	return partitionOf(key, partitions)
}

// byKey is made once, because each new one seeds a generator. Records with keys do not change it.
var byKey = kgo.StickyKeyPartitioner(nil).ForTopic("")

func partitionOf(key string, partitions int) int {
	return byKey.Partition(&kgo.Record{Key: []byte(key)}, partitions)
}

// edges calls f for each partition q of each parent from which partition p of n gets records.
func (c *Case) edges(n *node, parents []*node, f func(p int, parent *node, q int)) {
	for i, parent := range parents {
		for p := range c.partitions {
			for q := range c.partitions {
				if p == q || n.crosses(i) {
					f(p, parent, q)
				}
			}
		}
	}
}

// findPeers fills meet. For a source it has the partitions from whose newest time the lag of a
// record counts, once the record's own partition has been at its end.
func (c *Case) findPeers() {
	first := 0
	for _, n := range c.nodes {
		if n.isSource() {
			n.first, first = first, first+mostPartitions
			for p := range c.partitions {
				if n.reach[p] = 1 << (n.first + p); n.has(viaTopic) {
					n.reach[p] = (1<<n.width - 1) << n.first
				}
			}
			n.before = n.reach
		}
		c.edges(n, n.leaders(), func(p int, parent *node, q int) { n.reach[p] |= parent.reach[q] })
		c.edges(n, n.awaited(), func(p int, parent *node, q int) { n.before[p] |= parent.before[q] })
	}
	for _, n := range slices.Backward(c.nodes) {
		for p := range c.partitions {
			if n.has(hasClock) {
				n.meet[p] |= n.reach[p]
			}
		}
		c.edges(n, n.awaited(), func(p int, parent *node, q int) {
			if parent.meet[q] |= n.meet[p]; n.has(looksUp) && n.has(holds) && parent == n.parents[1] {
				parent.meet[q] |= n.before[p] // rows meet other rows; the stream does not
			}
		})
		for i, table := range n.parents { // the clock of a TTL also goes by the records that look its rows up
			if len(n.parents) == 2 && table.rowTTL > 0 {
				c.edges(n, n.parents, func(p int, other *node, q int) {
					if other == n.parents[1-i] {
						table.meet[p] |= other.reach[q]
						other.meet[q] |= table.waitingForDeletes(p)
					}
				})
			}
		}
		for p := 0; n.isSource() && n.has(viaTopic) && p < mostPartitions; p++ {
			n.meet[p] |= union(n.meet)
		}
		for p := 0; c.IsStrict && p < mostPartitions; p++ {
			n.meet[p] = ^sources(0)
		}
	}
}

// waitingForDeletes returns the sources of the operators whose results wait for the expiry of a
// table's rows. They count for a nudge of the records that look the rows up.
func (n *node) waitingForDeletes(p int) (all sources) {
	var visit func(m *node)
	visit = func(m *node) {
		if m.has(holds) && m.ttl == 0 {
			all |= m.before[p]
		}
		for _, child := range m.children {
			if slices.Contains(child.leaders(), m) {
				visit(child)
			}
		}
	}
	for _, m := range n.upstream() {
		if m.ttl > 0 && m.rowTTL > 0 {
			visit(m)
		}
	}
	return all
}

// findMoved finds the clocks that the last burst must move.
func (c *Case) findMoved() {
	goesOn := c.goingOn()
	for _, n := range c.nodes {
		n.isReached, n.isAlone = [mostPartitions]bool{}, !n.isRemote
		for p := 0; n.isSource() && p < c.partitions; p++ {
			n.isReached[p] = n.reach[p]&goesOn != 0
		}
		c.edges(n, n.leaders(), func(p int, parent *node, q int) {
			n.isReached[p] = n.isReached[p] || parent.isReached[q] && !n.has(cuts)
		})
	}
	isPulled := make([][mostPartitions]bool, len(c.nodes)) // a clock behind it must go on
	isAwaited, feedsRegroup := make([]bool, len(c.nodes)), make([]bool, len(c.nodes))
	for _, n := range slices.Backward(c.nodes) {
		n.isAlone = n.isAlone && !isAwaited[n.index]
		waits := n.has(holds) && n.ttl == 0
		c.edges(n, n.awaited(), func(p int, parent *node, q int) {
			i := parent.index
			feedsRegroup[i] = feedsRegroup[i] || feedsRegroup[n.index] || n.has(regroups)
			if !n.has(cuts) {
				isAwaited[i] = isAwaited[i] || isAwaited[n.index] || waits
				isPulled[i][q] = isPulled[i][q] || isPulled[n.index][p] || waits && !n.isAlone && n.isReached[p]
			}
		})
	}
	stands := func(n *node) bool {
		return slices.Contains(n.isFree[:c.partitions], false) ||
			n.has(holds) && slices.Contains(n.isMoved[:c.partitions], false)
	}
	for i, n := range slices.Concat(c.nodes, c.nodes) { // the second round knows which readers stand still
		isFree := i < len(c.nodes) || n.ttl == 0 || n.leadsHolder() || !n.isReadAfter(stands)
		for p := range n.isFree {
			n.isFree[p] = isFree
		}
		n.waitsForReader = n.expiresLate() || slices.ContainsFunc(n.awaited(), func(p *node) bool { return p.waitsForReader })
		c.edges(n, n.awaited(), func(p int, parent *node, q int) {
			n.isFree[p] = n.isFree[p] && parent.isFree[q] && (!parent.has(holds) || parent.isMoved[q])
		})
		for p := range c.partitions {
			n.isMoved[p] = n.isFree[p] && (n.isReached[p] && (!n.isAlone || n.has(byTask)) ||
				isPulled[n.index][p] && !feedsRegroup[n.index])
		}
	}
}

// expiresLate reports whether the rows of a node stay for records that an operator holds. A hold
// that only delays expiry causes no nudge, so that may be for good.
func (n *node) expiresLate() bool {
	return n.ttl > 0 && n.isReadAfter(func(other *node) bool { return other.isBehind || other.has(holds) })
}

// leadsHolder reports whether the records of a node move the clock of results that wait.
func (n *node) leadsHolder() bool {
	return slices.ContainsFunc(n.children, func(m *node) bool {
		return slices.Contains(m.leaders(), n) && !m.has(cuts) && !m.has(regroups) &&
			(m.has(holds) && m.ttl == 0 || m.leadsHolder())
	})
}

// isReadAfter reports whether a join looks up the rows of a node for the results of certain others.
func (n *node) isReadAfter(is func(other *node) bool) bool {
	return slices.ContainsFunc(n.children, func(m *node) bool {
		return len(m.parents) == 2 && slices.ContainsFunc(m.parents, func(p *node) bool { return p != n && is(p) }) ||
			m.out.isTable() && m.isReadAfter(is)
	})
}

const (
	always = math.MinInt64
	never  = math.MaxInt64
)

// clock returns a time that the clock of a node must reach in a partition. observed is the largest
// time that has reached it there.
func (c *Case) clock(n *node, p int, observed int64) int64 {
	if n.isJoined {
		observed = always // its windows close when they have closed in both tables
	}
	horizon, clock := c.end-c.slack, int64(always)
	if !n.isBehind && !n.waitsForReader {
		clock = observed
	}
	switch {
	case c.CloseIdle > 0:
		return never
	case !n.isReached[p] || !n.isFree[p]:
		return clock
	case n.isMoved[p]:
		return max(clock, horizon)
	}
	return max(clock, min(observed, horizon))
}
