//go:build scenarios

package catalog

import (
	"fmt"
	"slices"
	"strings"
)

var oneGroupedTable = kinds{aGroupedTable}

var groupedTableEntries = []entry{
	{"Table.GroupBy", oneTable, aGroupedTable, viaTopic, func(s site) any {
		return s.table(0).GroupBy(s.regroup)
	}, groupRows},
	{"WindowTable.GroupBy", oneWindowTable, aGroupedTable, viaTopic, func(s site) any {
		return s.windowTable().GroupBy(func(k inWindow, v int64) (string, int64) { return s.regroup(k.Key, v) })
	}, groupRows},
	{"GroupedTable.Count", oneGroupedTable, aTable, bounded, func(s site) any {
		return s.arg[groupedTable](0).Count(s.id, s.bound(), s.state()...)
	}, aggregateRows(count)},
	{"GroupedTable.Reduce", oneGroupedTable, aTable, bounded, func(s site) any {
		return s.arg[groupedTable](0).Reduce(s.id, s.bound(), combine, subtract, s.state()...)
	}, aggregateRows(total)},
	{"GroupedTable.Aggregate", oneGroupedTable, aTable, bounded, func(s site) any {
		remove := func(_ string, v, sum int64) int64 { return subtract(sum, v) }
		return s.arg[groupedTable](0).Aggregate(s.id, number, s.bound(), add, remove, s.state()...)
	}, aggregateRows(total)},
	{"GroupedTable.Min", oneGroupedTable, aTable, bounded, func(s site) any {
		return s.arg[groupedTable](0).Min(s.id, s.bound(), itself, s.state()...)
	}, aggregateRows(func(rows []rec) int64 { return slices.MinFunc(rows, byBytes).value })},
	{"GroupedTable.Max", oneGroupedTable, aTable, bounded, func(s site) any {
		return s.arg[groupedTable](0).Max(s.id, s.bound(), itself, s.state()...)
	}, aggregateRows(func(rows []rec) int64 { return slices.MaxFunc(rows, byBytes).value })},
}

// regroup gives a row its group, and a value without marks, which can be taken out again. Rows
// often have equal values.
func (n *node) regroup(k string, v int64) (string, int64) {
	return n.rekey(k, v), 1 + weight(v)%int64(n.pick("values", 4, 100))
}

func subtract(sum, v int64) int64 { return valueOf(0, sumOf(sum)-sumOf(v)) }
func itself(v int64) int64        { return v }

func groupRows(b *batch) {
	for _, r := range b.parent(0).rows[sent] {
		key, value := b.regroup(r.key, r.value)
		b.row(exactly(rec{name: name{key: key}, value: value, time: r.time}))
	}
}

// hasAnyEmptyGroups reports whether a node may have other rows of 0 than in the reference. It keeps
// one for each group that has once had a row, so the intermediate updates of the grouped table
// decide. No other group has 0: see regroup.
func (n *node) hasAnyEmptyGroups(likenessOf func(*node) likeness) bool {
	operator, isOfGroups := strings.CutPrefix(n.name, "GroupedTable.")
	keepsThem := isOfGroups && slices.Contains([]string{"Count", "Reduce", "Aggregate"}, operator)
	return keepsThem && likenessOf(n.parents[0].parents[0]) <= sameRows
}

// getsAnyEmptyGroups reports whether hasAnyEmptyGroups is true of a node upstream.
func (n *node) getsAnyEmptyGroups(likenessOf func(*node) likeness) bool {
	return slices.ContainsFunc(n.upstream()[1:], func(m *node) bool { return m.hasAnyEmptyGroups(likenessOf) })
}

// entryTTL is the TTL of a grouped table's aggregation, raised to the one that its rows declare.
func (n *node) entryTTL() int64 {
	if rows := n.parents[0]; n.ttl > 0 && !rows.isVolatile && !rows.hidesTTL {
		return max(n.ttl, rows.rowTTL)
	}
	return n.ttl
}

// aggregateRows folds the last rows of each group. An aggregate with a TTL lives at least as long
// as its rows with a TTL. It may have forgotten other rows, the oldest first, but it takes out only
// what it has had.
func aggregateRows(f fold) func(*batch) {
	return func(b *batch) {
		b.anyEvents = true
		ttl, groups := b.entryTTL(), indexByName(b.rowsOf(0))
		for _, key := range keys {
			rows := byTime(groups[name{key: key}])
			old := len(where(rows, func(r rec) bool { return b.mayBeGone(r.time, ttl) }))
			w := want{due: always, isOptional: old == len(rows)}
			for i := 0; i <= old; i++ {
				if i == len(rows) {
					w.options = append(w.options, rec{name: name{key: key}})
					continue
				}
				w.options = append(w.options, f.of(rows[i:]))
				if i < old { // a newer row with the same score may have kept this one
					w.options = append(w.options, f.of(append([]rec{rows[i]}, rows[old:]...)))
				}
			}
			b.row(w)
		}
		b.check = func(seen []rec) error {
			if i := slices.IndexFunc(seen, func(r rec) bool { return int32(r.value) < 0 }); i >= 0 {
				return fmt.Errorf("it has sent %v, so it has taken out a row that it never had", seen[i])
			}
			return nil
		}
	}
}
