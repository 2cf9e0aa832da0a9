//go:build scenarios

package catalog

import (
	"slices"
	"strings"

	"github.com/kolkstreams/kolk/processor"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/window"
)

var (
	withTable    = kinds{aStream, aTable}
	withVersions = kinds{aStream, aVersioned}
	withGlobal   = kinds{aStream, aGlobal}
)

const waitsForRows = looksUp | needsKey | hasClock | holds

// joinEntries are the joins of a stream.
var joinEntries = []entry{
	{"Stream.Join", twoStreams, aStream, needsKey | hasClock, func(s site) any {
		return s.stream().Join(s.id, s.arg[stream](1), s.within(), innerPair, s.state()...)
	}, joinStreams(inner)},
	{"Stream.LeftJoin", twoStreams, aStream, needsKey | hasClock | holds, func(s site) any {
		return s.stream().LeftJoin(s.id, s.arg[stream](1), s.within(), leftPair, s.joining()...)
	}, joinStreams(left)},
	{"Stream.OuterJoin", twoStreams, aStream, needsKey | hasClock | holds, func(s site) any {
		return s.stream().OuterJoin(s.id, s.arg[stream](1), s.within(), pair, s.joining()...)
	}, joinStreams(outer)},
	{"Stream.JoinTable", withTable, aStream, looksUp, func(s site) any {
		return s.stream().JoinTable(s.table(1), innerEnrich)
	}, lookUp(inner, anyVersion)},
	{"Stream.LeftJoinTable", withTable, aStream, looksUp, func(s site) any {
		return s.stream().LeftJoinTable(s.table(1), enrich)
	}, lookUp(left, anyVersion)},
	{"Stream.JoinTableWithin", withTable, aStream, waitsForRows, func(s site) any {
		return s.stream().JoinTableWithin(s.id, s.table(1), ms(s.span), innerEnrich)
	}, lookUp(inner, versionInTime)},
	{"Stream.LeftJoinTableWithin", withTable, aStream, waitsForRows, func(s site) any {
		return s.stream().LeftJoinTableWithin(s.id, s.table(1), ms(s.span), enrich)
	}, lookUp(left, versionInTime)},
	{"Stream.JoinAsOf", withVersions, aStream, looksUp, func(s site) any {
		return s.stream().JoinAsOf(s.arg[versioned](1), innerEnrich, s.waitFor()...)
	}, lookUp(inner, versionAsOf)},
	{"Stream.LeftJoinAsOf", withVersions, aStream, looksUp, func(s site) any {
		return s.stream().LeftJoinAsOf(s.arg[versioned](1), enrich, s.waitFor()...)
	}, lookUp(left, versionAsOf)},
	{"Stream.JoinGlobal", withGlobal, aStream, looksUp, func(s site) any {
		return s.stream().JoinGlobal(s.arg[global](1), s.foreignKey, innerEnrich)
	}, lookUp(inner, globalVersion)},
	{"Stream.LeftJoinGlobal", withGlobal, aStream, looksUp, func(s site) any {
		if table := s.arg[global](1).Store(); s.uses("by a processor") {
			return s.stream().ProcessValues(s.id, func() enricher { return enricher{s.node, table} }, table).Stream
		}
		return s.stream().LeftJoinGlobal(s.arg[global](1), s.foreignKey, enrich)
	}, lookUp(left, globalVersion)},
}

// An enricher does what LeftJoinGlobal does, by lookups and by ranges.
type enricher struct {
	*node
	table store.KeyValueHandle[string, int64]
}

// Process implements processor.FixedKeyProcessor.
func (p enricher) Process(ctx *processor.FixedKeyContext[string, int64], r keyed) error {
	switch key, ok := p.foreignKey(r.Key(), r.Value); {
	case !ok:
	case score(r.Value)%2 == 0:
		for _, row := range ctx.Store(p.table).Range(key, key) {
			r.Value = innerEnrich(r.Value, row)
		}
	default:
		if row, ok := ctx.Store(p.table).Get(key); ok {
			r.Value = innerEnrich(r.Value, row)
		}
	}
	ctx.Forward(r)
	return nil
}

// A joinKind is the number of sides whose unmatched records are sent.
type joinKind int

const (
	inner joinKind = iota
	left
	outer
)

// earlier is how much earlier than the left record its partner may be.
func (n *node) earlier() int64 { return n.span * int64(n.pick("before", 0, 1, 1)) }

func (s site) within() window.JoinSpec {
	spec := window.Following(ms(s.span)).Before(ms(s.earlier()))
	if s.uses("default grace") {
		return spec
	}
	return spec.Grace(ms(s.grace))
}

func (s site) joining() []topology.StateOption {
	if s.uses("UnmatchedLate") {
		return append(s.state(), topology.UnmatchedLate())
	}
	return s.state()
}

func (s site) waitFor() []topology.AsOfOption {
	if s.uses("WaitFor") {
		return []topology.AsOfOption{topology.WaitFor(s.id, ms(s.grace))}
	}
	return nil
}

func (n *node) foreignKey(k string, v int64) (string, bool) { return n.rekey(k, v), score(v) != 1 }

// joinStreams pairs all records that are near. Under an exception a late record still meets the
// partners that are kept, and no drop is counted for the others.
func joinStreams(kind joinKind) func(*batch) {
	return func(b *batch) {
		sides := [2][]rec{b.records(0), b.records(1)}
		hasPartner := [2][]bool{make([]bool, len(sides[0])), make([]bool, len(sides[1]))}
		earlier := b.earlier()
		for i, l := range sides[0] {
			for j, r := range sides[1] {
				if l.time-earlier <= r.time && r.time <= l.time+b.span && l.key == r.key {
					hasPartner[0][i], hasPartner[1][j] = true, true
					both := rec{name: l.name, value: innerPair(l.value, r.value), time: max(l.time, r.time)}
					b.expect(exactly(both).optionalIf(b.isExcepted()))
				}
			}
		}
		for side, wait := range []int64{b.span, earlier}[:kind] {
			for i, r := range sides[side] {
				if hasPartner[side][i] && !b.isExcepted() {
					continue
				}
				var values [2]*int64
				values[side] = &r.value
				w := exactly(r.with(pair(values[0], values[1]))).at(r.time + wait + b.grace + 1)
				// It may wait once more, as long as records are kept.
				if b.uses("UnmatchedLate") && (!b.IsStrict || b.WasUnordered) {
					w.due, w.isEarlyToo = w.due+earlier+b.span+b.grace, true
				}
				b.expect(w.optionalIf(hasPartner[side][i] || b.mayBeDropped(r.time, r.time)))
			}
		}
	}
}

// found is what a record may find in a table.
type found struct {
	rows    []rec // a delete stands for no row
	mayMiss bool
	due     int64
}

// lookUp is the model of joins with tables. find gets the updates of the table by key.
func lookUp(kind joinKind, find func(b *batch, r rec, updates map[name][]rec) found) func(*batch) {
	return func(b *batch) {
		updates, table := indexByName(b.versions()), b.parents[1]
		// Such a table may have had rows that its topic does not show.
		isVague := table.isVolatile || table.isReadEarly()
		records, find := b.records(0), find
		if strings.HasSuffix(b.name, "JoinTable") && b.knowsOrder() {
			records, updates, find = b.parent(0).events[sent], indexByName(b.withSteps(table)), rowInLog
		}
		for _, r := range records {
			f := find(b, r, updates)
			rows := where(f.rows, isUpdate)
			mayMiss := f.mayMiss || len(rows) < len(f.rows) || isVague && !table.onlyGrows()
			w := want{due: f.due, isOptional: mayMiss && kind == inner, isEarlyToo: !b.has(sorts)}
			isRange := isVague || len(rows) > 100 // more options would take minutes to match
			switch {
			case len(rows) == 0 && !isVague:
			case isRange:
				w.options = []rec{r.with(combine(r.value, 1))}
				w.most = new(r.with(combine(r.value, mostWeight)))
			default:
				for _, row := range rows {
					w.options = append(w.options, r.with(enrich(r.value, &row.value)))
				}
			}
			if mayMiss && kind == left {
				if isRange {
					w.options = nil // the range begins here
				}
				w.options = append(w.options, r)
			}
			if len(w.options) > 0 {
				b.expect(w)
			}
		}
	}
}

// versions returns the updates of the table of a join, with their origins as far as they are known.
func (b *batch) versions() []rec {
	if table := b.parents[1]; table.isSource() && table.ttl == 0 {
		return b.written(table)
	}
	all, updates := slices.Clone(b.parent(1).seen), b.parent(1).events[sent]
	for i := range all {
		if isUpdate(all[i]) {
			all[i], updates = updates[0], updates[1:]
		}
	}
	return all
}

// isReadEarly reports whether a look-up can find a row that the table never sends. It looks through
// OnCommit. Or a table before it has changed, and another branch of that one makes a record before
// the update has come here.
func (n *node) isReadEarly() bool {
	var hasFork func(n *node, isDelayed bool) bool
	hasFork = func(n *node, isDelayed bool) bool {
		isDelayed = isDelayed || n.has(holds) || len(n.parents) > 1
		return n.has(delays) || !n.has(viaTopic) && slices.ContainsFunc(n.parents, func(p *node) bool {
			return p.out.isTable() && (isDelayed && len(p.children) > 1 || hasFork(p, isDelayed))
		})
	}
	return hasFork(n, false)
}

// onlyGrows reports whether a table never deletes a row, in whatever order its records come.
func (n *node) onlyGrows() bool {
	switch {
	case n.rowTTL > 0 || len(n.parents) != 1 || n.name == "Table.Filter" || n.in[0] == aGroupedTable:
		return false
	case n.name == "Stream.ToTable":
		return !n.follows(func(m *node) bool { return m.uses(tombstones) })
	case n.in[0] == aTable:
		return n.parents[0].onlyGrows()
	}
	return true
}

// anyVersion is exact if stream and table come straight from one source: a record then finds the
// rows of the records before it. A call on the way changes nothing. If they come straight from two
// sources, it finds the earlier rows of the backlog, or later ones.
func anyVersion(b *batch, r rec, updates map[name][]rec) found {
	f, table := found{updates[r.name], true, always}, b.parents[1]
	if b.reference != nil || b.root == nil || table.root == nil || table.has(holds|delays) ||
		slices.ContainsFunc(f.rows, func(row rec) bool { return row.origin == 0 }) {
		return f
	}
	if b.root != table.root && !b.isExposed {
		last := b.lastBefore(table.root, r)
		from := len(where(f.rows, func(row rec) bool { return row.origin <= last }))
		f.rows, f.mayMiss = f.rows[max(from-1, 0):], from == 0
	}
	if b.root != table.root || r.origin == 0 {
		return f
	}
	from := len(where(f.rows, func(row rec) bool { return row.origin < r.origin }))
	to := len(where(f.rows, func(row rec) bool { return row.origin <= r.origin }))
	if b.root.hasDisorder() { // the task has sorted the records, so only the record's own rows tell its turn
		own := to - from
		from = slices.IndexFunc(f.rows, func(row rec) bool { return row.origin == r.origin })
		if from < 0 {
			return f
		}
		to = from + own
	}
	if fork, streamIsFirst := b.fork(); !fork.out.isTable() && fork.out != aSplit &&
		len(where(b.facts[fork.index].events[sent], func(x rec) bool { return x.origin == r.origin })) == 1 {
		if streamIsFirst {
			to = from
		} else {
			from = to
		}
	}
	return found{f.rows[max(from-1, 0):to], from == 0, always}
}

// lastBefore returns the origin of the last record in the backlog of a source that the task of r
// must take before r, or 0.
func (b *batch) lastBefore(source *node, r rec) (last int) {
	topic, partition, origin := source.input(), int32(b.taskOf(b.node, r.key)), 0
	for _, x := range b.Bursts[0].Records {
		if x.Topic != topic {
			continue
		}
		if origin++; x.Partition == partition {
			if x.Time >= r.time {
				break
			}
			last = origin
		}
	}
	return last
}

// fork returns the node at which the ways to the stream and to the table of a join part, and which
// of them was declared first.
func (n *node) fork() (fork *node, streamIsFirst bool) {
	ways, next := [2]*node{n.parents[0], n.parents[1]}, [2]int{n.index, n.index}
	for ways[0] != ways[1] {
		i := 0
		if ways[1].index > ways[0].index {
			i = 1
		}
		if ways[i].out.isWritable() || ways[i].out == aSplit { // a grouping is no operator yet
			next[i] = ways[i].index
		}
		ways[i] = ways[i].parents[0]
	}
	return ways[0], next[0] < next[1]
}

// versionInTime must find a row that comes within the wait, unless it is deleted or expires.
func versionInTime(b *batch, r rec, updates map[name][]rec) found {
	table := b.parents[1]
	f := found{where(updates[r.name], isUpdate), true, b.afterArrival(r.time) + b.span + 1}
	for _, row := range updates[r.name] {
		switch {
		case row.isDelete:
			f.mayMiss = true
		case row.time+table.lag <= r.time+b.span && !b.isExcepted() &&
			!(table.rowTTL > 0 && (!b.hasOwnTime() || b.mayBeGone(row.time, table.rowTTL))):
			f.mayMiss = false
		}
	}
	switch {
	case !f.mayMiss:
		f.due = always
	case b.isAlone: // rows may move its clock
		f.due = max(f.due, latest(b.parent(1).seen)+b.span+1)
	}
	return f
}

// versionAsOf is exact if the record waits for longer than rows lag.
func versionAsOf(b *batch, r rec, updates map[name][]rec) found {
	f := found{byTime(where(updates[r.name], func(row rec) bool { return row.time <= r.time })), true, always}
	if b.uses("WaitFor") {
		if f.due = r.time + b.grace; len(f.rows) > 0 && !b.isExcepted() {
			f.rows, f.mayMiss = f.rows[len(f.rows)-1:], b.mayBeForgotten(r.time)
		}
	}
	return f
}

// mayBeForgotten reports whether the node reads a versioned table that may have forgotten a time.
func (b *batch) mayBeForgotten(at int64) bool {
	if !slices.Contains(b.in, aVersioned) {
		return false
	}
	table := b.parents[1]
	return table.uses("short history") && at+table.history() < latest(b.written(table))
}

// globalVersion finds no row that was replaced before the start.
func globalVersion(b *batch, r rec, updates map[name][]rec) found {
	key, ok := b.foreignKey(r.key, r.value)
	if !ok {
		return found{nil, true, always}
	}
	rows := updates[name{key: key}]
	backlog := 0
	for _, x := range b.Bursts[0].Records {
		if string(x.Key) == key && x.Topic == b.parents[1].input() {
			backlog++
		}
	}
	return found{rows[max(backlog-1, 0):], backlog == 0, always}
}
