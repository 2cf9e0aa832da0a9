package everystate

import (
	"context"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/kolkstreams/kolk/processor"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/window"
)

// extension has further kinds of state. It has its own inputs, so it runs alone or beside Topology.
type extension struct {
	program
	stall func(ctx context.Context, at string)
}

// Extend adds the extension to a topology. It calls stall for each result of the work that a Moment
// interrupts, with the name of this Moment.
func Extend(b *topology.Builder, app string, stall func(ctx context.Context, at string)) *topology.Builder {
	x := &extension{program{Builder: b, app: app}, stall}
	x.events = x.Stream(x.topic("bids"))
	x.rankings()
	x.distinctCounts()
	x.finals()
	x.partials()
	x.sendApart("timers",
		x.events.Process("remind", func() *reminder { return new(reminder) }, carts, history, deadlines).Stream)
	x.sendApart("release", x.events.LeftJoinTableWithin("early", x.Table("sellers", x.topic("sellers"), keys),
		100*time.Second, func(bid string, seller *string) string { return bid + text(seller) }))
	x.calls()
	x.sources()
	return b
}

// sendApart is send to a topic of its own. Results that meet others in a topic never come in steps.
func (x *extension) sendApart(kind string, s stream) {
	s.Peek(func(_, _ string) { x.stall(context.Background(), kind) }).
		SelectKey(func(k, _ string) string { return kind + " " + k }).To(x.topic("out-" + kind))
}

func byWindow[V any](s topology.WindowStream[string, V]) stream {
	return s.ByKey(func(k window.Key[string], v V) string {
		return fmt.Sprint(k.Start().Unix()%10000, "-", k.End().Unix()%10000, " ", v)
	})
}

// amount returns the number behind the letter of a value.
func amount(v string) int64 {
	n, _ := strconv.ParseInt(v[1:], 10, 64)
	return n
}

func quarters(v string) float64 { return float64(amount(v)) / 4 }

// withZero has the byte that the order of strings escapes.
func withZero(v string) string { return v[:1] + "\x00" + v[1:] }

func tumbling() window.Spec { return window.Tumbling(50 * time.Second).Grace(5 * time.Second) }

func hopping() window.Spec {
	return window.Hopping(50*time.Second, 25*time.Second).Grace(5 * time.Second)
}

func (x *extension) rankings() {
	byKey := x.events.GroupByKey()
	slots := func(kind string, r topology.Ranking[string, string]) {
		x.send(kind, r.Slots().Stream().SelectKey(func(s topology.Slot[string], _ string) string {
			return fmt.Sprint(s.Key, "/", s.Index)
		}))
	}
	top := topology.Top(byKey, "top", keys, 18, amount) // so many slots need an index of two levels
	slots("top", top)
	x.send("last-lists", top.Lists().MapValues(func(l []string) string { return strings.Join(l, " ") }).Stream())
	slots("top-text", topology.Top(byKey, "top-text", keys, 2, withZero))
	slots("top-ttl", topology.Top(byKey, "top-ttl", store.TTL(90*time.Second), 2, quarters))
	slots("latest", topology.Last(byKey, "latest", keys, 3))
	x.sendApart("ranking", byWindow(topology.WindowTop(byKey.Windowed(hopping()), "window-top", 3, amount).Final()))
	x.send("window-latest", byWindow(topology.WindowLast(byKey.Windowed(tumbling()), "window-latest", 2).Final()))

	// The rows of a group come from one partition, so their order is the same in every run.
	lots := x.Table("lots", x.topic("lots"), keys).GroupBy(func(_, v string) (string, string) { return v[:1], v })
	x.send("min", lots.Min("min", keys, amount).MapValues(decimal).Stream())
	x.send("max", lots.Max("max", keys, quarters).MapValues(func(f float64) string { return fmt.Sprint(f) }).Stream())
}

func (x *extension) distinctCounts() {
	byKey, digit := x.events.GroupByKey(), func(v string) int64 { return amount(v) % 7 }
	x.send("members", byKey.CountDistinct("digits", keys, digit).MapValues(decimal).Stream())
	x.send("members-ttl", byKey.CountDistinct("recent-digits", store.TTL(80*time.Second), digit).
		MapValues(decimal).Stream())
	x.send("sets", byKey.AggregateDistinct("sets", serde.Int64(), keys,
		func(_, v string, n int64, seen topology.Sets[string]) int64 {
			return n + seen.Add(0, v[:1]) + 100*seen.Add(9+int(amount(v)&1), v[:1])
		}).MapValues(decimal).Stream())
	x.send("window-members", byWindow(byKey.Windowed(hopping()).CountDistinct("window-digits", digit).Final()))
}

func (x *extension) finals() {
	byKey := x.events.GroupByKey()
	x.sendApart("sliced", byWindow(byKey.Sliced(hopping()).Reduce("sliced", concat).Final()))
	x.sendApart("sessions", byWindow(byKey.Sessions(window.Sessions(10*time.Second).Grace(5*time.Second)).
		Count("visits").Final()))
	x.send("regroup", byWindow(byKey.Windowed(tumbling()).Count("bids").Final().
		Regroup(func(_ window.Key[string], n int64) (string, int64) {
			x.stall(context.Background(), "regroup")
			return "all", n
		}).Reduce("all-bids", func(a, b int64) int64 { return a + b }).Final()))
}

// total is an aggregate in JSON, so its store has a record in the topic of JSON types.
type total struct {
	Bids int64 `json:"bids"`
	Sum  int64 `json:"sum"`
}

func (x *extension) partials() {
	x.send("last-partials", x.events.GroupBy(letter, topology.HotKeys()).
		AggregateWithMerge("totals", serde.JSON[total](), keys,
			func(_, v string, t total) total { return total{t.Bids + 1, t.Sum + amount(v)} },
			func(_ string, a, b total) total { return total{a.Bids + b.Bids, a.Sum + b.Sum} }).
		MapValues(func(t total) string { return fmt.Sprint(t) }).Stream())
	x.send("last-no-values", x.events.GroupBy(letter).WithoutValues().Count("letters", keys).MapValues(decimal).Stream())
}

var (
	carts     = store.NewMap("carts", serde.String(), serde.String(), serde.Int64(), store.TTL(time.Hour))
	history   = store.NewList("history", serde.String(), serde.String(), keys)
	deadlines = store.NewTimers("deadlines", serde.String())
)

// reminder sends the map and the list of a key when it has had no record for a while.
type reminder struct {
	carts     *store.Map[string, string, int64]
	history   *store.List[string, string]
	deadlines *store.Timers[string]
}

func (p *reminder) Init(ctx *processor.Context[string, string]) error {
	p.carts, p.history = ctx.Store(carts), ctx.Store(history)
	p.deadlines = ctx.Timers(deadlines, processor.StreamTime, func(key, name string, at time.Time) error {
		text := fmt.Sprint(name, " ", at.Unix()%10000, " ", p.carts.Len(key), " ", p.history.Len(key))
		for article, n := range p.carts.All(key) {
			text += fmt.Sprint(" ", article, "=", n)
		}
		for _, v := range p.history.All(key) {
			text += " " + v
		}
		ctx.Forward(processor.Record[string, string]{Key: key, Value: text, Time: at})
		return nil
	})
	return nil
}

func (p *reminder) Process(_ *processor.Context[string, string], r processor.Record[string, string]) error {
	n, _ := p.carts.Get(r.Key, r.Value[:1])
	p.carts.Put(r.Key, r.Value[:1], n+1)
	if p.history.Append(r.Key, r.Value); p.history.Len(r.Key) > 5 {
		p.history.RemoveFirst(r.Key)
	}
	p.deadlines.Set(r.Key, "idle", r.Time.Add(30*time.Second))
	if _, isSet := p.deadlines.Get(r.Key, "first"); !isSet {
		p.deadlines.Set(r.Key, "first", r.Time.Add(100*time.Second))
	}
	return nil
}

func (x *extension) calls() {
	results := x.Stream(x.topic("claims")).LookUpAsync("calls", topology.Calls{AtOnce: 100, Timeout: time.Hour},
		func(ctx context.Context, k, v string) (string, error) {
			x.stall(ctx, "calls")
			return k + v, ctx.Err()
		})
	x.send("calls", results)
	// The grace is longer than a step: partitions are read at any speed.
	x.send("called", byWindow(results.GroupBy(func(_, _ string) string { return "all" }).
		Windowed(window.Tumbling(50*time.Second).Grace(time.Minute)).Count("called").Final()))
}

func (x *extension) sources() {
	x.send("pattern", x.StreamMatching(topology.NewTopic("feed", serde.String(), serde.String()),
		regexp.QuoteMeta(x.app)+`\.feed-.*`, 3, topology.From(topology.At(time.Unix(1_700_000_000, 0)))).
		GroupByKey().Count("feeds", keys).MapValues(decimal).Stream())
	orders := x.Stream(x.topic("orders").PartitionedAs(topology.Librdkafka))
	x.send("placed", orders.GroupByKey().Count("orders", keys).MapValues(decimal).Stream())
	customers := x.Table("customers", x.topic("customers").Repartitioned(), keys)
	x.send("repartitioned", orders.LeftJoinTable(customers, concatLeft))
}
