package manual

import (
	"fmt"
	"strings"

	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/topology/topologytest"
)

func Example_rankings() {
	type seller struct {
		Product string
		Sold    int64
	}
	sales := topology.JSONTopic[string]("sales")
	best := topology.JSONTopic[[]seller]("best")
	products := store.FiniteKeys(1000)
	b := topology.New()
	b.DefaultJSON()
	sellers := b.Stream(sales).GroupByKey().Count("sold", products).
		GroupBy(func(product string, n int64) (string, seller) { return "all", seller{product, n} })
	topology.TableTop(sellers, "best", products, 2, func(s seller) int64 { return s.Sold }).Lists().To(best)

	d := topologytest.Must(b.Build())
	for product := range strings.FieldsSeq("tea jam tea oil oil oil") {
		d.Input(sales).Send(product, "ann")
	}
	fmt.Println(d.Output(best).Map())
	// Output:
	// map[all:[{oil 3} {tea 2}]]
}
