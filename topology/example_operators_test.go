package topology_test

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/topology/topologytest"
	"github.com/kolkstreams/kolk/window"
)

func ExampleStream_ToTable() {
	logins, updates := topology.JSONTopic[string]("logins"), topology.JSONTopic[string]("updates")
	b := topology.NewStrict(2 * time.Second)

	lastCity := b.Stream(logins).ToTable("last-city", store.FiniteKeys(1000))
	lastCity.Stream().To(updates)
	rows := lastCity.Store()

	d := topologytest.Must(b.Build())
	d.Input(logins).Send("ann", "Oslo")
	d.Input(logins).Send("ann", "Rome")
	city, _, _ := d.Store(rows).Get(context.Background(), "ann")
	fmt.Println("row:", city)
	for _, r := range d.Output(updates).Take() {
		fmt.Println("event:", r.Value)
	}
	// Output:
	// row: Rome
	// event: Oslo
	// event: Rome
}

func ExampleBuilder_VersionedTable() {
	prices := topology.JSONTopic[int64]("prices")
	b := topology.NewStrict(2 * time.Second)

	history := b.VersionedTable("prices", prices, store.FiniteKeys(10_000), 24*time.Hour).Store()

	d := topologytest.Must(b.Build())
	d.Input(prices).SendAt(d.At(9*time.Hour), "tea", 300)
	d.Input(prices).SendAt(d.At(12*time.Hour), "tea", 350)
	version, found, _ := d.Store(history).AsOf(context.Background(), "tea", d.At(10*time.Hour))
	fmt.Println(version.Value, found)
	// Output:
	// 300 true
}

// The same count is read in four ways.
func ExampleWindowTable() {
	views := topology.JSONTopic[string]("views")
	b := topology.NewStrict(2 * time.Second)
	counts := b.Stream(views).GroupByKey().Windowed(window.Tumbling(10 * time.Minute)).Count("views")
	show := func(label string) func(window.Key[string], int64) {
		return func(_ window.Key[string], n int64) { fmt.Println(" ", label, n) }
	}
	counts.Stream().Peek(show("update"))
	counts.OnCommit().Stream().Peek(show("OnCommit"))
	counts.Throttle("throttled", 5*time.Minute).Stream().Peek(show("Throttle"))
	counts.Final().Peek(show("Final"))

	top, err := b.Build()
	d := topologytest.Must(top, err, topologytest.ManualCommit())
	for _, minutes := range [][]time.Duration{{1, 2}, {3, 7}} {
		fmt.Printf("views at minutes %d, then a commit\n", minutes)
		for _, minute := range minutes {
			d.Input(views).SendAt(d.At(minute*time.Minute), "ann", "/cart")
		}
		d.Commit()
	}
	fmt.Println("the window closes")
	d.End()
	// Output:
	// views at minutes [1 2], then a commit
	//   update 1
	//   update 2
	//   OnCommit 2
	// views at minutes [3 7], then a commit
	//   update 3
	//   Throttle 3
	//   update 4
	//   OnCommit 4
	// the window closes
	//   Final 4
	//   Throttle 4
}

func ExampleTable_LeftJoinForeign() {
	orders, cities := topology.JSONTopic[string]("orders"), topology.JSONTopic[string]("cities")
	labels := topology.JSONTopic[string]("labels")
	b := topology.NewStrict(2 * time.Second)
	b.Table("orders", orders, store.FiniteKeys(100_000)).
		LeftJoinForeign("order-city", b.Table("cities", cities, store.FiniteKeys(1000)),
			func(_, customer string) (string, bool) { return customer, customer != "" },
			func(customer string, city *string) string {
				if city == nil {
					return "no city"
				}
				return customer + " in " + *city
			}).
		To(labels)

	d := topologytest.Must(b.Build())
	d.Input(cities).Send("ann", "Oslo")
	d.Input(orders).Send("o1", "ann")
	d.Input(orders).Send("o2", "") // no customer
	fmt.Println(d.Output(labels).Map())
	// Output:
	// map[o1:ann in Oslo o2:no city]
}

// The id is in the value, so it has to become the key first.
func ExampleStream_Deduplicate_byField() {
	lines, unique := topology.JSONTopic[string]("lines"), topology.JSONTopic[string]("unique")
	b := topology.NewStrict(2 * time.Second)

	eventID := func(_, line string) string { return strings.Fields(line)[0] }
	b.Stream(lines).
		SelectKey(eventID).
		Deduplicate("seen", time.Hour, func(id, _ string) string { return id }).
		To(unique)

	top, err := b.Build()
	d := topologytest.Must(top, err, topologytest.Partitions(4))
	d.Input(lines).Send("gateway-1", "e1 opened")
	d.Input(lines).Send("gateway-2", "e1 opened") // the same event under another key
	for _, r := range d.Output(unique).Take() {
		fmt.Printf("%s: %s\n", r.Key, r.Value)
	}
	// Output:
	// e1: e1 opened
}
