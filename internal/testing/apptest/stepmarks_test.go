//go:build scenarios

package apptest

import (
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/twmb/franz-go/pkg/kgo"
)

// One record closes windows in 70 stores. The metadata has no room for so many bookmarks.
func TestStepsOfManyStoresFitIntoTheMetadata(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"words": 1, "texts": 1}, func(w *World) {
		var others atomic.Int64
		b := topology.NewUnordered()
		in := b.Stream(words)
		slowResults(hourlyFinals("slow", in)).To(texts)
		for i := range 69 {
			hourlyFinals(fmt.Sprint("fast", i), in).Peek(func(_, _ string) { others.Add(1) })
		}
		r := w.Start(b, w.Config("app")).Ready()
		w.sendKeys(40, 1)
		w.sendKeys(1, 9)
		w.Wait(1600 * time.Millisecond)
		got, err := w.Admin.FetchOffsets(w.T.Context(), "app")
		w.OK(err)
		if o := got["words"][0]; o.At != 41 || len(o.Metadata) > 4096 {
			t.Errorf("between two steps, offset %d has %d bytes of metadata", o.At, len(o.Metadata))
		}
		w.Wait(5 * time.Second)
		w.OK(r.Stop())
		if w.wantTexts("in the end", 40); others.Load() != 69*40 {
			t.Errorf("%d results of the other stores, want %d", others.Load(), 69*40)
		}
	})
}

// The first windows close in a commit, when the inputs are already two records further.
func TestWatermarkWaitsForStepsThatBeginInACommit(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"words": 2, "texts": 1}, func(w *World) {
		b, c := topology.NewUnordered(), w.Config("app")
		rows := b.Stream(words).ToTable("rows", store.FiniteKeys(1000)).OnCommit().Stream()
		all := slowResults(hourlyFinals("first", rows)).SelectKey(func(_, _ string) string { return "all" })
		hourlyFinals("second", all).To(texts)
		c.MaxIdle = -1
		w.sendKeys(150, 1)
		w.sendKeys(2, 9)
		w.Start(b, c).Ready()
		w.Wait(2 * time.Second)
		w.SendN(2, func(i int) *kgo.Record {
			return &kgo.Record{Topic: "words", Partition: 1, Key: fmt.Append(nil, i), Value: []byte("y"),
				Timestamp: time.Date(1999, 12, 31, 6+3*i, 0, 0, 0, time.UTC)}
		})
		w.Wait(30 * time.Second)
		w.wantTexts("in the end", 2)
		if n := len(w.Read("texts")[0].Value); n != 150 {
			t.Errorf("the window has %d of 150 results", n)
		}
	})
}
