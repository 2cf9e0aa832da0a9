package topology

import (
	"cmp"
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/state/span"
)

// op declares a kind of node. No node can be added without one: see label.
type op struct {
	prefix string // with which Kafka Streams numbers such a node; empty if it always has a name
	traits
}

type traits = graph.Traits

// label is the name of a new node, and its declaration.
type label struct {
	name string
	op   *op
}

// named returns the label of a node that has no number.
func (x *op) named(name string) label { return label{name, x} }

var (
	eachEvent   = traits{Sends: graph.Events, IsRowByRow: true}
	eachRow     = traits{Sends: graph.Updates, IsRowByRow: true}
	newKeys     = traits{Sends: graph.Events, Keys: graph.OtherKeys}
	stateEvents = traits{Sends: graph.Events, Order: graph.RecordOrder}
	stateRows   = traits{Sends: graph.Updates, Order: graph.RecordOrder}
	groupRows   = traits{Sends: graph.Updates, Order: graph.RecordOrder, KeepsEmptyGroups: true}
	countRows   = traits{Sends: graph.Updates, Order: graph.RecordOrder, KeepsEmptyGroups: true, EmptiesToZero: true,
		Commutes: true}
	lookUps = traits{Sends: graph.Events, Order: graph.RecordOrder, LooksUpRows: true}
)

// Topics, and streams without state.
var (
	opSource        = &op{"KSTREAM-SOURCE-", eachEvent}
	opSink          = &op{"KSTREAM-SINK-", eachEvent}
	opRelay         = &op{"", eachEvent} // branches, and the nodes of a repartition
	opOutput        = &op{"", newKeys}   // a named output of a processor
	opKeyFilter     = &op{"", traits{Sends: graph.Events, IsRowByRow: true, IsPlumbing: true}}
	opFilter        = &op{"KSTREAM-FILTER-", traits{Sends: graph.Events, IsRowByRow: true, Filters: true}}
	opPeek          = &op{"KSTREAM-PEEK-", eachEvent}
	opMapValues     = &op{"KSTREAM-MAPVALUES-", traits{Sends: graph.Events, IsRowByRow: true, OnlyMaps: true}}
	opBranch        = &op{"KSTREAM-BRANCH-", eachEvent}
	opMerge         = &op{"KSTREAM-MERGE-", traits{Sends: graph.Events, OnlyForwards: true}}
	opMap           = &op{"KSTREAM-MAP-", newKeys}
	opFilterRecord  = &op{opFilter.prefix, traits{Sends: graph.Events, IsRowByRow: true, Filters: true, ReadsTime: true}}
	opMapRecord     = &op{opMap.prefix, traits{Sends: graph.Events, Keys: graph.OtherKeys, SetsTime: true}}
	opMapFixedKey   = &op{opMapValues.prefix, traits{Sends: graph.Events, IsRowByRow: true, SetsTime: true}}
	opSelectKey     = &op{"KSTREAM-KEY-SELECT-", newKeys}
	opFlatMap       = &op{"KSTREAM-FLATMAP-", traits{Sends: graph.Events, Keys: graph.OtherKeys, SendsSeveral: true}}
	opFlatMapValues = &op{"KSTREAM-FLATMAPVALUES-", traits{Sends: graph.Events, SendsSeveral: true}}
	opRegroup       = &op{"KSTREAM-REGROUP-", traits{Sends: graph.Events, Keys: graph.OtherKeys, Regroups: true}}
)

// Streams with state.
var (
	opDeduplicate = &op{"KSTREAM-DEDUPLICATE-", stateEvents}
	opInOrder     = &op{"KSTREAM-INORDER-",
		traits{Sends: graph.Events, Holds: graph.UntilEventTime, Order: graph.RecordOrder}}
	opSequence = &op{"KSTREAM-SEQUENCE-",
		traits{Sends: graph.Events, Holds: graph.UntilEventTime, Order: graph.ClockOrder}}
	opLookUpAsync = &op{"LOOKUP-", traits{Sends: graph.Events, Holds: graph.UntilAnswer, Order: graph.RecordOrder}}
	opProcess     = &op{"", traits{Sends: graph.Events, Holds: graph.UntilTimers, Keys: graph.OtherKeys,
		Order: graph.ClockOrder, SendsSeveral: true, IsProcessor: true}}
	opProcessValues = &op{"", traits{Sends: graph.Events, Holds: graph.UntilTimers,
		Order: graph.ClockOrder, SendsSeveral: true, IsProcessor: true}}
)

// Joins of streams. With some options they hold records back: see node.waits.
var (
	opJoin       = &op{"KSTREAM-JOIN-", lookUps}
	opLeftJoin   = &op{"KSTREAM-LEFTJOIN-", lookUps}
	opJoinBuffer = &op{"KSTREAM-WINDOWED-", stateEvents}
	opJoinThis   = &op{"KSTREAM-JOINTHIS-", stateEvents}
	opJoinOther  = &op{"KSTREAM-JOINOTHER-", stateEvents}
	opOuterThis  = &op{"KSTREAM-OUTERTHIS-", stateEvents}
	opOuterOther = &op{"KSTREAM-OUTEROTHER-", stateEvents}
)

// Aggregations.
var (
	opAggregate    = &op{"KSTREAM-AGGREGATE-", stateRows}
	opCount        = &op{opAggregate.prefix, traits{Sends: graph.Updates, Order: graph.RecordOrder, Commutes: true}}
	opReduce       = &op{"KSTREAM-REDUCE-", stateRows}
	opCogroup      = &op{"COGROUPKSTREAM-AGGREGATE-", stateRows}
	opCogroupMerge = &op{"COGROUPKSTREAM-MERGE-", traits{Sends: graph.Updates, OnlyForwards: true}}
	opPartials     = &op{"", traits{Sends: graph.Events, Holds: graph.UntilCommit, Order: graph.RecordOrder}}
	opFinal        = &op{"KTABLE-TOSTREAM-", traits{Sends: graph.Finals, Holds: graph.UntilEventTime, IsPlumbing: true}}
	opMembers      = &op{"KSTREAM-MEMBERS-", stateEvents}
	opDistinct     = &op{"KSTREAM-DISTINCT-", stateRows}
	opContenders   = &op{"KSTREAM-CONTENDERS-", stateEvents}
	opTop          = &op{"KSTREAM-TOP-", traits{Sends: graph.Updates, Keys: graph.SlotKeys, Order: graph.RecordOrder}}
	opLists        = &op{"KTABLE-ONCOMMIT-",
		traits{Sends: graph.Updates, Holds: graph.UntilCommit, Keys: graph.ListKeys, Order: graph.RecordOrder}}
	opListRows   = &op{"KTABLE-LISTS-", traits{Sends: graph.Updates, IsRowByRow: true, OnlyMaps: true}}
	opFinalLists = &op{"KSTREAM-MAPVALUES-",
		traits{Sends: graph.Events, Keys: graph.ListKeys, IsRowByRow: true, IsPlumbing: true}}
)

// Tables.
var (
	opTableSource = &op{"KTABLE-SOURCE-",
		traits{Sends: graph.Updates, Order: graph.RecordOrder, IsRowByRow: true, ReplacesRows: true, NeedsWholeTopic: true}}
	opToTable        = &op{"KSTREAM-TOTABLE-", traits{Sends: graph.Updates, Order: graph.RecordOrder, ReplacesRows: true}}
	opTableFilter    = &op{"KTABLE-FILTER-", eachRow}
	opTableMapValues = &op{"KTABLE-MAPVALUES-", traits{Sends: graph.Updates, IsRowByRow: true, OnlyMaps: true}}
	opSkipUnchanged  = &op{"KTABLE-SKIP-UNCHANGED-", traits{Sends: graph.Updates, IsRowByRow: true, ComparesRows: true}}
	opToStream       = &op{"KTABLE-TOSTREAM-", traits{Sends: graph.EachUpdate, IsPlumbing: true}}
	opUpdates        = &op{opToStream.prefix, traits{Sends: graph.EachUpdate, DropsDeletes: true, IsPlumbing: true}}
	opChanges        = &op{opToStream.prefix, traits{Sends: graph.EachUpdate, ShowsChanges: true}}
	opOnCommit       = &op{"KTABLE-ONCOMMIT-", traits{Sends: graph.Updates, Holds: graph.UntilCommit}}
	opSuppress       = &op{"", traits{Sends: graph.Updates, Holds: graph.UntilEventTime, Order: graph.ClockOrder}}
	opGroupRows      = &op{"KTABLE-SELECT-", traits{Sends: graph.EachUpdate, Keys: graph.OtherKeys, GroupsRows: true}}
	opRowSink        = &op{"KSTREAM-SINK-", eachRow}
	opRowSource      = &op{"KSTREAM-SOURCE-", eachRow}
	opRowAggregate   = &op{"KTABLE-AGGREGATE-", groupRows}
	opRowCount       = &op{"KTABLE-AGGREGATE-", countRows}
	opRowReduce      = &op{"KTABLE-REDUCE-", groupRows}
	opExtreme        = &op{"KTABLE-EXTREME-", stateRows}
	opTableDistinct  = &op{"KTABLE-DISTINCT-", stateRows}
	opTableTop       = &op{"KTABLE-TOP-", opTop.traits}
	opTableJoinThis  = &op{"KTABLE-JOINTHIS-", stateRows}
	opTableJoinOther = &op{"KTABLE-JOINOTHER-", stateRows}
	opTableMerge     = &op{"KTABLE-MERGE-", traits{Sends: graph.Updates}}
	// Subscriptions have the foreign keys, and responses those of the left rows again.
	opForeign = &op{"", traits{Sends: graph.Updates, Keys: graph.OtherKeys, Order: graph.RecordOrder}}
	opResolve = &op{"", stateRows}
)

// waits declares that n holds records back by event time because of an option, for at most ms. A
// record that is no more than grace behind leaves it without lag.
func (n *node) waits(ms, grace int64) {
	if n.run.Waits = ms; grace > 0 {
		n.run.Grace, n.run.Earliest = grace, func(at int64) int64 { return span.Sub(at, grace) }
	}
	if n.run.Holds == graph.HoldsNothing {
		n.run.Holds, n.run.Order, n.run.OnlyForwards = graph.UntilEventTime, graph.ClockOrder, false
	}
}

// groupStores sets graph.Node.Together for all nodes.
func (b *Builder) groupStores() {
	names := make(map[*node][]string)
	for _, n := range b.nodes {
		for _, d := range n.stores {
			if main := cmp.Or(n.main, n); n.changes(d) && !slices.Contains(names[main], d.Name) {
				names[main] = append(names[main], d.Name)
			}
		}
	}
	for _, n := range b.nodes {
		n.run.Together = names[cmp.Or(n.main, n)]
	}
}
