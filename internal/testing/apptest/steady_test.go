//go:build scenarios

package apptest

import (
	"fmt"
	"runtime"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/internal/testing/tier"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/window"
	"github.com/twmb/franz-go/pkg/kgo"
)

// heapMiB returns the live heap.
func heapMiB() int64 {
	var m runtime.MemStats
	runtime.GC()
	runtime.GC() // empties pools
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc >> 20)
}

// Records come during every checkpoint. 64 MB of state go to disk all the same.
func TestSteadyTrafficStaysWithinMemory(t *testing.T) {
	for name, keep := range map[string]func(*topology.Builder, textStream){
		"join": func(b *topology.Builder, s textStream) {
			s.Join("kept", b.Stream(texts), window.Within(time.Hour), keepLater).Peek(func(_, _ string) {})
		},
		"window": func(_ *topology.Builder, s textStream) {
			s.GroupByKey().Windowed(window.Tumbling(time.Hour)).Reduce("kept", keepLater)
		},
	} {
		if !tier.IsLong() && name == "window" {
			continue
		}
		Run(t, map[string]int32{"words": 1, "texts": 1}, func(w *World) {
			var taken atomic.Int64
			b, c := topology.NewUnordered(), w.Config("app")
			keep(b, b.Stream(words).MapValues(func(v string) string {
				taken.Add(1)
				return strings.Repeat(v, 8000)
			}))
			c.Memory = 16 << 20
			c.Hooks = &kolk.Hooks{OnCheckpoint: func(string, int, time.Duration, error) { <-time.After(40 * time.Millisecond) }}
			w.Start(b, c).Ready()
			before := heapMiB()
			for n := range 8000 {
				w.Client.Produce(w.T.Context(), &kgo.Record{Topic: "words", Key: fmt.Append(nil, n), Value: []byte("x")}, nil)
				if n%10 == 9 {
					w.Wait(20 * time.Millisecond)
				}
			}
			more := heapMiB() - before
			t.Logf("%s: the live heap grew by %d MiB for %d records", name, more, taken.Load())
			if more > 64 || taken.Load() < 7500 {
				t.Fail()
			}
		})
	}
}
