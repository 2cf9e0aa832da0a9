//go:build scenarios

package catalog

import (
	"fmt"
	"slices"

	"github.com/kolkstreams/kolk/topology"
)

var oneGroupedWindowTable = kinds{aGroupedWindowTable}

// tableRankingEntries rank and count rows that change. A row is its own score, so the order of
// equal scores does not show.
var tableRankingEntries = []entry{
	{"TableTop", oneGroupedTable, aRanking, bounded, func(s site) any {
		return topology.TableTop(s.arg[groupedTable](0), s.id, s.bound(), s.slots(), itself, s.state()...)
	}, rankRows},
	{"GroupedTable.CountDistinct", oneGroupedTable, aTable, bounded, func(s site) any {
		return s.arg[groupedTable](0).CountDistinct(s.id, s.bound(), lastDigit, s.state()...)
	}, foldNamedRows(countLastDigits)},
	{"WindowTable.Regroup", oneWindowTable, aGroupedWindowTable, viaTopic, func(s site) any {
		return s.windowTable().Regroup(func(k inWindow, v int64) (string, int64) { return s.regroup(k.Key, v) })
	}, regroupRows},
	{"WindowTableTop", oneGroupedWindowTable, aWindowRanking, hasClock, func(s site) any {
		return topology.WindowTableTop(s.arg[groupedWindowTable](0), s.id, s.slots(), itself, s.state()...)
	}, rankRows},
	{"GroupedWindowTable.CountDistinct", oneGroupedWindowTable, aWindowTable, hasClock, func(s site) any {
		return s.arg[groupedWindowTable](0).CountDistinct(s.id, lastDigit, s.state()...)
	}, foldNamedRows(countLastDigits)},
}

func lastDigit(v int64) int64 { return v % 10 }

func countLastDigits(rows []rec) int64 {
	digits := map[int64]bool{}
	for _, r := range rows {
		digits[lastDigit(r.value)] = true
	}
	return int64(len(digits))
}

// regrouped keeps the window of a row.
func (n *node) regrouped(r rec) rec {
	r.key, r.value = n.regroup(r.key, r.value)
	return r
}

func regroupRows(b *batch) {
	for _, r := range b.records(0) {
		b.send(b.regrouped(r))
	}
	for _, r := range b.rowsOf(0) {
		b.row(exactly(b.regrouped(r)))
	}
}

// foldNamedRows folds the last rows of each group, and of each window. f must not fall if it gets
// more rows. With a TTL, each row leaves for itself, but not before it would leave its table.
func foldNamedRows(f fold) func(*batch) {
	return func(b *batch) {
		b.anyEvents = true
		b.isBlind = b.ttl == 0 && b.has(hasClock) && b.mayBeDropped(always, never)
		ttl := b.entryTTL()
		for _, rows := range byName(b.rowsOf(0)) {
			w := exactly(f.of(rows))
			if young := where(rows, func(r rec) bool { return !b.mayBeGone(r.time, ttl) }); len(young) < len(rows) {
				w.most, w.isOptional = new(w.options[0]), len(young) == 0
				w.options[0].value = f(young)
			}
			b.row(w)
		}
	}
}

// rankRows expects the lists as rows. The slots may have any value that a row of the group has had.
func rankRows(b *batch) {
	foldNamedRows(func(rows []rec) int64 {
		rows = slices.SortedFunc(slices.Values(rows), func(x, y rec) int { return byBytes(y, x) })
		return listOf(rows[:min(len(rows), b.slots())])
	})(b)
	if b.out == aWindowRanking {
		b.timeLists()
	}
	had, grouping := map[rec]bool{}, b.parents[0]
	for _, r := range b.facts[grouping.parents[0].index].events[sent] {
		r = grouping.regrouped(r)
		had[rec{name: name{key: r.key}, value: r.value}] = true
	}
	b.check = func(seen []rec) error {
		for _, r := range seen {
			if !had[rec{name: name{key: r.key}, value: r.value}] {
				return fmt.Errorf("it has sent %v, which no row of the group has had", r)
			}
		}
		return nil
	}
}

// timeLists gives the list of each window the latest time of its rows. Of equal rows that compete
// for the last slots, any may be in it. A row keeps its time if an update has an earlier one.
func (b *batch) timeLists() {
	kept := map[name]int64{} // by window
	for _, updates := range byName(b.facts[b.parents[0].parents[0].index].seen) {
		last := updates[len(updates)-1]
		if window := (name{start: last.start, end: last.end}); latest(updates) > last.time {
			kept[window] = max(kept[window], latest(updates))
		}
	}
	for i, rows := range byName(b.rowsOf(0)) {
		timeIfFirst := func(rows []rec) int64 {
			slices.SortStableFunc(rows, func(x, y rec) int { return byBytes(y, x) })
			return latest(rows[:min(len(rows), b.slots())])
		}
		newestFirst := byTime(rows)
		slices.Reverse(newestFirst)
		w := &b.rows[i]
		w.isTimeless, w.options[0].time = false, timeIfFirst(byTime(rows))
		most := max(timeIfFirst(newestFirst), kept[name{start: rows[0].start, end: rows[0].end}])
		if most > w.options[0].time {
			w.most = &rec{name: rows[0].name, value: w.options[0].value, time: most}
		}
	}
}
