package manual

import (
	"context"
	"fmt"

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
	// Output:
	// &{NL} true <nil>
}
