package manual

import (
	"fmt"
	"time"

	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/topology/topologytest"
	"github.com/kolkstreams/kolk/window"
)

func Example_windows() {
	views := topology.JSONTopic[string]("views")
	hourly := topology.NewTopic("hourly", window.JSONKeySerde[string](), serde.JSON[int64]())
	hours := window.Tumbling(time.Hour).Grace(time.Minute)
	b := topology.New()
	b.Stream(views).GroupByKey().Windowed(hours).Count("views").Final().To(hourly)

	d := topologytest.Must(b.Build())
	d.Input(views).SendAt(d.At(5*time.Minute), "ann", "/")
	d.Input(views).SendAt(d.At(20*time.Minute), "ann", "/cart")
	d.End() // closes the hour
	for _, r := range d.Records("hourly") {
		fmt.Printf("%s %s\n", r.Key, r.Value)
	}
	// Output:
	// {"key":"ann","start":"2026-01-01T00:00:00.000Z","end":"2026-01-01T01:00:00.000Z"} 2
}
