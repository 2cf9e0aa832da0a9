//go:build scenarios && unix

package eventtime

import (
	"context"
	"log/slog"
	"strconv"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/window"
)

// BenchmarkWindowBehindAHold measures the CPU time of a record that passes an operator with a hold,
// and then a window. Whole applications read a backlog in real time, from a broker in the process.
func BenchmarkWindowBehindAHold(b *testing.B) {
	near := window.Within(time.Second).Grace(time.Second)
	for name, before := range map[string]func(*topology.Builder) stream{
		"nothing":  func(b *topology.Builder) stream { return b.Stream(in) },
		"in-order": func(b *topology.Builder) stream { return b.Stream(in).InOrder("sorted", time.Second) },
		"timers":   func(b *topology.Builder) stream { return timeOut(b.Stream(in), time.Second) },
		"left-join": func(b *topology.Builder) stream {
			return b.Stream(in).LeftJoin("pairs", b.Stream(other), near, func(v string, _ *string) string { return v })
		},
	} {
		b.Run(name, func(b *testing.B) {
			const records = 500_000
			var took time.Duration
			for b.Loop() {
				top := topology.NewUnordered()
				show(before(top).GroupByKey().Windowed(window.Tumbling(time.Minute).Grace(10 * time.Second)).Count("n").Final())
				took += cpuOfBacklog(b, top, records)
			}
			b.ReportMetric(float64(took)/float64(b.N*records), "cpu-ns/record")
		})
	}
}

// cpuOfBacklog returns the CPU time of the process until the final counts add up to n. Every second
// record has a partner in the topic other.
func cpuOfBacklog(b *testing.B, declared *topology.Builder, n int) time.Duration {
	ok := func(err error) {
		if b.Helper(); err != nil {
			b.Fatal(err)
		}
	}
	cpu := func() time.Duration {
		var u syscall.Rusage
		ok(syscall.Getrusage(syscall.RUSAGE_SELF, &u))
		return time.Duration(u.Utime.Nano() + u.Stime.Nano())
	}
	fake, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.SeedTopics(2, "in", "other", "out"),
		kfake.BrokerConfigs(map[string]string{"group.initial.rebalance.delay.ms": "0"}))
	ok(err)
	defer fake.Close()
	client, err := kgo.NewClient(kgo.SeedBrokers(fake.ListenAddrs()...), kgo.ConsumeTopics("out"),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.ProducerBatchMaxBytes(64<<10))
	ok(err)
	defer client.Close()
	var all []*kgo.Record
	start := time.Now().Add(-2 * time.Hour)
	for i := range n {
		key, at := strconv.Itoa(i%5000), start.Add(time.Duration(i)*time.Millisecond)
		if all = append(all, record("in", key, "x", at)); i%2 == 0 {
			all = append(all, record("other", key, "x", at))
		}
	}
	for i := range 120 { // these close the windows before them, and not their own
		all = append(all, record("in", keyIn(int32(i%2)), strconv.Itoa(i),
			start.Add(time.Hour).Truncate(time.Minute).Add(time.Duration(i)*100*time.Millisecond)))
	}
	ok(client.ProduceSync(b.Context(), all...).FirstErr())

	top, err := declared.Build()
	ok(err)
	app, err := kolk.New(top, kolk.Config{Application: "app", Brokers: fake.ListenAddrs(), StateDir: b.TempDir(),
		MinFreeDisk: 1, Logger: slog.New(slog.DiscardHandler)})
	ok(err)
	ctx, stop := context.WithTimeout(b.Context(), time.Minute)
	began, ended, got := cpu(), make(chan error, 1), 0
	go func() {
		defer stop()
		ended <- app.Run(ctx)
	}()
	for got < n && ctx.Err() == nil {
		client.PollFetches(ctx).EachRecord(func(r *kgo.Record) {
			count, _ := strconv.Atoi(string(r.Value))
			got += count
		})
	}
	took := cpu() - began
	stop()
	if ok(<-ended); got != n {
		b.Fatalf("the counts add up to %d, want %d", got, n)
	}
	return took
}
