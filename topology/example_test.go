package topology_test

import (
	"fmt"
	"strings"
	"time"

	"github.com/kolkstreams/kolk/processor"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/topology/topologytest"
)

// Count how often each word occurs in the lines of a topic.
func Example() {
	lines := topology.NewTopic("lines", serde.String(), serde.String())
	counts := topology.NewTopic("word-counts", serde.String(), serde.Int64())

	b := topology.NewUnordered()
	b.Stream(lines).
		FlatMapValues(strings.FieldsSeq).
		GroupBy(func(_, word string) string { return word }).
		Count("words", store.FiniteKeys(1_000_000)).
		To(counts)

	// An application gives the result of Build to kolk.New. This example runs without a broker.
	d := topologytest.Must(b.Build())
	d.Input(lines).Send("page 1", "the quick brown fox")
	d.Input(lines).Send("page 2", "the lazy dog")
	fmt.Println(d.Output(counts).Map())
	// Output: map[brown:1 dog:1 fox:1 lazy:1 quick:1 the:2]
}

// Build returns all mistakes at once, each with a remedy.
func ExampleBuilder_Build() {
	clicks := topology.NewTopic("clicks", serde.String(), serde.String())
	users := topology.NewTopic("users", serde.String(), serde.String())

	b := topology.NewUnordered()
	rows := b.Table("user-rows", users, store.FiniteKeys(10_000))
	b.Stream(clicks).
		SelectKey(func(_, page string) string { return page }).
		JoinTable(rows, func(click, user string) string { return click + user })
	b.Stream(clicks).GroupByKey().Count("clicks", store.Bound{})

	_, err := b.Build()
	for _, f := range err.(topology.Faults) {
		fmt.Printf("%s: %s\n", f.Node, f.Problem)
	}
	// Output:
	// KSTREAM-JOIN-0000000004: the stream was given new keys by KSTREAM-KEY-SELECT-0000000003, so its records may be in other partitions than the rows of the table
	// clicks: the store has no bound
}

// Register a serde for a type that only functions make. GroupBy writes the values to an internal
// topic, and needs the serde there.
func ExampleBuilder_Default() {
	type measurement struct {
		Room    string
		Degrees float64
	}
	lines := topology.NewTopic("lines", serde.String(), serde.String())
	rooms := topology.NewTopic("rooms", serde.String(), serde.Int64())

	b := topology.NewUnordered()
	b.Default(serde.JSON[measurement]())
	b.Stream(lines).
		TryMapValues(func(line string) (m measurement, err error) {
			_, err = fmt.Sscan(line, &m.Room, &m.Degrees)
			return m, err
		}).
		GroupBy(func(_ string, m measurement) string { return m.Room }).
		Count("measurements", store.FiniteKeys(100)).
		To(rooms)

	d := topologytest.Must(b.Build())
	d.Input(lines).Send("thermometer 1", "kitchen 21.5")
	fmt.Println(d.Output(rooms).Map())
	// Output: map[kitchen:1]
}

// Devices collect their measurements and send them at night. The event time is the time of the
// measurement, and not the time at which the record was written.
func ExampleTopic_TimedBy() {
	type measurement struct {
		At      time.Time
		Degrees float64
	}
	measurements := topology.NewTopic("measurements", serde.String(), serde.JSON[measurement]()).
		TimedBy(func(_ string, m measurement) time.Time { return m.At })
	degrees := topology.NewTopic("degrees", serde.String(), serde.Float64())

	b := topology.NewUnordered()
	b.Stream(measurements).MapValues(func(m measurement) float64 { return m.Degrees }).To(degrees)

	d := topologytest.Must(b.Build())
	d.Input(measurements).Send("roof", measurement{time.Date(2025, time.July, 14, 12, 0, 0, 0, time.UTC), 38.5})
	fmt.Println(d.Output(degrees).Take())
	// Output: [roof=38.5 at 2025-07-14T12:00:00.000Z]
}

// Keep the accounts of a bank branch in one partition. The key of an account begins with its
// branch.
func ExampleTopic_PartitionedByKey() {
	branch := func(account string, partitions int) int { return int(account[0]-'A') % partitions }
	accounts := topology.NewTopic("accounts", serde.String(), serde.Int64())
	byBranch := topology.NewTopic("accounts-by-branch", serde.String(), serde.Int64()).PartitionedByKey(branch)

	b := topology.NewUnordered()
	b.Stream(accounts).To(byBranch)

	top, err := b.Build()
	d := topologytest.Must(top, err, topologytest.Partitions(4))
	for _, account := range []string{"A-17", "B-3", "A-4"} {
		d.Input(accounts).Send(account, 100)
	}
	for _, r := range d.Output(byBranch).Take() {
		fmt.Println(r.Key, "in partition", r.Partition)
	}
	// Output:
	// A-17 in partition 0
	// B-3 in partition 1
	// A-4 in partition 0
}

// Write and read a topic with a Kafka client of your own. The records have the format that the
// application expects.
func ExampleTopic_Record() {
	type order struct{ Cents int64 }
	orders := topology.NewTopic("orders", serde.String(), serde.JSON[order]())

	record, err := orders.Record("o1", order{990}) // send it with kgo.Client.Produce
	if err != nil {
		fmt.Println(err)
		return
	}
	fmt.Printf("%s: %s %s\n", record.Topic, record.Key, record.Value)

	key, value, err := orders.Decode(record)
	fmt.Println(key, value.Cents, err)
	// Output:
	// orders: o1 {"Cents":990}
	// o1 990 <nil>
}

// Draw a topology. GitHub and many other tools show Mermaid charts.
func ExampleTopology_Mermaid() {
	orders := topology.NewTopic("orders", serde.String(), serde.String())
	totals := topology.NewTopic("totals", serde.String(), serde.Int64())

	b := topology.NewUnordered()
	b.Stream(orders).GroupByKey().Count("order-counts", store.FiniteKeys(1000)).To(totals)
	top, err := b.Build()
	if err != nil {
		fmt.Println(err)
		return
	}
	fmt.Print(top.Mermaid())
	// Output:
	// flowchart TB
	//   t0(["orders"])
	//   t1(["totals"])
	//   subgraph sub0["sub-topology 0"]
	//     n0["orders-source"]
	//     n1["order-counts"]
	//     n2["order-counts-stream"]
	//     n3["totals-sink"]
	//     s0[("order-counts")]
	//   end
	//   t0 --> n0
	//   n0 --> n1
	//   n1 --> s0
	//   n1 --> n2
	//   n2 --> n3
	//   n3 --> t1
}

// Send records that come too late to a topic of their own, where somebody can look at them.
func ExampleOnDrop() {
	bookings := topology.NewTopic("bookings", serde.String(), serde.String())
	booked := topology.NewTopic("booked", serde.String(), serde.String())

	b := topology.NewUnordered()
	b.Stream(bookings).
		Deduplicate("seen-bookings", time.Hour, func(id, _ string) string { return id },
			topology.OnDrop(topology.DeadLetter("late-bookings"), processor.Late)).
		To(booked)

	d := topologytest.Must(b.Build())
	d.Input(bookings).SendAt(d.At(5*time.Hour), "b1", "Lisbon")
	d.Input(bookings).SendAt(d.At(2*time.Hour), "b2", "Porto")
	fmt.Println(d.Output(booked).Map())
	for _, r := range d.DeadLetters("late-bookings") {
		fmt.Printf("late: %s %s\n", r.Key, r.Value)
	}
	// Output:
	// map[b1:Lisbon]
	// late: b2 Porto
}

// No serde is named. The type measurement goes through a repartition topic and into a store.
func ExampleBuilder_DefaultJSON() {
	type measurement struct {
		Room    string
		Degrees float64
	}
	degrees := topology.JSONTopic[float64]("degrees")
	warmest := topology.JSONTopic[measurement]("warmest")

	b := topology.NewUnordered()
	b.DefaultJSON()
	b.Stream(degrees).
		Map(func(room string, d float64) (string, measurement) { return "house", measurement{room, d} }).
		GroupByKey().
		Reduce("warmest", store.FiniteKeys(1), func(most, m measurement) measurement {
			if m.Degrees > most.Degrees {
				return m
			}
			return most
		}).
		To(warmest)

	d := topologytest.Must(b.Build())
	d.Input(degrees).Send("kitchen", 21.5)
	d.Input(degrees).Send("attic", 30)
	for _, r := range d.Records("warmest") {
		fmt.Printf("%s %s\n", r.Key, r.Value)
	}
	// Output:
	// house {"Room":"kitchen","Degrees":21.5}
	// house {"Room":"attic","Degrees":30}
}
