//go:build scenarios

package catalog

import (
	"math/rand/v2"
	"slices"
	"time"

	"github.com/kolkstreams/kolk/internal/engine/graph"
)

// This file draws cases of topology.NewStrict. Their records have moments of arrival, as in
// arrivals.go. All producers keep to the declared delay, except for at most one bad input.
// alerts.go has the verdict.

// BadInput is a way in which the producer of a topic breaks what NewStrict assumes.
type BadInput string

// The kinds of bad input.
const (
	SlowProducer BadInput = "slow producer" // records take longer than MaxDelay to reach Kafka
	WrongClock   BadInput = "wrong clock"   // extra records are dated more than MaxAhead ahead
)

const (
	// strictMaxAhead is the MaxAhead of NewStrict, in ms. Its grace period is that plus the delay.
	strictMaxAhead = 60_000
	// In some cases the producers send again after so many ms, which is past the default grace period.
	resumesAfter = 85_000
)

// IsWatched reports whether the alerts of the case are judged. MaxIdle and MaxAhead must then
// follow from NewStrict: leave them out of the settings.
func (c *Case) IsWatched() bool { return c.isWatched }

// DrawStrict returns a case whose topology is built with NewStrict.
func DrawStrict(seed uint64) *Case {
	r := rand.New(rand.NewPCG(seed, 1<<37))
	delay := oneOf(r, time.Second, 2*time.Second, 2*time.Second, 3*time.Second)
	bad := oneOf(r, "", SlowProducer, SlowProducer, WrongClock)
	d := strictDrawing(r, seed, delay, bad)
	for !d.try(func() {}) { // Build refuses some shapes only with TimedBy
		d = strictDrawing(r, r.Uint64(), delay, bad)
	}
	return d.strictCase(false)
}

// strictCase gives the topology its options and its input. If resumes is set, the producers send
// again after all grace periods are over; else chance decides that.
func (d *drawing) strictCase(resumes bool) *Case {
	r, delay := d.Rand, d.maxDelay
	d.tryEach(func(c *choice) { c.isVaried = true })
	hasDefaultGrace := r.IntN(3) == 0
	if hasDefaultGrace {
		d.tryEach(func(c *choice) { c.defaultGrace = delay.Milliseconds() + strictMaxAhead })
	}
	d.addDisorder()

	c := &Case{MaxDelay: delay, MaxIdle: delay, IsStrict: true, isWatched: true, isLive: true, hasArrivals: true}
	c.partitions = d.partitions
	c.link(d.choices)
	if slices.ContainsFunc(c.nodes, (*node).missesSlowRecords) || c.keepsWrongDates() {
		for i := range d.choices {
			d.choices[i].badInput = ""
		}
		c.link(d.choices)
	}
	w := arrivalWriter{writer: writer{Case: c, Rand: r}, Hazards: Hazards{Delays: true}, bursts: map[int64]*Burst{}}
	w.longest = delay.Milliseconds() - arrivalMargin
	w.writeStrict(resumes || hasDefaultGrace || r.IntN(4) == 0)
	w.addTombstones()
	c.derive()
	return c
}

// missesSlowRecords reports whether a slow producer would change the results of a node without an
// alert, although NewStrict lists no such limit. Order decides where MaxLength cuts a session, and
// which record is the last to raise a distinct count and so gives it its time.
func (n *node) missesSlowRecords() bool {
	goesByOrder := n.uses("MaxLength") || n.name == "Windowed.CountDistinct"
	return goesByOrder && n.follows((*node).isSlow)
}

// keepsWrongDates reports whether no operator uses the times of a wrong clock. Its extra records
// would be processed, and the models do not know them.
func (c *Case) keepsWrongDates() bool {
	i := slices.IndexFunc(c.nodes, func(n *node) bool { return n.badInput == WrongClock })
	if i < 0 {
		return false
	}
	top, err := c.Build(Hooks{})
	return err == nil && slices.ContainsFunc(graph.GraphOf(top).Inputs(), func(in *graph.Input) bool {
		return in.Name == c.nodes[i].declaredTopic() && in.IgnoresTime
	})
}

func (n *node) isSlow() bool { return n.badInput == SlowProducer }

// strictDrawing returns a topology with an operator that a late record can miss. In half of them,
// that is beside the pair of neighbours that Draw has for the seed.
func strictDrawing(r *rand.Rand, seed uint64, delay time.Duration, bad BadInput) *drawing {
	d := steered(r, seed)
	d.isStrict, d.maxDelay = true, delay
	if r.IntN(2) == 0 || !d.try(func() {}) {
		d.choices = nil
	}
	d.extend(oneOf(r, d.addLiveLookUp, d.addLiveLookUp, d.addLookUpAsOf, d.addWaitingJoin, d.addMeeting, d.addMeeting,
		d.addSessions, func() { d.addAggregate(false) }))
	if r.IntN(3) == 0 {
		d.extend(func() { d.addWindow(d.lastStream()) })
	}
	if r.IntN(3) == 0 {
		d.extend(d.addAny)
	}
	d.makeStrict(bad)
	return d
}

// makeStrict gives the nodes the variant of a strict case, and one source the bad input.
func (d *drawing) makeStrict(bad BadInput) {
	// Without TimedBy, the Kafka timestamp is as wrong as the date.
	v := variant{isTimed: d.IntN(5) > 0 || bad == WrongClock, isArriving: true, isWatched: true}
	var sources []int
	for i, c := range d.choices {
		d.choices[i].variant = v
		if len(c.in) == 0 && c.out != aGlobal {
			sources = append(sources, i)
		}
	}
	d.choices[oneOf(d.Rand, sources...)].badInput = bad
}

func (d *drawing) addLookUpAsOf() {
	d.joinSources("Builder.VersionedTable", "Stream.JoinAsOf", "Stream.LeftJoinAsOf")
}

func (d *drawing) addSessions() {
	grouping := oneOf(d.Rand, "Stream.GroupBy", "Stream.GroupByKey")
	d.chain(-1, "Builder.Stream", grouping, "Grouped.Sessions", "Sessions.Reduce", "WindowTable.Final")
}

// writeStrict draws the input of DrawStrict.
func (w *arrivalWriter) writeStrict(resumes bool) {
	w.burstAt(liveEpoch)
	for _, n := range w.nodes {
		if !n.isSource() {
			continue
		}
		by, density, slow := w.drawProducer(n), w.density(), w.drawSlowness(n)
		if n.out != aStream && w.IntN(3) > 0 { // so its partitions are often empty for longer than MaxIdle
			density = min(density, 0.25)
		}
		for p := range n.width {
			times := w.drawTimes(density)
			if resumes && w.IntN(3) > 0 {
				times = append(times, liveEpoch+resumesAfter+w.Int64N(4)*grid)
			}
			w.writeTimes(n, p, times, by, slow)
		}
	}
	w.finish()
}

// slowness says which records of a topic take longer than the declared delay. The zero value has
// none. Its times are in ms.
type slowness struct {
	delay     int64
	stallsAt  int64 // if it is not 0, the producer sends nothing from then on until delay has passed
	isOfOne   bool  // only one key of each partition is slow, as with a device that uploads late
	isOfThird bool  // only a third of the records are slow
}

func (w *arrivalWriter) drawSlowness(n *node) slowness {
	if n.badInput != SlowProducer {
		return slowness{}
	}
	delay := w.MaxDelay.Milliseconds() + oneOf[int64](w.Rand, 1000, 1000, 3000, 8000, 20_000, 90_000)
	all := []slowness{{delay: delay}, {delay: delay, stallsAt: liveEpoch + w.Int64N(arrivalSteps*2/3)*grid}}
	// The rows of a key stay in order. The model of a versioned table needs that of all its rows.
	if n.out != aVersioned {
		all = append(all, slowness{delay: delay, isOfOne: true})
	}
	if n.out == aStream {
		all = append(all, slowness{delay: delay, isOfThird: true})
	}
	return oneOf(w.Rand, all...)
}

// writeTimes draws the records of a partition. Without disorder, only slow ones are overtaken.
func (w *arrivalWriter) writeTimes(n *node, p int, times []int64, by producer, slow slowness) {
	if n.hasDisorder() {
		w.writeDisorder(n, p, times)
		return
	}
	arrival := int64(liveEpoch)
	for _, at := range times {
		key := oneOf(w.Rand, n.hotKey(p), w.keyIn(n, p))
		arrival = max(arrival, w.arrivalOf(at, by))
		moment := arrival
		switch {
		case slow.delay == 0, slow.isOfOne && key != n.hotKey(p), slow.isOfThird && w.IntN(3) > 0: // it is in time
		case slow.stallsAt == 0:
			moment = (at + slow.delay + grid - 1) / grid * grid
		case at >= slow.stallsAt:
			moment = max(arrival, slow.stallsAt+slow.delay)
		}
		w.put(w.burstAt(moment), n, p, key, at)
	}
}

// lagsInPartitions returns, for each record that follows a later one in its partition, how far it
// is behind. It leaves out the disorder that the delay covers.
func (c *Case) lagsInPartitions() (lags []time.Duration) {
	var newest [64]int64
	c.eachRecord(func(n *node, _ int, r Record) {
		at := &newest[n.first+int(r.Partition)]
		if r.Time < *at && !n.hasDisorder() {
			lags = append(lags, ms(*at-r.Time))
		}
		*at = max(*at, r.Time)
	})
	return lags
}

// farAheadBy is by how many ms the dates of a wrong clock are ahead of their Kafka timestamps.
var farAheadBy = []int64{strictMaxAhead + 1, 70_000, 180_000, day}

// withWrongDates returns a record as it is on the wire, beside up to three with a wrong date.
// When such a date comes within MaxAhead of the wall clock, a plausible record has been written
// after it: without one, kolk may accept it. isWitnessed says that a later burst has such a record.
func withWrongDates(r Record, dice uint64, isWitnessed bool) []Record {
	wrong, ahead := r, farAheadBy[hash("ahead", dice)%uint64(len(farAheadBy))]
	outlastsInput := ahead > strictMaxAhead+resumesAfter+arrivalSteps*grid
	mayComeLast := ahead == day || outlastsInput && isWitnessed
	comesFirst := !mayComeLast || hash("first", dice)%4 == 0
	if comesFirst {
		wrong.Time--
	} else {
		wrong.Time += int64(hash("later", dice) % 2)
	}
	date := wrong.Time + ahead
	wrong.Value = bytesOf(valueOf(wrongDate, uint32(date-liveEpoch)))
	all := slices.Repeat([]Record{wrong}, 1+int(hash("copies", dice)%3))
	if comesFirst {
		return append(all, r)
	}
	return append([]Record{r}, all...)
}

func hasWrongDate(r Record) bool { return marksOf(decode(r).value) == wrongDate }
