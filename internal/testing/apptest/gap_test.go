//go:build scenarios

package apptest

import (
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/window"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// mapped counts by key behind a repartition topic.
func mapped() *topology.Builder {
	b := topology.NewUnordered()
	b.Stream(words).Map(func(k, v string) (string, string) { return k, v }).GroupByKey().
		Count("counts", store.FiniteKeys(1000)).To(totals)
	return b
}

// A store counts two inputs. A version without it, or with one of them only, reads on. What the
// other input has does not make the store complete.
func TestStoreBehindOnOneOfItsInputsIsRefused(t *testing.T) {
	t.Parallel()
	lines := topology.NewTopic("lines", serde.String(), serde.String())
	job := func(fromWords, fromLines bool) *topology.Builder {
		b := topology.NewUnordered()
		s, l := b.Stream(words), b.Stream(lines)
		s.Merge(l).To(texts)
		switch {
		case fromWords && fromLines:
			s.Merge(l).GroupByKey().Count("counts", store.FiniteKeys(1000)).To(totals)
		case fromWords:
			s.GroupByKey().Count("counts", store.FiniteKeys(1000)).To(totals)
		}
		return b
	}
	for name, between := range map[string]*topology.Builder{"without the store": job(false, false),
		"without the input": job(true, false)} {
		t.Run(name, func(t *testing.T) {
			Run(t, map[string]int32{"words": 1, "lines": 1, "totals": 1, "texts": 1}, func(w *World) {
				c := w.Config("app")
				for _, b := range []*topology.Builder{job(true, true), between} {
					r := w.Start(b, c).Ready()
					w.Send("lines", "a=x", "a=x")
					w.Settled("app", "lines", "words")
					if err := r.Stop(); err != nil {
						t.Fatal(err)
					}
				}
				err := w.Start(job(true, true), c).Failed()
				if !errors.Is(err, kolk.ErrMovedOffsets) || !strings.Contains(err.Error(),
					`store "counts": a build without this state has processed lines/0 from offset 2`) {
					t.Errorf("got %v", err)
				}
			})
		})
	}
}

// A store that goes on with a gap does not send the final results from before the gap again.
func TestFinalResultsComeOnceDespiteAGap(t *testing.T) {
	t.Parallel()
	for _, lost := range []bool{false, true} {
		t.Run(fmt.Sprint("disk lost ", lost), func(t *testing.T) {
			Run(t, map[string]int32{"words": 1, "totals": 1, "texts": 1}, func(w *World) {
				b := topology.NewUnordered()
				b.Stream(words).GroupByKey().Windowed(window.Tumbling(time.Minute).Grace(0)).Count("windows").Final().
					ByKey(func(_ window.Key[string], n int64) int64 { return n }).To(totals)
				c := w.Config("app")
				c.AllowMovedOffsets = true
				run := func(b *topology.Builder, seconds ...int64) {
					r := w.Start(b, c).Ready()
					for _, s := range seconds {
						w.produce("words", fmt.Append(nil, s/60), []byte("v"), 1_700_000_040_000+1000*s)
					}
					w.Settled("app", "words")
					if err := r.Stop(); err != nil {
						t.Fatal(err)
					}
				}
				run(b, 1, 2, 61, 121)
				run(shouting(), 122)
				if lost {
					c.StateDir = t.TempDir()
				}
				run(b, 3, 182, 242)
				w.Same("results", w.Counts("totals"), map[string]int64{"0": 2, "1": 1, "2": 1, "3": 1})
				if n := len(w.Read("totals")); n != 4 {
					t.Errorf("%d results, want 4", n)
				}
			})
		})
	}
}

// A repartition topic comes before a count. The process dies while the count is restored, when the
// topic has records already.
func TestCrashBeforeTheStoreBehindANewTopicIsOpen(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"words": 2, "totals": 1}, func(w *World) {
		c := w.Config("app")
		w.version(counting(), c, "a=x", "b=x", "c=x", "d=x")
		c.StateDir = t.TempDir()
		held := make(chan struct{})
		free := sync.OnceFunc(func() { close(held) })
		defer free()
		first := c
		first.Hooks = &kolk.Hooks{OnRestore: func(kolk.RestoreProgress) { <-held }}
		r := w.Start(mapped(), first)
		w.Wait(10 * time.Second)
		w.Send("words", "a=x", "b=x", "c=x", "d=x")
		w.Settled("app", "words")
		r.Cable.Unplug()
		free()
		r.Stop()
		w.Start(mapped(), c).Ready()
		w.Send("words", "a=x", "b=x", "c=x", "d=x")
		w.Settled("app", "words", "app-counts-repartition")
		w.Same("counts", w.Counts("totals"), map[string]int64{"a": 3, "b": 3, "c": 3, "d": 3})
	})
}

// A version adds a count behind a repartition topic. One of its tasks has written to the topic
// before another was opened for the first time.
func TestFirstStartThatOpenedSomeTasksOnly(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"words": 2, "totals": 1, "texts": 1}, func(w *World) {
		c := w.Config("app")
		w.version(shouting(), c, "a=x", "b=x", "c=x", "d=x")
		before, err := w.Admin.FetchOffsets(w.T.Context(), "app")
		if err != nil {
			t.Fatal(err)
		}
		r := w.Start(countingValues(), c).Ready()
		sent, err := w.Client.ProduceSync(w.T.Context(), &kgo.Record{Topic: "words", Key: []byte("a"), Value: []byte("x")}).
			First()
		if err != nil {
			t.Fatal(err)
		}
		w.Settled("app", "words", "app-counts-repartition")
		if err := r.Stop(); err != nil {
			t.Fatal(err)
		}
		unopened := make(kadm.Offsets)
		was, _ := before.Lookup("words", 1-sent.Partition)
		unopened.Add(was.Offset)
		if err := w.Admin.CommitAllOffsets(w.T.Context(), "app", unopened); err != nil {
			t.Fatal(err)
		}
		w.Start(countingValues(), c).Ready()
		w.Send("words", "a=x", "b=x", "c=x", "d=x")
		w.Settled("app", "words", "app-counts-repartition")
		w.Same("counts", w.Counts("totals"), map[string]int64{"x": 5})
	})
}

// Offsets that another tool has set have no clocks. The times in the changelog tell which windows
// were closed. A new input has no offsets, and the clocks are in those of the former input.
func TestWindowsStayClosedAfterOffsetsWereSet(t *testing.T) {
	t.Parallel()
	for _, repartitioned := range []bool{false, true} {
		for grace, want := range map[time.Duration]map[string]int64{
			0:           {"0": 2, "1": 1, "2": 1, "3": 1},
			time.Minute: {"0": 2, "1": 1, "2": 1}, // the window of 61 is still open when the offsets are set
		} {
			t.Run(fmt.Sprint("by a new topic ", repartitioned, " grace ", grace), func(t *testing.T) {
				testWindowsStayClosed(t, repartitioned, grace, want)
			})
		}
	}
}

func testWindowsStayClosed(t *testing.T, repartitioned bool, grace time.Duration, want map[string]int64) {
	Run(t, map[string]int32{"words": 1, "texts": 1, "totals": 1}, func(w *World) {
		byNewTopic := repartitioned
		job := func(repartitioned bool) *topology.Builder {
			b := topology.NewUnordered()
			s := b.Stream(words)
			if repartitioned {
				s = s.Repartition("again")
			}
			if byNewTopic { // the task has another input, and this one stays
				s = s.LeftJoinTable(b.Table("texts", texts, store.FiniteKeys(10)), func(v string, _ *string) string { return v })
			}
			s.GroupByKey().Windowed(window.Tumbling(time.Minute).Grace(grace)).Count("windows").Final().
				ByKey(func(_ window.Key[string], n int64) int64 { return n }).To(totals)
			return b
		}
		c := w.Config("app")
		run := func(b *topology.Builder, seconds ...int64) {
			r := w.Start(b, c).Ready()
			for _, s := range seconds {
				w.produce("words", []byte{'0' + byte(s/60)}, []byte("v"), 1_700_000_040_000+1000*s)
			}
			w.Settled("app", "words")
			w.Wait(10 * time.Second)
			if err := r.Stop(); err != nil {
				t.Fatal(err)
			}
		}
		run(job(false), 1, 2, 61, 121)
		if !repartitioned {
			set := make(kadm.Offsets)
			set.AddOffset("words", 0, 4, -1)
			if err := w.Admin.CommitAllOffsets(w.T.Context(), "app", set); err != nil {
				t.Fatal(err)
			}
			c.AllowMovedOffsets = true
		}
		run(job(repartitioned), 3, 182, 242)
		w.Same("results", w.Counts("totals"), want)
		if n := len(w.Read("totals")); n != len(want) {
			t.Errorf("%d results, want %d", n, len(want))
		}
	})
}
