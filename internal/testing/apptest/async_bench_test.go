//go:build scenarios

package apptest

import (
	"context"
	"fmt"
	"log/slog"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/topology"
)

// BenchmarkLookUpAsync compares 256 calls at once with a blocking call, for a service that takes 10 ms.
// It runs an application with one task, exactly once, in real time on an in-process broker.
func BenchmarkLookUpAsync(b *testing.B) {
	var blocking, async float64
	for b.Loop() {
		blocking += lookUpsPerSecond(b, 400, func(s topology.Stream[string, string], f lookUp) {
			s.TryMapValues(func(v string) (string, error) { return f(b.Context(), "", v) }).To(texts)
		})
		async += lookUpsPerSecond(b, 100_000, func(s topology.Stream[string, string], f lookUp) {
			s.LookUpAsync("ask", topology.Calls{AtOnce: 256, Timeout: 5 * time.Second}, f).To(texts)
		})
	}
	b.ReportMetric(blocking/float64(b.N), "blocking-records/s")
	b.ReportMetric(async/float64(b.N), "async-records/s")
	b.ReportMetric(async/blocking, "ratio")
}

// lookUpsPerSecond counts from the first call until the last result is committed and read.
func lookUpsPerSecond(b *testing.B, n int, declare func(topology.Stream[string, string], lookUp)) float64 {
	ok := func(err error) {
		if b.Helper(); err != nil {
			b.Fatal(err)
		}
	}
	fake, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.SeedTopics(1, "words", "texts"),
		kfake.BrokerConfigs(map[string]string{"group.initial.rebalance.delay.ms": "0"}))
	ok(err)
	defer fake.Close()
	client, err := kgo.NewClient(kgo.SeedBrokers(fake.ListenAddrs()...), kgo.ConsumeTopics("texts"),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	ok(err)
	defer client.Close()
	records := make([]*kgo.Record, n)
	for i := range records {
		records[i] = &kgo.Record{Topic: "words", Key: fmt.Append(nil, i%1000), Value: fmt.Appendf(nil, "%0100d", i)}
	}
	ok(client.ProduceSync(b.Context(), records...).FirstErr())

	builder, began := topology.NewUnordered(), sync.OnceValue(time.Now)
	declare(builder.Stream(words), answerAfter(func(string) time.Duration { began(); return 10 * time.Millisecond }))
	top, err := builder.Build()
	ok(err)
	app, err := kolk.New(top, kolk.Config{Application: "app", Brokers: fake.ListenAddrs(), StateDir: b.TempDir(),
		MinFreeDisk: 1, Logger: slog.New(slog.DiscardHandler)})
	ok(err)
	ctx, stop := context.WithCancel(b.Context())
	ended := make(chan error, 1)
	go func() {
		defer stop()
		ended <- app.Run(ctx)
	}()
	got := 0
	for got < n && ctx.Err() == nil {
		got += client.PollFetches(ctx).NumRecords()
	}
	took := time.Since(began())
	stop()
	if ok(<-ended); got != n {
		b.Fatalf("%d results for %d records", got, n)
	}
	return float64(n) / took.Seconds()
}
