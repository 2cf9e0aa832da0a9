package moves_test

import (
	"time"

	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/window"
)

// graph is what the kinds of state are made of.
type graph struct {
	application  string
	events       topology.Grouped[string, string]
	left, right  topology.Stream[string, string]
	rows, others topology.Table[string, string]
	versions     topology.VersionedTable[string, string]
}

func (g graph) texts(name string) topology.Topic[string, string] {
	return topology.NewTopic(g.application+"-"+name, serde.String(), serde.String())
}

func (g graph) counts(name string) topology.Topic[string, int64] {
	return topology.NewTopic(g.application+"-"+name, serde.String(), serde.Int64())
}

func windows[V any](g graph, name string, w window.Spec, value serde.Serde[V]) topology.Topic[window.Key[string], V] {
	return topology.NewTopic(g.application+"-"+name, window.KeySerde(serde.String(), w), value)
}

func sessions[V any](g graph, name string, value serde.Serde[V]) topology.Topic[window.Key[string], V] {
	return topology.NewTopic(g.application+"-"+name, window.SessionKeySerde(serde.String()), value)
}

var (
	finite   = store.FiniteKeys(100)
	tumbling = window.Tumbling(20 * time.Second).Grace(10 * time.Second)
	hopping  = window.Hopping(20*time.Second, 5*time.Second).Grace(10 * time.Second)
	sliding  = window.Sliding(10 * time.Second).Grace(10 * time.Second)
	// No record comes at the very end of a session's grace: there Kafka Streams has forgotten the
	// session that kolk continues.
	visits = window.Sessions(8 * time.Second).Grace(10_500 * time.Millisecond)
	within = window.Within(10 * time.Second).Grace(5 * time.Second)
)

// order says how the results of a key compare with the results of one program.
type order int

const (
	inOrder  order = iota
	anyOrder       // Kafka Streams sends records without a partner later than kolk
	last           // only the last values agree
)

// kinds are the kinds of state that Kafka Streams has too, by the name of the output topic. The
// class moves.Main of package java declares the same.
var kinds = []struct {
	name    string
	declare func(g graph, name string)
	same    order
}{
	{name: "count", declare: func(g graph, name string) { g.events.Count(name, finite).To(g.counts(name)) }},
	{name: "expiring", declare: func(g graph, name string) { g.events.Count(name, store.TTL(ttl)).To(g.counts(name)) }},
	{name: "reduce", declare: func(g graph, name string) { g.events.Reduce(name, finite, add).To(g.texts(name)) }},
	{name: "aggregate", declare: func(g graph, name string) {
		g.events.Aggregate(name, serde.String(), finite, func(_, v, sum string) string { return sum + v }).To(g.texts(name))
	}},
	// After a restart Kafka Streams may take a row to have waited for longer than it has.
	{name: "held", same: last, declare: func(g graph, name string) {
		g.events.Count("held-count", finite).Suppress(name, topology.UntilTimeLimit(20*time.Second),
			topology.MaxRecords(1000)).To(g.counts(name))
	}},

	{name: "tumbling", declare: func(g graph, name string) {
		g.events.Windowed(tumbling).Count(name).Stream().To(windows(g, name, tumbling, serde.Int64()))
	}},
	{name: "suppressed", declare: func(g graph, name string) {
		g.events.Windowed(tumbling).Count("suppressed-count").Suppress(name, topology.UntilWindowCloses()).Stream().
			To(windows(g, name, tumbling, serde.Int64()))
	}},
	{name: "final", declare: func(g graph, name string) {
		g.events.Windowed(tumbling).Count(name).Final().To(windows(g, name, tumbling, serde.Int64()))
	}},
	{name: "hopping", declare: func(g graph, name string) {
		g.events.Windowed(hopping).Reduce(name, add).Stream().To(windows(g, name, hopping, serde.String()))
	}},
	{name: "sliding", declare: func(g graph, name string) {
		g.events.Windowed(sliding).Count(name).Stream().To(windows(g, name, sliding, serde.Int64()))
	}},
	{name: "sessions", declare: func(g graph, name string) {
		all := func(_ window.Key[string], c topology.Change[int64]) *int64 { return c.New } // those too that were merged away
		g.events.Sessions(visits).Count(name).Changes(all).To(sessions(g, name, serde.Optional(serde.Int64())))
	}},

	{name: "stream-inner", declare: func(g graph, name string) {
		g.left.Join(name, g.right, within, pair, topology.Named(name)).To(g.texts(name))
	}},
	{name: "stream-left", same: anyOrder, declare: func(g graph, name string) {
		g.left.LeftJoin(name, g.right, within, leftPair, topology.Named(name)).To(g.texts(name))
	}},
	{name: "stream-outer", same: anyOrder, declare: func(g graph, name string) {
		g.left.OuterJoin(name, g.right, within, outerPair, topology.Named(name)).To(g.texts(name))
	}},
	{name: "cogroup", declare: func(g graph, name string) {
		g.left.GroupByKey().Cogroup(func(_, v, sum string) string { return sum + v }).
			And(g.right.GroupByKey(), func(_, v, sum string) string { return sum + "/" + v }).
			Aggregate(name, serde.String(), finite).To(g.texts(name))
	}},
	{name: "lookup", declare: func(g graph, name string) {
		g.left.LeftJoinTable(g.rows, leftPair, topology.Named(name)).To(g.texts(name))
	}},
	{name: "as-of", declare: func(g graph, name string) {
		g.left.LeftJoinAsOf(g.versions, leftPair, topology.Named(name)).To(g.texts(name))
	}},

	{name: "table-inner", declare: func(g graph, name string) { g.rows.Join(g.others, pair).To(g.texts(name)) }},
	{name: "table-left", declare: func(g graph, name string) { g.rows.LeftJoin(g.others, leftPair).To(g.texts(name)) }},
	{name: "table-outer", declare: func(g graph, name string) {
		g.rows.OuterJoin(g.others, outerPair).Stored(name).To(g.texts(name))
	}},
	// These results come through other topics, on which updates of both tables, or of several
	// partitions, meet in any order.
	{name: "foreign", same: last, declare: func(g graph, name string) {
		g.rows.JoinForeign(name, g.others, func(_, v string) (string, bool) { return v[:1], true }, pair).To(g.texts(name))
	}},
	{name: "regrouped", same: last, declare: func(g graph, name string) {
		g.rows.GroupBy(func(_, v string) (string, string) { return v[:1], v }).Count(name, finite).To(g.counts(name))
	}},
}

// inputs are the topics that the application reads. Some have no records until a later program
// runs.
var inputs = []struct {
	name  string
	table bool
	from  int // the number of that program
}{
	{name: "events"}, {name: "left"}, {name: "right", from: 1},
	{name: "rows", table: true}, {name: "others", table: true, from: 2}, {name: "versions", table: true},
}

// build declares all kinds in one topology.
func build(application string) (*topology.Topology, error) {
	b := topology.NewUnordered()
	b.Default(serde.String())
	b.Default(serde.Int64())
	g := graph{application: application}
	g.events = b.Stream(g.texts("events")).GroupByKey()
	g.left, g.right = b.Stream(g.texts("left")), b.Stream(g.texts("right"))
	g.rows, g.others = b.Table("rows", g.texts("rows"), finite), b.Table("others", g.texts("others"), finite)
	g.versions = b.VersionedTable("versions", g.texts("versions"), finite, 10*time.Minute)
	for _, k := range kinds {
		k.declare(g, k.name)
	}
	return b.Build()
}

func add(sum, v string) string { return sum + v }

func pair(left, right string) string { return left + "+" + right }

func leftPair(left string, right *string) string { return pair(left, text(right)) }

func outerPair(left, right *string) string { return pair(text(left), text(right)) }

// text returns how Java shows a text that may be missing.
func text(s *string) string {
	if s == nil {
		return "null"
	}
	return *s
}
