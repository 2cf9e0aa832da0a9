package manual

import (
	"context"
	"fmt"

	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/topology/topologytest"
)

func Example_queries() {
	views := topology.JSONTopic[string]("views")
	b := topology.New()
	counts := b.Stream(views).GroupByKey().Count("counts", store.FiniteKeys(1000)).Store()

	d := topologytest.Must(b.Build())
	d.Input(views).Send("ann", "/cart")
	reader := d.Store(counts) // in a service: app.Store(counts)
	fmt.Println(reader.Get(context.Background(), "ann"))
	fmt.Println(reader.Get(context.Background(), "bo"))
	// Output:
	// 1 true <nil>
	// 0 false <nil>
}
