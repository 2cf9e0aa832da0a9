//go:build scenarios

package catalog

import (
	"cmp"
	"slices"
	"strings"
)

// logged is an input record in the log that merges all source partitions.
type logged struct {
	Record
	source *node
	place  int64 // its time, or the largest of its partition so far; always if it is read first
	burst  int
	index  int // in the order of writing
}

// merged returns the log of an application that has found the bursts up to backlog at its start.
func (c *Case) merged(backlog int) (log []logged) {
	var newest [64]int64
	c.eachRecord(func(n *node, burst int, r Record) {
		at := &newest[n.first+int(r.Partition)]
		*at = max(*at, r.Time)
		x := logged{r, n, *at, burst, len(log)}
		if c.MaxDelay > 0 { // it promises the results of a batch that is sorted by event time
			x.place = r.Time
		}
		if burst <= backlog && (n.uses("LoadFirst") || n.out == aGlobal) {
			x.place = always
		}
		log = append(log, x)
	})
	ranks := c.ranks()
	slices.SortStableFunc(log, func(a, b logged) int {
		return cmp.Or(cmp.Compare(a.place, b.place), cmp.Compare(ranks[a.source], ranks[b.source]),
			cmp.Compare(a.Partition, b.Partition))
	})
	return withTombstonesInTurn(withoutOvertakenRows(log))
}

// ranks orders the sources for records of the same place: those of rows that a join looks up come
// first, and then the names of the topics decide.
func (c *Case) ranks() map[*node]string {
	ranks := map[*node]string{}
	for _, n := range c.nodes {
		ranks[n] = "2" + n.declaredTopic()
		if !n.has(looksUp) {
			continue
		}
		for _, source := range n.parents[1].sources() {
			if !slices.Contains(n.parents[0].sources(), source) {
				ranks[source] = "1" + source.declaredTopic()
			}
		}
	}
	return ranks
}

// sources returns the nodes that read the users' topics whose records reach n.
func (n *node) sources() (all []*node) {
	if n.isSource() || n.has(rereads) {
		return []*node{n}
	}
	parents := n.leaders()
	if strings.HasSuffix(n.name, "Within") { // rows release its records
		parents = n.parents
	}
	for _, p := range parents {
		all = append(all, p.sources()...)
	}
	return all
}

// arrivesInOrder reports whether no record is written after a later one may have been processed.
// Near the wall clock, the application must wait for a producer that has a steady delay, or that
// MaxIdle covers.
func (c *Case) arrivesInOrder(backlog int) bool {
	if c.IsLive() {
		return true
	}
	log := slices.DeleteFunc(c.merged(backlog), func(x logged) bool { return x.source.out == aGlobal })
	return slices.IsSortedFunc(log, func(a, b logged) int { return max(a.burst, backlog) - max(b.burst, backlog) })
}

// asOneLog returns the case with one partition. Each burst has the part of the log that the same
// burst of c completes.
func (c *Case) asOneLog(backlog int) *Case {
	d := c.draft()
	one := &d.Case
	one.partitions, one.MaxIdle, one.IsStrict, one.log = 1, 0, true, c.merged(backlog)
	one.hasArrivals = false
	one.link(d.choices)
	for i := range one.Bursts {
		one.Bursts[i].Records = nil
	}
	burst := 0
	for _, x := range one.log {
		burst = max(burst, x.burst)
		x.Partition = 0
		one.Bursts[burst].Records = append(one.Bursts[burst].Records, x.Record)
	}
	one.derive()
	if c.MaxDelay > 0 { // its log is sorted, so no record is old
		return one
	}
	one.old = c.old // rows that are read first make no record old
	for i, n := range one.nodes {
		n.getsOld = c.nodes[i].getsOld
	}
	return one
}

// isOnlyLookedUp reports whether a source is a table whose rows and times go nowhere but into the
// look-ups of streams.
func (n *node) isOnlyLookedUp() bool {
	isOther := func(m *node) bool { return m.name != "Stream.JoinTable" && m.name != "Stream.LeftJoinTable" }
	return n.name == "Builder.Table" && !n.expires && len(n.children) > 0 && !slices.ContainsFunc(n.children, isOther)
}

// LoadedTopics returns the topics of the tables that are read first with NewStrict, and that get
// rows after the first burst. Results depend on where these end at the first start.
func (c *Case) LoadedTopics() (topics []string) {
	c.eachRecord(func(n *node, burst int, r Record) {
		if c.IsStrict && n.uses("LoadFirst") && burst > 0 && !slices.Contains(topics, r.Topic) {
			topics = append(topics, r.Topic)
		}
	})
	return topics
}
