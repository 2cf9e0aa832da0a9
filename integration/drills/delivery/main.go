//go:build drills

// Command delivery is the service of the drill "repair". It charges restaurants a commission for
// each order that is delivered, and is written as a user would write it.
package main

import (
	"flag"
	"time"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/cli"
	"github.com/kolkstreams/kolk/processor"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/window"
)

var (
	prefix    = flag.String("prefix", "", "of the topics")
	truncates = flag.Bool("truncates", false, "stands for a build with a bug: commissions are not rounded")
)

type (
	// event and arrival are keyed by order, and rate by restaurant.
	event struct {
		Kind       string    `json:"kind"`
		Order      string    `json:"order"`
		Restaurant string    `json:"restaurant"`
		Cents      int64     `json:"cents"`
		At         time.Time `json:"at"`
	}
	arrival struct {
		At time.Time `json:"at"`
	}
	rate struct {
		Percent int64     `json:"percent"`
		Since   time.Time `json:"since"`
	}
	commission struct {
		Order      string `json:"order"`
		Restaurant string `json:"restaurant"`
		Cents      int64  `json:"cents"`
	}
)

var (
	restaurants = store.FiniteKeys(10_000)
	unbilled    = store.NewKeyValue("unbilled", serde.String(), serde.Int64(), restaurants)
	billing     = store.NewTimers("billing", serde.String())
)

func topic[V any](name string) topology.Topic[string, V] {
	return topology.JSONTopic[V](*prefix + name)
}

func is(kind string) func(event) bool { return func(e event) bool { return e.Kind == kind } }

func delivery() (*topology.Topology, error) {
	b := topology.NewStrict(2 * time.Second)
	b.DefaultJSON()
	events := b.Stream(topic[event]("orders").TimedBy(func(_ string, e event) time.Time { return e.At }))
	arrivals := b.Stream(topic[arrival]("arrivals").TimedBy(func(_ string, a arrival) time.Time { return a.At }))
	rates := b.VersionedTable("rates", topic[rate]("rates").TimedBy(func(_ string, r rate) time.Time { return r.Since }),
		restaurants, 24*time.Hour)

	unanswered := topology.First("placed", is("placed")).ThenNot("accepted", is("accepted")).Within(5 * time.Minute)
	events.Sequence("unanswered", unanswered, func(_ string, m topology.Match[event]) int64 { return m.At("placed").Cents }).
		To(topic[int64]("alerts"))

	earned := events.FilterValues(is("placed")).
		SelectKey(func(_ string, e event) string { return e.Restaurant }).Repartition("by-restaurant").
		JoinAsOf(rates, charge, topology.Named("charge")).
		SelectKey(func(_ string, c commission) string { return c.Order }).
		Join("delivered", arrivals, window.Following(time.Hour), func(c commission, _ arrival) commission { return c })
	earned.MapValues(func(c commission) int64 { return c.Cents }).To(topic[int64]("commissions"))

	cents := earned.Map(func(_ string, c commission) (string, int64) { return c.Restaurant, c.Cents }).
		Repartition("earned")
	cents.GroupByKey().Reduce("owed", restaurants, func(sum, c int64) int64 { return sum + c }).To(topic[int64]("owed"))
	cents.ProcessValues("bill", func() *biller { return new(biller) }, unbilled, billing).To(topic[int64]("bills"))
	return b.Build()
}

func charge(e event, r rate) commission {
	half := int64(50)
	if *truncates {
		half = 0
	}
	return commission{e.Order, e.Restaurant, (e.Cents*r.Percent + half) / 100}
}

// billsAfter is how long after its first commission a bill is sent.
const billsAfter = 40*time.Minute + 5*time.Second

// biller collects the commissions of a restaurant into bills.
type biller struct {
	unbilled store.KeyValue[string, int64]
	billing  *store.Timers[string]
}

func (b *biller) Init(ctx *processor.FixedKeyContext[string, int64]) error {
	b.unbilled = ctx.Store(unbilled)
	b.billing = ctx.Timers(billing, processor.StreamTime, func(restaurant, _ string, at time.Time) error {
		cents, _ := b.unbilled.Get(restaurant)
		b.unbilled.Delete(restaurant)
		ctx.Forward(ctx.Record(restaurant, cents, at))
		return nil
	})
	return nil
}

func (b *biller) Process(_ *processor.FixedKeyContext[string, int64], r processor.FixedKeyRecord[string, int64]) error {
	cents, isOpen := b.unbilled.Get(r.Key())
	b.unbilled.Put(r.Key(), cents+r.Value)
	if !isOpen {
		b.billing.Set(r.Key(), "bill", r.Time.Add(billsAfter))
	}
	return nil
}

func main() {
	cli.Main(cli.Service{Config: kolk.Config{Application: "delivery"}, Topology: delivery, NoSideEffects: true})
}
