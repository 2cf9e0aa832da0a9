//go:build scenarios

package catalog

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// Only cases with many keys have more than usualPartitions.
const usualPartitions, mostPartitions = 3, 5

// choice is what was drawn for a node. All else follows from the choices.
type choice struct {
	*entry
	id      string // names its stores and topics
	from    []int  // the indexes of its parents
	salt    uint64 // decides its options and its functions
	span    int64  // of its window or its wait; for a source, the largest lag
	shape   shape
	offset  int64 // of its windows, if their shape takes one
	spare   int64 // grace beyond the least
	expires bool
	// isReckless puts the node under an exception: its topic is cut, or no grace allows for its shift.
	isReckless bool
	growsTo    int // the partitions of a source's topic after a growth, or 0
	variant
}

// node is an entry in a topology.
type node struct {
	choice
	index             int
	parents, children []*node
	is                traits // those of the entry, and of its options
	options           []string
	isTapped          bool
	width             int // the partitions of a source's topic

	lagIn, lag int64 // the most that its input and its results can have
	grace      int64 // or the wait that takes the lag out
	ttl        int64
	delay      int64 // its results are due at most this long after their input records
	windows    windows

	isRekeyed  bool
	isHot      bool
	isForeign  bool  // its records are where librdkafka has put them
	isOrdered  bool  // the last topic of results before it shows the order in which a key's records come
	isExposed  bool  // to an exception of the guarantee that follows from the topology or the settings
	getsOld    bool  // a source before it has records with more lag than it admits
	keepsTimes bool  // each record that it gets has the time of the input record that it is made of
	isRemote   bool  // a topic is before it
	hasWriters bool  // that topic has several writers, so its clock has a limit
	isBehind   bool  // an operator before it holds results, or may yet delete a session
	isJoined   bool  // it is, or is behind, a join of windowed tables
	rowTTL     int64 // after which its rows are gone, maybe before their deletes are sent
	isVolatile bool  // its rows are joined of such rows
	hidesTTL   bool  // its rows have gone through a user's topic, whose table declares no TTL
	root       *node // the source, if each record comes straight from there

	places
}

func (n *node) has(t traits) bool { return n.is&t != 0 }
func (n *node) isSource() bool    { return len(n.in) == 0 }
func (n *node) input() string     { return "in-" + n.id }
func (n *node) output() string    { return "out-" + n.id }
func (n *node) via() string       { return "via-" + n.id }

// IsOfToEach reports whether an output topic is written by Stream.ToEach.
func IsOfToEach(topic string) bool { return strings.Contains(topic, "via-") }

// chance is true for one of so many nodes.
func (n *node) chance(what string, of uint64) bool { return hash(what, n.salt)%of == 0 }

func (n *node) pick(what string, from ...uint64) uint64 {
	return from[hash(what, n.salt)%uint64(len(from))]
}

func (n *node) uses(option string) bool { return slices.Contains(n.options, option) }

// crosses reports whether the records of a parent come through a topic.
func (n *node) crosses(parent int) bool {
	return n.has(viaTopic) || n.has(needsKey) && n.parents[parent].isRekeyed
}

// leaders are the parents whose records reach the node.
func (n *node) leaders() []*node {
	if n.has(looksUp) {
		return n.parents[:1]
	}
	return n.parents
}

// awaited are the parents whose watermarks hold the node back.
func (n *node) awaited() []*node {
	if n.has(holds) {
		return n.parents
	}
	return n.leaders()
}

func (n *node) choices() choice { c := n.choice; c.from = slices.Clone(c.from); return c }

// link makes the nodes of the choices.
func (c *Case) link(choices []choice) {
	c.nodes, c.slack = nil, 0
	for i, ch := range choices {
		n := &node{choice: ch, index: i, is: ch.entry.is}
		for _, p := range ch.from {
			n.parents, c.nodes[p].children = append(n.parents, c.nodes[p]), append(c.nodes[p].children, n)
		}
		c.nodes = append(c.nodes, n)
	}
	for _, n := range c.nodes {
		n.chooseOptions(c.IsStrict)
		c.followKeys(n)
		n.followLag()
	}
	c.shareGraces()
	for _, n := range c.nodes {
		n.followWindows()
		n.isTapped = n.out.isWritable() && !n.isOnlyFinal()
		c.slack = max(c.slack, n.delay)
	}
	for _, n := range c.nodes {
		n.chooseBadRecords()
	}
	if slices.ContainsFunc(c.nodes, (*node).expiresLate) {
		c.slack *= 2 // the delays of two paths add up
	}
	c.findPeers()
}

// isOnlyFinal is true for some aggregates whose updates nobody needs. Operators may then save work.
func (n *node) isOnlyFinal() bool {
	return n.out == aWindowTable && n.has(hasClock) && len(n.children) == 1 && n.chance("untapped", 2) &&
		!n.parents[0].out.isTable() && n.children[0].name == "WindowTable.Final" && n.windows.shape < sliding &&
		n.name != "Windowed.CountDistinct"
}

func (n *node) chooseOptions(isStrict bool) {
	offer := func(option string, isTaken bool, t traits) {
		if isTaken {
			n.options, n.is = append(n.options, option), n.is|t
		}
	}
	offer("TTL", n.expires && n.has(bounded), hasClock|holds|byTask)
	offer("Offset", n.has(makesWindow) && n.offset != 0 && n.shape < sliding, 0)
	switch n.name {
	case "Builder.Stream", "Builder.Table":
		offer("Repartitioned", n.chance("Repartitioned", 5), viaTopic)
		offer("SourceIsChangelog", n.out == aTable && n.options == nil && n.chance("SourceIsChangelog", 4), 0)
		offer("written by librdkafka", n.chance("librdkafka", 3) && (n.has(viaTopic) || !n.meetsOthers()), 0)
		offer("PartitionedAs", n.uses("written by librdkafka") && !n.has(viaTopic) && n.chance("PartitionedAs", 2), 0)
	case "Stream.Repartition":
		offer("RepartitionAs", n.chance("RepartitionAs", 3) && !n.meetsOthers(), 0)
	case "Stream.LeftJoin", "Stream.OuterJoin":
		offer("UnmatchedLate", n.chance("UnmatchedLate", 4), 0)
	case "Grouped.Windowed", "Cogrouped.Windowed":
		offer("calendar", n.shape == calendar, 0)
	case "Grouped.Sessions", "Cogrouped.Sessions":
		offer("MaxLength", n.chance("MaxLength", 3), 0)
	case "Builder.VersionedTable":
		offer("PartitionedBy", n.chance("PartitionedBy", 4), 0)
	case "Stream.GroupBy", "Stream.GroupByKey":
		offer("HotKeys", n.chance("HotKeys", 4), delays)
		offer("Shared", n.chance("Shared", 4), 0)
	case "Stream.MapRecord", "Stream.MapRecordValues":
		offer("earlier times", n.isReckless || n.chance("shift", 3), shifts)
	case "Stream.To":
		offer("TimedBy", n.isReckless && n.chance("cut", 2), cuts)
		offer("loop", n.isReckless && !n.chance("cut", 2), cuts)
	case "Stream.Process":
		offer("timers", n.pick("timers", 0, 1, 1, 2) == 1, holds|byTask)
		offer("Every", n.pick("timers", 0, 1, 1, 2) == 2, holds|byTask)
	case "Table.Throttle", "WindowTable.Throttle":
		offer("MaxRecords", !isStrict && n.chance("MaxRecords", 5), 0)
	case "Stream.ProcessValues":
		offer("timers", !n.chance("timers", 3) && !n.parents[0].isRekeyed, holds|byTask)
	case "Stream.LeftJoinGlobal":
		offer("by a processor", n.chance("by a processor", 2), hasClock)
	case "Stream.JoinAsOf", "Stream.LeftJoinAsOf":
		offer("WaitFor", !n.chance("WaitFor", 3), hasClock|holds|sorts)
	case "WindowTable.LeftJoin", "WindowTable.OuterJoin":
		offer("Stored", n.chance("Stored", 2), 0)
	case "Stream.Sequence":
		offer("ThenNot", n.chance("ThenNot", 2), holds)
		offer("Overlap", n.chance("Overlap", 2), 0)
	case "WindowTable.Suppress":
		offer("UntilWindowCloses", !n.chance("until", 3), closes)
	}
	n.chooseVariant(offer)
}

// meetsOthers reports whether the records of a node reach one with several inputs.
func (n *node) meetsOthers() bool {
	return slices.ContainsFunc(n.children, func(m *node) bool { return len(m.parents) > 1 || m.meetsOthers() })
}

func (c *Case) followKeys(n *node) {
	if n.isSource() && !n.has(viaTopic) {
		n.root, n.isForeign = n, n.uses("written by librdkafka")
	}
	if n.grows() { // a deploy may repartition it
		n.root = nil
	}
	if n.width = c.partitions; n.uses("Repartitioned") || n.out == aGlobal { // they need not be co-partitioned
		n.width = int(n.pick("width", 1, 2, usualPartitions))
	}
	if c.log != nil {
		n.width = 1
	}
	n.isRemote, n.isExposed, n.keepsTimes = n.has(viaTopic), n.isReckless, true
	n.hasWriters = n.isRemote && n.width > 1
	n.isOrdered = len(n.parents) == 1 && !n.has(delays)
	for i, p := range n.parents {
		crosses := n.crosses(i)
		n.isExposed = n.isExposed || p.isExposed
		n.isBehind = n.isBehind || p.isBehind || p.has(holds)
		n.isJoined = n.isJoined || p.isJoined || i > 0 && n.out == aWindowTable
		if i > 0 && n.has(looksUp) {
			continue
		}
		n.isRemote, n.isForeign = n.isRemote || p.isRemote || crosses, p.isForeign && !crosses
		n.hasWriters = n.hasWriters || p.hasWriters || crosses && c.partitions > 1
		n.keepsTimes = n.keepsTimes && p.keepsTimes && !p.has(hasClock|bounded|shifts) && !p.isHot && !p.out.isTable()
		n.isRekeyed = n.isRekeyed || p.isRekeyed && !crosses
		n.isHot = n.isHot || p.isHot && !p.out.isWritable()
		keepsOrder := !crosses || c.partitions == 1 && (c.log != nil || !n.follows((*node).hasDisorder))
		n.isOrdered = n.isOrdered && keepsOrder && (p.out.isWritable() || p.isOrdered)
		if len(n.leaders()) == 1 && !crosses && !p.has(holds) && (!p.has(delays) || p.name == "Stream.LookUpAsync") {
			n.root = p.root
		}
	}
	n.isForeign = n.isForeign || n.uses("RepartitionAs")
	n.isRekeyed = n.isRekeyed || n.has(rekeys)
	n.isHot = n.isHot || n.uses("HotKeys")
	n.isExposed = n.isExposed || c.MaxIdle < 0 && (n.hasWriters || len(n.parents) > 1)
}

// followLag gives the node the least grace that the guarantee allows: no operator adds lag, and
// final results have none.
func (n *node) followLag() {
	for _, p := range n.leaders() {
		n.lagIn = max(n.lagIn, p.lag)
	}
	if n.isSource() && (n.out != aVersioned || !slices.ContainsFunc(n.children, readsPlainly)) {
		n.lagIn = n.span
	}
	// In the other half the disorder may exceed the graces, and still no record must be late.
	if n.hasDisorder() && n.chance("covered", 2) {
		n.lagIn = max(n.lagIn, n.disorder)
	}
	n.lag, n.grace = n.lagIn, n.lagIn+n.spare
	switch {
	case n.uses("default grace"):
		n.grace = n.defaultGrace
	case n.uses("WaitFor"):
		n.lag, n.grace = 0, max(n.grace, n.parents[1].lag+1)
	case n.has(closes | sorts):
		n.lag = 0
	case n.has(shifts) && !n.isReckless:
		n.lag += n.span
	}
	if n.uses("TTL") {
		n.ttl = n.lagIn + grid + int64(n.pick("ttl", 1, 2, 5))*max(n.span, 2*grid)
		if n.span <= 1 && !n.isSource() {
			n.ttl = n.lagIn + 1
		}
	}
	for _, p := range n.parents {
		if n.out.isTable() && p.out.isTable() || n.out == aGroupedTable {
			n.isVolatile = n.isVolatile || p.isVolatile || p.rowTTL > 0 && len(n.parents) > 1
			n.rowTTL = max(n.rowTTL, p.rowTTL)
			n.hidesTTL = n.hidesTTL || p.hidesTTL || n.has(rereads)
		}
	}
	if ttl := n.holder().ttl; ttl > 0 && (n.ttl > 0 || n.out == aTable) {
		n.rowTTL, n.hidesTTL = ttl, false
	}
}

// holder returns the node whose clock decides when the results of n are due: n, or the ranking with
// a TTL that it shows.
func (n *node) holder() *node {
	if len(n.parents) == 1 && n.parents[0].out == aRanking && n.parents[0].ttl > 0 {
		return n.parents[0]
	}
	return n
}

// readsPlainly reports whether a node takes a versioned table for a plain one. Such a table gets
// its rows in order, because the two kinds differ for others.
func readsPlainly(n *node) bool { return !slices.Contains(n.in, aVersioned) }

// shareGraces gives equal windows equal graces if windowed tables are joined, as Build demands.
func (c *Case) shareGraces() {
	if !slices.ContainsFunc(c.nodes, func(n *node) bool { return n.isJoined }) {
		return
	}
	for _, n := range c.nodes {
		for _, m := range c.nodes {
			if n.has(makesWindow) && m.has(makesWindow) && n.span == m.span {
				n.grace = max(n.grace, m.grace)
			}
		}
	}
}

func (n *node) followWindows() {
	for _, p := range n.parents {
		n.delay = max(n.delay, p.delay)
		n.isBehind = n.isBehind || p.isBehind || p.out == aWindowTable && p.windows.shape == session && !n.has(closes)
	}
	switch {
	case n.has(makesWindow):
		n.windows = windows{shape: n.shape, size: n.span, grace: n.grace, hasDefaultGrace: n.uses("default grace")}
		if n.shape == calendar {
			n.windows.size = [...]int64{week, day, month}[n.span/grid%3]
		} else if n.uses("MaxLength") {
			n.windows.longest = n.span * int64(n.pick("longest", 1, 2))
		}
		if n.uses("Offset") {
			n.windows.offset = n.offset
		}
		n.delay += 2*n.windows.size + n.grace
	case n.ttl > 0:
		n.delay += 2 * n.ttl
	case n.uses("UnmatchedLate"):
		n.delay += 3*n.span + 3*n.grace + grid
	case n.has(holds):
		n.delay += n.span + 2*n.grace + grid
	case n.has(shifts):
		n.delay += n.span
	}
	if len(n.parents) > 0 && !n.has(makesWindow) && n.in[0] != aStream && n.in[0] != aTable {
		n.windows = n.parents[0].windows
		n.windows.isRegrouped = n.windows.isRegrouped || n.has(regroups)
	}
	if len(n.parents) > 0 && n.parents[0].out == aGroupedTable && n.ttl > 0 {
		n.delay += 2 * n.parents[0].rowTTL
	}
}

// derive computes what follows from the nodes and the input.
func (c *Case) derive() {
	c.Topics, c.references = nil, map[int]*reference{}
	for _, n := range c.nodes {
		add := func(name string, isOutput bool) {
			c.Topics = append(c.Topics, Topic{Name: name, Partitions: int32(c.partitions), IsOutput: isOutput})
		}
		if n.isSource() {
			// Any other topic of a global table fires the alert.
			isCompact := n.uses("SourceIsChangelog") || n.out == aGlobal && c.IsWatched()
			c.Topics = append(c.Topics, Topic{Name: n.input(), Partitions: int32(n.width), IsInput: true,
				IsStream: n.out == aStream && !n.has(viaTopic), IsCompact: isCompact})
		}
		isToEach := strings.HasSuffix(n.name, ".ToEach")
		if strings.HasSuffix(n.name, ".To") || isToEach {
			add(n.via(), isToEach)
		}
		if n.isTapped {
			add(n.output(), true)
		}
	}
	c.surveyInput()
	c.findMoved()
	c.deriveTimes()
	c.deriveBadRecords()
	c.Patience = time.Duration(2+holders(c.nodes)) * (10*time.Second + c.LongestWait())
	if c.closesAll {
		c.CloseIdle = time.Minute
		for _, b := range c.Bursts {
			c.CloseIdle += b.Pause
		}
	}
	if c.CloseIdle > 0 {
		c.Patience += c.CloseIdle + ms(c.slack)
		// In a pause, a periodic timer takes its clock ahead of the next records. It then fires again
		// only after as much idle time.
		if !c.closesAll && slices.ContainsFunc(c.nodes, func(n *node) bool { return n.uses("Every") }) {
			for _, b := range c.Bursts {
				c.Patience += b.Pause
			}
		}
		if slices.ContainsFunc(c.nodes, func(n *node) bool { return n.has(looksUp) && n.has(holds) }) {
			c.Patience += ms(c.newest - epoch) // a record may wait from the time of the newest row on
		}
	}
}

func nodeID(i int) string { return fmt.Sprintf("n%02d", i) }
