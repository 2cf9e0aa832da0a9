//go:build scenarios

package apptest

import (
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kolkstreams/kolk/topology"
	"github.com/twmb/franz-go/pkg/kgo"
)

// Four tasks share a worker, and all have a backlog. Each gets its share of the time, also if its
// records are much faster than those of the others.
func TestTasksTakeTurns(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"words": 4}, func(w *World) {
		const slow, fast = 10 * time.Millisecond, 20 * time.Microsecond
		var spent [4]atomic.Int64
		b := topology.NewUnordered()
		b.Stream(words).Peek(func(k, _ string) {
			d := []time.Duration{slow, slow, slow, fast}[k[0]]
			<-time.After(d)
			spent[k[0]].Add(int64(d))
		})
		w.SendN(15_000, func(i int) *kgo.Record {
			p := min(i/500, 3)
			return &kgo.Record{Topic: "words", Partition: int32(p), Key: []byte{byte(p)}, Value: []byte{}}
		})
		w.Start(b, w.Config("app")).Ready()
		w.Wait(3 * time.Second)
		var got []time.Duration
		for i := range spent {
			got = append(got, time.Duration(spent[i].Load()))
		}
		if slices.Min(got) < 200*time.Millisecond {
			t.Errorf("time by task: %v", got)
		}
	})
}
