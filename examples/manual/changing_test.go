package manual

import (
	"errors"
	"fmt"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/topology/topologytest"
)

func Example_changingUpgrade() {
	orders := topology.JSONTopic[string]("orders")
	version := func(name string, opts ...topology.StateOption) *topology.Topology {
		b := topology.New()
		b.Stream(orders).GroupByKey().Count(name, store.FiniteKeys(1000), opts...)
		top, _ := b.Build()
		return top
	}
	d := topologytest.Must(version("counts"), nil)
	d.Input(orders).Send("ann", "tea")

	err := d.Upgrade(version("totals"))
	fmt.Println("refused:", errors.Is(err, kolk.ErrIncompatible))
	fmt.Println("with Renamed:", d.Upgrade(version("totals", store.Renamed("counts"))))
	// Output:
	// refused: true
	// with Renamed: <nil>
}

var _ = func() {
	type TotalV1 struct{ Cents int64 }
	type Total struct{ Amount int64 }
	totals := serde.Converted(serde.JSON[Total](), serde.JSON[TotalV1](),
		func(old TotalV1) Total { return Total{Amount: old.Cents} })
	_ = totals
}
