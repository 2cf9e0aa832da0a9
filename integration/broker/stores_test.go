package broker_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/kolkstreams/kolk/integration/kafka"
	"github.com/kolkstreams/kolk/integration/wait"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/window"
	"github.com/twmb/franz-go/pkg/kgo"
)

// The metadata of an offset lists all stores that the input feeds. Brokers take 4,096 bytes of it:
// those of 200 windowed stores with final results and long names fit, and the counts go on after a
// restart.
func TestTwoHundredWindowedStoresOnOneStream(t *testing.T) {
	const stores = 200
	c := kafka.Shared(t)
	app := c.Name(t)
	in, out := c.Topic(t, app+"-in", 1), c.Topic(t, app+"-out", 1)
	cl := c.Client(t, kgo.ConsumeTopics(out), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	dir := t.TempDir()
	run := func(day, want int) {
		b := topology.NewUnordered()
		g := b.Stream(topology.NewTopic(in, serde.String(), serde.String())).GroupByKey()
		results := topology.NewTopic(out, serde.String(), serde.Int64())
		for i := range stores {
			counts := g.Windowed(window.Tumbling(time.Hour).Grace(time.Duration(i) * time.Second)).
				Count(fmt.Sprintf("%s-%03d", strings.Repeat("purchases-", 4), i))
			counts.Final().ByKey(func(_ window.Key[string], n int64) int64 { return n }).To(results)
		}
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
		defer cancel()
		a, done := start(ctx, t, c, app, dir, b)
		at := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC).AddDate(0, 0, day)
		for range 3 {
			cl.Produce(ctx, &kgo.Record{Topic: in, Key: []byte("k"), Value: []byte("v"), Timestamp: at}, nil)
		}
		if err := cl.Flush(ctx); err != nil {
			t.Fatal(err)
		}
		got := 0
		err := kafka.PollThroughErrors(ctx, cl, func() bool { return got >= want }, func(r *kgo.Record) {
			if n, err := serde.Int64().Decode(r.Value); err != nil || n != 3 {
				t.Errorf("result %d is %d, %v", got, n, err)
			}
			got++
		})
		if err != nil {
			t.Fatalf("%d results of %d: %v", got, want, err)
		}
		if want == 0 { // the next run needs the records in the stores
			processed := wait.For{What: "the records to be processed"}
			if err := processed.UntilTrue(ctx, func() bool { return a.Health().Records >= 3 }); err != nil {
				t.Fatal(err)
			}
		}
		cancel()
		if err := <-done; err != nil {
			t.Fatal(err)
		}
	}
	run(0, 0)
	run(1, stores)
}
