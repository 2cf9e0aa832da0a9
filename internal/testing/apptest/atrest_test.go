//go:build scenarios

package apptest

import (
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kolkstreams/kolk/store"
)

// A task at rest gets no markers, unless its last one may be lost. Then every commit brings one, so
// that a crash finds no transaction open whose outcome is forgotten.
func TestTaskAtRestGetsMarkersOnlyUntilItsLastIsConfirmed(t *testing.T) {
	t.Parallel()
	const changelog = "app-counts-changelog"
	for _, doubt := range []string{"none", "still open", "no leader", "no answer"} {
		Run(t, map[string]int32{"words": 3, "totals": 1}, func(w *World) {
			w.Start(counting(store.InMemory()), w.Config("app")).Ready()
			// commit returns how many offsets that adds to the changelog of "a". Task 0 has no key.
			commit := func(key string, times int) int64 {
				before := w.Fake.PartitionInfo(changelog, 1).HighWatermark
				for range times {
					w.Send("words", key+"=1")
					w.Wait(450 * time.Millisecond)
				}
				return w.Fake.PartitionInfo(changelog, 1).HighWatermark - before
			}
			w.Wait(time.Second)
			commit("a", 1)
			last := w.Read(changelog)[0]
			var isOver atomic.Bool
			w.Fake.ControlKey(int16(kmsg.DescribeProducers), func(req kmsg.Request) (kmsg.Response, error, bool) {
				w.Fake.KeepControl()
				p := kmsg.DescribeProducersResponseTopicPartition{Partition: 1}
				switch {
				case doubt == "none" || isOver.Load():
					return nil, nil, false
				case doubt == "no answer":
					return nil, nil, true
				case doubt == "no leader":
					p.ErrorCode = kerr.NotLeaderForPartition.Code
				default:
					p.ActiveProducers = []kmsg.DescribeProducersResponseTopicPartitionActiveProducer{
						{ProducerID: last.ProducerID, ProducerEpoch: int32(last.ProducerEpoch)}}
				}
				resp := req.ResponseKind().(*kmsg.DescribeProducersResponse)
				resp.Topics = []kmsg.DescribeProducersResponseTopic{
					{Topic: changelog, Partitions: []kmsg.DescribeProducersResponseTopicPartition{p}}}
				return resp, nil, true
			})
			if n := commit("b", 3); doubt == "none" && n != 0 || doubt != "none" && n != 3 {
				t.Errorf("doubt %q: %d markers from 3 commits", doubt, n)
			}
			isOver.Store(true)
			w.Wait(time.Minute) // the client gives up a silent connection
			if n := commit("b", 3); n != 0 {
				t.Errorf("after doubt %q: %d markers", doubt, n)
			}
			if commit("a", 6); commit("b", 3) > 1 {
				t.Error("a busy task must be expected in at most one more transaction")
			}
			if n := w.Fake.PartitionInfo(changelog, 0).HighWatermark; n != 0 {
				t.Errorf("a task without records has %d markers", n)
			}
			w.Same("totals", w.Counts("totals"), map[string]int64{"a": 7, "b": 9})
		})
	}
}
