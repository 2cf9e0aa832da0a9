package manual

import (
	"context"
	"fmt"

	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/topology/topologytest"
)

func Example_sources() {
	plans := topology.NewTopic("plans", serde.String(), serde.String())
	b := topology.New()
	latest := b.Table("plans", plans, store.FiniteKeys(1000)).Store()
	changes := b.Stream(plans).GroupByKey().Count("changes", store.FiniteKeys(1000)).Store()

	d := topologytest.Must(b.Build())
	d.Input(plans).Send("ann", "free")
	d.Input(plans).Send("ann", "gold")
	fmt.Println(d.Store(latest).Get(context.Background(), "ann"))
	fmt.Println(d.Store(changes).Get(context.Background(), "ann"))
	// Output:
	// gold true <nil>
	// 2 true <nil>
}
