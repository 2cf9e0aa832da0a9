//go:build scenarios

package catalog

import (
	"cmp"
	"math/bits"
	"math/rand/v2"
	"slices"
	"time"
)

const (
	// epoch is 40 s before Thursday, 1 February 1990 in Berlin, where a window of each calendar ends.
	// Months of input stay before the year 2000, in which the clock of testing/synctest begins.
	epoch = 633_826_760_000
	// grid is the unit of times and spans, so that records often lie on the bounds of windows.
	grid = 500
	// mostRecords keeps a history short. The last burst may have more.
	mostRecords = 240
	// mostPaired replaces it where a join of streams feeds another, since each multiplies the records.
	mostPaired = 48
)

// An ending says what makes the last results due.
type ending int

const (
	oneGoesOn ending = iota
	allGoOn
	closeIdle
	nothing // so entries with a TTL are still there
)

// writer draws input.
type writer struct {
	*Case
	*rand.Rand
	newest  [64]int64 // by source partition
	written []Record
	sendOld bool  // some records have more lag than the graces allow
	lagsFar bool  // those are not the first of their bursts
	floor   int64 // each partition of a burst begins after this time
}

func oneOf[T any](r *rand.Rand, from ...T) T { return from[r.IntN(len(from))] }

// write draws the bursts. A partition may get no records, a few, or a long history.
func (w *writer) write(e ending) {
	bursts, sizes := 1+w.IntN(7), []int{0, 1, 3, 10, 25}
	pauses := []int64{0, 100, 1000, 3000, 12_000, oneOf[int64](w.Rand, 25_000, 25_000, 70_000)}
	if w.IntN(4) == 0 { // as live records come
		bursts, sizes, pauses = 10+w.IntN(20), []int{0, 1, 1, 2, 3}, []int64{50, 200, 500, 1000, 1000, 2000}
	}
	most := mostRecords
	if w.JoinsPairs() {
		most = mostPaired
	} else if w.nodes[0].isWide && len(w.nodes) <= mostNodes/3 {
		most, sizes = 4*mostRecords, append(sizes, 100)
	}
	// With NewStrict, a record that begins a burst with an old time is outside the guarantee. One that
	// follows a new time is only late.
	w.lagsFar = w.sendOld && w.IsStrict && w.IntN(3) > 0
	for i := 0; i < bursts && len(w.written) < most; i++ {
		b, before := Burst{Pause: ms(oneOf(w.Rand, pauses...))}, w.newest
		if w.IsStrict {
			w.floor = newestOf(^sources(0), &before)
		}
		w.eachPartition(func(n *node, p int) {
			at := max(epoch, w.newest[n.first+p], newestOf(n.meet[p], &before))
			switch x := w.IntN(24); {
			case x == 0 || x < 4 && n.out != aStream && bursts < 10: // as rows of today beside old events
				at += 200 * grid
			case x > 17 && w.sendOld && !w.lagsFar && n.out != aVersioned:
				at = max(epoch, at-w.Int64N(60)*grid)
			}
			w.append(&b, n, p, at, min(oneOf(w.Rand, sizes...), max(1, most-len(w.written))))
		})
		w.Bursts = append(w.Bursts, b)
	}
	w.Bursts[0].Pause = 0
	w.end = newestOf(^sources(0), &w.newest)/grid*grid + 2*w.slack + 120*grid
	w.end = max(w.end, epoch+2*w.slack+120*grid)
	if e == oneGoesOn || e == allGoOn {
		w.goOn(e)
	}
	w.repeatOvertakenNewest()
}

func (w *writer) goOn(e ending) {
	b := Burst{Pause: oneOf(w.Rand, 0, time.Second, 12*time.Second)}
	var chosen *node
	for chosen == nil || !chosen.isSource() || chosen.out == aGlobal {
		chosen = oneOf(w.Rand, w.nodes...)
	}
	partition := w.IntN(chosen.width)
	if w.MaxDelay > 0 {
		w.floor = w.end
	}
	w.eachPartition(func(n *node, p int) {
		if e == allGoOn || n == chosen && p == partition {
			w.append(&b, n, p, w.end+n.lagIn+grid, 1+w.IntN(3))
		}
	})
	w.Bursts = append(w.Bursts, b)
}

func (c *Case) eachPartition(f func(n *node, p int)) {
	for _, n := range c.nodes {
		for p := 0; n.isSource() && p < n.width; p++ {
			f(n, p)
		}
	}
}

func newestOf(set sources, newest *[64]int64) (t int64) {
	for ; set != 0; set &= set - 1 {
		t = max(t, newest[bits.TrailingZeros64(uint64(set))])
	}
	return t
}

// append adds records from a time on. The first moves the partition's time, which so never stalls.
func (w *writer) append(b *Burst, n *node, p int, at int64, count int) {
	gap, newest := 1+w.Int64N(8), &w.newest[n.first+p]
	isOld := at < max(*newest, w.floor)
	for i := range count {
		at = max(at, (at/grid+w.Int64N(gap+1))*grid-oneOf[int64](w.Rand, 0, 0, 0, 1))
		t := at - oneOf(w.Rand, 0, 0, n.lagIn, n.lagIn/2)
		if i == 0 && !isOld {
			t = max(t, *newest+1, w.floor+1)
			at = max(at, t)
		}
		if i > 0 && w.lagsFar && n.out != aVersioned && w.IntN(4) == 0 {
			t -= w.Int64N(30) * grid
		}
		key := w.keyIn(n, p)
		if near := w.onBounds(n, p, at); len(near) > 0 && w.IntN(3) == 0 {
			x := oneOf(w.Rand, near...)
			key, at, t = string(x.Key), x.Time, x.Time
		}
		if w.MaxDelay > 0 {
			t = w.pastDisorder(n, p, t)
		}
		if w.releasesInPauses() {
			t = max(t, w.floor+1)
		}
		w.put(b, n, p, key, t)
	}
}

// releasesInPauses reports whether an InOrder may have sent all that it held before the next burst.
func (w *writer) releasesInPauses() bool {
	return w.IsStrict && slices.ContainsFunc(w.nodes, func(n *node) bool { return n.name == "Stream.InOrder" })
}

func (w *writer) keyIn(n *node, p int) string {
	for {
		if key := oneOf(w.Rand, n.keys()...); n.inputOf(key) == p {
			return key
		}
	}
}

// put adds a record. A delete has no value from which TimedBy could take its time.
func (w *writer) put(b *Burst, n *node, p int, key string, t int64) {
	t = w.withoutTie(n, p, t)
	w.newest[n.first+p] = max(w.newest[n.first+p], t)
	r := Record{Topic: n.input(), Partition: int32(p), Key: []byte(key), Time: t}
	if n.out == aStream || n.uses("TimedBy") || !n.chance("deletes", 2) || w.IntN(5) > 0 {
		r.Value = bytesOf(valueOf(1<<w.IntN(32), uint32(len(w.written)+1)))
	}
	b.Records, w.written = append(b.Records, r), append(w.written, r)
}

// onBounds returns keys and times, soon after a time, at which the span of an operator ends for an
// earlier record. Chance alone rarely puts the same key there, and an error of 1 ms shows only so.
func (w *writer) onBounds(source *node, p int, at int64) (near []Record) {
	for _, n := range w.nodes {
		if n.ttl == 0 && (!n.has(hasClock) || n.has(closes)) {
			continue
		}
		for _, r := range w.written {
			r.Time += cmp.Or(n.ttl, n.span)
			if at <= r.Time && r.Time <= at+4*grid && source.inputOf(string(r.Key)) == p {
				near = append(near, r)
			}
		}
	}
	return near
}

// eachRecord calls f with the source of each input record, and the number of its burst.
func (c *Case) eachRecord(f func(n *node, burst int, r Record)) {
	byTopic := map[string]*node{}
	for _, n := range c.nodes {
		byTopic[n.input()] = n
	}
	for i, b := range c.Bursts {
		for _, r := range b.Records {
			f(byTopic[r.Topic], i, r)
		}
	}
}

// surveyInput finds the newest time, and the records with more lag than the graces allow.
func (c *Case) surveyInput() {
	old, hasOld := c.findOld(func(n *node, p int) sources { return n.meet[p] })
	c.old, c.newest = old, epoch
	c.eachRecord(func(_ *node, _ int, r Record) { c.newest = max(c.newest, r.Time) })
	for _, n := range c.nodes {
		n.getsOld = union(n.before)&hasOld != 0
	}
}

// findOld returns the times and partitions of the records with more lag than the graces allow. A
// partition may have been at its end before each burst, so the lag also counts from its peers. Once
// it has had an old record, its times may have stalled, and so it may be at its end within a burst.
func (c *Case) findOld(peersOf func(source *node, p int) sources) (old []int64, hasOld sources) {
	before := make([][64]int64, len(c.Bursts)+1) // by burst
	c.eachRecord(func(n *node, burst int, r Record) {
		for i, at := burst+1, n.first+int(r.Partition); i < len(before); i++ {
			before[i][at] = max(before[i][at], r.Time)
		}
	})
	var newest [64]int64
	c.eachRecord(func(n *node, burst int, r Record) {
		at := n.first + int(r.Partition)
		if hasOld&(1<<at) != 0 {
			burst++
		}
		reached := newest[at]
		if !c.isLive { // else no partition is ever idle
			reached = max(reached, newestOf(peersOf(n, int(r.Partition)), &before[burst]))
		}
		if r.Time+n.lagIn < reached {
			old, hasOld = append(old, r.Time), hasOld|1<<at
		}
		newest[at] = max(newest[at], r.Time)
	})
	return old, hasOld
}

func (c *Case) goingOn() (set sources) {
	c.eachRecord(func(n *node, _ int, r Record) {
		if r.Time >= c.end {
			set |= 1 << (n.first + int(r.Partition))
		}
	})
	return set
}
