//go:build scenarios

package catalog

import (
	"math/rand/v2"
	"slices"
	"time"
)

// mostNodes is where a topology stops growing.
const mostNodes = 24

// Draw returns the case of a seed. The seed also names a pair of neighbours that the topology has,
// unless NewStrict refuses it. One seed of nine also gets an operator that is newer than 0.5.0.
func Draw(seed uint64) *Case {
	r := rand.New(rand.NewPCG(seed, 1))
	d := steered(r, seed)
	if isStrictSeed(seed) {
		d.becomeStrict()
	}
	c, w := &Case{IsStrict: d.isStrict}, writer{Rand: r}
	more := r.IntN(6)
	if c.IsStrict { // most of a long chain is downstream of held results, and so is not compared
		more /= 2
	}
	for range more {
		d.extend(d.addAny)
	}
	if r.IntN(5) == 0 {
		d.extend(d.addMeeting)
	} else if r.IntN(8) == 0 {
		d.extend(d.addWaitingJoin)
	}
	e := oneOf(r, oneGoesOn, oneGoesOn, oneGoesOn, allGoOn, allGoOn, allGoOn, closeIdle, nothing)
	switch r.IntN(24) {
	case 0, 1:
		w.sendOld = true
	case 2:
		c.MaxIdle = -1
	case 3:
		c.CloseIdle, e = 3*time.Second, closeIdle
	case 4:
		d.extend(func() { d.addReckless("Stream.To") })
	case 5:
		d.extend(func() { d.addReckless(oneOf(r, "Stream.MapRecord", "Stream.MapRecordValues")) })
	case 6, 7:
		c.MaxIdle = oneOf(r, 300*time.Millisecond, 2*time.Second)
	}
	if r.IntN(4) > 0 && (!c.IsStrict || r.IntN(2) == 0) {
		d.extend(func() { d.addWindow(d.lastStream()) })
	}
	if r.IntN(10) == 0 {
		d.extend(d.addTableRanking)
	}
	if r.IntN(2) == 0 && len(d.choices) <= mostNodes/2 {
		d.extend(d.addReader)
	}
	hasLoad := c.IsStrict && hash("load", seed)%12 == 0 // by chance alone, one of a hundred has one
	if hasLoad {
		d.extend(d.addPlainLookUp)
	}
	if seed%9 == 3 {
		d.extend(func() { d.addOneOf(laterEntries) })
	}
	maySort := c.IsStrict && hash("sorts", seed)%2 == 0 && !w.sendOld && c.MaxIdle == 0 && c.CloseIdle == 0
	d.vary(hasLoad || maySort)
	c.partitions = d.partitions
	c.isLive = r.IntN(8) == 0 && e != closeIdle
	if maySort && !c.isLive {
		d.sortPast()
		c.MaxDelay = d.maxDelay
	}
	if c.link(d.choices); e == closeIdle && c.slack > day { // no history waits for days of the wall clock
		c.CloseIdle, e = 0, oneGoesOn
	}
	c.closesAll = e == closeIdle && c.CloseIdle == 0
	w.Case = c
	if c.isLive {
		w.writeLive()
	} else {
		w.write(e)
	}
	c.derive()
	return c
}

func isStrictSeed(seed uint64) bool { return hash("Ordered", seed)%2 == 0 }

// becomeStrict begins again if only NewUnordered accepts the topology.
func (d *drawing) becomeStrict() {
	d.isStrict = true
	if !d.try(func() {}) {
		d.choices = nil
		d.extend(func() { d.grow(aStream, 3) })
	}
}

// drawing is a topology that grows.
type drawing struct {
	*rand.Rand
	partitions int
	choices    []choice
	like       *choice       // new windows are like its windows
	isStrict   bool          // see Case
	maxDelay   time.Duration // likewise
	isExact    bool          // see DrawExact
}

// steered returns a topology with the pair of a seed, unless Build refuses that pair.
func steered(r *rand.Rand, seed uint64) *drawing {
	pairs := candidates()
	d, n := &drawing{Rand: r, partitions: 1 + r.IntN(usualPartitions)}, uint64(len(pairs))
	// A prime spreads the kinds of operators over short runs of seeds.
	if p := pairs[seed%n*7919%n]; !d.begin(p, 8) {
		if d.choices = witness(p); d.choices == nil {
			d.extend(func() { d.grow(aStream, 3) })
		}
	}
	return d
}

// begin makes a small topology with a pair of neighbours.
func (d *drawing) begin(p [2]*entry, tries int) bool {
	for range tries {
		if d.try(func() { d.finish(d.add(p[1], d.add(p[0], -1, 1), 1)) }) {
			return true
		}
	}
	return false
}

// extend changes the topology in a way that Build accepts, if it finds one.
func (d *drawing) extend(change func()) {
	for i := 0; (i < 10 || len(d.choices) == 0) && len(d.choices) < mostNodes && !d.try(change); i++ {
	}
}

// try makes a change, and takes it back if Build refuses it or if it makes too many records.
func (d *drawing) try(change func()) bool {
	before := len(d.choices)
	change()
	c := &Case{partitions: d.partitions, MaxDelay: d.maxDelay, IsStrict: d.isStrict}
	if d.isSmall() {
		c.link(d.choices)
		top, err := c.Build(Hooks{})
		if err == nil && (!d.isExact || c.hasExactShape(top)) {
			return true
		}
	}
	d.choices = d.choices[:before]
	return false
}

// isSmall estimates how many results a record has.
func (d *drawing) isSmall() bool {
	results, sources := make([]int, len(d.choices)), 0
	for i, c := range d.choices {
		for _, p := range c.from {
			results[i] += results[p]
		}
		switch {
		case len(c.from) == 0:
			results[i], sources = 1, sources+1
		case c.is&makesWindow != 0 && c.shape != tumbling && c.shape != calendar,
			len(c.from) > 1 && c.is&hasClock != 0 && c.is&looksUp == 0:
			results[i] *= 2
		}
	}
	return slices.Max(results) <= 24 && sources <= mostSources
}

func (d *drawing) newChoice(e *entry) choice {
	c := choice{entry: e, salt: d.Uint64(), span: oneOf[int64](d.Rand, 2, 4, 6, 10, 20) * grid,
		spare: oneOf[int64](d.Rand, 0, 0, 0, 0, 0, 1, 4*grid), expires: d.IntN(3) == 0, from: make([]int, len(e.in))}
	if len(e.in) == 0 {
		c.span = oneOf[int64](d.Rand, 0, 0, 1, 2, 6) * grid
	}
	if e.is&makesWindow != 0 {
		c.offset = [...]int64{0, 0, 0, 0, 2 * grid, -14 * grid}[hash("offset", c.salt)%6]
		if c.shape = d.shapeOf(e); d.like != nil {
			c.span, c.spare, c.offset = d.like.span, d.like.spare, d.like.offset
			if (c.shape == session) == (d.like.shape == session) {
				c.shape = d.like.shape
			}
		}
	}
	return c
}

// add adds a node. If parent is not negative, it is one of the inputs. depth limits the new nodes
// before it.
func (d *drawing) add(e *entry, parent, depth int) int {
	c, slot := d.newChoice(e), -1
	for parent >= 0 && (slot < 0 || !d.choices[parent].out.fits(e.in[slot])) {
		slot = d.IntN(len(e.in))
	}
	like := d.like
	for i, k := range e.in {
		if c.from[i] = parent; i != slot {
			hasWindows := k == aWindowTable || k == aWindowStream
			if hasWindows && parent >= 0 {
				d.like = d.windowsOf(parent)
			} else if hasWindows && i > 0 {
				d.like = d.windowsOf(c.from[0])
			}
			c.from[i] = d.find(k, depth)
		}
	}
	d.like, c.id = like, nodeID(len(d.choices))
	d.choices = append(d.choices, c)
	return len(d.choices) - 1
}

func (d *drawing) shapeOf(e *entry) shape {
	switch e.out {
	case aSessions, aSessionCogroup:
		return session
	case aSliced:
		return hopping
	}
	return oneOf(d.Rand, tumbling, tumbling, tumbling, tumbling, tumbling, hopping, hopping, sliding, sliding, calendar)
}

func (d *drawing) windowsOf(i int) *choice {
	for d.choices[i].is&makesWindow == 0 {
		i = d.choices[i].from[0]
	}
	c := d.choices[i]
	return &c
}

// find returns a node of a kind: often one that is there, so that paths part and meet again.
func (d *drawing) find(k kind, depth int) int {
	var found []int
	for i, c := range d.choices {
		if c.out.fits(k) {
			found = append(found, i)
		}
	}
	if len(found) > 0 && (d.IntN(2) == 0 || len(d.choices) > mostNodes) {
		return oneOf(d.Rand, found...)
	}
	if k == aTable && len(d.choices) > 0 && d.IntN(4) == 0 { // a stream meets its own table
		return d.chain(d.find(aStream, 0), oneOf(d.Rand, []string{"Stream.ToTable"},
			[]string{"Stream.GroupByKey", "Grouped.Count"}, []string{"Stream.GroupByKey", "Grouped.Reduce"})...)
	}
	return d.grow(k, depth-d.IntN(2))
}

// grow adds a node of a kind. Without depth, it takes a shortest way from a source.
func (d *drawing) grow(k kind, depth int) int {
	distance := distances()
	return d.add(d.entry(func(e *entry) bool {
		return e.out == k && (depth > 0 || !slices.ContainsFunc(e.in, func(in kind) bool {
			return distance[in] >= distance[k]
		}))
	}), -1, depth-1)
}

// entry draws an entry. Those that move records or hold them come more often.
func (d *drawing) entry(fits func(*entry) bool) *entry {
	var found []*entry
	for i := range firstEntries {
		if e := &entries[i]; fits(e) {
			found = append(found, e)
			if e.is&(holds|delays|viaTopic) != 0 || e.name == "Stream.Merge" || e.name == "Builder.Stream" {
				found = append(found, e, e)
			}
		}
	}
	return oneOf(d.Rand, found...)
}

func (d *drawing) behind(parent int) int {
	k := d.choices[parent].out
	return d.add(d.entry(func(e *entry) bool { return slices.ContainsFunc(e.in, k.fits) }), parent, 2)
}

// finish adds nodes until the results can be written.
func (d *drawing) finish(i int) int {
	for !d.choices[i].out.isWritable() {
		i = d.behind(i)
	}
	return i
}

// addAny adds an operator, mostly behind the last one.
func (d *drawing) addAny() {
	d.finish(d.behind(oneOf(d.Rand, len(d.choices)-1, len(d.choices)-1, d.IntN(len(d.choices)))))
}

// addOneOf adds one of some operators, and one that gets its results.
func (d *drawing) addOneOf(some []entry) {
	e := entryNamed(oneOf(d.Rand, some...).name)
	d.finish(d.behind(d.add(e, -1, 2)))
}

func (d *drawing) chain(i int, names ...string) int {
	for _, name := range names {
		i = d.add(entryNamed(name), i, 0)
	}
	return i
}

// lastStream returns the results of the last node as a stream.
func (d *drawing) lastStream() int {
	i := len(d.choices) - 1
	if d.choices[i].out == aWindowTable {
		i = d.chain(i, oneOf(d.Rand, "WindowTable.Final", "WindowTable.Final", "WindowTable.Stream"))
	}
	switch d.choices[i].out {
	case aWindowStream:
		return d.chain(i, oneOf(d.Rand, "WindowStream.Map", "WindowStream.ByKey"))
	case aTable, aVersioned:
		return d.chain(i, oneOf(d.Rand, "Table.Stream", "Table.Changes"))
	}
	return i
}

// addWindow adds final results with the least grace, which show whether a record was late.
func (d *drawing) addWindow(i int) {
	d.chain(i, oneOf(d.Rand, "Stream.GroupBy", "Stream.GroupByKey"), "Grouped.Windowed", "Windowed.Reduce",
		"WindowTable.Final")
}

// addMeeting lets two sources meet in one task, where only the ends of their partitions tell which
// one is behind.
func (d *drawing) addMeeting() {
	d.joinSources("Builder.Stream", "Stream.Join", "Stream.LeftJoin", "Stream.OuterJoin", "Stream.Merge")
}

// addWaitingJoin lets records wait for rows that come straight from a source. Behind other
// operators, the model often cannot say whether a row was in time.
func (d *drawing) addWaitingJoin() {
	d.joinSources("Builder.Table", "Stream.JoinTableWithin", "Stream.LeftJoinTableWithin")
}

// joinSources adds a stream, another source, and one of some operators behind both.
func (d *drawing) joinSources(other string, names ...string) {
	left, right := d.chain(-1, "Builder.Stream"), d.chain(-1, other)
	c := d.newChoice(entryNamed(oneOf(d.Rand, names...)))
	c.id, c.from = nodeID(len(d.choices)), []int{left, right}
	d.choices = append(d.choices, c)
}

// addTableRanking ranks rows without a TTL. Only their lists show whether a row that falls gives
// its place to the right one.
func (d *drawing) addTableRanking() {
	first := len(d.choices)
	d.chain(-1, "Builder.Table", "Table.GroupBy", "TableTop", "Ranking.Lists")
	for i := range d.choices[first:] {
		d.choices[first+i].expires = false
	}
}

func (d *drawing) addReckless(name string) {
	d.choices[d.chain(d.lastStream(), name)].isReckless = true
}
