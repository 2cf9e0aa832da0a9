//go:build brokers

package versions

import (
	"crypto/rand"
	"flag"
	"strconv"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/integration/kafka"
	"github.com/kolkstreams/kolk/integration/wait"
	"github.com/kolkstreams/kolk/topology"
)

var throttled = flag.Int("throttled", 200_000, "records of 1 kB that are copied under a quota of 1 MB/s")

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
	altered, err := b.adm.AlterClientQuotas(t.Context(), []kadm.AlterClientQuotaEntry{{
		Entity: kadm.ClientQuotaEntity{{Type: "client-id", Name: new(clientID)}},
		Ops:    []kadm.AlterClientQuotaOp{{Key: "producer_byte_rate", Value: 1e6}}}})
	b.ok(err)
	b.ok(altered[0].Err)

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
		var next int64
		offsets, _ := b.adm.FetchOffsets(t.Context(), b.name)
		offsets.Each(func(o kadm.OffsetResponse) { next += o.At })
		return next == int64(len(records))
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
