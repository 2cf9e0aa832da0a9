//go:build scenarios

package catalog

import (
	"github.com/kolkstreams/kolk/topology"
)

var (
	oneWindowTable  = kinds{aWindowTable}
	twoWindowTables = kinds{aWindowTable, aWindowTable}
	oneWindowStream = kinds{aWindowStream}
)

// windowTableEntries are the operators of tables and streams whose keys have windows.
var windowTableEntries = []entry{
	{"WindowTable.Filter", oneWindowTable, aWindowTable, 0, func(s site) any {
		return s.windowTable().Filter(s.keepsWindow)
	}, filter},
	{"WindowTable.MapValues", oneWindowTable, aWindowTable, 0, func(s site) any {
		return s.windowTable().MapValues(step)
	}, mapValues},
	{"WindowTable.Stored", oneWindowTable, aWindowTable, hasClock, func(s site) any {
		return s.windowTable().Stored(s.id, s.state()...)
	}, unlessExcepted(same)},
	{"WindowTable.Final", oneWindowTable, aWindowStream, isFinal, func(s site) any {
		return s.windowTable().Final()
	}, final},
	{"WindowTable.Stream", oneWindowTable, aWindowStream, showsRows, func(s site) any {
		return s.windowTable().Stream()
	}, same},
	{"WindowTable.Changes", oneWindowTable, aWindowStream, 0, func(s site) any {
		return s.windowTable().Changes(changed[inWindow])
	}, unlessExcepted(changes)},
	{"WindowTable.To", oneWindowTable, aStream, viaTopic | rereads | rekeys, func(s site) any {
		s.windowTable().To(s.windowVia())
		return s.b.Stream(s.windowVia()).Map(s.unwindow)
	}, unwindow},
	{"WindowTable.OnCommit", oneWindowTable, aWindowTable, delays, func(s site) any {
		return s.windowTable().OnCommit()
	}, fewerUpdates},
	{"WindowTable.Throttle", oneWindowTable, aWindowTable, hasClock | holds, func(s site) any {
		return s.windowTable().Throttle(s.id, ms(s.span), s.buffer()...)
	}, fewerUpdates},
	{"WindowTable.Suppress", oneWindowTable, aWindowTable, hasClock | holds, func(s site) any {
		if s.has(closes) {
			return s.windowTable().Suppress(s.id, topology.UntilWindowCloses())
		}
		return s.windowTable().Suppress(s.id, topology.UntilTimeLimit(ms(s.span)))
	}, suppress},
	{"WindowTable.Join", twoWindowTables, aWindowTable, hasClock, func(s site) any {
		return s.windowTable().Join(s.arg[windowTable](1), innerPair)
	}, unlessExcepted(joinTables(inner))},
	{"WindowTable.LeftJoin", twoWindowTables, aWindowTable, hasClock, func(s site) any {
		return s.stored(s.windowTable().LeftJoin(s.arg[windowTable](1), leftPair))
	}, unlessExcepted(joinTables(left))},
	{"WindowTable.OuterJoin", twoWindowTables, aWindowTable, hasClock, func(s site) any {
		return s.stored(s.windowTable().OuterJoin(s.arg[windowTable](1), pair))
	}, unlessExcepted(joinTables(outer))},
	{"WindowKeyedTable", oneWindowTable, aStream, rekeys, func(s site) any {
		return topology.WindowKeyedTable(s.windowTable()).Stream().Map(s.unwindow)
	}, unwindow},

	{"WindowStream.Filter", oneWindowStream, aWindowStream, 0, func(s site) any {
		return s.windowStream().Filter(s.keepsWindow)
	}, filter},
	{"WindowStream.MapValues", oneWindowStream, aWindowStream, 0, func(s site) any {
		return s.windowStream().MapValues(step)
	}, mapValues},
	{"WindowStream.MapWithKey", oneWindowStream, aWindowStream, 0, func(s site) any {
		return s.windowStream().MapWithKey(func(k inWindow, v int64) int64 { return stepWithKey(k.Key, v) })
	}, mapWithKey},
	{"WindowStream.Map", oneWindowStream, aStream, rekeys, func(s site) any {
		return s.windowStream().Map(s.unwindow)
	}, unwindow},
	{"WindowStream.ByKey", oneWindowStream, aStream, 0, func(s site) any {
		return s.windowStream().ByKey(func(k inWindow, v int64) int64 { return withStart(v, k.Start().UnixMilli()) })
	}, each(func(_ *node, r rec) (rec, bool) {
		return rec{name: name{key: r.key}, value: withStart(r.value, r.start), time: r.time}, true
	})},
	{"WindowStream.Regroup", oneWindowStream, aWindowed, viaTopic | regroups, func(s site) any {
		return s.windowStream().Regroup(func(k inWindow, v int64) (string, int64) { return s.rekey(k.Key, v), v })
	}, each(func(n *node, r rec) (rec, bool) { r.time = r.end - 1; return n.rekeyed(r), true })},
	{"WindowStream.To", oneWindowStream, aStream, viaTopic | rereads | rekeys, func(s site) any {
		s.windowStream().To(s.windowVia())
		return s.b.Stream(s.windowVia()).Map(s.unwindow)
	}, unwindow},
	{"WindowKeyed", oneWindowStream, aStream, rekeys, func(s site) any {
		return topology.WindowKeyed(s.windowStream()).Map(s.unwindow)
	}, unwindow},
}

// stored gives a join the old values that some operators behind it need.
func (s site) stored(t windowTable) windowTable {
	if s.uses("Stored") {
		return t.Stored(s.id, s.state()...)
	}
	return t
}

func (n *node) keepsWindow(k inWindow, v int64) bool { return n.keeps(k.Key, v) }

// withStart gives a value a mark of its window. So counts get marks too.
func withStart(v, start int64) int64 { return combine(v, valueOf(1<<(hash("", uint64(start))%32), 0)) }

func (n *node) unwindow(k inWindow, v int64) (string, int64) {
	v = withStart(v, k.Start().UnixMilli())
	return n.rekey(k.Key, v), v
}

var unwindow = each(func(n *node, r rec) (rec, bool) {
	return n.rekeyed(rec{name: name{key: r.key}, value: withStart(r.value, r.start), time: r.time}), true
})

// unlessExcepted is for operators behind a join of windows. Under an exception one table may have
// forgotten a window that the other still changes, and no record is dropped for it.
func unlessExcepted(model func(*batch)) func(*batch) {
	return func(b *batch) {
		if b.isExcepted() && b.isJoined {
			b.anyEvents, b.anyRows = true, true
		} else {
			model(b)
		}
	}
}

func suppress(b *batch) {
	if !b.has(closes) {
		fewerUpdates(b)
		return
	}
	unlessExcepted(final)(b)
	b.anyRows = true // its events say all
}
