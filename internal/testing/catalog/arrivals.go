//go:build scenarios

package catalog

import (
	"maps"
	"math/rand/v2"
	"slices"
	"time"
)

// This file draws live cases whose records each have a moment of arrival. A burst is what reaches
// Kafka at one moment. All these cases have NewStrict, and a look-up.

// Hazards are what real producers do to their records. Leaving one out changes no other draw.
type Hazards struct {
	Delays       bool // they linger, retry and lag
	WrongDates   bool // some events have a time that is ahead of their Kafka timestamp
	TimedDeletes bool // tables with TimedBy have deletes, also after a backdated row
}

const (
	// arrivalSteps is for how many steps of the grid the producers send.
	arrivalSteps = 22
	// arrivalMargin is by how many ms the longest delay stays below MaxIdle.
	arrivalMargin = 100
	// A backdated row was written at copiedAt, before all events, and is valid since backdatedTo.
	copiedAt, backdatedTo = liveEpoch - 60_000, liveEpoch - 20*day
)

// Arrives reports whether the simulator runs DrawArriving for a seed, and not Draw.
func Arrives(seed uint64) bool { return isStrictSeed(seed) && hash("arrives", seed)%5 < 2 }

// HasArrivals reports whether the case is one of DrawArriving.
func (c *Case) HasArrivals() bool { return c.hasArrivals }

// DrawArriving returns a case with the pair of neighbours that Draw has for the seed. MaxIdle
// covers all delays.
func DrawArriving(seed uint64, hazards Hazards) *Case {
	d := steered(rand.New(rand.NewPCG(seed, 1)), seed)
	d.Rand = rand.New(rand.NewPCG(seed, 1<<36))
	maxIdle := oneOf(d.Rand, time.Second, 2*time.Second, 2*time.Second, 3*time.Second)
	if d.IntN(4) > 0 {
		d.maxDelay = maxIdle
	}
	d.becomeStrict()
	d.extend(d.addLiveLookUp)
	if d.IntN(3) == 0 {
		d.extend(d.addMergedReader)
	}
	// A date that is ahead by less than MaxAhead would use up the delay of a sorted input.
	hasWrongDates := hazards.WrongDates && d.maxDelay == 0
	d.give(variant{isTimed: d.IntN(5) > 0, isArriving: true, hasWrongDates: hasWrongDates})
	d.addDisorder()

	c := &Case{IsStrict: true, isLive: true, hasArrivals: true, partitions: d.partitions}
	c.MaxIdle, c.MaxDelay = maxIdle, d.maxDelay
	w := arrivalWriter{writer: writer{Case: c, Rand: d.Rand}, Hazards: hazards, bursts: map[int64]*Burst{}}
	w.longest = c.MaxIdle.Milliseconds() - arrivalMargin
	c.link(d.choices)
	w.writeAll()
	c.derive()
	return c
}

// addLiveLookUp joins a new stream with a new table, in their task or downstream of a topic.
func (d *drawing) addLiveLookUp() {
	way := oneOf(d.Rand, nil, nil, []string{"Stream.Repartition"}, []string{"Stream.SelectKey", "Stream.Repartition"})
	table := d.addLookUp(d.chain(d.chain(-1, "Builder.Stream"), way...))
	d.choices[table].expires = d.choices[table].expires && d.IntN(2) == 0
}

// addMergedReader merges two topics before an operator that depends on the order of their records.
func (d *drawing) addMergedReader() {
	d.joinSources("Builder.Stream", "Stream.Merge")
	d.chain(len(d.choices)-1, oneOf(d.Rand, "Stream.ProcessValues", "Stream.Sequence"))
}

// A producer is the way in which the records of a topic reach Kafka. Its times are in ms.
type producer struct {
	lag     int64 // of all records
	linger  int64 // it sends once in so long
	retries bool  // a partition now and then stands still
}

// arrivalWriter draws the input of DrawArriving.
type arrivalWriter struct {
	writer
	Hazards
	longest int64            // delay, in ms
	bursts  map[int64]*Burst // by moment
}

func (w *arrivalWriter) writeAll() {
	w.burstAt(liveEpoch)
	for _, n := range w.nodes {
		if !n.isSource() {
			continue
		}
		by, density := w.drawProducer(n), w.density()
		if n.out != aStream && w.IntN(3) > 0 { // so its partitions are often empty for longer than MaxIdle
			density = min(density, 0.25)
		}
		for p := range n.width {
			w.writePartition(n, p, by, density)
		}
	}
	w.finish()
}

// density returns the part of the steps that can have a record in each partition.
func (w *arrivalWriter) density() float64 {
	most, partitions := mostRecords/2, 0
	if w.JoinsPairs() {
		most = mostPaired
	}
	w.eachPartition(func(*node, int) { partitions++ })
	return min(1, float64(most)/float64(partitions*arrivalSteps))
}

// finish gives the case its bursts.
func (w *arrivalWriter) finish() {
	before := int64(liveEpoch)
	for _, moment := range slices.Sorted(maps.Keys(w.bursts)) {
		w.Bursts = append(w.Bursts, Burst{Pause: ms(moment - before), Records: w.bursts[moment].Records})
		before = moment
	}
	w.repeatOvertakenNewest()
	w.end = before + grid + 2*w.slack
}

func (w *arrivalWriter) burstAt(moment int64) *Burst {
	if w.bursts[moment] == nil {
		w.bursts[moment] = new(Burst)
	}
	return w.bursts[moment]
}

func (w *arrivalWriter) drawProducer(n *node) producer {
	delay := grid * (1 + w.Int64N(w.longest/grid))
	isCommon := w.IntN(2) == 0 // rows come from a connector, and events at once
	switch {
	case isCommon && n.out == aStream:
		return producer{}
	case isCommon:
		return producer{lag: w.longest / grid * grid}
	}
	return oneOf(w.Rand, producer{lag: delay}, producer{linger: delay}, producer{retries: true},
		producer{lag: grid, retries: true})
}

// writePartition draws the records of a partition. density is the part of the steps that have one.
func (w *arrivalWriter) writePartition(n *node, p int, by producer, density float64) {
	if n.hasDisorder() {
		w.writeDisorder(n, p, w.drawTimes(density))
		return
	}
	mayDelete := n.uses("TimedBy") && n.isOnlyLookedUp()
	times, arrival, hotKey := w.drawTimes(density), int64(liveEpoch), n.hotKey(p)
	isBackdated := mayDelete && w.IntN(2) == 0
	if isBackdated { // events find the row for a while, and then comes its delete
		w.put(w.burstAt(liveEpoch), n, p, hotKey, backdatedTo)
		times = times[len(times)/3:]
	}
	for i, at := range times {
		arrival = max(arrival, w.arrivalOf(at, by))
		b, key, dice := w.burstAt(arrival), w.keyIn(n, p), w.IntN(8)
		if w.IntN(2) == 0 {
			key = hotKey
		}
		if isBackdated && i == 0 {
			key, dice = hotKey, 0
		}
		w.put(b, n, p, key, at)
		switch {
		case dice < 2 && mayDelete && i < len(times)-1 && w.TimedDeletes: // see endsWithTimedDelete
			b.Records[len(b.Records)-1].Value = nil
		case dice == 2 && w.MaxDelay == 0: // it stays out of order, and is within MaxIdle of its time
			w.put(b, n, p, w.keyIn(n, p), max(at-n.lagIn, arrival-w.longest))
		}
	}
}

// hotKey returns the key of half of a partition's records, so that events often meet a new row.
func (n *node) hotKey(p int) string {
	return keys[slices.IndexFunc(n.keys(), func(key string) bool { return n.inputOf(key) == p })]
}

// drawTimes returns rising event times.
func (w *arrivalWriter) drawTimes(density float64) (all []int64) {
	for step := range int64(arrivalSteps) {
		early := oneOf[int64](w.Rand, 0, 0, 1, 200, 400)
		if w.Float64() < density {
			all = append(all, liveEpoch+step*grid-early)
		}
	}
	return all
}

// endsWithTimedDelete reports whether a partition ends with a delete under TimedBy. No other
// partition takes its time, so it would make results due only in the reference.
func (c *Case) endsWithTimedDelete() bool {
	var ending sources
	c.eachRecord(func(n *node, _ int, r Record) {
		bit := sources(1) << (n.first + int(r.Partition))
		if ending &^= bit; r.Value == nil && n.uses("TimedBy") {
			ending |= bit
		}
	})
	return ending != 0
}

// meetsClock reports whether an operator that is connected with the node, in whichever direction,
// goes by event time. A wrong date still moves such a clock: see
// internal/engine/order/lookahead.go.
func (n *node) meetsClock() bool {
	// Options are chosen in the order of the nodes, so later ones do not have their traits yet.
	return slices.ContainsFunc(n.connected(), func(m *node) bool {
		hasTTL := m.expires && m.has(bounded)
		return m.has(hasClock) || hasTTL || m.out == aVersioned || m.name == "Stream.LeftJoinGlobal"
	})
}

// connected returns the node, and all that are connected with it in whichever direction.
func (n *node) connected() []*node {
	all := []*node{n}
	for i := 0; i < len(all); i++ {
		for _, next := range slices.Concat(all[i].parents, all[i].children) {
			if !slices.Contains(all, next) {
				all = append(all, next)
			}
		}
	}
	return all
}

// feedsJoinedTable reports whether the records of a node become rows that a join may look up. A
// date ahead then counts as announced early, and holds its partition back: see
// internal/engine/order/lookahead.go.
func (n *node) feedsJoinedTable() bool {
	return slices.ContainsFunc(n.children, func(m *node) bool {
		return n.out != aStream && len(m.parents) > 1 || m.feedsJoinedTable()
	})
}

// arrivalOf returns the moment at which a record of a time reaches Kafka. It is on the grid, so
// that a case has few bursts.
func (w *arrivalWriter) arrivalOf(at int64, by producer) int64 {
	roundUp := func(t, unit int64) int64 { return (t + unit - 1) / unit * unit }
	arrival := roundUp(at+by.lag, max(by.linger, grid))
	if by.retries && w.IntN(4) == 0 {
		arrival += grid * (1 + w.Int64N(w.longest/grid))
	}
	if !w.Delays {
		return roundUp(at, grid)
	}
	return min(arrival, (at+w.longest)/grid*grid)
}

// moments returns when each burst of a live case is written.
func (c *Case) moments() (all []int64) {
	at := int64(liveEpoch)
	for _, b := range c.Bursts {
		at += b.Pause.Milliseconds()
		all = append(all, at)
	}
	return all
}

// outrunsMaxIdle reports whether a record that comes after the first start takes longer than
// MaxIdle to reach Kafka. Otherwise the results of a case with arrivals are those of one log.
func (c *Case) outrunsMaxIdle(backlog int) (does bool) {
	if !c.hasArrivals {
		return false
	}
	moments := c.moments()
	c.eachRecord(func(_ *node, burst int, r Record) {
		does = does || burst > backlog && ms(moments[burst]-r.Time) > c.MaxIdle
	})
	return does
}

// isUnawaited reports whether a producer may have been slower than the application has waited for.
func (c *Case) isUnawaited(o Observed) bool {
	hasOvertaken := c.IsWatched() && len(c.lagsInPartitions()) > 0 // which shows in a backlog too
	return c.outrunsMaxIdle(o.Backlog) || c.hasArrivals && o.WasUnordered || hasOvertaken
}

// ComparesLookUp reports whether Check compares a look-up with the reference. It runs nothing.
func (c *Case) ComparesLookUp(o Observed) bool {
	j := c.newJudge(o)
	ref, err := c.exceptions(o.Backlog)
	if err != nil || !j.promisesOneLog() {
		return false
	}
	return slices.ContainsFunc(c.nodes, func(n *node) bool { return n.has(looksUp) && j.likeness(n, ref) != unlike })
}
