// Package everystate has an application with every kind of state, its input, and recordings of what
// each release stored for it. Tests across releases use it: see internal/stored-formats.md.
package everystate

// The files topology*.go are also compiled against the latest release, without the others: see
// builders.go.

import (
	"fmt"
	"time"

	"github.com/kolkstreams/kolk/processor"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/window"
)

type stream = topology.Stream[string, string]

var keys = store.FiniteKeys(1000)

type program struct {
	*topology.Builder
	app    string
	events stream
}

// Topology declares the application. It calls peek for each event.
func Topology(app string, peek func(key, value string)) *topology.Builder {
	return AddBase(Unordered(), app, peek)
}

// AddBase is Topology with another builder.
func AddBase(b *topology.Builder, app string, peek func(key, value string)) *topology.Builder {
	p := &program{Builder: b, app: app}
	p.events = p.Stream(p.topic("events")).Peek(peek)
	p.aggregates()
	p.windows()
	p.streamJoins()
	p.tableJoins()
	return p.Builder
}

// Growing is Topology with a deduplication whose duplicates share their key.
func Growing(app string) *topology.Builder {
	p := &program{Builder: Topology(app, func(_, _ string) {}), app: app}
	p.send("distinct", p.Stream(p.topic("events")).
		Deduplicate("distinct", 30*time.Second, func(k, v string) string { return k + v[:1] }))
	return p.Builder
}

func (p *program) topic(name string) topology.Topic[string, string] {
	return p.timed(topology.NewTopic(p.app+"."+name, serde.String(), serde.String()))
}

// send writes results under their kind. Of a kind that begins with "last-", only the last result of
// each key is the same in every run.
func (p *program) send(kind string, s stream) {
	s.SelectKey(func(k, _ string) string { return kind + " " + k }).To(p.topic("out"))
}

func (p *program) sendWindows(kind string, s topology.WindowStream[string, string]) {
	p.send(kind, s.ByKey(func(k window.Key[string], v string) string {
		return fmt.Sprint(k.Start().Unix()%10000, "-", k.End().Unix()%10000, " ", v)
	}))
}

func concat(a, b string) string { return a + b }

func text(v *string) string {
	if v == nil {
		return "-"
	}
	return *v
}

func concatLeft(a string, b *string) string { return a + text(b) }

func decimal(n int64) string { return fmt.Sprint(n) }

func letter(_, v string) string { return v[:1] }

func is(first byte) func(string) bool { return func(v string) bool { return v[0] == first } }

func (p *program) aggregates() {
	byKey := p.events.GroupByKey()
	counts := byKey.Count("count", keys).MapValues(decimal)
	p.send("count", counts.Stream())
	p.send("throttle", counts.Throttle("throttle", 25*time.Second).Stream())
	p.send("memory", byKey.Count("memory", keys, store.InMemory()).MapValues(decimal).Stream())
	p.send("ttl", p.events.FilterValues(is('a')).GroupByKey().Reduce("ttl", store.TTL(40*time.Second), concat).Stream())
	p.send("dedup", p.events.Deduplicate("dedup", 30*time.Second, letter))
	p.send("sequence", p.events.Sequence("sequence",
		topology.First("a", is('a')).Then("b", is('b')).Within(40*time.Second),
		func(_ string, m topology.Match[string]) string { return m.At("a") + m.At("b") }))
	p.send("processor", p.events.Process("processor", func() previous { return previous{} }, previousValues).Stream)
}

var previousValues = store.NewKeyValue("previous", serde.String(), serde.JSON[string](), keys)

// previous sends the previous value of each key.
type previous struct{}

func (previous) Process(ctx *processor.Context[string, string], r processor.Record[string, string]) error {
	rows := ctx.Store(previousValues)
	old, _ := rows.Get(r.Key)
	rows.Put(r.Key, r.Value)
	ctx.Forward(r.WithValue(old + r.Value))
	return nil
}

func (p *program) windows() {
	const size, grace = 50 * time.Second, 5 * time.Second
	byKey := p.events.GroupByKey()
	p.sendWindows("tumbling", byKey.Windowed(window.Tumbling(size).Grace(grace).Retain(time.Hour)).
		Reduce("tumbling", concat, store.Version(2)).Final())
	p.sendWindows("hopping", byKey.Windowed(window.Hopping(size, size/2).Grace(grace)).Reduce("hopping", concat).
		Suppress("closed", topology.UntilWindowCloses()).Stream())
	p.sendWindows("sliding", byKey.Windowed(window.Sliding(size/2).Grace(grace)).Reduce("sliding", concat).Final())
	p.sendWindows("daily", byKey.Windowed(window.Daily(time.UTC).Grace(grace)).Reduce("daily", concat).Final())
	p.sendWindows("session", byKey.Sessions(window.Sessions(15*time.Second).Grace(grace)).
		Reduce("session", concat).Final())
	// No record is late here, and the order does not matter: partitions are read at any speed.
	p.sendWindows("regrouped", p.events.SelectKey(func(string, string) string { return "all" }).
		MapValues(func(string) string { return "x" }).GroupByKey().
		Windowed(window.Tumbling(size).Grace(3*time.Minute)).Reduce("regrouped", concat).Final())
}

func (p *program) streamJoins() {
	left, right := p.events.FilterValues(is('a')), p.events.FilterValues(is('b'))
	within := window.Within(15 * time.Second).Grace(5 * time.Second)
	p.send("left-join", left.LeftJoin("left", right, within, concatLeft))
	p.send("outer-join", left.OuterJoin("outer", right, within, func(a, b *string) string { return text(a) + text(b) }))
	p.send("table", left.LeftJoinTable(p.Table("prices", p.topic("prices"), keys), concatLeft))
	p.send("as-of", p.events.LeftJoinAsOf(p.VersionedTable("rates", p.topic("rates"), keys, 30*24*time.Hour), concatLeft,
		topology.WaitFor("waiting", 20*time.Second)))
	p.send("global", right.LeftJoinGlobal(p.GlobalTable("names", p.topic("names"), keys),
		func(k, _ string) (string, bool) { return k, true }, concatLeft))
}

func (p *program) tableJoins() {
	owners := p.Table("owners", p.topic("owners"), keys)
	shops := p.Table("shops", p.topic("shops"), keys, topology.SourceIsChangelog())
	p.send("table-join", owners.Join(shops, concat).Stream())
	p.send("foreign", owners.JoinForeign("foreign", shops, func(_, v string) (string, bool) { return v, true }, concat).
		Stream())
	p.send("last-grouped", owners.GroupBy(func(k, v string) (string, string) { return v, k }).Count("grouped", keys).
		MapValues(decimal).Stream())
	p.send("last-hot", p.events.GroupBy(letter, topology.HotKeys()).Count("hot", keys).MapValues(decimal).Stream())
}
