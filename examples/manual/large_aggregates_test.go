package manual

import (
	"context"
	"fmt"

	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/topology/topologytest"
)

func Example_largeAggregates() {
	views := topology.JSONTopic[string]("views") // user -> page
	b := topology.New()
	pages := b.Stream(views).GroupByKey().
		Aggregate("pages", serde.JSON[map[string]int](), store.FiniteKeys(1000),
			func(_, page string, seen map[string]int) map[string]int {
				if seen == nil { // the first aggregate is the zero value
					seen = map[string]int{}
				}
				seen[page]++
				return seen
			}).Store()

	d := topologytest.Must(b.Build())
	for _, page := range []string{"/", "/cart", "/"} {
		d.Input(views).Send("ann", page)
	}
	fmt.Println(d.Store(pages).Get(context.Background(), "ann"))
	// Output:
	// map[/:2 /cart:1] true <nil>
}
