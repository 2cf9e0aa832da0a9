package requests

import (
	"context"
	"flag"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/integration/bench"
	"github.com/kolkstreams/kolk/integration/kafka"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
)

const partitions = 4

var seconds = flag.Int("seconds", 10, "of a measurement of calls; its warm-up takes twice as long")

// call sends a new key, and returns when its committed count is known.
type call func(ctx context.Context, key string) error

// BenchmarkCalls counts each key in every stage. Kafka Streams answers through its output topic.
func BenchmarkCalls(b *testing.B) {
	for _, brokers := range []int{1, 3} {
		b.Run(fmt.Sprint("brokers=", brokers), func(b *testing.B) {
			c, err := kafka.Launch(b.Context(), kafka.Config{Nodes: brokers})
			ok(b, err)
			b.Cleanup(func() { ok(b, c.Close()) })
			b.Run("warm-up", func(b *testing.B) { measure(b, c, 100, withKolk(b, c, 3)) })
			for _, rate := range []int{100, 1000} {
				for _, hops := range []int{0, 3} {
					name := fmt.Sprintf("rate=%d/hops=%d/", rate, hops)
					var peer float64
					b.Run(name+"streams", func(b *testing.B) { peer = measure(b, c, rate, withStreams(b, c, hops)) })
					b.Run(name+"kolk", func(b *testing.B) {
						if p50 := measure(b, c, rate, withKolk(b, c, hops)); peer > 0 {
							b.ReportMetric(p50/peer, "p50-ratio")
						}
					})
				}
			}
		})
	}
}

func bounded(b *testing.B) context.Context {
	ctx, cancel := context.WithTimeout(b.Context(), 3*time.Minute)
	b.Cleanup(cancel)
	return ctx
}

// measure takes each time from when the call was due, and returns the median.
func measure(b *testing.B, c *kafka.Cluster, rate int, f call) float64 {
	ctx, warmUp, measured := bounded(b), *seconds*2, *seconds
	ok(b, f(ctx, "first"))
	brokersCPU := func() (sum float64) {
		for _, n := range c.Nodes() {
			sum += bench.CPUSeconds(n.Pid())
		}
		return sum
	}
	var all sync.WaitGroup
	took, began, cpu := make([]time.Duration, (warmUp+measured)*rate), time.Now(), 0.0
	for i := range took {
		due := began.Add(time.Duration(i) * time.Second / time.Duration(rate))
		if <-time.After(time.Until(due)); i == warmUp*rate {
			cpu = brokersCPU()
		}
		all.Go(func() {
			err := f(ctx, fmt.Sprint(i))
			if took[i] = time.Since(due); err != nil && !b.Failed() {
				b.Error(err)
			}
		})
	}
	b.ReportMetric(100*(brokersCPU()-cpu)/float64(measured), "broker-CPU-%")
	all.Wait()
	took = slices.Sorted(slices.Values(took[warmUp*rate:]))
	b.ReportMetric(1000*took[len(took)/2].Seconds(), "p50-ms")
	b.ReportMetric(1000*took[len(took)*99/100].Seconds(), "p99-ms")
	b.ReportMetric(0, "ns/op")
	return took[len(took)/2].Seconds()
}

func withKolk(b *testing.B, c *kafka.Cluster, hops int) call {
	t, many := topology.New(), store.FiniteKeys(1e6)
	in := topology.NewTopic(c.Topic(b, c.Name(b), partitions), serde.String(), serde.Int64())
	counts := t.Stream(in).GroupByKey().Count("counts", many)
	for i := range hops {
		counts = counts.Stream().GroupBy(func(k string, _ int64) string { return k + "+" }).Count(fmt.Sprint("hop", i), many)
	}
	handle := counts.Store()
	top, err := t.Build()
	ok(b, err)
	app, err := kolk.New(top, kolk.Config{Application: c.Name(b), Brokers: c.Seeds(), StateDir: b.TempDir(),
		Logger: slog.New(slog.DiscardHandler)})
	ok(b, err)
	ended, reader := make(chan error), app.Store(handle)
	go func() { ended <- app.Run(b.Context()) }()
	b.Cleanup(func() { ok(b, <-ended) })
	ok(b, app.WaitReady(bounded(b)))
	return func(ctx context.Context, key string) error {
		token, err := app.Send(ctx, in, key, 0)
		if err != nil {
			return err
		}
		n, _, err := reader.Get(store.After(ctx, token), key+"+++"[:hops])
		if err == nil && n != 1 {
			return fmt.Errorf("key %s has the count %d", key, n)
		}
		return err
	}
}

func withStreams(b *testing.B, c *kafka.Cluster, hops int) call {
	built, err := bench.Build(b.Context(), b.TempDir(), []string{bench.Streams}, nil)
	ok(b, err)
	job, err := bench.NewJob(b.Context(), c, built[0], map[int]string{0: "count", 3: "hops"}[hops], partitions, "in")
	ok(b, err)
	job.Threads = 1 // its default
	p, err := built[0].Start(job.Flags)
	ok(b, err)
	b.Cleanup(func() {
		ok(b, p.Kill())
		ok(b, job.Remove(context.Background()))
	})
	ok(b, p.WaitRunning(bounded(b)))
	client := c.Client(b, kgo.ConsumeTopics(job.Out), kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.ProducerLinger(0))
	var waiting sync.Map
	go func() {
		for ctx := b.Context(); ctx.Err() == nil; {
			for r := range client.PollFetches(ctx).RecordsAll() {
				if done, ok := waiting.LoadAndDelete(string(r.Key)); ok {
					close(done.(chan struct{}))
				}
			}
		}
	}()
	return func(ctx context.Context, key string) error {
		done := make(chan struct{})
		waiting.Store(key+"+++"[:hops], done)
		r := &kgo.Record{Topic: job.In[0], Key: []byte(key), Value: make([]byte, 8)}
		if err := client.ProduceSync(ctx, r).FirstErr(); err != nil {
			return err
		}
		select {
		case <-done:
			return nil
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}
