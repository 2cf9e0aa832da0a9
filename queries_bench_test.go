//go:build unix

package kolk

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
)

// BenchmarkBesideQueries processes records while others read keys. Run it with -benchtime=1x. The
// difference in processor time between the two cases is what the queries cost.
func BenchmarkBesideQueries(b *testing.B) {
	const records, keys = 1_000_000, 10_000
	fake, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.SeedTopics(1, "words", "totals"),
		kfake.BrokerConfigs(map[string]string{"group.initial.rebalance.delay.ms": "0"}))
	if err != nil {
		b.Fatal(err)
	}
	defer fake.Close()
	cl, err := kgo.NewClient(kgo.SeedBrokers(fake.ListenAddrs()...))
	if err != nil {
		b.Fatal(err)
	}
	defer cl.Close()
	for i := range records {
		cl.Produce(b.Context(), &kgo.Record{Topic: "words", Key: fmt.Append(nil, "key ", i%keys), Value: []byte("x")}, nil)
	}
	if err := cl.Flush(b.Context()); err != nil {
		b.Fatal(err)
	}
	for _, rate := range []int{0, 10_000} {
		b.Run(fmt.Sprintf("rate=%d", rate), func(b *testing.B) {
			for range b.N {
				top := topology.NewUnordered()
				table := top.Stream(words).GroupByKey().Count("counts", store.FiniteKeys(keys))
				table.To(totals)
				built, err := top.Build()
				if err != nil {
					b.Fatal(err)
				}
				group := fmt.Sprintf("app-%d-%d", rate, time.Now().UnixNano())
				app, err := New(built, Config{
					Application: group, Brokers: fake.ListenAddrs(), StateDir: b.TempDir(),
					Workers: 1, Memory: 256 << 20, Logger: slog.New(slog.DiscardHandler),
				})
				if err != nil {
					b.Fatal(err)
				}
				ctx, cancel := context.WithCancel(b.Context())
				var running sync.WaitGroup
				before, began := processorTime(b), time.Now()
				running.Go(func() {
					if err := app.Run(ctx); err != nil {
						b.Error(err)
					}
				})
				var failed atomic.Int64
				var took []time.Duration
				if rate > 0 {
					running.Go(func() { took = askAtRate(ctx, app.Store(table.Store()), rate, keys, &failed) })
				}
				for n := int64(0); n < records; {
					<-time.After(20 * time.Millisecond)
					if o, err := kadm.NewClient(cl).FetchOffsets(ctx, group); err == nil {
						if c, ok := o.Lookup("words", 0); ok {
							n = c.At
						}
					}
				}
				wall, cpu := time.Since(began), processorTime(b)-before
				cancel()
				running.Wait()
				b.ReportMetric(records/wall.Seconds(), "records/s")
				b.ReportMetric(float64(cpu.Nanoseconds())/records, "cpu-ns/record")
				if n := len(took); n > 0 {
					slices.Sort(took)
					b.ReportMetric(float64(n)/wall.Seconds(), "queries/s")
					b.ReportMetric(float64(failed.Load()), "failed")
					b.ReportMetric(float64(took[n/2].Microseconds()), "p50-us")
					b.ReportMetric(float64(took[n*99/100].Microseconds()), "p99-us")
				}
			}
		})
	}
}

// askAtRate reads keys until the context ends, and returns how long each read took. Some of the reads
// are under way at the same time.
func askAtRate(
	ctx context.Context, counts store.KeyValueReader[string, int64], rate, keys int, failed *atomic.Int64,
) (took []time.Duration) {
	const readers = 16
	var all sync.WaitGroup
	var mu sync.Mutex
	for r := range readers {
		all.Go(func() {
			var mine []time.Duration
			began := time.Now()
			for n := 0; ctx.Err() == nil; {
				if due := int(time.Since(began).Seconds() * float64(rate) / readers); n >= due {
					<-time.After(time.Millisecond)
					continue
				}
				n++
				start := time.Now()
				if _, _, err := counts.Get(ctx, fmt.Sprint("key ", (n*readers+r)%keys)); err != nil {
					failed.Add(1)
				}
				mine = append(mine, time.Since(start))
			}
			mu.Lock()
			defer mu.Unlock()
			took = append(took, mine...)
		})
	}
	all.Wait()
	return took
}

// processorTime returns the processor time of the process.
func processorTime(b *testing.B) time.Duration {
	var u syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &u); err != nil {
		b.Fatal(err)
	}
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}
