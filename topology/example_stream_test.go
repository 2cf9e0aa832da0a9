package topology_test

import (
	"fmt"
	"iter"
	"slices"
	"strconv"
	"time"

	"github.com/kolkstreams/kolk/processor"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/topology/topologytest"
)

type order struct {
	Customer, Country string
	Cents             int64
}

type transfer struct {
	From, To string
	Cents    int64
}

var (
	orders        = topology.NewTopic("orders", serde.String(), serde.JSON[order]())
	phoneOrders   = topology.NewTopic("phone-orders", serde.String(), serde.JSON[order]())
	accepted      = topology.NewTopic("accepted-orders", serde.String(), serde.JSON[order]())
	foreignOrders = topology.NewTopic("foreign-orders", serde.String(), serde.JSON[order]())
	cents         = topology.NewTopic("cents", serde.String(), serde.Int64())
	transfers     = topology.NewTopic("transfers", serde.String(), serde.JSON[transfer]())
	balances      = topology.NewTopic("balances", serde.String(), serde.Int64())
	baskets       = topology.NewTopic("baskets", serde.String(), serde.JSON[[]string]())
	sold          = topology.NewTopic("sold", serde.String(), serde.Int64())
	notes         = topology.NewTopic("notes", serde.String(), serde.String())
	events        = topology.NewTopic("order-events", serde.String(), serde.String())
	days          = topology.NewTopic("order-days", serde.String(), serde.String())
	cardPayments  = topology.NewTopic("card-payments", serde.String(), serde.Int64())
)

// Find the orders that somebody must approve.
func ExampleStream_Filter() {
	b := topology.NewUnordered()
	b.Stream(orders).Filter(func(_ string, o order) bool { return o.Cents >= 100_000 }).To(accepted)

	d := topologytest.Must(b.Build())
	d.Input(orders).Send("o1", order{"anna", "AT", 250_000})
	d.Input(orders).Send("o2", order{"bert", "DE", 990})
	fmt.Println(d.Output(accepted).Map())
	// Output: map[o1:{anna AT 250000}]
}

// Leave out the orders of automatic tests, which have a header.
func ExampleStream_FilterRecord() {
	b := topology.NewUnordered()
	b.Stream(orders).FilterRecord(func(r processor.Record[string, order]) bool {
		_, isTest := r.Headers.Get("test")
		return !isTest
	}).To(accepted)

	d := topologytest.Must(b.Build())
	in := d.Input(orders)
	in.Send("o1", order{"anna", "AT", 990})
	in.SendRecord(processor.Record[string, order]{Key: "o2", Headers: processor.Headers{}.With("test", nil)})
	fmt.Println(d.Output(accepted).Map())
	// Output: map[o1:{anna AT 990}]
}

// Make an amount of each order, with the customer as the new key.
func ExampleStream_Map() {
	b := topology.NewUnordered()
	b.Stream(orders).Map(func(_ string, o order) (string, int64) { return o.Customer, o.Cents }).To(cents)

	d := topologytest.Must(b.Build())
	d.Input(orders).Send("o1", order{"anna", "AT", 990})
	fmt.Println(d.Output(cents).Map())
	// Output: map[anna:990]
}

// Add a tax of 20 percent to each order. The key stays, so later operators need no repartition
// topic.
func ExampleStream_MapValues() {
	b := topology.NewUnordered()
	b.Stream(orders).MapValues(func(o order) int64 { return o.Cents * 120 / 100 }).To(cents)

	d := topologytest.Must(b.Build())
	d.Input(orders).Send("o1", order{"anna", "AT", 1000})
	fmt.Println(d.Output(cents).Map())
	// Output: map[o1:1200]
}

// Note the day of each order. Only the record has the time.
func ExampleStream_MapRecordValues() {
	b := topology.NewUnordered()
	b.Stream(orders).
		MapRecordValues(func(r processor.FixedKeyRecord[string, order]) processor.FixedKeyRecord[string, string] {
			return r.WithValue(r.Time.Format(time.DateOnly))
		}).
		To(days)

	d := topologytest.Must(b.Build())
	d.Input(orders).SendAt(time.Date(2026, time.May, 8, 17, 30, 0, 0, time.UTC), "o1", order{"anna", "AT", 990})
	fmt.Println(d.Output(days).Map())
	// Output: map[o1:2026-05-08]
}

// Read amounts that people have typed. A text that is no number goes to a dead letter topic.
func ExampleStream_TryMapValues() {
	b := topology.NewUnordered()
	b.Stream(notes).
		TryMapValues(func(text string) (int64, error) { return strconv.ParseInt(text, 10, 64) },
			topology.OnError(topology.DeadLetter("bad-notes"))).
		To(cents)

	d := topologytest.Must(b.Build())
	d.Input(notes).Send("anna", "250")
	d.Input(notes).Send("bert", "ten")
	fmt.Println(d.Output(cents).Map())
	for _, r := range d.DeadLetters("bad-notes") {
		fmt.Printf("bad: %s %s\n", r.Key, r.Value)
	}
	// Output:
	// map[anna:250]
	// bad: bert ten
}

// A transfer changes two accounts. Keep the balance of every account.
func ExampleStream_FlatMap() {
	b := topology.NewUnordered()
	b.Stream(transfers).
		FlatMap(func(_ string, t transfer) iter.Seq2[string, int64] {
			return func(yield func(string, int64) bool) {
				if yield(t.From, -t.Cents) {
					yield(t.To, t.Cents)
				}
			}
		}).
		GroupByKey().
		Reduce("balances", store.FiniteKeys(1_000_000), func(sum, cents int64) int64 { return sum + cents }).
		To(balances)

	d := topologytest.Must(b.Build())
	d.Input(transfers).Send("t1", transfer{"anna", "bert", 500})
	d.Input(transfers).Send("t2", transfer{"bert", "carl", 200})
	fmt.Println(d.Output(balances).Map())
	// Output: map[anna:-500 bert:300 carl:200]
}

// Count how often each product was sold. A basket has several products.
func ExampleStream_FlatMapValues() {
	b := topology.NewUnordered()
	b.Stream(baskets).
		FlatMapValues(slices.Values).
		GroupBy(func(_, product string) string { return product }).
		Count("sold", store.FiniteKeys(10_000)).
		To(sold)

	d := topologytest.Must(b.Build())
	d.Input(baskets).Send("anna", []string{"bread", "milk"})
	d.Input(baskets).Send("bert", []string{"milk"})
	fmt.Println(d.Output(sold).Map())
	// Output: map[bread:1 milk:2]
}

// Key the orders by customer. So all orders of a customer are in one partition, in their order.
func ExampleStream_SelectKey() {
	b := topology.NewUnordered()
	b.Stream(orders).SelectKey(func(_ string, o order) string { return o.Customer }).To(accepted)

	d := topologytest.Must(b.Build())
	d.Input(orders).Send("o1", order{"anna", "AT", 990})
	fmt.Println(d.Output(accepted).Map())
	// Output: map[anna:{anna AT 990}]
}

// Log the orders on their way.
func ExampleStream_Peek() {
	b := topology.NewUnordered()
	b.Stream(orders).Peek(func(id string, o order) { fmt.Println(id, "of", o.Customer) }).To(accepted)

	d := topologytest.Must(b.Build())
	d.Input(orders).Send("o1", order{"anna", "AT", 990})
	// Output: o1 of anna
}

// Treat orders from the web and from the telephone alike.
func ExampleStream_Merge() {
	b := topology.NewUnordered()
	b.Stream(orders).Merge(b.Stream(phoneOrders)).To(accepted)

	d := topologytest.Must(b.Build())
	d.Input(orders).Send("o1", order{"anna", "AT", 990})
	d.Input(phoneOrders).Send("o2", order{"bert", "DE", 500})
	fmt.Println(d.Output(accepted).Map())
	// Output: map[o1:{anna AT 990} o2:{bert DE 500}]
}

// Send each order to the warehouse that serves its country. Without Rest, records that no branch
// takes are dropped and counted.
func ExampleStream_Split() {
	b := topology.NewUnordered()
	split := b.Stream(orders).Split()
	split.Branch("austria", func(_ string, o order) bool { return o.Country == "AT" }).To(accepted)
	split.Rest().To(foreignOrders)

	d := topologytest.Must(b.Build())
	d.Input(orders).Send("o1", order{"anna", "AT", 990})
	d.Input(orders).Send("o2", order{"bert", "DE", 500})
	fmt.Println(d.Output(accepted).Map(), d.Output(foreignOrders).Map())
	// Output: map[o1:{anna AT 990}] map[o2:{bert DE 500}]
}

// Send the orders of each country to a topic of its own.
func ExampleStream_ToEach() {
	b := topology.NewUnordered()
	b.Stream(orders).ToEach(accepted, func(_ string, o order) string { return "orders-" + o.Country })

	d := topologytest.Must(b.Build())
	d.Input(orders).Send("o1", order{"anna", "AT", 990})
	d.Input(orders).Send("o2", order{"bert", "DE", 500})
	for _, r := range d.Records("orders-DE") {
		fmt.Printf("%s %s\n", r.Key, r.Value)
	}
	// Output: o2 {"Customer":"bert","Country":"DE","Cents":500}
}

// A bank repeats its message about a payment until somebody answers. Count each payment once.
func ExampleStream_Deduplicate() {
	b := topology.NewUnordered()
	b.Stream(transfers).
		Deduplicate("seen-transfers", 24*time.Hour, func(id string, _ transfer) string { return id }).
		MapValues(func(t transfer) int64 { return t.Cents }).
		To(cents)

	d := topologytest.Must(b.Build())
	in := d.Input(transfers)
	in.SendAt(d.At(0), "t1", transfer{"anna", "shop", 500})
	in.SendAt(d.At(time.Minute), "t1", transfer{"anna", "shop", 500})
	in.SendAt(d.At(time.Minute), "t2", transfer{"bert", "shop", 200})
	for _, r := range d.Output(cents).Take() {
		fmt.Println(r.Key, r.Value)
	}
	// Output:
	// t1 500
	// t2 200
}

// Two events of an order arrive in the wrong order. The table must end with the later event.
func ExampleStream_InOrder() {
	b := topology.NewUnordered()
	b.Stream(events).
		InOrder("events-in-order", time.Minute).
		ToTable("order-states", store.TTL(30*24*time.Hour)).
		To(notes)

	d := topologytest.Must(b.Build())
	in := d.Input(events)
	in.SendAt(d.At(20*time.Second), "o1", "sent")
	in.SendAt(d.At(10*time.Second), "o1", "paid")
	in.SendAt(d.At(2*time.Minute), "o2", "paid") // the events of o1 have waited for a minute
	fmt.Println(d.Output(notes).Map())
	// Output: map[o1:sent]
}

// Find orders that were paid but not sent within two days. The result comes when stream time has
// passed the two days.
func ExampleStream_Sequence() {
	is := func(event string) func(string) bool { return func(v string) bool { return v == event } }
	forgotten := topology.First("paid", is("paid")).ThenNot("sent", is("sent")).Within(48 * time.Hour)

	b := topology.NewUnordered()
	b.Stream(events).
		Sequence("forgotten", forgotten, func(string, topology.Match[string]) string { return "where is it?" }).
		To(notes)

	d := topologytest.Must(b.Build())
	in := d.Input(events)
	in.SendAt(d.At(0), "o1", "paid")
	in.SendAt(d.At(time.Hour), "o2", "paid")
	in.SendAt(d.At(30*time.Hour), "o2", "sent")
	in.SendAt(d.At(72*time.Hour), "o3", "paid")
	fmt.Println(d.Output(notes).Map())
	// Output: map[o1:where is it?]
}

// A thief tries a stolen card with two small payments, and then buys something expensive.
func ExamplePattern() {
	theft := topology.First("test", func(cents int64) bool { return cents < 200 }).Times(2).
		Then("purchase", func(cents int64) bool { return cents > 50_000 }).
		Within(10 * time.Minute)

	b := topology.NewUnordered()
	b.Stream(cardPayments).
		Sequence("thefts", theft, func(_ string, m topology.Match[int64]) int64 { return m.At("purchase") }).
		To(cents)

	d := topologytest.Must(b.Build())
	for _, payment := range []int64{100, 150, 70_000} {
		d.Input(cardPayments).Send("card 17", payment)
	}
	fmt.Println(d.Output(cents).Map())
	// Output: map[card 17:70000]
}
