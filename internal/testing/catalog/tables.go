//go:build scenarios

package catalog

import (
	"fmt"
	"slices"
	"strings"

	"github.com/kolkstreams/kolk/topology"
)

var (
	oneTable  = kinds{aTable}
	twoTables = kinds{aTable, aTable}
)

var tableEntries = []entry{
	{"Table.Filter", oneTable, aTable, 0, func(s site) any { return s.table(0).Filter(s.keeps) }, filter},
	{"Table.MapValues", oneTable, aTable, 0, func(s site) any { return s.table(0).MapValues(step) }, mapValues},
	{"Table.MapWithKey", oneTable, aTable, 0, func(s site) any { return s.table(0).MapWithKey(stepWithKey) }, mapWithKey},
	{"Table.Stored", oneTable, aTable, 0, func(s site) any {
		return s.table(0).Stored(s.id, s.state()...)
	}, same},
	{"Table.Stream", oneTable, aStream, showsRows, func(s site) any { return s.table(0).Stream() }, same},
	{"Table.Changes", oneTable, aStream, 0, func(s site) any { return s.table(0).Changes(changed[string]) }, changes},
	{"Table.To", oneTable, aTable, viaTopic | rereads, func(s site) any {
		s.table(0).To(topic(s.via()))
		return s.b.Table(s.id, topic(s.via()), few, s.tableState()...)
	}, same},
	{"Table.OnCommit", oneTable, aTable, delays, func(s site) any { return s.table(0).OnCommit() }, fewerUpdates},
	{"Table.Throttle", oneTable, aTable, hasClock | holds, func(s site) any {
		return s.table(0).Throttle(s.id, ms(s.span), s.buffer()...)
	}, fewerUpdates},
	{"Table.Suppress", oneTable, aTable, hasClock | holds, func(s site) any {
		return s.table(0).Suppress(s.id, topology.UntilTimeLimit(ms(s.span)))
	}, fewerUpdates},
	{"Table.Join", twoTables, aTable, 0, func(s site) any {
		return s.table(0).Join(s.table(1), innerPair)
	}, joinTables(inner)},
	{"Table.LeftJoin", twoTables, aTable, 0, func(s site) any {
		return s.table(0).LeftJoin(s.table(1), leftPair)
	}, joinTables(left)},
	{"Table.OuterJoin", twoTables, aTable, 0, func(s site) any {
		return s.table(0).OuterJoin(s.table(1), pair)
	}, joinTables(outer)},
	{"Table.JoinForeign", twoTables, aTable, viaTopic, func(s site) any {
		return s.table(0).JoinForeign(s.id, s.table(1), s.foreignKey, innerPair)
	}, joinTables(inner)},
	{"Table.LeftJoinForeign", twoTables, aTable, viaTopic, func(s site) any {
		return s.table(0).LeftJoinForeign(s.id, s.table(1), s.foreignKey, leftPair)
	}, joinTables(left)},
}

func (s site) buffer() []topology.BufferOption {
	if s.uses("MaxRecords") {
		return []topology.BufferOption{topology.MaxRecords(2)}
	}
	return nil
}

// eachRow expects what a function makes of the rows of the parent.
func (b *batch) eachRow(f func(n *node, r rec) (rec, bool)) {
	for _, r := range b.rowsOf(0) {
		if r, ok := f(b.node, r); ok && b.out == aWindowTable {
			b.rows = append(b.rows, exactly(r))
		} else if ok {
			b.row(exactly(r))
		}
	}
}

func changed[K any](_ K, c topology.Change[int64]) int64 { return pair(c.Old, c.New) }

// changes pairs each update with the one before. A row may have expired in between. The delete of
// a row that is not there need not be sent.
func changes(b *batch) {
	table := b.parents[0]
	for _, updates := range byName(b.parent(0).seen) {
		var old *int64
		for _, u := range updates {
			value := &u.value
			if u.isDelete {
				value = nil
			}
			r := rec{name: u.name, value: pair(old, value), time: u.time}
			w := exactly(r).optionalIf(old == nil && value == nil)
			if table.rowTTL > 0 && old != nil && value != nil {
				w.options = append(w.options, r.with(pair(nil, value)))
			}
			b.expect(w)
			old = value
		}
	}
}

// onlyChanges sends the updates that change the coarse value of their row. Where the old value
// may not be the last one sent, it may send the others too, and only the last rows are certain.
func onlyChanges(b *batch) {
	project := func(r rec) rec { return r.with(coarse(r.value)) }
	b.eachRow(func(_ *node, r rec) (rec, bool) { return project(r), true })
	if b.mayRepeatRows() {
		b.anyEvents = true
		return
	}
	for _, updates := range byName(b.parent(0).seen) {
		last := rec{isDelete: true}
		for _, u := range updates {
			u = project(u)
			if !u.isDelete && (last.isDelete || last.value != u.value) {
				b.send(u)
			}
			last = u
		}
	}
}

// fewerUpdates sends some of the updates, and in the end the last one of each row.
func fewerUpdates(b *batch) {
	parent := b.parent(0)
	first := indexByName(byTime(parent.seen))
	for _, r := range parent.events[sent] {
		w := exactly(r.withoutOrigin()).optionalIf(true)
		if b.has(holds) && !b.uses("MaxRecords") {
			w.due = first[r.name][0].time + b.span
		}
		b.expect(w)
	}
	rows := indexByName(parent.rows[sent])
	for _, updates := range byName(parent.seen) {
		w := exactly(rec{name: updates[0].name, time: latest(updates), isDelete: true}).optionalIf(true)
		if row := rows[updates[0].name]; row != nil {
			w = exactly(row[0])
		}
		if b.has(holds) {
			w.due = b.afterArrival(latest(updates)) + b.span
		}
		b.row(w.optionalIf(b.pass == whole)) // which rows it will have sent is not certain
	}
	if b.has(holds) && !b.uses("MaxRecords") && !b.isExcepted() && !b.WasCutOver {
		b.check = b.checkWaits
	}
}

// checkWaits finds a row that was sent while an update within its wait was yet to come.
func (b *batch) checkWaits(seen []rec) error {
	sentOf := indexByName(seen)
	// Such a join may send the delete of one side as an update, before that of the other side.
	hidesDeletes := slices.ContainsFunc(b.upstream(), func(n *node) bool {
		return n.name == "WindowTable.LeftJoin" || n.name == "WindowTable.OuterJoin"
	})
	for _, updates := range byName(b.parent(0).seen) {
		since, sent := int64(never), sentOf[updates[0].name]
		for i, u := range updates[:len(updates)-1] {
			if since = min(since, u.time); len(sent) == 0 || sent[0] != u {
				continue
			}
			if slices.Contains(updates[i+1:], u) {
				break // either may be the one that was sent
			}
			next, lag := updates[i+1], b.lagIn
			deletes := func(r rec) bool { return r.isDelete && r.time == next.time }
			if (next.isDelete || hidesDeletes && slices.ContainsFunc(updates[i+1:], deletes)) && b.windows.shape == session {
				lag += b.windows.size // it has the session's end, and its record is up to a gap later
			}
			if next.time+lag < since+b.span {
				return fmt.Errorf("it has sent %v before %v, although the row waited only since %s", u, next, clockText(since))
			}
			since, sent = never, sent[1:]
		}
	}
	return nil
}

// seesWaitingRows reports whether rows still wait on one side of a join whose other side has the
// same origin. As in Kafka Streams, an update that takes the other path first finds its new row
// there. A join behind it that looks the row up later does not, until the row has left.
func (b *batch) seesWaitingRows(join *node) bool {
	isStored := join.uses("Stored") || strings.HasSuffix(join.name, ".Stored")
	if !join.out.isTable() || join != b.node && (join.has(viaTopic) || isStored) {
		return false // a look-up finds what it has sent
	} else if slices.ContainsFunc(join.parents, b.seesWaitingRows) {
		return true
	} else if len(join.parents) != 2 {
		return false
	}
	sameRow := func(x, y rec) bool { return x.name == y.name && x.value == y.value }
	for side, p := range join.parents {
		others := join.parents[1-side].upstream()
		for _, n := range p.upstream() {
			if n.has(holds) && n.out.isTable() && len(n.parents) == 1 && n.ttl == 0 &&
				slices.ContainsFunc(n.upstream(), func(m *node) bool { return slices.Contains(others, m) }) &&
				!slices.EqualFunc(b.facts[n.index].rows[sent], b.facts[n.parents[0].index].rows[sent], sameRow) {
				return true
			}
		}
	}
	return false
}

// joinTables joins the last rows. A row that has expired may be gone before its delete is sent.
func joinTables(kind joinKind) func(*batch) {
	return func(b *batch) {
		b.anyEvents, b.anyRows = true, b.parents[0].isVolatile || b.parents[1].isVolatile || b.seesWaitingRows(b.node)
		sides := [2]map[name][]rec{indexByName(b.rowsOf(0)), indexByName(b.rowsOf(1))}
		states := func(side int, n name) []*int64 {
			switch row := sides[side][n]; {
			case row == nil:
				return []*int64{nil}
			case b.mayBeGone(row[0].time, b.parents[side].rowTTL):
				return []*int64{&row[0].value, nil}
			default:
				return []*int64{&row[0].value}
			}
		}
		for _, group := range byName(slices.Concat(b.rowsOf(0), b.rowsOf(1))) {
			n, other := group[0].name, group[0].name
			if l := sides[0][n]; b.has(viaTopic) && l != nil {
				if key, ok := b.foreignKey(n.key, l[0].value); ok {
					other.key = key
				} else {
					other.key = ""
				}
			}
			w := want{due: always}
			for _, l := range states(0, n) {
				for _, r := range states(1, other) {
					if l != nil && (r != nil || kind >= left) || r != nil && kind == outer {
						w.options = append(w.options, rec{name: n, value: pair(l, r)})
					} else {
						w.isOptional = true
					}
				}
			}
			if len(w.options) > 0 {
				b.row(w)
			}
		}
	}
}

// mayRepeatRows reports whether n is a SkipUnchanged that sends the first update of each row after
// its task has started.
func (n *node) mayRepeatRows() bool {
	isUnsure := func(m *node) bool { return m.uses("SourceIsChangelog") || m.out == aTable && m.has(delays|holds) }
	return n.name == "Table.SkipUnchanged" && n.follows(isUnsure)
}
