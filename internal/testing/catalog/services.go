//go:build scenarios

package catalog

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"
)

// This file draws cases that are shaped like a service which needs a repair: events pass a
// processor, look up a table that seldom changes, and are aggregated.

const (
	// serviceSteps is how often the producers of a live service send.
	serviceSteps = 36
	// shortWait is the longest MaxIdle of all other cases.
	shortWait = 3 * time.Second
	// trafficKey begins the keys of Traffic.
	trafficKey = "traffic"
	// trafficMarks are those of a record of Traffic. Its TimedBy gives liveEpoch plus its sum.
	trafficMarks = wrongDate - 1
)

// DrawService returns a case whose last aggregate mostly has a processor upstream. Two of three
// are live, with NewStrict and a MaxIdle of 5 to 30 s.
func DrawService(seed uint64) *Case {
	r := rand.New(rand.NewPCG(seed, 1<<38))
	d := &drawing{Rand: r, partitions: 1 + r.IntN(usualPartitions)}
	if r.IntN(3) == 0 {
		return d.pastService()
	}
	return d.liveService()
}

// pastService has the input of DrawRepairable, whose times are long past.
func (d *drawing) pastService() *Case {
	hasTable := d.IntN(3) == 0
	d.isStrict = hasTable || d.IntN(2) == 0
	d.extend(func() { d.addService(true, hasTable, oneOf(d.Rand, "Stream.GroupBy", "Stream.GroupByKey")) })
	d.vary(false)
	d.sortPast()
	c := &Case{IsStrict: d.isStrict, MaxDelay: d.maxDelay, isService: true, partitions: d.partitions}
	c.link(d.choices)
	w := writer{Case: c, Rand: d.Rand}
	w.write(oneOf(d.Rand, oneGoesOn, allGoOn, allGoOn, nothing))
	c.derive()
	return c
}

// liveService changes no key, so Traffic reaches no row of the case.
func (d *drawing) liveService() *Case {
	c := &Case{IsStrict: true, isLive: true, hasArrivals: true, isService: true, partitions: d.partitions}
	c.MaxIdle = oneOf(d.Rand, 5*time.Second, 10*time.Second, 30*time.Second)
	d.isStrict, c.isWatched = true, d.IntN(3) == 0
	if c.isWatched {
		c.MaxDelay, d.maxDelay = c.MaxIdle, c.MaxIdle
	}
	hasProcessor := d.IntN(3) > 0
	hasTable := !hasProcessor || d.IntN(4) > 0
	v := variant{isTimed: d.IntN(2) == 0, isArriving: true, isWatched: c.IsWatched()}
	d.extend(func() {
		d.addService(hasProcessor, hasTable, "Stream.GroupByKey")
		for i := range d.choices {
			d.choices[i].variant = v
		}
	})
	d.tryEach(func(c *choice) { c.isVaried = true })
	d.addDisorder()
	c.link(d.choices)
	w := arrivalWriter{writer: writer{Case: c, Rand: d.Rand}, Hazards: Hazards{Delays: true}, bursts: map[int64]*Burst{}}
	w.longest = c.MaxIdle.Milliseconds() - arrivalMargin
	w.writeService()
	c.derive()
	return c
}

// addService adds a stream with an aggregate. The look-up is upstream or downstream of the
// processor.
func (d *drawing) addService(hasProcessor, hasTable bool, grouping string) {
	events := d.chain(-1, "Builder.Stream")
	looksUpFirst := d.IntN(2) == 0
	if hasTable && looksUpFirst {
		events = d.addQuietLookUp(events)
	}
	if hasProcessor {
		events = d.chain(events, oneOf(d.Rand, "Stream.Process", "Stream.ProcessValues", "Stream.ProcessValues"))
	}
	if hasTable && !looksUpFirst {
		events = d.addQuietLookUp(events)
	}
	d.chain(events, oneOf(d.Rand,
		[]string{grouping, "Grouped.Count"},
		[]string{grouping, "Grouped.Aggregate"},
		[]string{grouping, "Grouped.Windowed", "Windowed.Count"},
		[]string{grouping, "Grouped.Windowed", "Windowed.Reduce", "WindowTable.Final"})...)
}

// addQuietLookUp returns a join with a new table. Mostly the events wait for it in a topic.
func (d *drawing) addQuietLookUp(events int) int {
	if d.IntN(4) > 0 {
		events = d.chain(events, "Stream.Repartition")
	}
	table := d.addLookUp(events)
	d.choices[table].expires = false
	return len(d.choices) - 1
}

// writeService draws steady events. A table has a row for most keys at first, and few changes.
func (w *arrivalWriter) writeService() {
	first, step := w.burstAt(liveEpoch), w.TrafficStep().Milliseconds()
	for _, n := range w.nodes {
		if !n.isSource() {
			continue
		}
		by, density := w.drawProducer(n), 0.9
		if n.out != aStream {
			density = oneOf(w.Rand, 0, 0, 0.05)
			for _, key := range n.keys()[1:] {
				w.put(first, n, n.inputOf(key), key, liveEpoch-grid)
			}
		}
		for p := range n.width {
			var times []int64
			for i := range int64(serviceSteps) {
				if w.Float64() < density {
					times = append(times, liveEpoch+i*step+oneOf[int64](w.Rand, 0, 0, 1, grid))
				}
			}
			w.writeTimes(n, p, times, by, slowness{})
		}
	}
	w.finish()
}

// IsService reports whether the case is one of DrawService.
func (c *Case) IsService() bool { return c.isService }

// WaitsLong reports whether the case is a live one of DrawService.
func (c *Case) WaitsLong() bool { return c.MaxIdle > shortWait }

// TrafficStep is the time between two events of a partition if WaitsLong. So some always wait.
func (c *Case) TrafficStep() time.Duration { return min(c.MaxIdle*2/5, 5*time.Second) }

// Traffic returns an event for each partition of the streams of a case that WaitsLong. Check does
// not know them, so they must come after the verdict. Their keys are their own.
func (c *Case) Traffic(now time.Time) (all []Record) {
	value := bytesOf(valueOf(trafficMarks, uint32(now.UnixMilli()-liveEpoch)))
	c.eachPartition(func(n *node, p int) {
		if n.out != aStream {
			return
		}
		key := trafficKey
		for i := 0; n.inputOf(key) != p; i++ {
			key = fmt.Sprint(trafficKey, i)
		}
		all = append(all, Record{n.input(), int32(p), []byte(key), value, now.UnixMilli()})
	})
	return all
}

// IsOfTraffic reports whether the key of a row or a result is one of Traffic.
func IsOfTraffic(key string) bool { return strings.Contains(key, trafficKey) }

// LastDue returns how long Traffic must last to make all results of the case due. It leaves the
// windows of a calendar open.
func (c *Case) LastDue() time.Duration { return min(ms(c.slack), 3*time.Minute) }

func (n *node) isProcessor() bool { return strings.Contains(n.name, "Process") }

func (n *node) hasTimers() bool {
	return slices.ContainsFunc([]string{"timers", "time-outs", "Every"}, n.uses)
}
