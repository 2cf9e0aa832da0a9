//go:build scenarios

package apptest

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/window"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// shouting has no state.
func shouting() *topology.Builder {
	b := topology.NewUnordered()
	b.Stream(words).MapValues(strings.ToUpper).To(texts)
	return b
}

// countingAs counts the records of each key in a store of a name.
func countingAs(name string, opts ...topology.StateOption) *topology.Builder {
	b := topology.NewUnordered()
	b.Stream(words).GroupByKey().Count(name, store.FiniteKeys(1000), opts...).To(totals)
	return b
}

// A version without a store runs for a while and is rolled back. The store lacks what that version
// read, so the start is refused, and each way out works.
func TestStoreBehindAnotherVersionIsRefused(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		again *topology.Builder
		allow bool
		want  int64
	}{
		"refused":          {again: counting()},
		"a new version":    {again: counting(store.Version(1)), want: 1},
		"the gap is taken": {again: counting(), allow: true, want: 3},
	} {
		t.Run(name, func(t *testing.T) {
			Run(t, map[string]int32{"words": 1, "totals": 1, "texts": 1}, func(w *World) {
				config := w.Config("app")
				w.version(counting(), config, "a=x", "a=x")
				w.version(shouting(), config, "a=x", "a=x", "a=x")
				config.AllowMovedOffsets = c.allow
				if c.want == 0 {
					err := w.Start(c.again, config).Failed()
					if !errors.Is(err, kolk.ErrMovedOffsets) || !strings.Contains(err.Error(),
						`store "counts": a build without this state has processed words/0 from offset 2`) {
						t.Errorf("got %v", err)
					}
					return
				}
				r := w.Start(c.again, config).Ready()
				w.Send("words", "a=x")
				w.Settled("app", "words")
				if got := w.Counts("totals")["a"]; got != c.want {
					t.Errorf("count %d, want %d", got, c.want)
				}
				w.Wait(time.Second)
				if since := r.App.Health().Tasks[0].Stores[0].Since; since.UnixMilli() != 1_700_000_005_000 {
					t.Errorf("the store counts since %v, want the last record before", since)
				}
			})
		})
	}
}

// A version that fails before it has read a record leaves nothing behind: the version before goes
// on.
func TestRollbackOfAVersionThatReadNothing(t *testing.T) {
	t.Parallel()
	for _, guarantee := range []kolk.Guarantee{kolk.ExactlyOnce, kolk.AtLeastOnce} {
		t.Run(fmt.Sprint(guarantee), func(t *testing.T) {
			Run(t, map[string]int32{"words": 2, "totals": 1}, func(w *World) {
				c := w.Config("app")
				c.Guarantee = guarantee
				w.version(counting(), c, "a=x", "b=x", "c=x")
				w.version(countingAs("others", store.Renamed("")), c)
				w.version(counting(), c, "a=x", "b=x", "c=x")
				w.Same("counts", w.Counts("totals"), map[string]int64{"a": 2, "b": 2, "c": 2})
			})
		})
	}
}

// The repartition topic before a count lacks the records that a version without the topic read.
func TestStoreBehindARepartitionTopicIsRefused(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"words": 1, "totals": 1, "texts": 1}, func(w *World) {
		c := w.Config("app")
		w.version(countingValues(), c, "a=x", "b=x")
		w.version(shouting(), c, "a=x")
		err := w.Start(countingValues(), c).Failed()
		if !errors.Is(err, kolk.ErrMovedOffsets) || !strings.Contains(err.Error(),
			"app-counts-repartition: a build without this state has processed words/0 from offset 2") {
			t.Errorf("got %v", err)
		}
	})
}

// A store that gets another name needs a word on what became of it, keeps its state with Renamed,
// and can go back to the old name.
func TestRenamedStoreKeepsItsState(t *testing.T) {
	t.Parallel()
	for _, lost := range []bool{false, true} {
		t.Run(fmt.Sprint("disk lost ", lost), func(t *testing.T) {
			Run(t, map[string]int32{"words": 2, "totals": 1}, func(w *World) {
				c := w.Config("app")
				w.version(countingAs("totals"), c, "a=x", "b=x")
				err := w.Start(countingAs("totals-by-key"), c).Failed()
				if !errors.Is(err, kolk.ErrIncompatible) || !strings.Contains(err.Error(), `store.Renamed("totals")`) {
					t.Fatalf("got %v", err)
				}
				if lost {
					c.StateDir = t.TempDir()
				}
				w.version(countingAs("totals-by-key", store.Renamed("totals")), c, "a=x", "b=x")
				w.version(countingAs("totals"), c, "a=x", "b=x")
				w.Same("counts", w.Counts("totals"), map[string]int64{"a": 3, "b": 3})
			})
		})
	}
}

// A store whose declaration means something else is refused. The error says what the store was,
// also if the disk is lost.
func TestStoreOfAnotherFormatIsRefused(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"words": 1, "totals": 1, "texts": 1}, func(w *World) {
		c := w.Config("app")
		w.version(counting(), c, "a=x")
		c.StateDir = t.TempDir()
		b := topology.NewUnordered()
		b.Stream(words).GroupByKey().Reduce("counts", store.FiniteKeys(10), func(a, b string) string { return a + b }).
			To(texts)
		err := w.Start(b, c).Failed()
		if !errors.Is(err, kolk.ErrIncompatible) || !strings.Contains(err.Error(), "value was int64 and is string") {
			t.Errorf("got %v", err)
		}
	})
}

// A store that is added to a running application says since when it counts, in Health and after a
// restart too. One that is gone is named as long as its changelog exists.
func TestHealthNamesNewAndGoneStores(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"words": 1, "totals": 1, "texts": 1}, func(w *World) {
		c := w.Config("app")
		w.version(shouting(), c, "a=x", "a=x")
		since := time.UnixMilli(1_700_000_002_000)
		for i := range 2 {
			r := w.Start(countingValues(), c).Ready()
			w.Send("words", "a=x")
			w.Settled("app", "words", "app-counts-repartition")
			w.Wait(time.Second)
			h := r.App.Health()
			if got := h.Tasks[1].Stores[0].Since; !got.Equal(since) {
				t.Errorf("run %d: the store counts since %v, want %v", i, got, since)
			}
			if first := i == 0; first != (len(h.Notices) > 0) {
				t.Errorf("run %d: notices %+v", i, h.Notices)
			}
			if err := r.Stop(); err != nil {
				t.Fatal(err)
			}
		}
		for range 2 {
			r := w.Start(shouting(), c).Ready()
			w.Send("words", "a=x")
			w.Settled("app", "words")
			h := r.App.Health()
			if len(h.Notices) != 1 || h.Notices[0].Subject != "store counts" ||
				!strings.Contains(h.Notices[0].Problem, "app-counts-changelog") {
				t.Errorf("notices %+v", h.Notices)
			}
			if err := r.Stop(); err != nil {
				t.Fatal(err)
			}
		}
		if _, err := w.Admin.DeleteTopics(w.T.Context(), "app-counts-changelog"); err != nil {
			t.Fatal(err)
		}
		if h := w.Start(shouting(), c).Ready().App.Health(); len(h.Notices) != 0 {
			t.Errorf("notices without the changelog: %+v", h.Notices)
		}
	})
}

// Without transactions the changelog is written before the offsets. A process that dies between
// them in its first commit must be able to start again: records may be counted twice.
func TestCrashInTheFirstCommitAtLeastOnce(t *testing.T) {
	t.Parallel()
	for _, partitions := range []int32{1, 2} {
		t.Run(fmt.Sprint(partitions), func(t *testing.T) {
			Run(t, map[string]int32{"words": partitions, "totals": 1}, func(w *World) {
				c := w.Config("app")
				c.Guarantee, c.CommitEvery = kolk.AtLeastOnce, time.Second
				r := w.Start(counting(), c).Ready()
				w.Wait(5 * time.Second)
				died, dead := false, false
				w.Fake.ControlKey(int16(kmsg.OffsetCommit), func(kmsg.Request) (kmsg.Response, error, bool) {
					w.Fake.KeepControl()
					if !died {
						died = true
						r.Cable.Unplug()
					}
					return nil, errors.New("cut"), !dead
				})
				w.Send("words", "a=", "b=", "c=", "d=", "e=")
				w.Wait(10 * time.Second)
				r.Stop()
				dead = true
				if !died || len(w.Read("app-counts-changelog")) == 0 {
					t.Fatal("the first commit did not get as far as the offsets")
				}
				w.version(counting(), c, "a=")
				for k, n := range w.Counts("totals") {
					if n < 1 || n > 3 {
						t.Errorf("count of %s is %d", k, n)
					}
				}
			})
		})
	}
}

// The grace of final windows changes while one is open. Its result is sent once, also where a
// shorter grace has closed the window already.
func TestFinalResultsSurviveAnotherGrace(t *testing.T) {
	t.Parallel()
	for _, change := range [][2]time.Duration{{time.Hour, time.Hour}, {time.Hour, 0}, {0, time.Hour}} {
		for _, lost := range []bool{true, false} {
			t.Run(fmt.Sprint(change, " disk lost ", lost), func(t *testing.T) {
				Run(t, map[string]int32{"words": 1, "totals": 1}, func(w *World) {
					job := func(grace time.Duration) *topology.Builder {
						b := topology.NewUnordered()
						b.Stream(words).GroupByKey().Windowed(window.Tumbling(time.Minute).Grace(grace)).Count("windows").Final().
							ByKey(func(_ window.Key[string], n int64) int64 { return n }).To(totals)
						return b
					}
					at := func(key string, seconds int64) {
						w.produce("words", []byte(key), []byte("v"), 1_700_000_040_000+1000*seconds)
					}
					c := w.Config("app")
					r := w.Start(job(change[0]), c).Ready()
					at("a", 1)
					at("a", 2)
					at("b", 130)
					w.Settled("app", "words")
					if err := r.Stop(); err != nil {
						t.Fatal(err)
					}
					if lost {
						c.StateDir = t.TempDir()
					}
					r = w.Start(job(change[1]), c).Ready()
					at("a", 3) // late, unless the grace stayed an hour
					at("c", 10_000)
					w.Settled("app", "words")
					if err := r.Stop(); err != nil {
						t.Fatal(err)
					}
					want := map[string]int64{"a": 2, "b": 1}
					if change == [2]time.Duration{time.Hour, time.Hour} {
						want["a"] = 3
					}
					w.Same("results", w.Counts("totals"), want)
					if n := len(w.Read("totals")); n != 2 {
						t.Errorf("%d results, want 2", n)
					}
				})
			})
		}
	}
}

// A table that nothing had to look up was not stored. A later version that joins it has no rows
// from before, and says so.
func TestTableThatIsStoredLaterSaysSinceWhen(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"words": 1, "texts": 1, "totals": 1, "numbers": 1}, func(w *World) {
		job := func(joined bool) *topology.Builder {
			b := topology.NewUnordered()
			rows := b.Table("rows", numbers, store.FiniteKeys(100))
			rows.Stream().To(totals)
			s := b.Stream(words)
			if joined {
				s.LeftJoinTable(rows, func(v string, n *int64) string { return fmt.Sprint(v, n != nil) }).To(texts)
			} else {
				s.To(texts)
			}
			return b
		}
		c := w.Config("app")
		r := w.Start(job(false), c).Ready()
		w.produce("numbers", []byte("k"), eight(7), 1000)
		w.Settled("app", "numbers")
		if err := r.Stop(); err != nil {
			t.Fatal(err)
		}
		h := w.Start(job(true), c).Ready().App.Health()
		if len(h.Notices) != 1 || h.Notices[0].Subject != "store rows" ||
			!strings.Contains(h.Notices[0].Problem, "1970-01-01T00:00:01Z") {
			t.Errorf("notices %+v", h.Notices)
		}
	})
}
