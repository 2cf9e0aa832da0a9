//go:build unix

package sqlsink

import (
	"context"
	"fmt"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// fetched counts the partitions that have delivered at least one batch.
type fetched struct {
	seen  sync.Map
	count atomic.Int32
}

func (f *fetched) OnFetchBatchRead(_ kgo.BrokerMetadata, _ string, partition int32, _ kgo.FetchBatchMetrics) {
	if _, isKnown := f.seen.LoadOrStore(partition, true); !isKnown {
		f.count.Add(1)
	}
}

func liveMiB() int {
	runtime.GC()
	runtime.GC() // for what pools hold
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return int(m.HeapAlloc >> 20)
}

// The batches are as large as a broker takes them, so small fetches would not do. The test is not
// parallel, so it has the heap to itself.
func TestWaitingSinkWithManyPartitionsTakesBoundedMemory(t *testing.T) {
	const partitions, records, limitMiB = 48, 10_000, 100
	s := postgreSQL.start(t)
	s.database = postgreSQL
	w := newWorld(t, s, partitions)
	producer := w.newClient(kgo.ManualFlushing(), kgo.MaxBufferedRecords(records))
	value := []byte(strings.Repeat("x", 100))
	for partition := range int32(partitions) {
		for i := range records {
			key := fmt.Append(nil, partition, "-", i)
			producer.Produce(t.Context(), &kgo.Record{Topic: w.out, Partition: partition, Key: key, Value: value}, nil)
		}
		w.ok(producer.Flush(t.Context()))
	}

	var next [partitions]atomic.Int64
	waiting, goOn := context.WithCancel(t.Context())
	c, reads := inserts(), new(fetched)
	c.Timeout = time.Hour
	c.Args = func(r record) []any {
		// Waiting transactions would keep a partition that starts late from reading its offset.
		if reads.count.Load() == partitions {
			<-waiting.Done()
		}
		partition, i, _ := strings.Cut(r.Key, "-")
		if want := next[must(strconv.Atoi(partition))].Add(1) - 1; i != fmt.Sprint(want) {
			t.Errorf("record %s comes in place of number %d", r.Key, want)
		}
		return nil
	}
	w.config.Kafka = []kgo.Opt{kgo.WithHooks(reads)}
	w.db.SetMaxIdleConns(8)
	before := liveMiB()
	w.background(func(ctx context.Context) error { return w.sink(c).Run(ctx, w.config) })
	w.await(fmt.Sprint(partitions), func() string { return fmt.Sprint(reads.count.Load()) })
	grown := liveMiB() - before
	t.Logf("the live heap has grown by %d MiB", grown)
	if grown >= limitMiB {
		t.Errorf("want less than %d", limitMiB)
	}

	goOn()
	w.selects(fmt.Sprint(partitions*records), "SELECT sum(next_offset) FROM kolk_sink_offsets")
}
