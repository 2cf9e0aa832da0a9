//go:build scenarios

package catalog

import (
	"fmt"
	"slices"
	"strings"
)

// variant is what Draw decides for the nodes of a finished topology.
type variant struct {
	isVaried bool // it may have the options of chooseVariant
	isTimed  bool // sources take their times from the values
	isWide   bool // there are many keys

	isArriving    bool // it is of DrawArriving, so no table is read first
	hasWrongDates bool
	hasBadRecords bool // see DrawWithBadRecords

	isWatched    bool     // see Case.IsWatched
	defaultGrace int64    // that of NewStrict, if the node may leave its grace period out; else 0
	badInput     BadInput // of a source
	disorder     int64    // the delay of NewStrict, if the node may have the options of disorder.go; else 0
}

func (v variant) keys() []string {
	if v.isWide {
		return keys
	}
	return keys[:usualKeys]
}

// vary gives the topology its variants, as far as Build accepts them.
func (d *drawing) vary(isTimed bool) {
	v := variant{isTimed: d.IntN(3) == 0 || isTimed, isWide: d.IntN(10) == 0}
	if v.isWide && len(d.choices) <= mostNodes/2 {
		d.partitions = oneOf(d.Rand, mostPartitions-1, mostPartitions)
	}
	d.give(v)
	if d.IntN(6) > 0 {
		return
	}
	for _, least := range []int64{1, 0} {
		d.tryEach(func(c *choice) {
			// Build does not know the durations of processors.
			if c.salt%2 == 0 && len(c.in) > 0 && !strings.HasPrefix(c.name, "Stream.Process") {
				c.span, c.spare = least, 0
			}
		})
	}
}

// give gives the nodes a variant, and the options of chooseVariant.
func (d *drawing) give(v variant) {
	set := func() {
		for i := range d.choices {
			d.choices[i].variant = v
		}
	}
	if !d.try(set) { // NewStrict refuses some shapes only with TimedBy
		v.isTimed = false
		set()
	}
	d.tryEach(func(c *choice) { c.isVaried = true })
}

// tryEach changes all choices for which Build accepts that.
func (d *drawing) tryEach(change func(*choice)) {
	accepts := func(some []choice) bool {
		before := slices.Clone(some)
		for i := range some {
			change(&some[i])
		}
		isAccepted := d.try(func() {})
		if !isAccepted {
			copy(some, before)
		}
		return isAccepted
	}
	if accepts(d.choices) {
		return
	}
	for i := range d.choices {
		accepts(d.choices[i : i+1])
	}
}

// addReader adds an operator that reads state when a record arrives, downstream of a topic.
func (d *drawing) addReader() {
	from := d.chain(d.find(aStream, 0), oneOf(d.Rand, "Stream.SelectKey", "Stream.SelectKey", "Stream.Filter"),
		"Stream.Repartition")
	switch d.IntN(6) {
	case 0, 1:
		d.addLookUp(from)
	case 2, 3:
		d.chain(from, "Stream.ProcessValues")
	case 4:
		d.chain(from, "Stream.Sequence")
	default:
		d.chain(from, "Stream.GroupByKey", "Grouped.Aggregate")
	}
}

// addLookUp joins a stream with a new table, which it returns.
func (d *drawing) addLookUp(from int) (table int) {
	table = d.chain(-1, "Builder.Table")
	c := d.newChoice(entryNamed(oneOf(d.Rand, "Stream.JoinTable", "Stream.LeftJoinTable")))
	c.id, c.from = nodeID(len(d.choices)), []int{from, table}
	d.choices = append(d.choices, c)
	return table
}

// addPlainLookUp joins a new stream with a table that can be loaded first.
func (d *drawing) addPlainLookUp() {
	table := d.addLookUp(d.chain(-1, []string{"Builder.Stream", "Stream.Repartition"}[:1+d.IntN(2)]...))
	d.choices[table].expires = false
}

// chooseVariant offers the options that only drawn cases have.
func (n *node) chooseVariant(offer func(option string, isTaken bool, t traits)) {
	mayLoadFirst := n.isOnlyLookedUp() && !n.isArriving
	if n.isSource() && n.out != aGlobal {
		// A table whose stream has TimedBy needs one of these.
		offer("LoadFirst", n.isTimed && mayLoadFirst && !n.chance("TimedBy", 4), 0)
		if n.isTimed && !n.uses("LoadFirst") {
			n.chooseTiming(offer)
		}
	}
	offer(string(n.badInput), n.badInput != "", 0)
	offer("default grace", n.defaultGrace > 0 && (n.has(makesWindow) || n.makesPairs()), 0)
	if !n.isVaried {
		return
	}
	offer(inPlace, inPlaceEntries[n.name] != nil && n.chance(inPlace, 2), 0)
	switch n.name {
	case "Builder.Stream":
		offer("nulls", n.chance("nulls", 3) && !n.isWatched && !n.becomesTable(), 0)
		offer("From", n.chance("From", 5), 0)
		if n.isWatched { // all that is dropped would be a second kind of bad input
			return
		}
		offer("MaxAhead", n.uses("TimedBy") && n.chance("future", 3), 0)
		mayFilter := n.uses("TimedBy") && !n.uses("MaxAhead") && !n.has(viaTopic)
		offer("filtered future", mayFilter && n.onlyFeedsTopics(), 0)
		mayBeWrong := n.isTimed && n.hasWrongDates && !n.meetsClock() && !n.feedsJoinedTable()
		offer("wrong dates", mayBeWrong && !n.chance("right dates", 3), 0)
	case "Builder.Table":
		offer("LoadFirst", !n.isTimed && mayLoadFirst && n.chance("LoadFirst", 3), 0)
	case "Builder.VersionedTable":
		offer("short history", n.chance("history", 2), 0)
	case "Stream.SelectKey":
		offer("through structs", n.chance("structs", 4), viaTopic)
	case "Stream.GroupBy", "Stream.GroupByKey":
		offer(anyOrder, n.disorder > 0 && n.feedsOnlyFunctions() && n.chance(anyOrder, 3), 0)
	case "Grouped.Aggregate":
		isDeclared := n.parents[0].uses(anyOrder) || n.parents[0].uses("HotKeys") // which implies it
		offer("does not commute", !n.expires && !isDeclared, 0)
	case "Stream.Sequence":
		offer("three steps", n.uses("Overlap") && !n.uses("ThenNot"), 0)
	case "Stream.ProcessValues":
		if n.parents[0].isRekeyed || n.chance("plain", 3) {
			return
		}
		n.options, n.is = nil, n.entry.is
		offer("wall timers", len(n.children) == 0 && n.chance("wall", 3), delays)
		offer("store with a TTL", n.options == nil && n.chance("recalls", 3), 0)
		offer("time-outs", n.options == nil, holds|byTask)
	}
}

// becomesTable reports whether the records of a stream reach a ToTable. A null may delete a row
// there, so it must be a record of the case: see addTombstones.
func (n *node) becomesTable() bool {
	return slices.ContainsFunc(n.children, func(m *node) bool {
		return m.name == "Stream.ToTable" || (m.out == aStream || m.out == aSplit) && m.becomesTable()
	})
}

// onlyFeedsTopics reports whether the task of a node has no other input, and no state after it.
func (n *node) onlyFeedsTopics() bool {
	return !slices.ContainsFunc(n.children, func(m *node) bool {
		isStateless := !m.has(hasClock|bounded|delays) && m.out == aStream
		return len(m.parents) > 1 || !m.has(viaTopic) && !(isStateless && m.onlyFeedsTopics())
	})
}

type (
	structKey   struct{ Name string }
	structValue struct{ Marks, Sum uint32 }
)

// throughStructs sends records through a topic whose keys and values are JSON objects.
func (s site) throughStructs() stream {
	return s.stream().Map(func(k string, v int64) (structKey, structValue) {
		return structKey{k}, structValue{marksOf(v), sumOf(v)}
	}).Repartition(s.id).Map(func(k structKey, v structValue) (string, int64) {
		return k.Name, valueOf(v.Marks, v.Sum)
	})
}

// mostExtra is the most that addInOrder adds beside the value.
const mostExtra = 7

// addInOrder gives another sum for most other orders of the same values.
func addInOrder(_ string, v, sum int64) int64 {
	return combine(combine(sum, v), weight(sum)%(mostExtra+1))
}

func totalInOrder(records []rec) (sum int64) {
	for _, r := range records {
		sum = addInOrder(r.key, r.value, sum)
	}
	return sum
}

// aggregateInOrder is the model of an aggregate that may not commute.
func aggregateInOrder(b *batch) {
	records, isOrdered := b.arrived()
	switch {
	case !b.uses("does not commute"):
		aggregate(total)(b)
	case isOrdered:
		aggregate(totalInOrder)(b)
	default:
		b.anyEvents = true
		for _, group := range byName(records) {
			least := fold(total).of(group)
			w := exactly(least)
			w.most = new(least.with(combine(least.value, mostExtra*count(group))))
			b.row(w)
		}
	}
}

// expectThreeSteps is the model of a pattern that opens, answers and opens again, with Overlap.
func (b *batch) expectThreeSteps() {
	records, isOrdered := b.arrived()
	isSorted := func(group []rec) bool { return slices.Equal(group, byTime(group)) }
	b.anyEvents = !isOrdered || b.isExcepted() || b.lagIn > 0
	for _, group := range byName(records) {
		b.anyEvents = b.anyEvents || !isSorted(group)
		for i, first := range group {
			taken := []rec{first}
			for _, r := range group[i+1:] {
				if len(taken) < 3 && opens(r.value) == (len(taken) == 2) {
					taken = append(taken, r)
				}
			}
			if opens(first.value) && len(taken) == 3 && taken[2].time <= first.time+b.horizon() {
				b.send(taken[2].with(innerPair(first.value, taken[1].value)))
			}
		}
	}
	b.check = func(seen []rec) error {
		for _, m := range seen {
			if !slices.ContainsFunc(records, func(r rec) bool { return r.key == m.key && r.time == m.time && opens(r.value) }) {
				return fmt.Errorf("it has sent %v, which no record can have completed", m)
			}
		}
		return nil
	}
}
