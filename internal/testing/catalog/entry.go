//go:build scenarios

package catalog

import (
	"slices"
	"time"

	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/window"
)

// entry is an exported operator.
type entry struct {
	name string // with its receiver
	in   kinds
	out  kind
	is   traits
	// declare calls the operator itself, and returns a value of the type of out.
	declare func(s site) any
	// model says what the operator must make of its input.
	model func(b *batch)
}

var entries = slices.Concat(sourceEntries, streamEntries, orderEntries, joinEntries, aggregateEntries, windowEntries,
	rankingEntries, tableEntries, groupedTableEntries, windowTableEntries, tableRankingEntries, windowRecordEntries,
	laterEntries)

// firstEntries are those of 0.5.0. A seed draws its topology from them, and Draw adds one of the
// others at the end. One more entry here would give every seed another topology, and the tests that
// name a seed would no longer have their case.
var firstEntries = entries[:len(entries)-len(laterEntries)]

// laterEntries are the operators that releases after 0.5.0 have added.
var laterEntries = []entry{
	{"Table.SkipUnchanged", oneTable, aTable, 0, func(s site) any {
		return s.table(0).MapValues(coarse).SkipUnchanged()
	}, onlyChanges},
}

func entryNamed(name string) *entry {
	return &entries[slices.IndexFunc(entries, func(e entry) bool { return e.name == name })]
}

// kind is a type of package topology.
type kind int

type kinds []kind

// The results of the kinds up to aWindowTable can be written to a topic.
const (
	aStream kind = iota
	aWindowStream
	aTable
	aVersioned
	aWindowTable
	aGlobal
	aSplit
	aGrouped
	aWindowed
	aSessions
	aSliced
	aSlicedTable
	aCogroup
	aWindowedCogroup
	aSessionCogroup
	aRanking
	aWindowRanking
	aGroupedTable
	aGroupedWindowTable
)

func (k kind) fits(slot kind) bool { return k == slot || k == aVersioned && slot == aTable }
func (k kind) isWritable() bool    { return k <= aWindowTable }
func (k kind) isTable() bool       { return k == aTable || k == aVersioned || k == aWindowTable }

// traits are what the docs of an operator say about keys and time.
type traits int

const (
	rekeys      traits = 1 << iota // its results may be in the partition of another key
	needsKey                       // so such input goes through a repartition topic
	viaTopic                       // its input always goes through a topic
	hasClock                       // it judges lateness, fires or forgets; any processor may
	holds                          // it keeps results until its clock has reached some time
	delays                         // it keeps results until a commit, or the end of a call
	looksUp                        // its second input has rows, which do not lead
	closes                         // it sends final results
	sorts                          // it takes the lag out, by waiting
	bounded                        // it takes a store.Bound, which may be a TTL
	makesWindow                    // it chooses the windows of the operators behind it
	byTask                         // it goes by the time of its task
	cuts                           // its topic counts as a source
	shifts                         // it makes times earlier
	keepsOrder                     // of the records of each key
	regroups
	rereads   // it writes a topic of the user, and reads it again
	showsRows // its events are the updates of a table, and their last values count
)

type (
	stream          = topology.Stream[string, int64]
	table           = topology.Table[string, int64]
	versioned       = topology.VersionedTable[string, int64]
	global          = topology.GlobalTable[string, int64]
	split           = *topology.Split[string, int64]
	grouped         = topology.Grouped[string, int64]
	groupedTable    = topology.GroupedTable[string, int64]
	windowed        = topology.Windowed[string, int64]
	sessions        = topology.Sessions[string, int64]
	sliced          = topology.Sliced[string, int64]
	slicedTable     = topology.SlicedTable[string, int64]
	cogroup         = topology.Cogrouped[string, int64]
	windowedCogroup = topology.WindowedCogroup[string, int64]
	sessionCogroup  = topology.SessionCogroup[string, int64]
	ranking         = topology.Ranking[string, int64]
	windowRanking   = topology.WindowRanking[string, int64]
	windowTable     = topology.WindowTable[string, int64]
	windowStream    = topology.WindowStream[string, int64]
	inWindow        = window.Key[string]

	groupedWindowTable = topology.GroupedWindowTable[string, int64]
)

var (
	str    = serde.String()
	number = serde.Int64()
	few    = store.FiniteKeys(100_000)
)

func topic(name string) topology.Topic[string, int64] { return topology.NewTopic(name, str, number) }

func ms(n int64) time.Duration { return time.Duration(n) * time.Millisecond }

// site is a node that is being declared.
type site struct {
	*node
	b          *topology.Builder
	partitions int
	isSorted   bool // its input is, so that the reference does not depend on how kolk sorts
	hooks      Hooks
	timeOf     func(string, int64) time.Time
	made       []any // by node
}

func (s site) arg[T any](i int) T { return s.made[s.parents[i].index].(T) }

func (s site) stream() stream             { return s.arg[stream](0) }
func (s site) grouped() grouped           { return s.arg[grouped](0) }
func (s site) windowed() windowed         { return s.arg[windowed](0) }
func (s site) windowTable() windowTable   { return s.arg[windowTable](0) }
func (s site) windowStream() windowStream { return s.arg[windowStream](0) }

func (s site) table(i int) table {
	if s.parents[i].out == aVersioned {
		return s.arg[versioned](i).Table
	}
	return s.arg[table](i)
}

func (s site) bound() store.Bound {
	if s.ttl > 0 {
		return store.TTL(ms(s.ttl))
	}
	return few
}

// state keeps most stores in memory, where they cost less.
func (s site) state() []topology.StateOption {
	if s.chance("disk", 4) {
		return nil
	}
	return []topology.StateOption{store.InMemory()}
}

func (s site) windowTopic(name string) topology.Topic[inWindow, int64] {
	if s.windows.shape == session {
		return topology.NewTopic(name, window.SessionKeySerde(str), number)
	}
	return topology.NewTopic(name, window.KeySerde(str, s.windows.spec()), number)
}

// windowVia returns a topic of windows that the topology reads again.
func (s site) windowVia() topology.Topic[inWindow, int64] {
	if s.chance("json", 3) {
		return topology.NewTopic(s.via(), window.JSONKeySerde[string](), number)
	}
	return s.windowTopic(s.via())
}

// Build declares the topology.
func (c *Case) Build(hooks Hooks) (*topology.Topology, error) {
	s := site{b: topology.NewUnordered(), partitions: c.partitions, hooks: hooks, made: make([]any, len(c.nodes))}
	s.timeOf, s.isSorted = c.timeOf, c.log != nil
	if c.IsStrict && !hooks.WithoutOrder {
		s.b = topology.NewStrict(c.MaxDelay)
	}
	s.b.DefaultJSON()
	for i, n := range c.nodes {
		s.node = n
		s.made[i] = s.declareNode()
		if n.grows() && hooks.Repartitions {
			s.made[i] = s.toOldPartitions(s.made[i].(stream), hooks.RepartitionName)
		}
		if n.isSource() && n.out == aStream && hooks.Inspect != nil {
			s.made[i] = s.made[i].(stream).FilterValues(func(v int64) bool { hooks.Inspect(v); return true })
		}
		s.made[i] = s.withBug(s.made[i], false)
		if n.isTapped {
			s.tap(s.made[i])
		}
		s.made[i] = s.withExtras(s.withBug(s.made[i], true))
	}
	isEvents := func(n *node) bool { return len(n.parents) == 0 && n.out == aStream }
	if i := slices.IndexFunc(c.nodes, isEvents); i >= 0 && hooks.Change != 0 {
		s.made[i].(stream).Filter(func(key string, _ int64) bool { return key != "" && hooks.Change == CountsAll }).
			GroupByKey().Count("added", few, store.Renamed(""))
	}
	if hooks.More != nil {
		hooks.More(s.b)
	}
	return s.b.Build()
}

// tap writes the results of a node to its topic, before any other node gets them.
func (s site) tap(results any) {
	work := func(v int64) int64 {
		if s.hooks.Work != nil {
			s.hooks.Work(s.id)
		}
		return s.hooks.Flaw.change(s.output(), v)
	}
	switch r := results.(type) {
	case stream:
		if s.hooks.Flaw == (Flaw{Topic: s.output(), Drops: true}) {
			r = r.FilterValues(func(v int64) bool { return !isFlawed(v) })
		}
		r.MapValues(work).To(topic(s.output()))
	case table:
		r.MapValues(work).To(topic(s.output()))
	case versioned:
		r.MapValues(work).To(topic(s.output()))
	case windowStream:
		r.MapValues(work).To(s.windowTopic(s.output()))
	case windowTable:
		r.MapValues(work).To(s.windowTopic(s.output()))
	}
}
