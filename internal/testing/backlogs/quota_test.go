//go:build scenarios

package backlogs

import (
	"log/slog"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk/internal/testing/apptest"
	"github.com/kolkstreams/kolk/internal/testing/logtest"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
)

const throttledWorkers = 4

// throttled runs two backlogs, five minutes apart, on workers that may write 1 MB a second in all.
// Each record has 1 kB in topic. It returns how many commits have failed in each backlog.
func throttled(t *testing.T, topic string, build func(topology.Stream[string, string])) (failures [2]int64) {
	const records = 40_000
	link := replicated
	link.Quota = &apptest.Quota{BytesPerSecond: 1_000_000}
	run(t, link, 12, 20*time.Microsecond, func(j *job) {
		var log logtest.Buffer
		var failed atomic.Int64
		j.config.Workers, j.config.Memory = throttledWorkers, 512<<20
		j.config.InternalTopics.Config["max.message.bytes"] = "1000000"
		j.config.Logger = slog.New(slog.NewTextHandler(&log, nil))
		j.config.Kafka = append(j.config.Kafka, kgo.ProducerBatchCompression(kgo.NoCompression()))
		j.config.Hooks.OnCommit = func(_ int, _ time.Duration, err error) {
			if err != nil {
				failed.Add(1)
			}
		}
		j.Create("copy", 12)
		value := strings.Repeat("x", 1000)
		build(j.source().MapValues(func(string) string { return value }))
		j.Start(j.b, j.config).Ready()
		for n := range failures {
			j.SendN(records, func(i int) *kgo.Record {
				return &kgo.Record{Topic: "in", Partition: int32(i % 12), Key: []byte(strconv.Itoa(i)), Value: []byte{}}
			})
			j.Wait(records * ms * 5 / 4)
			if got := len(j.Read(topic)) - n*records; got != records {
				t.Errorf("%d of %d records were committed in the time that the quota needs", got, records)
			}
			failures[n] = failed.Swap(0)
			j.Wait(5 * time.Minute)
		}
		if !strings.Contains(log.String(), "producer_byte_rate") {
			t.Errorf("the log does not name the quota:\n%s", log.String())
		}
	})
	return failures
}

func TestCopyUnderAQuotaNeverAborts(t *testing.T) {
	failures := throttled(t, "copy", func(s topology.Stream[string, string]) { s.To(copied) })
	if failures != [2]int64{} {
		t.Errorf("%v commits failed", failures)
	}
}

// A worker learns of the quota only while it sends the changes of its first transaction.
func TestChangelogUnderAQuotaAbortsAtMostOnce(t *testing.T) {
	failures := throttled(t, "app-rows-changelog", func(s topology.Stream[string, string]) {
		s.GroupByKey().Reduce("rows", store.FiniteKeys(100_000), func(_, v string) string { return v }, store.InMemory())
	})
	if failures[0] > throttledWorkers || failures[1] > 0 {
		t.Errorf("%v commits failed", failures)
	}
}
