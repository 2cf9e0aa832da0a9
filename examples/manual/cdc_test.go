package manual

import (
	"context"
	"fmt"
	"time"

	"github.com/kolkstreams/kolk/debezium"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/topology/topologytest"
)

func Example_cdc() {
	type customer struct{ Country string }
	customers := debezium.JSON[int64, customer]("shop.public.customers")
	b := topology.New()
	table := debezium.Rows(b, customers).ToTable("customers", store.FiniteKeys(1000)).Store()

	d := topologytest.Must(b.Build())
	d.Input(customers).SendBytes([]byte(`{"id":7}`), []byte(`{"op":"c","after":{"id":7,"country":"NL"}}`))
	fmt.Println(d.Store(table).Get(context.Background(), 7))
	d.Input(customers).SendBytes([]byte(`{"id":7}`), []byte(`{"op":"d","before":{"id":7,"country":"NL"}}`))
	fmt.Println(d.Store(table).Get(context.Background(), 7))
	// Output:
	// &{NL} true <nil>
	// <nil> false <nil>
}

func Example_cdcJoin() {
	orders, parcels := topology.JSONTopic[string]("orders").Repartitioned(), topology.JSONTopic[string]("parcels")
	type customer struct{ Country string }
	customers := debezium.JSON[string, customer]("shop.public.customers").
		TimedBy(func(_ string, c debezium.Change[customer]) time.Time { return c.Time })
	b := topology.NewStrict(2 * time.Second) // longer than the connector's delay
	table := debezium.Rows(b, customers).ToTable("customers", store.FiniteKeys(1000))
	b.Stream(orders).JoinTable(table, func(item string, c *customer) string { return item + " to " + c.Country }).To(parcels)

	top, err := b.Build()
	d := topologytest.Must(top, err, topologytest.RandomSpeeds(1))
	row := func(op debezium.Op, country string, changed time.Duration) debezium.Change[customer] {
		return debezium.Change[customer]{Op: op, After: &customer{country}, Time: d.At(changed)}
	}
	d.Input(customers).SendAt(d.At(time.Second), "ann", row(debezium.Insert, "NL", 0))
	d.Input(orders).SendAt(d.At(5300*time.Millisecond), "ann", "tea")
	d.Input(customers).SendAt(d.At(6*time.Second), "ann", row(debezium.Update, "NO", 5*time.Second))
	d.CatchUp()
	fmt.Println(d.Output(parcels).Map())
	// Output:
	// map[ann:tea to NO]
}
