//go:build scenarios

package backlogs

import (
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// firstBatch has the number of records in the first batch that was written.
type firstBatch struct{ atomic.Int64 }

func (f *firstBatch) OnProduceBatchWritten(_ kgo.BrokerMetadata, topic string, _ int32, m kgo.ProduceBatchMetrics) {
	if topic == "out" {
		f.CompareAndSwap(0, int64(m.NumRecords))
	}
}

func TestOnlyTheDefaultLingerEndsEarlyAtAHighRate(t *testing.T) {
	const records = 15_000 // they take half of the default linger
	for _, isDefault := range []bool{true, false} {
		run(t, replicated, 1, 5*time.Microsecond, func(j *job) {
			var first firstBatch
			j.config.CommitEvery = time.Second
			j.config.Kafka = append(j.config.Kafka, kgo.WithHooks(&first))
			if !isDefault {
				j.config.Kafka = append(j.config.Kafka, kgo.ProducerLinger(149*ms))
			}
			j.fill(records, 1)
			j.source().MapValues(func(string) int64 { return 1 }).To(out)
			j.start()
			j.Wait(2 * time.Second)
			isEarly := first.Load() < records
			if sent := len(j.Read("out")); sent != records || isEarly != isDefault {
				t.Errorf("default linger %t: the first batch has %d of %d records", isDefault, first.Load(), sent)
			}
		})
	}
}
