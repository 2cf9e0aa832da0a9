//go:build scenarios

package backlogs

import (
	"strconv"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kolkstreams/kolk/internal/testing/apptest"
	"github.com/kolkstreams/kolk/store"
)

// slowProducer takes a millisecond for five records, so that a commit takes longer with its size.
type slowProducer struct{ records atomic.Int64 }

func (p *slowProducer) OnProduceRecordBuffered(*kgo.Record) {
	if p.records.Add(1)%5 == 0 {
		<-time.After(ms)
	}
}

func TestIntervalTakesMemoryOnlyWhereThatSavesTime(t *testing.T) {
	const records = 8000
	near := apptest.Link{RoundTrip: ms}
	slowLeaders := apptest.Link{RoundTrip: ms, More: map[kmsg.Key]time.Duration{kmsg.Produce: 100 * ms}}
	for name, c := range map[string]struct {
		link   apptest.Link
		rows   int // of 10 KiB
		isLong bool
	}{
		"new rows":               {near, records, false},
		"new rows, slow writes":  {slowWrites, records, true},
		"new rows, slow leaders": {slowLeaders, records, true},
		"the same rows":          {near, 300, true},
	} {
		run(t, c.link, 1, ms/2, func(j *job) {
			j.config.Memory = 1 << 30
			j.config.Kafka = append(j.config.Kafka, kgo.WithHooks(&slowProducer{}))
			j.SendN(records, func(i int) *kgo.Record {
				return &kgo.Record{Topic: "in", Key: []byte(strconv.Itoa(i % c.rows)), Value: []byte("v")}
			})
			row := string(make([]byte, 10<<10))
			j.source().MapValues(func(string) string { return row }).
				GroupByKey().Reduce("rows", store.FiniteKeys(records), func(_, v string) string { return v }, store.InMemory())
			j.start()
			gap := j.longestGap(4 * time.Second)
			if isLong := gap > 700*ms; isLong != c.isLong {
				t.Errorf("%s: commits are up to %v apart", name, gap)
			}
		})
	}
}
