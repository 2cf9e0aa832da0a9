//go:build scenarios && unix

package sorting

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/processor"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/window"
)

var newest = store.NewKeyValue("newest", serde.String(), serde.Int64(), few)

// keeper stores the time of each key's last amount, and passes the amount on.
type keeper struct{ times store.KeyValue[string, int64] }

func (k *keeper) Init(ctx *processor.FixedKeyContext[string, amount]) error {
	k.times = ctx.Store(newest)
	return nil
}

func (k *keeper) Process(ctx *processor.FixedKeyContext[string, amount], r processor.FixedKeyRecord[string, amount]) error {
	k.times.Put(r.Key(), r.Time.UnixMilli())
	ctx.Forward(r)
	return nil
}

// BenchmarkSortingTopic compares the CPU time of a backlog with that under InLogOrder, as medians of
// three. It includes the broker, which runs in the process. TestTargets has the latencies.
func BenchmarkSortingTopic(b *testing.B) {
	const records = 300_000
	isLast := func(a amount) bool { return a.N == 2 }
	for name, declare := range map[string]func(b *builder, in, rows topic){
		"processor": func(b *builder, in, _ topic) {
			send(b.Stream(in).ProcessValues("keep", func() *keeper { return new(keeper) }, newest).Stream.FilterValues(isLast))
		},
		"windowed-reduce": func(b *builder, in, _ topic) {
			send(b.Stream(in).GroupByKey().Windowed(window.Tumbling(time.Minute)).Reduce("r", last).Stream().
				ByKey(func(_ window.Key[string], a amount) amount { return a }).FilterValues(isLast))
		},
		"join": func(b *builder, in, rows topic) {
			send(b.Stream(in).LeftJoinTable(b.Table("t", rows, few), func(a amount, _ *amount) amount { return a }).FilterValues(isLast))
		},
	} {
		b.Run(name, func(b *testing.B) {
			var sorted, unsorted []time.Duration
			for b.Loop() {
				for range 3 {
					sorted = append(sorted, cpuOfBacklog(b, records, func(b *builder) { declare(b, in, rows) }))
					unsorted = append(unsorted, cpuOfBacklog(b, records, func(b *builder) { declare(b, in.InLogOrder(), rows.InLogOrder()) }))
				}
			}
			perRecord := func(all []time.Duration) float64 {
				slices.Sort(all)
				return float64(all[len(all)/2]) / records
			}
			b.ReportMetric(perRecord(sorted), "cpu-ns/record")
			b.ReportMetric(perRecord(unsorted), "log-order-cpu-ns/record")
			b.ReportMetric(perRecord(sorted)/perRecord(unsorted), "ratio")
		})
	}
}

// cpuOfBacklog returns the CPU time of the process for n records of two producers. The job must send
// the last record of each partition, which has N = 2.
func cpuOfBacklog(b *testing.B, n int, declare func(*builder)) time.Duration {
	const partitions = 4
	ok := func(err error) {
		b.Helper()
		if err != nil {
			b.Fatal(err)
		}
	}
	cpu := func() time.Duration {
		var u syscall.Rusage
		ok(syscall.Getrusage(syscall.RUSAGE_SELF, &u))
		return time.Duration(u.Utime.Nano() + u.Stime.Nano())
	}
	fake, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.SeedTopics(partitions, "in", "rows", "out"),
		kfake.BrokerConfigs(map[string]string{"group.initial.rebalance.delay.ms": "0"}))
	ok(err)
	defer fake.Close()
	client, err := kgo.NewClient(kgo.SeedBrokers(fake.ListenAddrs()...), kgo.ConsumeTopics("out"),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.ProducerBatchMaxBytes(64<<10))
	ok(err)
	defer client.Close()
	const lastRecords = 100 // of as many keys, so each partition has some
	var all []*kgo.Record
	start := time.Now().Add(-time.Hour)
	for i := range n {
		a := amount{N: 1, At: start.Add(time.Duration(i)*time.Millisecond - time.Duration(i%2)*slowTakes), ID: fmt.Sprint(i % 5000)}
		if i >= n-lastRecords {
			a.N, a.At = 2, start.Add(time.Duration(n)*time.Millisecond)
		}
		all = append(all, record("in", a.ID, a))
	}
	ok(client.ProduceSync(b.Context(), all...).FirstErr())

	app, err := kolk.New(build(b, declare), kolk.Config{Application: "app", Brokers: fake.ListenAddrs(), StateDir: b.TempDir(),
		MinFreeDisk: 1, Logger: slog.New(slog.DiscardHandler)})
	ok(err)
	ctx, stop := context.WithTimeout(b.Context(), 3*time.Minute)
	began, ended, got := cpu(), make(chan error, 1), 0
	go func() {
		defer stop()
		ended <- app.Run(ctx)
	}()
	for got < lastRecords && ctx.Err() == nil {
		got += client.PollFetches(ctx).NumRecords()
	}
	took := cpu() - began
	stop()
	ok(<-ended)
	if got != lastRecords {
		b.Fatalf("%d of the last %d records have come out", got, lastRecords)
	}
	return took
}
