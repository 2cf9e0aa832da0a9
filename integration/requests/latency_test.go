package requests

import (
	"context"
	"flag"
	"fmt"
	"log/slog"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/integration/bench"
	"github.com/kolkstreams/kolk/integration/kafka"
)

const partitions = 4

var seconds = flag.Int("seconds", 10, "of a measurement of calls; its warm-up takes twice as long")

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
					b.Run(name+"streams-10ms", func(b *testing.B) {
						measure(b, c, rate, withStreams(b, c, hops, "--commit-ms", "10"))
					})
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
func measure(b *testing.B, c *kafka.Cluster, rate int, f Call) float64 {
	brokersCPU := func() float64 { return bench.BrokerSeconds(c).Work }
	meter := func() func() {
		cpu := brokersCPU()
		return func() { b.ReportMetric(100*(brokersCPU()-cpu)/float64(*seconds), "broker-CPU-%") }
	}
	length := time.Duration(*seconds) * time.Second
	took, err := Load{Rate: rate, WarmUp: 2 * length, Length: length, Meter: meter}.Measure(bounded(b), f)
	ok(b, err)
	b.ReportMetric(1000*took.Median.Seconds(), "p50-ms")
	b.ReportMetric(1000*took.P99.Seconds(), "p99-ms")
	b.ReportMetric(0, "ns/op")
	return took.Median.Seconds()
}

func withKolk(b *testing.B, c *kafka.Cluster, hops int) Call {
	top, callOf, err := Counts(c.Topic(b, c.Name(b), partitions), hops)
	ok(b, err)
	app, err := kolk.New(top, kolk.Config{Application: c.Name(b), Brokers: c.Seeds(), StateDir: b.TempDir(),
		Logger: slog.New(slog.DiscardHandler)})
	ok(b, err)
	ended := make(chan error)
	go func() { ended <- app.Run(b.Context()) }()
	b.Cleanup(func() { ok(b, <-ended) })
	ok(b, app.WaitReady(bounded(b)))
	return callOf(app)
}

func withStreams(b *testing.B, c *kafka.Cluster, hops int, args ...string) Call {
	built, err := bench.Build(b.Context(), b.TempDir(), []string{bench.Streams}, nil)
	ok(b, err)
	job, err := bench.NewJob(b.Context(), c, built[0], map[int]string{0: "count", 3: "hops"}[hops], partitions, "in")
	ok(b, err)
	job.Threads = 1 // its default
	p, err := built[0].With(nil, args...).Start(job.Flags)
	ok(b, err)
	b.Cleanup(func() {
		ok(b, p.Kill())
		ok(b, job.Remove(context.Background()))
	})
	ok(b, p.WaitRunning(bounded(b)))
	client := c.Client(b, kgo.ConsumeTopics(job.Out), kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.ProducerLinger(0))
	return ThroughTopics(b.Context(), client, job.In[0], hops)
}
