package catalog

import (
	"context"
	"iter"
	"maps"
	"slices"
	"time"

	"github.com/kolkstreams/kolk/processor"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/window"
)

// All records have this key and this value, and all functions keep them.
const key, value = "key", "value"

type (
	stream  = topology.Stream[string, string]
	record  = processor.Record[string, string]
	keyed   = processor.FixedKeyRecord[string, string]
	inTime  = window.Key[string]
	members = topology.Sets[string]
)

var (
	str   = serde.String()
	few   = store.FiniteKeys(10)
	hours = window.Tumbling(time.Hour)
	hops  = window.Hopping(time.Hour, time.Minute)
	gaps  = window.Sessions(time.Hour)
	near  = window.Within(time.Hour)

	byHour = topology.NewTopic("out", window.KeySerde(str, hours), str)
)

func topic(name string) topology.Topic[string, string] { return topology.NewTopic(name, str, str) }

// kit declares the inputs that an operator needs.
type kit struct{ *topology.Builder }

func (b kit) s() stream                         { return b.Stream(topic("a-left")) }
func (b kit) right() stream                     { return b.Stream(topic("b-right")) }
func (b kit) t() topology.Table[string, string] { return b.Table("rows", topic("c-rows"), few) }
func (b kit) others() topology.Table[string, string] {
	return b.Table("others", topic("d-others"), few)
}
func (b kit) global() topology.GlobalTable[string, string] {
	return b.GlobalTable("all", topic("e-all"), few)
}
func (b kit) g() topology.Grouped[string, string]       { return b.s().GroupByKey() }
func (b kit) hot() topology.Grouped[string, string]     { return b.s().GroupBy(keyOf, topology.HotKeys()) }
func (b kit) gt() topology.GroupedTable[string, string] { return b.t().GroupBy(both) }
func (b kit) w() topology.Windowed[string, string]      { return b.g().Windowed(hours) }
func (b kit) wt() topology.WindowTable[string, string]  { return b.w().Reduce("hours", first) }
func (b kit) ws() topology.WindowStream[string, string] { return b.wt().Final() }

func (b kit) otherWindows() topology.WindowTable[string, string] {
	return b.right().GroupByKey().Windowed(hours).Reduce("other-hours", first)
}

func (b kit) versions() topology.VersionedTable[string, string] {
	return b.VersionedTable("versions", topic("c-rows"), few, 2*time.Hour)
}

func same(v string) string                            { return v }
func first(v, _ string) string                        { return v }
func keyOf(k, _ string) string                        { return k }
func valueOf[K any](_ K, v string) string             { return v }
func both(k, v string) (string, string)               { return k, v }
func unwindowed(k inTime, v string) (string, string)  { return k.Key, v }
func foreign(k, _ string) (string, bool)              { return k, true }
func left(v string, _ *string) string                 { return v }
func outer(_, _ *string) string                       { return value }
func start() string                                   { return value }
func add(_, v, _ string) string                       { return v }
func addTo(_, v, _ string, s members) string          { s.Add(0, v); return v }
func always[K any](K, string) bool                    { return true }
func isValue(v string) bool                           { return v == value }
func score(v string) int64                            { return int64(len(v)) }
func change[K any](K, topology.Change[string]) string { return value }

var (
	table    = newTable()
	windows  = store.NewWindow("windows", str, str, time.Hour, time.Hour)
	sessions = store.NewSession("sessions", str, str, time.Hour)
	history  = store.NewVersioned("history", str, str, few, time.Hour)
	sets     = store.NewMap("sets", str, str, str, few)
	lists    = store.NewList("lists", str, str, few)
	timers   = store.NewTimers("timers", str)
	side     = processor.NewOutput[string, string]("side")
)

func newTable() store.KeyValueHandle[string, string] {
	return store.NewKeyValue("table", str, str, few)
}

// writer writes a row to each kind of store that users can declare.
type writer struct{ timers *store.Timers[string] }

func newWriter() *writer { return new(writer) }

func (w *writer) Init(ctx *processor.Context[string, string]) error {
	w.timers = ctx.Timers(timers, processor.StreamTime, func(_, _ string, _ time.Time) error { return nil })
	return nil
}

func (w *writer) Process(ctx *processor.Context[string, string], r record) error {
	ctx.Store(table).Put(r.Key, r.Value)
	ctx.Store(windows).Put(r.Key, r.Time, r.Value)
	ctx.Store(sessions).Put(window.Of(r.Key, r.Time, r.Time.Add(time.Second)), r.Value)
	ctx.Store(history).Put(r.Key, r.Value, r.Time)
	ctx.Store(sets).Put(r.Key, "element", r.Value)
	ctx.Store(lists).Append(r.Key, r.Value)
	w.timers.Set(r.Key, "later", r.Time.Add(time.Hour))
	return nil
}

type idle struct{}

func (idle) Process(*processor.FixedKeyContext[string, string], keyed) error { return nil }

func (b kit) processed() topology.Processed[string, string] {
	return b.s().Process("p", newWriter, table, windows, sessions, history, sets, lists, timers)
}

// operators has a small topology for each exported operator. The name may have a variant after a
// slash. The function must call the operator itself.
var operators = map[string]func(b kit){
	"Builder.Stream":              func(b kit) { b.Stream(topic("a-left")).To(topic("out")) },
	"Builder.StreamMatching":      func(b kit) { b.StreamMatching(topic("many"), "a-.*", 1).To(topic("out")) },
	"Builder.Table":               func(b kit) { b.Table("rows", topic("c-rows"), few).Store() },
	"Builder.Table/Repartitioned": func(b kit) { b.Table("rows", topic("c-rows").Repartitioned(), few).Store() },
	"Builder.GlobalTable":         func(b kit) { b.GlobalTable("all", topic("e-all"), few); b.s().To(topic("out")) },
	"Builder.VersionedTable":      func(b kit) { b.VersionedTable("versions", topic("c-rows"), few, time.Hour) },

	"Stream.Filter":          func(b kit) { b.s().Filter(always) },
	"Stream.FilterValues":    func(b kit) { b.s().FilterValues(isValue) },
	"Stream.FilterRecord":    func(b kit) { b.s().FilterRecord(func(record) bool { return true }) },
	"Stream.Map":             func(b kit) { b.s().Map(both) },
	"Stream.MapValues":       func(b kit) { b.s().MapValues(same) },
	"Stream.MapWithKey":      func(b kit) { b.s().MapWithKey(valueOf) },
	"Stream.MapRecord":       func(b kit) { b.s().MapRecord(func(r record) record { return r }) },
	"Stream.MapRecordValues": func(b kit) { b.s().MapRecordValues(func(r keyed) keyed { return r }) },
	"Stream.TryMapValues":    func(b kit) { b.s().TryMapValues(func(v string) (string, error) { return v, nil }) },
	"Stream.FlatMap": func(b kit) {
		b.s().FlatMap(func(k, v string) iter.Seq2[string, string] { return maps.All(map[string]string{k: v}) })
	},
	"Stream.FlatMapValues": func(b kit) {
		b.s().FlatMapValues(func(v string) iter.Seq[string] { return slices.Values([]string{v}) })
	},
	"Stream.SelectKey":     func(b kit) { b.s().SelectKey(keyOf) },
	"Stream.Peek":          func(b kit) { b.s().Peek(func(_, _ string) {}) },
	"Stream.Merge":         func(b kit) { b.s().Merge(b.right()) },
	"Stream.Split":         func(b kit) { b.s().Split() },
	"Split.Branch":         func(b kit) { b.s().Split().Branch("some", always) },
	"Split.Rest":           func(b kit) { b.s().Split().Rest() },
	"Stream.Repartition":   func(b kit) { b.s().Repartition("again") },
	"Stream.RepartitionBy": func(b kit) { b.s().RepartitionBy("again", func(_, _ string, _ int) int { return 0 }) },
	"Stream.To":            func(b kit) { b.s().To(topic("out")) },
	"Stream.ToEach":        func(b kit) { b.s().ToEach(topic("out"), func(_, _ string) string { return "out" }) },
	"Stream.ToTable":       func(b kit) { b.s().ToTable("rows", few).Store() },
	"Stream.Deduplicate":   func(b kit) { b.s().Deduplicate("seen", time.Hour, keyOf) },
	"Stream.InOrder":       func(b kit) { b.s().InOrder("waiting", time.Hour) },
	"Stream.Sequence": func(b kit) {
		p := topology.First("a", isValue).ThenNot("b", isValue).Within(time.Hour)
		b.s().Sequence("matches", p, func(string, topology.Match[string]) string { return value })
	},
	"Stream.LookUpAsync": func(b kit) {
		b.s().LookUpAsync("calls", topology.Calls{AtOnce: 1, Timeout: time.Minute},
			func(_ context.Context, _, v string) (string, error) { return v, nil })
	},
	"Stream.Process": func(b kit) {
		b.s().Process("p", newWriter, table, windows, sessions, history, sets, lists, timers)
	},
	"Stream.ProcessValues": func(b kit) { b.s().ProcessValues("p", func() idle { return idle{} }) },
	"Processed.Output":     func(b kit) { b.processed().Output(side) },

	"Stream.Join":                func(b kit) { b.s().Join("pairs", b.right(), near, first) },
	"Stream.LeftJoin":            func(b kit) { b.s().LeftJoin("pairs", b.right(), near, left) },
	"Stream.OuterJoin":           func(b kit) { b.s().OuterJoin("pairs", b.right(), near, outer) },
	"Stream.JoinTable":           func(b kit) { b.s().JoinTable(b.t(), first) },
	"Stream.LeftJoinTable":       func(b kit) { b.s().LeftJoinTable(b.t(), left) },
	"Stream.JoinTableWithin":     func(b kit) { b.s().JoinTableWithin("waiting", b.t(), time.Hour, first) },
	"Stream.LeftJoinTableWithin": func(b kit) { b.s().LeftJoinTableWithin("waiting", b.t(), time.Hour, left) },
	"Stream.JoinAsOf":            func(b kit) { b.s().JoinAsOf(b.versions(), first) },
	"Stream.JoinAsOf/WaitFor":    func(b kit) { b.s().JoinAsOf(b.versions(), first, topology.WaitFor("w", time.Hour)) },
	"Stream.LeftJoinAsOf":        func(b kit) { b.s().LeftJoinAsOf(b.versions(), left) },
	"Stream.JoinGlobal":          func(b kit) { b.s().JoinGlobal(b.global(), foreign, first) },
	"Stream.LeftJoinGlobal":      func(b kit) { b.s().LeftJoinGlobal(b.global(), foreign, left) },

	"Stream.GroupByKey":           func(b kit) { b.s().GroupByKey().Count("counts", few) },
	"Stream.GroupBy":              func(b kit) { b.s().GroupBy(keyOf).Count("counts", few) },
	"Grouped.Count":               func(b kit) { b.hot().Count("counts", few) },
	"Grouped.WithoutValues":       func(b kit) { b.hot().WithoutValues().Count("counts", few) },
	"Grouped.Reduce":              func(b kit) { b.g().Reduce("sums", few, first) },
	"Grouped.Aggregate":           func(b kit) { b.g().Aggregate("sums", str, few, add) },
	"Grouped.AggregateFrom":       func(b kit) { b.g().AggregateFrom("sums", str, few, start, add) },
	"Grouped.AggregateWithMerge":  func(b kit) { b.hot().AggregateWithMerge("sums", str, few, add, add) },
	"Grouped.CountDistinct":       func(b kit) { b.g().CountDistinct("counts", few, same) },
	"Grouped.AggregateDistinct":   func(b kit) { b.g().AggregateDistinct("sums", str, few, addTo) },
	"Grouped.Windowed":            func(b kit) { b.g().Windowed(window.Sliding(time.Hour)).Count("counts") },
	"Windowed.Count":              func(b kit) { b.w().Count("counts") },
	"Windowed.Reduce":             func(b kit) { b.w().Reduce("sums", first) },
	"Windowed.Aggregate":          func(b kit) { b.w().Aggregate("sums", str, add) },
	"Windowed.AggregateFrom":      func(b kit) { b.w().AggregateFrom("sums", str, start, add) },
	"Windowed.AggregateWithMerge": func(b kit) { b.hot().Windowed(hours).AggregateWithMerge("sums", str, add, add) },
	"Windowed.CountDistinct":      func(b kit) { b.w().CountDistinct("counts", same) },
	"Windowed.AggregateDistinct":  func(b kit) { b.w().AggregateDistinct("sums", str, addTo) },
	"Grouped.Sessions":            func(b kit) { b.g().Sessions(gaps).Count("counts").Final() },
	"Sessions.Count":              func(b kit) { b.g().Sessions(gaps).Count("counts") },
	"Sessions.Reduce":             func(b kit) { b.g().Sessions(gaps).Reduce("sums", first) },
	"Sessions.Aggregate":          func(b kit) { b.g().Sessions(gaps).Aggregate("sums", str, add, add) },
	"Grouped.Sliced":              func(b kit) { b.hot().Sliced(hops).Count("counts") },
	"Sliced.Count":                func(b kit) { b.g().Sliced(hops).Count("counts") },
	"Sliced.Reduce":               func(b kit) { b.g().Sliced(hops).Reduce("sums", first) },
	"Sliced.Aggregate":            func(b kit) { b.g().Sliced(hops).Aggregate("sums", str, add, add) },
	"SlicedTable.Final":           func(b kit) { b.g().Sliced(hops).Count("counts").Final() },
	"Grouped.Cogroup":             func(b kit) { b.g().Cogroup(add).Aggregate("sums", str, few) },
	"Cogrouped.And": func(b kit) {
		b.g().Cogroup(add).And(b.right().GroupByKey(), add).Aggregate("s", str,
			few)
	},
	"Cogrouped.Aggregate":       func(b kit) { b.g().Cogroup(add).Aggregate("sums", str, few).OnCommit() },
	"Cogrouped.Windowed":        func(b kit) { b.g().Cogroup(add).Windowed(hours).Aggregate("sums", str).Final() },
	"WindowedCogroup.Aggregate": func(b kit) { b.g().Cogroup(add).Windowed(hours).Aggregate("sums", str) },
	"Cogrouped.Sessions":        func(b kit) { b.g().Cogroup(add).Sessions(gaps).Aggregate("s", str, add).Final() },
	"SessionCogroup.Aggregate":  func(b kit) { b.g().Cogroup(add).Sessions(gaps).Aggregate("sums", str, add) },

	"Top":                 func(b kit) { topology.Top(b.hot(), "best", few, 3, score) },
	"Last":                func(b kit) { topology.Last(b.g(), "last", few, 3) },
	"Ranking.Slots":       func(b kit) { topology.Last(b.g(), "last", few, 3).Slots().Stream() },
	"Ranking.Lists":       func(b kit) { topology.Last(b.g(), "last", few, 3).Lists().Store() },
	"WindowTop":           func(b kit) { topology.WindowTop(b.w(), "best", 3, score) },
	"WindowLast":          func(b kit) { topology.WindowLast(b.w(), "last", 3) },
	"WindowRanking.Slots": func(b kit) { topology.WindowLast(b.w(), "last", 3).Slots().Stream() },
	"WindowRanking.Final": func(b kit) { topology.WindowLast(b.w(), "last", 3).Final() },

	"Table.Filter":           func(b kit) { b.t().Filter(always) },
	"Table.MapValues":        func(b kit) { b.t().MapValues(same) },
	"Table.MapWithKey":       func(b kit) { b.t().MapWithKey(valueOf) },
	"Table.Stored":           func(b kit) { b.t().MapValues(same).Stored("mapped") },
	"Table.Stream":           func(b kit) { b.t().Stream() },
	"Table.Changes":          func(b kit) { b.t().Changes(change) },
	"Table.To":               func(b kit) { b.t().To(topic("out")) },
	"Table.OnCommit":         func(b kit) { b.t().OnCommit() },
	"Table.Throttle":         func(b kit) { b.t().Throttle("held", time.Hour) },
	"Table.Suppress":         func(b kit) { b.t().Suppress("held", topology.UntilTimeLimit(time.Hour)) },
	"Table.Join":             func(b kit) { b.t().Join(b.others(), first) },
	"Table.LeftJoin":         func(b kit) { b.t().LeftJoin(b.others(), left) },
	"Table.OuterJoin":        func(b kit) { b.t().OuterJoin(b.others(), outer) },
	"Table.JoinForeign":      func(b kit) { b.t().JoinForeign("fk", b.others(), foreign, first).Stored("joined") },
	"Table.LeftJoinForeign":  func(b kit) { b.t().LeftJoinForeign("fk", b.others(), foreign, left) },
	"Table.GroupBy":          func(b kit) { b.t().GroupBy(both).Count("counts", few) },
	"GroupedTable.Count":     func(b kit) { b.gt().Count("counts", few) },
	"GroupedTable.Reduce":    func(b kit) { b.gt().Reduce("sums", few, first, first) },
	"GroupedTable.Aggregate": func(b kit) { b.gt().Aggregate("sums", str, few, add, add) },
	"GroupedTable.Min":       func(b kit) { b.gt().Min("least", few, score) },
	"GroupedTable.Max":       func(b kit) { b.gt().Max("most", few, score) },

	"WindowTable.Filter":      func(b kit) { b.wt().Filter(always).Final() },
	"WindowTable.MapValues":   func(b kit) { b.wt().MapValues(same).Final() },
	"WindowTable.Stored":      func(b kit) { b.wt().MapValues(same).Stored("mapped") },
	"WindowTable.Final":       func(b kit) { b.wt().Final() },
	"WindowTable.Stream":      func(b kit) { b.wt().Stream() },
	"WindowTable.Changes":     func(b kit) { b.wt().Changes(change) },
	"WindowTable.To":          func(b kit) { b.wt().To(byHour) },
	"WindowTable.OnCommit":    func(b kit) { b.wt().OnCommit() },
	"WindowTable.Throttle":    func(b kit) { b.wt().Throttle("held", time.Hour) },
	"WindowTable.Suppress":    func(b kit) { b.wt().Suppress("held", topology.UntilWindowCloses()) },
	"WindowTable.Join":        func(b kit) { b.wt().Join(b.otherWindows(), first) },
	"WindowTable.LeftJoin":    func(b kit) { b.wt().LeftJoin(b.otherWindows(), left) },
	"WindowTable.OuterJoin":   func(b kit) { b.wt().OuterJoin(b.otherWindows(), outer) },
	"WindowTable.GroupBy":     func(b kit) { b.wt().GroupBy(unwindowed).Count("counts", few) },
	"WindowKeyedTable":        func(b kit) { topology.WindowKeyedTable(b.wt()).To(byHour) },
	"WindowStream.Filter":     func(b kit) { b.ws().Filter(always) },
	"WindowStream.MapValues":  func(b kit) { b.ws().MapValues(same) },
	"WindowStream.MapWithKey": func(b kit) { b.ws().MapWithKey(valueOf) },
	"WindowStream.Map":        func(b kit) { b.ws().Map(unwindowed) },
	"WindowStream.ByKey":      func(b kit) { b.ws().ByKey(valueOf) },
	"WindowStream.Regroup":    func(b kit) { b.ws().Regroup(unwindowed).Count("counts") },
	"WindowStream.To":         func(b kit) { b.ws().To(byHour) },
	"WindowKeyed":             func(b kit) { topology.WindowKeyed(b.ws()).To(byHour) },
}
