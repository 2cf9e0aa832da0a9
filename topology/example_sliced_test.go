package topology_test

import (
	"context"
	"fmt"
	"time"

	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/topology/topologytest"
	"github.com/kolkstreams/kolk/window"
)

// Count the views of each page in the last hour, every minute. A view is counted once, not 60 times.
func ExampleGrouped_Sliced() {
	lastHour := window.Hopping(time.Hour, time.Minute)
	views := topology.NewTopic("views", serde.String(), serde.String()) // visitors, by page
	counts := topology.NewTopic("counts", window.KeySerde(serde.String(), lastHour), serde.Int64())

	b := topology.NewUnordered()
	b.Stream(views).GroupByKey().Sliced(lastHour).Count("views").Final().To(counts)

	d := topologytest.Must(b.Build())
	in := d.Input(views)
	in.SendAt(d.At(10*time.Second), "/shop", "anna")
	in.SendAt(d.At(70*time.Second), "/shop", "bert")
	in.SendAt(d.At(3*time.Minute), "/help", "carl")
	for _, r := range d.Output(counts).Take() {
		fmt.Println(r.Key.Key, "until", r.Key.End().Format(time.TimeOnly), r.Value)
	}
	// Output:
	// /shop until 00:01:00 1
	// /shop until 00:02:00 2
	// /shop until 00:03:00 2
}

// Add the bytes that were served for each page. The task of a page gets one sum for each commit.
func ExampleGrouped_AggregateWithMerge() {
	responses := topology.NewTopic("responses", serde.String(), serde.String()) // bodies, by URL
	traffic := topology.NewTopic("traffic", serde.String(), serde.Int64())

	b := topology.NewUnordered()
	b.Stream(responses).
		GroupBy(func(url, _ string) string { return url[:len("/shop")] }, topology.HotKeys()).
		AggregateWithMerge("traffic", serde.Int64(), store.FiniteKeys(1000),
			func(_, body string, sum int64) int64 { return sum + int64(len(body)) },
			func(_ string, earlier, later int64) int64 { return earlier + later }).
		To(traffic)

	top, err := b.Build()
	d := topologytest.Must(top, err, topologytest.ManualCommit())
	in := d.Input(responses)
	in.Send("/shop?q=tea", "green tea")
	in.Send("/help", "ask us")
	in.Send("/shop?q=cup", "a cup")
	d.Commit()
	for _, r := range d.Output(traffic).Take() {
		fmt.Println(r.Key, r.Value)
	}
	// Output:
	// /shop 14
	// /help 6
}

// Count the responses of each page. Their bodies do not go through the repartition topic.
func ExampleGrouped_WithoutValues() {
	responses := topology.NewTopic("responses", serde.String(), serde.String()) // bodies, by URL
	counts := topology.NewTopic("counts", serde.String(), serde.Int64())

	b := topology.NewUnordered()
	b.Stream(responses).
		GroupBy(func(url, _ string) string { return url[:len("/shop")] }).
		WithoutValues().
		Count("responses", store.FiniteKeys(1000)).
		To(counts)

	d := topologytest.Must(b.Build())
	in := d.Input(responses)
	in.Send("/shop?q=tea", "green tea")
	in.Send("/shop?q=cup", "a cup")
	fmt.Println(d.Output(counts).Map())
	// Output: map[/shop:2]
}

// Add the bytes that were served for each page in each hour.
func ExampleWindowed_AggregateWithMerge() {
	hours := window.Tumbling(time.Hour)
	responses := topology.NewTopic("responses", serde.String(), serde.String()) // bodies, by URL
	traffic := topology.NewTopic("traffic", window.KeySerde(serde.String(), hours), serde.Int64())

	b := topology.NewUnordered()
	b.Stream(responses).
		GroupBy(func(url, _ string) string { return url[:len("/shop")] }, topology.HotKeys()).
		Windowed(hours).
		AggregateWithMerge("traffic", serde.Int64(),
			func(_, body string, sum int64) int64 { return sum + int64(len(body)) },
			func(_ string, earlier, later int64) int64 { return earlier + later }).
		Final().To(traffic)

	d := topologytest.Must(b.Build())
	in := d.Input(responses)
	in.SendAt(d.At(time.Minute), "/shop?q=tea", "green tea")
	in.SendAt(d.At(2*time.Minute), "/shop?q=cup", "a cup")
	in.SendAt(d.At(time.Hour), "/help", "ask us")
	for _, r := range d.Output(traffic).Take() {
		fmt.Println(r.Key.Key, r.Key.Start().Format(time.TimeOnly), r.Value)
	}
	// Output: /shop 00:00:00 14
}

// The store has the slices of a minute. Their sum is the present value of a window.
func ExampleSliced_Aggregate() {
	responses := topology.NewTopic("responses", serde.String(), serde.String()) // bodies, by page

	b := topology.NewUnordered()
	traffic := b.Stream(responses).GroupByKey().Sliced(window.Hopping(time.Hour, time.Minute)).
		Aggregate("traffic", serde.Int64(),
			func(_, body string, sum int64) int64 { return sum + int64(len(body)) },
			func(_ string, earlier, later int64) int64 { return earlier + later }).
		Store()

	d := topologytest.Must(b.Build())
	in := d.Input(responses)
	in.SendAt(d.At(10*time.Second), "/shop", "green tea")
	in.SendAt(d.At(5*time.Minute), "/shop", "a cup")
	for slice, err := range d.Store(traffic).Fetch(context.Background(), "/shop", d.At(0), d.At(59*time.Minute)) {
		fmt.Println(slice.Key.Start().Format(time.TimeOnly), slice.Key.End().Format(time.TimeOnly), slice.Value, err)
	}
	// Output:
	// 00:00:00 00:01:00 9 <nil>
	// 00:05:00 00:06:00 5 <nil>
}
