package manual

import (
	"fmt"
	"time"

	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/topology/topologytest"
	"github.com/kolkstreams/kolk/window"
)

func Example_gokaFlinkCounter() {
	clicks := topology.NewTopic("clicks", serde.String(), serde.String()).PartitionedAs(topology.Sarama)
	counts := topology.NewTopic("click-counts", serde.String(), serde.Int64()).PartitionedAs(topology.Sarama)
	b := topology.New()
	b.Stream(clicks).GroupByKey().Count("clicks", store.FiniteKeys(100_000)).To(counts)

	d := topologytest.Must(b.Build())
	d.Input(clicks).Send("ann", "/")
	d.Input(clicks).Send("ann", "/cart")
	fmt.Println(d.Output(counts).Map())
	// Output:
	// map[ann:2]
}

func Example_gokaFlinkWindow() {
	clicks := topology.JSONTopic[string]("clicks")
	hourly := topology.NewTopic("hourly", window.JSONKeySerde[string](), serde.JSON[int64]())
	b := topology.New()
	b.Stream(clicks).GroupByKey().Windowed(window.Tumbling(time.Hour).Grace(time.Minute)).Count("clicks").Final().To(hourly)

	d := topologytest.Must(b.Build())
	d.Input(clicks).SendAt(d.At(5*time.Minute), "ann", "/")
	d.Input(clicks).SendAt(d.At(20*time.Minute), "ann", "/cart")
	d.End()
	r := d.Records("hourly")[0]
	fmt.Printf("%s %s\n", r.Key, r.Value)
	// Output:
	// {"key":"ann","start":"2026-01-01T00:00:00.000Z","end":"2026-01-01T01:00:00.000Z"} 2
}
