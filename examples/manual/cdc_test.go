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

// topologytest does not make the order wait for a row that has yet to be sent, so this only compiles.
var _ = func(orders, parcels topology.Topic[string, string]) {
	type customer struct{ Country string }
	customers := debezium.JSON[string, customer]("shop.public.customers").
		TimedBy(func(_ string, c debezium.Change[customer]) time.Time { return c.Time })
	b := topology.NewStrict(2 * time.Second) // longer than the connector's lag
	table := debezium.Rows(b, customers).ToTable("customers", store.FiniteKeys(1000))
	b.Stream(orders).JoinTable(table, func(item string, c *customer) string { return item + " to " + c.Country }).To(parcels)
}
