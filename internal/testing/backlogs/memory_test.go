//go:build scenarios

package backlogs

import (
	"math/rand/v2"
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
	const records, many = 8000, 1_000_000
	near := apptest.Link{RoundTrip: ms}
	slowLeaders := apptest.Link{RoundTrip: ms, More: map[kmsg.Key]time.Duration{kmsg.Produce: 100 * ms}}
	for name, c := range map[string]struct {
		link   apptest.Link
		rows   int // of 10 KiB; each record updates one at random
		isLong bool
	}{
		"new rows":               {near, many, false},
		"new rows, slow writes":  {slowWrites, many, true},
		"new rows, slow leaders": {slowLeaders, many, true},
		"the same rows":          {near, 500, true},
	} {
		run(t, c.link, 1, ms/2, func(j *job) {
			j.config.Memory = 1 << 30
			j.config.Kafka = append(j.config.Kafka, kgo.WithHooks(&slowProducer{}))
			random := rand.New(rand.NewPCG(1, 1))
			j.SendN(records, func(int) *kgo.Record {
				return &kgo.Record{Topic: "in", Key: []byte(strconv.Itoa(random.IntN(c.rows))), Value: []byte("v")}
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
