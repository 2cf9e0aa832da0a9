//go:build scenarios

package catalog

import (
	"math/rand/v2"
	"slices"
	"strings"
)

// DrawRepairable returns a case whose stores a backfill can mostly replace, which is true of few
// cases of Draw. It aggregates events, which may have looked up the rows of a table.
func DrawRepairable(seed uint64) *Case {
	r := rand.New(rand.NewPCG(seed, 5))
	d := &drawing{Rand: r, partitions: 1 + r.IntN(usualPartitions)}
	hasJoin := r.IntN(5) < 2
	d.isStrict = hasJoin || r.IntN(2) == 0
	d.extend(func() { d.addAggregate(hasJoin) })
	if r.IntN(4) == 0 { // its windows depend on state upstream
		d.extend(func() { d.addWindow(d.lastStream()) })
	}
	if r.IntN(4) == 0 {
		d.extend(d.addAny)
	}
	d.vary(false)
	d.sortPast()
	c := &Case{IsStrict: d.isStrict, MaxDelay: d.maxDelay, partitions: d.partitions}
	c.link(d.choices)
	w := writer{Case: c, Rand: r}
	w.write(oneOf(r, oneGoesOn, allGoOn, allGoOn, nothing))
	c.derive()
	return c
}

func (d *drawing) addAggregate(hasJoin bool) {
	if hasJoin {
		d.joinSources("Builder.Table", "Stream.JoinTable", "Stream.JoinTable", "Stream.LeftJoinTable")
	} else {
		d.chain(-1, "Builder.Stream")
	}
	events := len(d.choices) - 1
	if d.IntN(2) == 0 {
		d.addWindow(events)
		return
	}
	d.finish(d.chain(events, oneOf(d.Rand, "Stream.GroupBy", "Stream.GroupByKey")))
}

// Lineage says what the results of a node are made of.
type Lineage struct {
	Node   string // also the name of its main store
	Output string // empty if it has no topic
	// Streams and Tables are the input topics upstream.
	Streams, Tables []string
	IsTable         bool // its main store, if it has one, has its rows
	IsEvents        bool // its records do not replace earlier ones with their key
	// IsWindowed says that each result is of one window, and no total of all time.
	IsWindowed bool
	// FollowsTable says that the rows of a table or ranking reach it under other keys. Rows that are
	// only looked up do not count: their erasure changes no past event.
	FollowsTable bool
	// A processor is upstream; one with timers of stream time is.
	FollowsProcessor, FollowsTimers bool
	KeyTail                         int // the bytes of the window at the end of each key in Output
}

// Lineages returns those of all nodes.
func (c *Case) Lineages() (all []Lineage) {
	for _, n := range c.nodes {
		all = append(all, n.lineage())
	}
	return all
}

// LineageOf returns the lineage of an extra.
func (c *Case) LineageOf(x Extra) Lineage {
	n := c.nodeBefore(x)
	before := n.lineage()
	return Lineage{Node: x.Name, Output: x.Output(), Streams: before.Streams, Tables: before.Tables,
		IsWindowed: x.hasWindows(), FollowsProcessor: n.follows((*node).isProcessor),
		FollowsTimers: n.follows((*node).hasTimers)}
}

func (n *node) lineage() Lineage {
	l := Lineage{Node: n.id, IsTable: n.out.isTable(), IsEvents: n.out == aStream, IsWindowed: n.isWindowed()}
	if n.isTapped {
		l.Output = n.output()
	}
	if n.out == aWindowTable || n.out == aWindowStream {
		l.KeyTail = 8
		if n.windows.shape == session {
			l.KeyTail = 16
		}
	}
	l.FollowsTable = n.isLedBy((*node).movesRows)
	for _, m := range n.upstream() {
		l.FollowsProcessor = l.FollowsProcessor || m != n && m.isProcessor()
		l.FollowsTimers = l.FollowsTimers || m != n && m.hasTimers()
		if m.isSource() && m.out == aStream {
			l.Streams = append(l.Streams, m.input())
		} else if m.isSource() {
			l.Tables = append(l.Tables, m.input())
		}
	}
	return l
}

// isLedBy reports whether the node, or one whose records reach it, passes a test.
func (n *node) isLedBy(test func(*node) bool) bool {
	return test(n) || slices.ContainsFunc(n.leaders(), func(p *node) bool { return p.isLedBy(test) })
}

// movesKeys reports whether a record may change a result of the node that has another key.
func (n *node) movesKeys() bool {
	hasSuffix := func(suffix string) bool { return strings.HasSuffix(n.name, suffix) }
	return n.has(rekeys) || slices.ContainsFunc([]string{".GroupBy", ".Regroup", "JoinForeign"}, hasSuffix)
}

// movesRows reports whether a row upstream may change a result of the node that has another key.
func (n *node) movesRows() bool {
	hasRows := func(m *node) bool { return m.out.isTable() || m.out == aRanking || m.out == aWindowRanking }
	return n.movesKeys() && n.isLedBy(hasRows)
}

// EndsEarly reports whether the records of an input topic end over a minute before those of the
// case.
func (c *Case) EndsEarly(topic string) bool {
	var newest int64
	c.eachRecord(func(_ *node, _ int, r Record) {
		if r.Topic == topic {
			newest = max(newest, r.Time)
		}
	})
	return newest < c.newest-60_000
}

// MayReach reports whether a record of a stream may change a row or result of a node. The start is
// that of the result's window, if it has one.
func (c *Case) MayReach(r Record, l Lineage, key string, start int64) bool {
	n := c.nodes[slices.IndexFunc(c.nodes, func(n *node) bool { return n.id == l.Node })]
	isShifted := n.isLedBy(func(m *node) bool { return m.has(shifts) })
	hasFixedWindows := l.IsWindowed && !l.IsEvents && n.windows.shape != session
	if hasFixedWindows && !isShifted && n.windows.end(start) < r.Time {
		return false
	}
	reached := n.keysOf(r)
	return slices.Contains(reached, key) || slices.Contains(reached, unknownKey)
}

const unknownKey = ""

// keysOf returns the keys under which a record of a stream may change the results of the node.
func (n *node) keysOf(r Record) (all []string) {
	if n.input() == r.Topic {
		return []string{string(r.Key)}
	}
	for _, p := range n.parents {
		all = append(all, p.keysOf(r)...)
	}
	if len(all) == 0 || !n.movesKeys() {
		return all
	}
	// The new key depends on the marks, which a look-up leaves as they are.
	mayChangeMarks := func(m *node) bool { return !m.isSource() && !m.has(looksUp) }
	if n.name != "Stream.GroupBy" || n.parents[0].isLedBy(mayChangeMarks) {
		return []string{unknownKey}
	}
	return []string{n.rekey(string(r.Key), decode(r).value)}
}

var windowedKinds = kinds{aWindowStream, aWindowTable, aSlicedTable, aWindowRanking}

func (n *node) isWindowed() bool {
	passesWindows := n.out == aStream && len(n.parents) == 1 && n.parents[0].isWindowed()
	return passesWindows || slices.Contains(windowedKinds, n.out)
}

// Beginning is a record with which a partition may begin after retention.
type Beginning struct {
	Index         int
	NewestRemoved int64 // the event time of a record before it
}

// Beginnings returns those of a partition. No removed record is newer than the first one by more
// than the lag which the graces allow. Otherwise nothing would show that its window is partial.
func (c *Case) Beginnings(partition []Record) (all []Beginning) {
	var newest int64
	for i, r := range partition {
		value := decode(r).value
		at, isKnown := c.times[value]
		if !isKnown || r.Value == nil || value == futureValue {
			continue
		}
		source := c.nodes[slices.IndexFunc(c.nodes, func(n *node) bool { return n.input() == r.Topic })]
		if i > 0 && at+source.lagIn >= newest {
			all = append(all, Beginning{i, newest})
		}
		newest = max(newest, at)
	}
	return all
}

// CheckSentWindows is CheckBackfilled for an extra whose input is partly gone. It may send no
// result for a window, but no wrong one.
func (c *Case) CheckSentWindows(x Extra, results []Record, o Observed) error {
	isSent := map[name]bool{}
	for _, r := range results {
		isSent[windowOf(r)] = true
	}
	var input []rec
	for _, r := range c.newJudge(o).topics[x.Tapped()] {
		if isSent[x.rowOf(string(r.Key), r.Time)] {
			input = append(input, decode(r))
		}
	}
	return x.checkRows(results, input, never)
}
