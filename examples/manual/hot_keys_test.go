package manual

import (
	"fmt"

	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/topology/topologytest"
)

func Example_hotKeys() {
	visits, counts := topology.JSONTopic[string]("visits"), topology.JSONTopic[int64]("counts")
	b := topology.New()
	b.Stream(visits).
		GroupBy(func(_, page string) string { return page }, topology.HotKeys()).
		Count("views", store.FiniteKeys(100_000)).
		To(counts)

	top, err := b.Build()
	d := topologytest.Must(top, err, topologytest.ManualCommit())
	for user := range 1000 {
		d.Input(visits).Send(fmt.Sprint(user), "/home")
	}
	d.Commit()
	for _, r := range d.Output(counts).Take() {
		fmt.Println(r.Key, r.Value) // two updates, and not 1,000
	}
	// Output:
	// /home 1
	// /home 1000
}

func Example_hotKeysMerge() {
	visits, totals := topology.JSONTopic[string]("visits"), topology.JSONTopic[int64]("totals")
	b := topology.New()
	b.Stream(visits).
		GroupBy(func(_, _ string) string { return "site" }, topology.HotKeys()).
		AggregateWithMerge("bytes", serde.Int64(), store.FiniteKeys(1),
			func(_, page string, sum int64) int64 { return sum + int64(len(page)) }, // add
			func(_ string, earlier, later int64) int64 { return earlier + later }).  // merge
		To(totals)

	d := topologytest.Must(b.Build())
	d.Input(visits).Send("ann", "/home")
	d.Input(visits).Send("bo", "/cart")
	fmt.Println(d.Output(totals).Map())
	// Output:
	// map[site:10]
}
