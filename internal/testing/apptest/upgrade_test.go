//go:build scenarios

package apptest

import (
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/instance/statedir"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/store/badgerstore"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/window"
)

// Two operators with state change places in the source code. Each must find its own rows on disk.
func TestReorderedStoresKeepTheirRows(t *testing.T) {
	t.Parallel()
	for _, lost := range []bool{true, false} {
		t.Run(fmt.Sprint("disk lost ", lost), func(t *testing.T) {
			Run(t, map[string]int32{"words": 1, "totals": 1, "lengths": 1}, func(w *World) {
				lengths := topology.NewTopic("lengths", serde.String(), serde.Int64())
				job := func(swapped bool) *topology.Builder {
					b := topology.NewUnordered()
					s := b.Stream(words)
					parts := []func(){
						func() { s.GroupByKey().Count("counts", store.FiniteKeys(1000)).To(totals) },
						func() {
							s.GroupByKey().Aggregate("lengths", serde.Int64(), store.FiniteKeys(1000), func(_, v string, n int64) int64 {
								return n + int64(len(v))
							}).To(lengths)
						},
					}
					if swapped {
						parts[0], parts[1] = parts[1], parts[0]
					}
					for _, f := range parts {
						f()
					}
					return b
				}
				c := w.Config("app")
				w.version(job(false), c, "a=hello", "a=hello", "b=hello")
				if lost {
					c.StateDir = t.TempDir()
				}
				w.version(job(true), c, "a=hello", "b=hello")
				w.Same("counts", w.Counts("totals"), map[string]int64{"a": 3, "b": 2})
				w.Same("lengths", w.Counts("lengths"), map[string]int64{"a": 15, "b": 10})
			})
		})
	}
}

// perMinute counts by key and minute. Its results have the key alone, so that the last one tells.
func perMinute(grace time.Duration) *topology.Builder {
	b := topology.NewUnordered()
	b.Stream(words).GroupByKey().Windowed(window.Tumbling(time.Minute).Grace(grace)).Count("windows").
		Stream().ByKey(func(_ window.Key[string], n int64) int64 { return n }).To(totals)
	return b
}

// The grace of windows changes between two runs that share a StateDir. Their rows lie in segments
// whose length came from the old grace.
func TestWindowsCountOnWithAnotherGrace(t *testing.T) {
	t.Parallel()
	for _, lost := range []bool{true, false} {
		for _, grace := range []time.Duration{10 * time.Minute, 20 * time.Minute, time.Hour, 3 * time.Hour} {
			t.Run(fmt.Sprint(grace, " disk lost ", lost), func(t *testing.T) {
				Run(t, map[string]int32{"words": 1, "totals": 1}, func(w *World) {
					c := w.Config("app")
					w.version(perMinute(time.Hour), c, "a=", "a=", "a=")
					if lost {
						c.StateDir = t.TempDir()
					}
					w.version(perMinute(grace), c, "a=")
					w.Same("counts", w.Counts("totals"), map[string]int64{"a": 4})
				})
			})
		}
	}
}

// The TTL of a store changes between two runs. Entries of the first run expire by the new TTL.
func TestEntriesExpireByAnotherTTL(t *testing.T) {
	t.Parallel()
	for _, ttl := range []time.Duration{10 * time.Minute, 20 * time.Minute, time.Hour, 3 * time.Hour} {
		t.Run(fmt.Sprint(ttl), func(t *testing.T) {
			Run(t, map[string]int32{"words": 1, "totals": 1}, func(w *World) {
				b := func(ttl time.Duration) *topology.Builder {
					b := topology.NewUnordered()
					b.Stream(words).GroupByKey().Count("counts", store.TTL(ttl)).To(totals)
					return b
				}
				c := w.Config("app")
				w.version(b(time.Hour), c, "a=", "b=", "c=")
				r := w.Start(b(ttl), c).Ready()
				for i := range 40 { // ten hours pass
					w.produce("words", []byte("z"), []byte(""), 1_700_000_000_000+int64(i)*15*60_000)
				}
				w.Settled("app", "words")
				w.Wait(time.Second)
				if n := r.App.Health().Tasks[0].Stores[0].Entries; n != 1 {
					t.Errorf("%d entries after ten hours, want that of z only", n)
				}
				if err := r.Stop(); err != nil {
					t.Fatal(err)
				}
				w.Same("counts", w.Counts("totals"), map[string]int64{"z": w.Counts("totals")["z"]})
			})
		})
	}
}

// Sessions, joins of two streams and versioned tables also keep their state when the time for which
// they keep it changes.
func TestSpansChangeWithoutLoss(t *testing.T) {
	t.Parallel()
	others := topology.NewTopic("others", serde.String(), serde.String())
	type job func(d time.Duration) *topology.Builder
	for name, job := range map[string]job{
		"session grace": func(d time.Duration) *topology.Builder {
			b := topology.NewUnordered()
			b.Stream(words).GroupByKey().Sessions(window.Sessions(time.Minute).Grace(d)).Count("sessions").
				Stream().ByKey(func(_ window.Key[string], n int64) string { return fmt.Sprint(n) }).To(texts)
			b.Stream(others).FilterValues(func(string) bool { return false }).To(texts)
			return b
		},
		"join grace": func(d time.Duration) *topology.Builder {
			b := topology.NewUnordered()
			b.Stream(others).Join("pairs", b.Stream(words), window.Within(time.Hour).Grace(d), func(l, r string) string {
				return l + r
			}).To(texts)
			return b
		},
		"join within": func(d time.Duration) *topology.Builder {
			b := topology.NewUnordered()
			b.Stream(others).Join("pairs", b.Stream(words), window.Within(d), func(l, r string) string { return l + r }).
				To(texts)
			return b
		},
		"left join grace": func(d time.Duration) *topology.Builder {
			b := topology.NewUnordered()
			b.Stream(others).LeftJoin("pairs", b.Stream(words), window.Within(time.Hour).Grace(d),
				func(l string, r *string) string {
					if r == nil {
						return l + "none"
					}
					return l + *r
				}).To(texts)
			return b
		},
		"versioned": func(d time.Duration) *topology.Builder {
			b := topology.NewUnordered()
			t := b.VersionedTable("rows", words, store.FiniteKeys(10), d)
			b.Stream(others).JoinAsOf(t, func(l, r string) string { return l + r }).To(texts)
			return b
		},
	} {
		for _, change := range [][2]time.Duration{{time.Hour, time.Hour}, {time.Hour, 2 * time.Hour},
			{7 * time.Hour, time.Hour}} {
			for _, lost := range []bool{true, false} {
				if name == "versioned" && change[1] > change[0] {
					continue // is refused, with the command to run
				}
				t.Run(fmt.Sprint(name, " ", change, " disk lost ", lost), func(t *testing.T) {
					Run(t, map[string]int32{"words": 1, "others": 1, "texts": 1}, func(w *World) {
						at := func(topic string, key, value string, second int64) {
							w.produce(topic, []byte(key), []byte(value), 1_700_000_000_000+1000*second)
						}
						c := w.Config("app")
						c.MaxIdle = -1
						r := w.Start(job(change[0]), c).Ready()
						at("words", "a", "1", 0)
						at("words", "a", "2", 1)
						w.Settled("app", "words", "others")
						if err := r.Stop(); err != nil {
							t.Fatal(err)
						}
						before := len(w.Read("texts"))
						if lost {
							c.StateDir = t.TempDir()
						}
						r = w.Start(job(change[1]), c).Ready()
						if name == "session grace" {
							at("words", "a", "3", 2)
						} else {
							at("others", "a", "x", 2)
						}
						w.Settled("app", "words", "others")
						if err := r.Stop(); err != nil {
							t.Fatal(err)
						}
						var got []string
						for _, r := range w.Read("texts")[before:] {
							got = append(got, string(r.Value))
						}
						want := map[string]string{"session grace": "[3]", "versioned": "[x2]"}[name]
						if want == "" {
							want = "[x1 x2]"
						}
						if fmt.Sprint(got) != want {
							t.Errorf("got %v, want %v", got, want)
						}
					})
				})
			}
		}
	}
}

// A store that was declared with FiniteKeys gets a TTL. Entries from before expire too.
func TestEntriesExpireByAFirstTTL(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"words": 1, "totals": 1}, func(w *World) {
		b := func(bound store.Bound) *topology.Builder {
			b := topology.NewUnordered()
			b.Stream(words).GroupByKey().Count("counts", bound).To(totals)
			return b
		}
		c := w.Config("app")
		w.version(b(store.FiniteKeys(10)), c, "a=", "b=", "c=")
		r := w.Start(b(store.TTL(time.Hour)), c).Ready()
		for i := range 40 { // ten hours pass
			w.produce("words", []byte("z"), []byte(""), 1_700_000_000_000+int64(i)*15*60_000)
		}
		w.Settled("app", "words")
		w.Wait(time.Second)
		if n := r.App.Health().Tasks[0].Stores[0].Entries; n != 1 {
			t.Errorf("%d entries after ten hours, want that of z only", n)
		}
	})
}

// The horizon of a deduplication changes between two runs. Ids that were seen stay known, as far as
// the shorter of both horizons reaches.
func TestDeduplicateKnowsIdsWithAnotherHorizon(t *testing.T) {
	t.Parallel()
	for _, change := range [][2]time.Duration{{time.Hour, time.Hour}, {time.Hour, 10 * time.Minute},
		{10 * time.Minute, time.Hour}, {time.Hour, 40 * time.Hour}} {
		for _, lost := range []bool{true, false} {
			t.Run(fmt.Sprint(change, " disk lost ", lost), func(t *testing.T) {
				Run(t, map[string]int32{"words": 1, "texts": 1}, func(w *World) {
					job := func(horizon time.Duration) *topology.Builder {
						b := topology.NewUnordered()
						b.Stream(words).Deduplicate("ids", horizon, func(k, _ string) string { return k }).To(texts)
						return b
					}
					at := func(key string, minute int64) {
						w.produce("words", []byte(key), fmt.Append(nil, key, minute), 1_700_000_000_000+60_000*minute)
					}
					c := w.Config("app")
					r := w.Start(job(change[0]), c).Ready()
					for i, key := range []string{"a", "b", "c", "a", "b", "c"} {
						at(key, int64(i))
					}
					w.Settled("app", "words")
					if err := r.Stop(); err != nil {
						t.Fatal(err)
					}
					if lost {
						c.StateDir = t.TempDir()
					}
					r = w.Start(job(change[1]), c).Ready()
					for i, key := range []string{"c", "a", "d", "b", "d"} {
						at(key, 6+int64(i))
					}
					at("a", 200)
					at("a", 205)
					w.Settled("app", "words")
					if err := r.Stop(); err != nil {
						t.Fatal(err)
					}
					want := []string{"a0", "a200", "b1", "c2", "d8"}
					if change[1] > 200*time.Minute {
						want = []string{"a0", "b1", "c2", "d8"}
					}
					if got := w.values("texts"); !slices.Equal(got, want) {
						t.Errorf("let through %v, want %v", got, want)
					}
				})
			})
		}
	}
}

// A version without a store runs for so long that it deletes the store's rows on disk. The version
// before finds them gone, and reads the changelog.
func TestRollbackAfterRowsWereDeleted(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"words": 1, "totals": 1, "lengths": 1}, func(w *World) {
		job := func(counts bool) *topology.Builder {
			b := topology.NewUnordered()
			s := b.Stream(words)
			if counts {
				s.GroupByKey().Count("counts", store.FiniteKeys(1000)).To(totals)
			}
			s.GroupByKey().Aggregate("lengths", serde.Int64(), store.FiniteKeys(1000), func(_, v string, n int64) int64 {
				return n + int64(len(v))
			}).
				To(topology.NewTopic("lengths", serde.String(), serde.Int64()))
			return b
		}
		c := w.Config("app")
		c.InternalTopics.Config["delete.retention.ms"] = "864000000"
		w.version(job(true), c, "a=x", "b=x", "a=x")
		w.backdate(filepath.Join(c.StateDir, "app", "tasks", "counts_0"), statedir.UnusedLife+time.Hour)
		r := w.Start(job(false), c).Ready()
		w.Wait(time.Minute)
		if err := r.Stop(); err != nil {
			t.Fatal(err)
		}
		w.version(job(true), c, "a=x", "b=x")
		w.Same("counts", w.Counts("totals"), map[string]int64{"a": 3, "b": 2})
	})
}

// A repartition topic gets another name while the application has not read all of its records. The
// new version is refused until the version before has read the rest.
func TestRecordsLeftInARepartitionTopicAreCounted(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"words": 2, "totals": 1}, func(w *World) {
		job := func(topic string) *topology.Builder {
			b := topology.NewUnordered()
			b.Stream(words).GroupBy(func(_, v string) string { return v }, topology.Shared(topic)).
				Count("counts", store.FiniteKeys(1000)).To(totals)
			return b
		}
		c := w.Config("app")
		finish := func(topic string, pairs ...string) {
			t.Helper()
			r := w.Start(job(topic), c).Ready()
			w.Send("words", pairs...)
			w.Settled("app", "words", "app-"+topic+"-repartition")
			if err := r.Stop(); err != nil {
				t.Fatal(err)
			}
		}
		finish("old", "a=x", "b=x")
		w.Send("app-old-repartition", "x=x") // as if the task behind the topic had been slower
		if err := w.Start(job("new"), c).Failed(); !errors.Is(err, kolk.ErrMovedOffsets) ||
			!strings.Contains(err.Error(), "topic app-old-repartition: unprocessed records") {
			t.Errorf("the new version ended with %v", err)
		}
		finish("old")
		finish("new", "c=x")
		w.Same("counts", w.Counts("totals"), map[string]int64{"x": 4})
		w.Send("app-old-repartition", "x=x") // nobody waits for the old topic any more
		finish("new", "d=x")
		w.Same("counts", w.Counts("totals"), map[string]int64{"x": 5})
	})
}

// backdate makes the last checkpoint of a task older.
func (w *World) backdate(dir string, by time.Duration) {
	w.T.Helper()
	s, err := badgerstore.Open(dir, badgerstore.Config{Memory: 1 << 20, MinFree: 1, Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		w.T.Fatal(err)
	}
	saved, err := meta.DecodeCheckpoint(s.Data())
	if err != nil {
		w.T.Fatal(err)
	}
	saved.At -= by.Milliseconds()
	data, err := saved.Encode()
	if err == nil {
		err = s.Apply(nil, data)
	}
	if err := errors.Join(err, s.Close(true)); err != nil {
		w.T.Fatal(err)
	}
}
