//go:build scenarios

package apptest

import (
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/window"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
)

// Behind a repartition topic no record is late because another partition was read faster. Health
// says which partition the results wait for.
func TestFinalResultsWaitForTheSlowestPartition(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"words": 2, "totals": 1}, func(w *World) {
		for second := range int64(90) {
			w.word(second, "fast")
			w.word(max(0, second-14), "slow one") // in the other partition
		}
		c := w.Config("app")
		c.Workers = 2
		taken := 0
		r := w.Start(closing(func(s topology.Stream[string, string]) topology.Grouped[string, string] {
			return s.Peek(func(key, _ string) {
				if key != "slow one" {
					return
				}
				if taken++; taken <= 15 {
					<-time.After(8 * time.Second)
				}
			}).GroupBy(func(_, _ string) string { return "all" })
		}), c).Ready()
		held := func() (by []kolk.SlowPartition) {
			for _, task := range r.App.Health().Tasks {
				if task.Slowest != nil {
					by = append(by, *task.Slowest)
				}
			}
			return by
		}
		noticed := func() bool {
			return slices.ContainsFunc(r.App.Health().Notices, func(n kolk.Notice) bool {
				return strings.HasPrefix(n.Subject, "partition ") && strings.Contains(n.Subject, " of topic words")
			})
		}
		w.Wait(25 * time.Second)
		if by := held(); len(by) != 1 || by[0].Topic != "words" || by[0].Behind != 89*time.Second || noticed() {
			t.Errorf("after 25 s tasks are held back by %+v, notices %v", by, r.App.Health().Notices)
		}
		w.closed(map[string]int64{})
		w.Wait(70 * time.Second)
		if !noticed() {
			t.Errorf("there is no notice after a minute: %v, %+v", r.App.Health().Notices, held())
		}
		w.Wait(40 * time.Second)
		w.word(200, "fast")
		w.word(200, "slow one")
		w.Wait(5 * time.Second)
		w.closed(map[string]int64{"all": 180})
		if by := held(); len(by) > 0 || noticed() {
			t.Errorf("in the end tasks are held back by %+v, notices %v", by, r.App.Health().Notices)
		}
	})
}

// Sources with few records for each hour of events catch up as fast as they can be read. A source
// that is alone waits for nobody, not even for its own commits. Two that are equally far see only
// what the other has committed. At-least-once, this is once a second.
func TestSourcesAreReadWithoutPauses(t *testing.T) {
	t.Parallel()
	batches := kfake.BrokerConfigs(map[string]string{"message.max.bytes": "1000000"})
	for _, c := range []struct {
		what      string
		keys      []string // one for each partition that has records
		guarantee kolk.Guarantee
	}{{"alone", []string{"fast"}, kolk.ExactlyOnce}, {"two", []string{"fast", "slow one"}, kolk.AtLeastOnce}} {
		t.Run(c.what, func(t *testing.T) {
			Run(t, map[string]int32{"words": 2, "totals": 1}, func(w *World) {
				const minutes = 50_000
				for from := int64(0); from < minutes; from += 2000 {
					var recs []*kgo.Record
					for at := range int64(2000) {
						for _, key := range c.keys {
							recs = append(recs, &kgo.Record{Topic: "words", Key: []byte(key), Value: []byte("v"),
								Timestamp: time.UnixMilli(1_600_000_000_000 + 60_000*(from+at))})
						}
					}
					if err := w.Client.ProduceSync(w.T.Context(), recs...).FirstErr(); err != nil {
						w.T.Fatal(err)
					}
				}
				var mu sync.Mutex
				var first, last time.Time
				b := topology.NewUnordered()
				b.Stream(words).Peek(func(_, _ string) {
					mu.Lock()
					defer mu.Unlock()
					if last = time.Now(); first.IsZero() {
						first = last
					}
				}).GroupBy(func(_, _ string) string { return "all" }).Windowed(window.Tumbling(5 * time.Minute)).Count("windows")
				config := w.Config("app")
				config.Guarantee, config.Workers = c.guarantee, 2
				r := w.Start(b, config).Ready()
				w.Settled("app", "words")
				if err := r.Stop(); err != nil {
					w.T.Fatal(err)
				}
				if took := last.Sub(first); took > 200*time.Millisecond {
					w.T.Errorf("reading took %v", took)
				}
			}, batches)
		})
	}
}
