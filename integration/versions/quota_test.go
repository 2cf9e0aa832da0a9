//go:build brokers

package versions

import (
	"context"
	"crypto/rand"
	"flag"
	"fmt"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/integration/kafka"
	"github.com/kolkstreams/kolk/integration/wait"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
)

var throttled = flag.Int("throttled", 200_000, "records of 1 kB that are copied under a quota of 1 MB/s")

// setQuota limits the bytes a second of all clients with an id.
func (b *bed) setQuota(clientID, key string, rate float64) {
	b.Helper()
	altered, err := b.adm.AlterClientQuotas(b.Context(), []kadm.AlterClientQuotaEntry{{
		Entity: kadm.ClientQuotaEntity{{Type: "client-id", Name: new(clientID)}},
		Ops:    []kadm.AlterClientQuotaOp{{Key: key, Value: rate}}}})
	b.ok(err)
	b.ok(altered[0].Err)
}

// committed returns the sum of the application's committed offsets.
func (b *bed) committed() (sum int64) {
	offsets, _ := b.adm.FetchOffsets(b.Context(), b.name)
	offsets.Each(func(o kadm.OffsetResponse) { sum += o.At })
	return sum
}

func TestCopyUnderAQuota(t *testing.T) {
	const clientID, partitions = "throttled", 12
	b := newBed(t, kafka.Start(t, 1))
	b.ok(b.cluster.CreateTopics(t.Context(), partitions, "in", "out"))
	records := make([]*kgo.Record, *throttled)
	for i := range records {
		records[i] = &kgo.Record{Topic: "in", Key: []byte(strconv.Itoa(i)), Value: make([]byte, 1000)}
		rand.Read(records[i].Value) // a quota counts compressed bytes
	}
	b.ok(b.cl.ProduceSync(t.Context(), records...).FirstErr())
	b.setQuota(clientID, "producer_byte_rate", 1e6)

	var failures atomic.Int64
	countFailure := func(_ int, _ time.Duration, err error) {
		if err != nil {
			failures.Add(1)
		}
	}
	began := time.Now()
	_, stop := b.start(kolk.Config{Brokers: b.cluster.Seeds(), StateDir: t.TempDir(), Workers: 4,
		Kafka: []kgo.Opt{kgo.ClientID(clientID)}, Hooks: &kolk.Hooks{OnCommit: countFailure}},
		func(builder *topology.Builder) { builder.Stream(texts("in")).To(texts("out")) })
	least := time.Duration(len(records)) * time.Millisecond
	wait.For{What: "the copy", Limit: patience + 2*least, Every: time.Second}.RequireTrue(t, func() bool {
		return b.committed() == int64(len(records))
	})
	took := time.Since(began)
	b.ok(stop())

	var written int64 // with aborted records and markers
	ends, err := b.adm.ListEndOffsets(t.Context(), "out")
	b.ok(err)
	ends.Each(func(o kadm.ListedOffset) { written += o.Offset })
	t.Logf("%d offsets for %d records, in %v; %d commits failed", written, len(records), took, failures.Load())
	if written > int64(len(records))*105/100 || failures.Load() > 0 {
		t.Error("the worker has repeated work")
	}
	if took < least/2 {
		t.Error("the quota has not applied")
	}
}

// Another consumer takes half of a fetch quota of 500 kB/s. The rest carries 8 MB of state in 32 s,
// but never lets a fetch of 4 MiB through.
func TestRestoreUnderAQuota(t *testing.T) {
	const clientID, rowCount, rowBytes, within = "throttled", 160, 50_000, time.Minute
	b := newBed(t, kafka.Start(t, 1))
	b.ok(b.cluster.CreateTopics(t.Context(), 1, "in", "other"))
	for i := range rowCount {
		row := &kgo.Record{Topic: "in", Key: []byte(strconv.Itoa(i)), Value: noise(rowBytes)}
		b.ok(b.cl.ProduceSync(t.Context(), row).FirstErr())
	}
	var rows store.KeyValueHandle[string, string]
	start := func() (*kolk.App, func() error) {
		return b.start(kolk.Config{Brokers: b.cluster.Seeds(), StateDir: t.TempDir(), Memory: 512 << 20,
			Kafka: []kgo.Opt{kgo.ClientID(clientID)}}, func(builder *topology.Builder) {
			rows = builder.Table("rows", texts("in"), store.FiniteKeys(rowCount)).Store()
		})
	}
	_, stop := start()
	wait.For{What: "the table", Limit: patience, Every: time.Second}.RequireTrue(t, func() bool {
		offsets, _ := b.adm.FetchOffsets(t.Context(), b.name)
		return offsets["in"][0].At == rowCount
	})
	b.ok(stop())

	b.setQuota(clientID, "consumer_byte_rate", 500_000)
	consumed, stopOther := b.consumeSteadily(clientID, "other", 250_000)
	defer stopOther()
	wait.For{What: "the other consumer to fill the quota's window", Limit: patience, Every: time.Second}.
		RequireTrue(t, func() bool { return consumed.Load() >= 12*250_000 })

	began := time.Now()
	app, stop := start()
	ctx, cancel := context.WithTimeout(t.Context(), within)
	defer cancel()
	if err := app.WaitReady(ctx); err != nil {
		t.Fatalf("not restored after %v: %v; notices: %v", within, err, app.Health().Notices)
	}
	took := time.Since(began)
	t.Logf("restored in %v", took)
	for i := range rowCount {
		value, _, err := app.Store(rows).Get(t.Context(), strconv.Itoa(i))
		if err != nil || len(value) != rowBytes {
			t.Fatalf("row %d has %d bytes; error: %v", i, len(value), err)
		}
	}
	b.ok(stop())
	if took < 10*time.Second {
		t.Error("the quota has not applied")
	}
}

// Another consumer takes 100 kB/s of a fetch quota of 500 kB/s. The rest carries the backlog of
// 30 MB in 75 s, but never lets a fetch of 5 MB through.
func TestBacklogUnderAQuota(t *testing.T) {
	const clientID, partitions, count, recordBytes = "throttled", 24, 3000, 10_000
	b := newBed(t, kafka.Start(t, 1))
	b.ok(b.cluster.CreateTopics(t.Context(), partitions, "in"))
	b.ok(b.cluster.CreateTopics(t.Context(), 1, "out", "other"))
	for i := range count {
		r := &kgo.Record{Topic: "in", Key: []byte(strconv.Itoa(i)), Value: noise(recordBytes)}
		b.ok(b.cl.ProduceSync(t.Context(), r).FirstErr())
	}
	b.setQuota(clientID, "consumer_byte_rate", 500_000)
	consumed, stopOther := b.consumeSteadily(clientID, "other", 100_000)
	defer stopOther()
	b.until("the other consumer to fill the quota's window", func() bool { return consumed.Load() >= 12*100_000 })

	began := time.Now()
	_, stop := b.start(kolk.Config{Brokers: b.cluster.Seeds(), StateDir: t.TempDir(), Memory: 512 << 20,
		Kafka: []kgo.Opt{kgo.ClientID(clientID)}}, func(builder *topology.Builder) {
		builder.Stream(texts("in")).MapValues(func(v string) string { return strconv.Itoa(len(v)) }).To(texts("out"))
	})
	wait.For{What: "the end of the backlog", Limit: 5 * time.Minute, Every: time.Second}.Require(t, func() error {
		if n := b.committed(); n != count {
			return fmt.Errorf("%d of %d records are committed", n, count)
		}
		return nil
	})
	took := time.Since(began)
	t.Logf("the backlog has ended after %v", took)
	b.ok(stop())
	if took < 30*time.Second {
		t.Error("the quota has not applied")
	}
}

// noise returns bytes that cannot be compressed.
func noise(n int) []byte {
	b := make([]byte, n)
	rand.Read(b)
	return b
}

// consumeSteadily writes some bytes a second to a topic, and reads them with a client id.
func (b *bed) consumeSteadily(clientID, topic string, rate int) (bytes *atomic.Int64, stop func()) {
	bytes = new(atomic.Int64)
	ctx, cancel := context.WithCancel(b.Context())
	consumer := b.cluster.Client(b, kgo.ClientID(clientID), kgo.ConsumeTopics(topic))
	var running sync.WaitGroup
	running.Go(func() {
		tick := time.NewTicker(time.Second / 10)
		defer tick.Stop()
		for ; ctx.Err() == nil; <-tick.C {
			b.cl.Produce(ctx, &kgo.Record{Topic: topic, Value: noise(rate / 10)}, nil)
		}
	})
	running.Go(func() {
		for ctx.Err() == nil {
			consumer.PollFetches(ctx).EachRecord(func(r *kgo.Record) { bytes.Add(int64(len(r.Value))) })
		}
	})
	return bytes, func() { cancel(); running.Wait() }
}
