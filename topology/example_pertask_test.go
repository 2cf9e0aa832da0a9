package topology_test

import (
	"fmt"

	"github.com/kolkstreams/kolk/processor"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/topology/topologytest"
)

var announced = store.NewKeyValue("announced", serde.String(), serde.String(), store.FiniteKeys(1000))

// announcer passes on the first record of each key that its task gets.
type announcer struct{}

func (announcer) Process(ctx *processor.Context[string, string], r processor.Record[string, string]) error {
	if _, ok := ctx.Store(announced).Get(r.Key); !ok {
		ctx.Store(announced).Put(r.Key, r.Value)
		ctx.Forward(r)
	}
	return nil
}

// The store only saves traffic. It does no harm if several tasks announce the same shop.
func ExamplePerTask() {
	sales, shops := topology.JSONTopic[string]("sales"), topology.JSONTopic[string]("shops")
	b := topology.NewUnordered()
	b.Stream(sales).Map(func(_, shop string) (string, string) { return shop, "open" }).
		Process("announce", func() announcer { return announcer{} }, announced, topology.PerTask()).To(shops)

	d := topologytest.Must(b.Build())
	d.Input(sales).Send("sale-1", "north")
	d.Input(sales).Send("sale-2", "north")
	fmt.Println(len(d.Output(shops).Take()))
	// Output: 1
}
