//go:build scenarios

package apptest

import (
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/window"
)

// slicedCounts counts the records of each value in the last five seconds, every second.
func slicedCounts(opts ...topology.GroupOption) *topology.Builder {
	b := topology.NewUnordered()
	b.Stream(topology.NewTopic("words", serde.String(), serde.String())).
		GroupBy(func(_, v string) string { return v }, opts...).
		Sliced(window.Hopping(5*time.Second, time.Second)).
		Aggregate("counts", serde.Int64(), func(_, _ string, n int64) int64 { return n + 1 },
			func(_ string, earlier, later int64) int64 { return earlier + later }).
		Final().
		Map(func(k window.Key[string], n int64) (string, int64) { return fmt.Sprint(k.Key, k.Start().Unix()), n }).
		To(topology.NewTopic("totals", serde.String(), serde.Int64()))
	return b
}

// Windows are open during each change.
func TestSlicesSurviveAPromotionAndPartialsThatComeAndGo(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"words": 2, "totals": 2}, func(w *World) {
		now, want := time.Now().Unix()-1000, map[string]int64{}
		send := func(counts bool) { // three seconds
			w.SendN(120, func(i int) *kgo.Record {
				word, at := string(rune('a'+i*i%11)), now+int64(i/40)
				for start := at - 4; counts && start <= at; start++ {
					want[fmt.Sprint(word, start)]++
				}
				return &kgo.Record{Topic: "words", Partition: int32(i % 2), Value: []byte(word), Timestamp: time.Unix(at, 0)}
			})
			now += 3
			w.Settled("app", "words")
		}
		start := func(opts ...topology.GroupOption) *Instance {
			c := w.Config("app")
			c.Standbys = 1
			return w.Start(slicedCounts(opts...), c).Ready()
		}
		deploy := func(old *Instance, opts ...topology.GroupOption) *Instance {
			w.OK(old.App.Pause(w.T.Context(), "deploy"))
			w.OK(old.Stop())
			r := start(opts...)
			w.OK(r.App.Resume(w.T.Context()))
			return r
		}
		a := start()
		send(true)
		a = deploy(a, topology.HotKeys())
		send(true)
		b := start(topology.HotKeys())
		w.Wait(30 * time.Second)
		send(true)
		a.Cable.Unplug()
		_ = a.Stop() // it cannot leave the group
		send(true)
		b = deploy(b)
		send(true)
		for _, task := range b.App.Health().Tasks {
			for _, s := range task.Stores {
				if !s.Since.IsZero() {
					w.T.Errorf("store %s is said to lack the records before %v", s.Name, s.Since)
				}
			}
		}
		now += 100
		send(false)
		w.Wait(10 * time.Second)
		got := w.Counts("totals")
		if n := len(w.Read("totals")); n != len(got) {
			w.T.Errorf("%d results for %d windows", n, len(got))
		}
		for word := 'a'; word < 'a'+11; word++ { // the windows of the last records
			delete(got, fmt.Sprint(string(word), now-7))
			delete(got, fmt.Sprint(string(word), now-6))
		}
		w.Same("windows", got, want)
	})
}
