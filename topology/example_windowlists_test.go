package topology_test

import (
	"context"
	"fmt"
	"time"

	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/topology/topologytest"
	"github.com/kolkstreams/kolk/window"
)

func ExampleWindowRanking_Lists() {
	bids := topology.JSONTopic[int64]("bids")
	b := topology.NewUnordered()
	b.DefaultJSON()
	hourly := b.Stream(bids).GroupByKey().Windowed(window.Tumbling(time.Hour))
	best := topology.WindowTop(hourly, "best", 2, func(cents int64) int64 { return cents }).Lists().Store()

	d := topologytest.Must(b.Build())
	for _, cents := range []int64{300, 100, 500} {
		d.Input(bids).SendAt(d.At(time.Minute), "vase", cents)
	}
	fmt.Println(d.Store(best).Get(context.Background(), window.Of("vase", d.At(0), d.At(time.Hour))))
	// Output: [500 300] true <nil>
}

// Filters, maps, Merge and Peek work as those of a Stream, with the window in the key.
func ExampleWindowStream_FilterValues() {
	logins := topology.JSONTopic[string]("logins")
	b := topology.NewUnordered()
	b.Stream(logins).GroupByKey().Windowed(window.Tumbling(time.Hour)).Count("attempts").Final().
		FilterValues(func(n int64) bool { return n > 1 }).
		Peek(func(k window.Key[string], n int64) { fmt.Println(k.Key, n, "until", k.End().Format("15:04")) })

	d := topologytest.Must(b.Build())
	for _, user := range []string{"ann", "bob", "ann"} {
		d.Input(logins).SendAt(d.At(time.Minute), user, "failed")
	}
	d.End()
	// Output: ann 2 until 01:00
}
