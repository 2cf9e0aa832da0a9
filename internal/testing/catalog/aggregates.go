//go:build scenarios

package catalog

import (
	"fmt"
	"math"
	"slices"

	"github.com/kolkstreams/kolk/topology"
)

var oneGrouped = kinds{aGrouped}

// aggregateEntries group streams, and aggregate them without windows.
var aggregateEntries = []entry{
	{"Stream.GroupByKey", oneStream, aGrouped, needsKey, func(s site) any {
		return s.stream().GroupByKey(s.grouping()...)
	}, same},
	{"Stream.GroupBy", oneStream, aGrouped, viaTopic, func(s site) any {
		return s.stream().GroupBy(s.rekey, s.grouping()...)
	}, selectKey},
	{"Grouped.Count", oneGrouped, aTable, bounded, func(s site) any {
		return s.grouped().Count(s.id, s.bound(), s.state()...)
	}, aggregate(count)},
	{"Grouped.WithoutValues", oneGrouped, aTable, bounded, func(s site) any {
		return s.grouped().WithoutValues().Count(s.id, s.bound(), s.state()...)
	}, aggregate(count)},
	{"Grouped.Reduce", oneGrouped, aTable, bounded, func(s site) any {
		return s.grouped().Reduce(s.id, s.bound(), combine, s.state()...)
	}, aggregate(total)},
	{"Grouped.Aggregate", oneGrouped, aTable, bounded, func(s site) any {
		if s.uses("does not commute") {
			return s.grouped().Aggregate(s.id, number, s.bound(), addInOrder, s.state()...)
		}
		return s.grouped().Aggregate(s.id, number, s.bound(), add, s.state()...)
	}, aggregateInOrder},
	{"Grouped.AggregateFrom", oneGrouped, aTable, bounded, func(s site) any {
		return s.grouped().AggregateFrom(s.id, number, s.bound(), seven, add, s.state()...)
	}, aggregate(totalFromSeven)},
	{"Grouped.AggregateWithMerge", oneGrouped, aTable, bounded, func(s site) any {
		return s.grouped().AggregateWithMerge(s.id, number, s.bound(), add, add, s.state()...)
	}, aggregate(total)},
	{"Grouped.CountDistinct", oneGrouped, aTable, bounded, func(s site) any {
		return s.grouped().CountDistinct(s.id, s.bound(), member, s.state()...)
	}, countDistinct},
	{"Grouped.AggregateDistinct", oneGrouped, aTable, bounded, func(s site) any {
		return s.grouped().AggregateDistinct(s.id, number, s.bound(), addMember, s.state()...)
	}, aggregateDistinct},
	{"Grouped.Cogroup", oneGrouped, aCogroup, 0, func(s site) any { return s.grouped().Cogroup(add) }, same},
	{"Cogrouped.And", kinds{aCogroup, aGrouped}, aCogroup, 0, func(s site) any {
		return s.arg[cogroup](0).And(s.arg[grouped](1), add)
	}, same},
	{"Cogrouped.Aggregate", kinds{aCogroup}, aTable, bounded, func(s site) any {
		return s.arg[cogroup](0).Aggregate(s.id, number, s.bound(), s.state()...)
	}, aggregate(total)},
}

func (s site) grouping() (options []topology.GroupOption) {
	if s.uses("HotKeys") {
		options = append(options, topology.HotKeys())
	}
	if s.uses(anyOrder) {
		options = append(options, topology.AnyOrder())
	}
	if s.uses("Shared") {
		options = append(options, topology.Shared(s.id))
	}
	return options
}

func seven() int64 { return 7 }

func addMember(_ string, v, n int64, sets topology.Sets[int64]) int64 {
	return n + sets.Add(0, member(v))
}

// A fold is the aggregate of some records. More records never give fewer marks or a smaller sum.
type fold func(records []rec) int64

func count(records []rec) int64 { return int64(len(records)) }

func total(records []rec) (v int64) {
	for _, r := range records {
		v = combine(v, r.value)
	}
	return v
}

func totalFromSeven(records []rec) int64 { return combine(seven(), total(records)) }

func distinct(records []rec) int64 {
	members := map[int64]bool{}
	for _, r := range records {
		members[member(r.value)] = true
	}
	return int64(len(members))
}

// of returns the row of records that have one name.
func (f fold) of(records []rec) rec {
	return rec{name: records[0].name, value: f(records), time: latest(records)}
}

func aggregate(f fold) func(*batch) {
	return func(b *batch) {
		records, isOrdered := b.arrived()
		b.anyEvents = !isOrdered || b.ttl > 0
		for _, group := range byName(records) {
			for i := 0; i < len(group) && !b.anyEvents; i++ {
				update := f.of(group[:i+1])
				update.origin = group[i].origin
				b.send(update)
			}
			if b.ttl > 0 {
				b.row(b.lastLife(f, byTime(group)))
			} else {
				b.row(exactly(f.of(group)))
			}
		}
		if b.ttl > 0 && isOrdered && b.knowsOrder() {
			b.anyEvents = false
			for _, group := range byName(records) {
				b.expectLives(f, group)
			}
		}
		if b.ttl > 0 {
			b.check = func(seen []rec) error { return b.checkExpiry(seen, nil, true) }
		} else if b.anyEvents {
			b.checkSteps(f, byName(records))
		}
	}
}

// checkSteps demands what holds in every order for counts and totals: each update adds one record
// of its group that no other has added, and has the latest time so far.
func (b *batch) checkSteps(f fold, groups [][]rec) {
	if b.isHot {
		return
	}
	b.check = func(seen []rec) error {
		left := indexByName(slices.Concat(groups...))
		for _, updates := range byName(seen) {
			row, records := rec{value: f(nil)}, left[updates[0].name]
			for _, u := range updates {
				i := slices.IndexFunc(records, func(r rec) bool {
					return !u.isDelete && u.time == max(row.time, r.time) && u.value == combine(row.value, f([]rec{r})-f(nil))
				})
				if i < 0 {
					return fmt.Errorf("it has sent %v, which is not the row before it with one more record", u)
				}
				row, records = u, slices.Delete(records, i, i+1)
			}
		}
		return nil
	}
}

// lastLife returns what an aggregate with a TTL may be in the end. It can expire only between two
// records, if the second may come after the TTL of the first is over. It must expire if that is so
// in every order, and nothing holds its clock back.
func (b *batch) lastLife(f fold, sorted []rec) want {
	last := sorted[len(sorted)-1]
	w := b.expiring(want{due: always, isOptional: b.mayBeGone(last.time, b.ttl)}, last.time)
	if !b.hasOwnTime() {
		w.options, w.most = []rec{{name: last.name}}, new(f.of(sorted))
		return w
	}
	for i := len(sorted) - 1; i >= 0; i-- {
		gap := int64(math.MaxInt32)
		if i > 0 {
			gap = sorted[i].time - sorted[i-1].time
		}
		if gap+b.lagIn >= b.ttl {
			w.options = append(w.options, f.of(sorted[i:]))
		}
		if b.root != nil && gap >= b.ttl+b.lagIn {
			break
		}
	}
	return w
}

// expiring notes when the delete of a row must have come: an eighth of the TTL may pass before it.
func (b *batch) expiring(w want, written int64) want {
	if b.ttl > 0 {
		w.gone = written + b.ttl + b.ttl/8 + 1
		if !b.hasOwnTime() {
			w.gone = never // it may have come after the time has moved for the last time
		}
	}
	return w
}

// checkExpiry finds rows that have expired while a record before the end of their TTL was yet to
// come. The deletes in input are no expiry. If sums only grow, one that falls has expired too.
func (b *batch) checkExpiry(seen, input []rec, onlyGrows bool) error {
	if !b.hasOwnTime() {
		return nil
	}
	for _, updates := range byName(seen) {
		var row *rec
		isGone := false
		for _, u := range updates {
			switch {
			case u.isDelete && slices.ContainsFunc(input, func(r rec) bool { return r.withoutOrigin() == u }):
				row = nil
			case u.isDelete:
				isGone = true
			case row != nil && (isGone || onlyGrows && sumOf(u.value) < sumOf(row.value)) &&
				u.time+b.lagIn < row.time+b.ttl:
				return fmt.Errorf("the row %v has expired before the update %v", *row, u)
			default:
				row, isGone = &u, false
			}
		}
	}
	return nil
}

// countDistinct has at least the members that cannot have expired.
func countDistinct(b *batch) {
	records, _ := b.arrived()
	b.anyEvents = true
	for _, group := range byName(records) {
		w := exactly(fold(distinct).of(group))
		if living := where(group, func(r rec) bool { return !b.mayBeGone(r.time, b.ttl) }); len(living) < len(group) {
			w.most, w.isOptional = new(w.options[0]), len(living) == 0
			w.options[0].value = distinct(living)
		}
		b.row(b.expiring(w, latest(group)))
	}
}

// aggregateDistinct counts a member again that has expired.
func aggregateDistinct(b *batch) {
	if countDistinct(b); b.ttl > 0 {
		for i, w := range b.rows {
			b.rows[i].most = new(w.options[0].with(math.MaxInt32))
		}
	}
}
