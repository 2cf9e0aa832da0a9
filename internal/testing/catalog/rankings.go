//go:build scenarios

package catalog

import (
	"cmp"
	"math"
	"slices"

	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/window"
)

type slot = topology.Slot[string]

var rankingEntries = []entry{
	{"Top", oneGrouped, aRanking, bounded, func(s site) any {
		return topology.Top(s.grouped(), s.id, s.bound(), s.slots(), score, s.state()...)
	}, rank(byScore)},
	{"Last", oneGrouped, aRanking, bounded, func(s site) any {
		return topology.Last(s.grouped(), s.id, s.bound(), s.slots(), s.state()...)
	}, rank(byRecency)},
	{"Ranking.Slots", kinds{aRanking}, aStream, rekeys, func(s site) any {
		return s.arg[ranking](0).Slots().Stream().SelectKey(func(k slot, _ int64) string { return k.Key })
	}, entrants},
	{"Ranking.Lists", kinds{aRanking}, aTable, delays, func(s site) any {
		return s.arg[ranking](0).Lists().MapValues(foldList)
	}, lists},
	{"WindowTop", kinds{aWindowed}, aWindowRanking, hasClock, func(s site) any {
		return topology.WindowTop(s.windowed(), s.id, s.slots(), score, s.state()...)
	}, rank(byScore)},
	{"WindowLast", kinds{aWindowed}, aWindowRanking, hasClock, func(s site) any {
		return topology.WindowLast(s.windowed(), s.id, s.slots(), s.state()...)
	}, rank(byRecency)},
	{"WindowRanking.Slots", kinds{aWindowRanking}, aStream, rekeys, func(s site) any {
		return s.arg[windowRanking](0).Slots().Stream().
			Map(func(k window.Key[slot], v int64) (string, int64) { return k.Key.Key, v })
	}, entrants},
	{"WindowRanking.Lists", kinds{aWindowRanking}, aWindowTable, delays, func(s site) any {
		return s.arg[windowRanking](0).Lists().MapValues(foldList)
	}, lists},
	{"WindowRanking.Final", kinds{aWindowRanking}, aWindowStream, isFinal, func(s site) any {
		return s.arg[windowRanking](0).Final().MapValues(foldList)
	}, final},
}

func (n *node) slots() int { return int(n.pick("slots", 1, 2, 3)) }

// byScore and byRecency put the better record first.
func byScore(a, b rec) int {
	return cmp.Or(cmp.Compare(score(b.value), score(a.value)), cmp.Compare(a.time, b.time), byBytes(a, b))
}

func byRecency(a, b rec) int { return cmp.Or(cmp.Compare(b.time, a.time), byBytes(a, b)) }
func byBytes(a, b rec) int   { return cmp.Compare(uint64(a.value), uint64(b.value)) }

func listOf(records []rec) int64 {
	var list []int64
	for _, r := range records {
		list = append(list, r.value)
	}
	return foldList(list)
}

// rank expects the lists as rows, and the records that enter as events. A record must enter unless
// enough better ones are alive at its time.
func rank(better func(a, b rec) int) func(*batch) {
	return func(b *batch) {
		records := b.records(0)
		groups := byName(records)
		if b.out == aWindowRanking {
			groups = b.windows.assign(records)
		}
		for _, group := range groups {
			slices.SortFunc(group, better)
			counted := b.counted(group)
			var staying []rec
			for i, r := range group {
				rivals := where(group[:i], func(x rec) bool { return b.ttl == 0 || x.time+b.ttl > r.time })
				enters := len(rivals) < b.slots() && slices.Contains(counted, r) && (b.ttl == 0 || b.hasOwnTime())
				if enters && !b.mayBeGone(r.time, b.ttl) {
					staying = append(staying, r)
				}
				// One that comes after much later ones pushes none of them out: it would soon leave a gap.
				alive := where(group, func(x rec) bool { return x.time+b.ttl > r.time })
				isOutlived := b.ttl > 0 && r.time+b.ttl <= latest(group) && len(alive) > b.slots()
				if isOutlived && (b.hasWriters || isOvertaken(r, b.parent(0).events[sent], b.ttl)) {
					enters = false
				}
				r.start, r.end = 0, 0
				b.expect(exactly(r).optionalIf(!enters))
			}
			w := exactly(fold(listOf).of(group[:min(len(group), b.slots())]))
			if len(counted) < len(group) || b.mayBeGone(byTime(group)[0].time, b.ttl) {
				w.options[0].value, w.options[0].time, w.isOptional = total(staying), latest(staying), len(staying) == 0
				w.most = &rec{group[0].name, total(group) | math.MaxInt32, latest(group), false, 0}
			}
			b.rows = append(b.rows, b.expiring(w, latest(group)))
		}
	}
}

// isOvertaken reports whether r, or a copy of it, comes after a record of its key that is at least
// a TTL later. One writer is enough for that, if it merges or joins paths of different speeds.
func isOvertaken(r rec, arrived []rec, ttl int64) bool {
	for i, x := range slices.Backward(arrived) {
		if x.withoutOrigin() == r.withoutOrigin() {
			arrived = arrived[:i]
			break
		}
	}
	return slices.ContainsFunc(arrived, func(x rec) bool { return x.name == r.name && x.time >= r.time+ttl })
}

func entrants(b *batch) {
	e := b.parent(0).expected[sent]
	b.events, b.anyEvents, b.check, b.isBlind = e.events, e.anyEvents, e.check, e.isBlind
}

func lists(b *batch) {
	e := b.parent(0).expected[sent]
	b.anyEvents, b.isBlind = true, e.isBlind
	for _, w := range e.rows {
		b.row(w)
	}
}
