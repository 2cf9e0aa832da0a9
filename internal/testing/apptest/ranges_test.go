//go:build scenarios

package apptest

import (
	"context"
	"fmt"
	"iter"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/kolkstreams/kolk/processor"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/window"
)

// bothWays returns the entries of a loop as text, and checks that it also runs in reverse.
func bothWays[E any](ctx context.Context, w *World, loop func(context.Context) iter.Seq2[E, error]) []string {
	w.T.Helper()
	var got [2][]string
	for i, ctx := range []context.Context{ctx, store.Reverse(ctx)} {
		for e, err := range loop(ctx) {
			w.OK(err)
			got[i] = append(got[i], fmt.Sprint(e))
		}
	}
	if slices.Reverse(got[1]); !slices.Equal(got[0], got[1]) {
		w.T.Fatalf("forwards %q, in reverse %q", got[0], got[1])
	}
	return got[0]
}

// The rows are on disk and in memory, here and in another instance. Keys are prefixes of others.
func TestRangesInReverseOfKeysAndOfVersions(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"words": 2, "totals": 1, "values": 2, "names": 1}, func(w *World) {
		b, k := everyKind()
		a := w.Reached(b, w.Config("app"), 8001).Ready().App
		b, _ = everyKind()
		w.Reached(b, w.Config("app"), 8002).Ready()
		r, ctx, start := rand.New(rand.NewPCG(1, 2)), w.T.Context(), time.Now().Add(-24*time.Hour).Truncate(time.Hour)
		keys := []string{"", "\x00", "a", "a\x00", "a\x00\x00", "aa", "ab", "b", "\x7f"}
		at := func(minute int) time.Time { return start.Add(time.Duration(minute) * time.Minute) }
		for minute := range 100 {
			if minute%80 == 0 {
				w.Wait(time.Minute)
			}
			var all []processor.Record[string, string]
			for _, key := range []string{keys[r.IntN(len(keys))], keys[r.IntN(len(keys))], fmt.Sprint("\x7f", r.IntN(500)),
				fmt.Sprint("\x7f", r.IntN(500))} {
				all = append(all, processor.Record[string, string]{Key: key, Value: fmt.Sprint(minute), Time: at(minute)})
			}
			if minute%7 == 0 {
				deletes := topology.NewTopic("values", serde.String(), serde.Optional(serde.String()))
				_, err := a.SendRecords(ctx, deletes, processor.Record[string, *string]{Key: keys[r.IntN(len(keys))], Time: at(minute)})
				w.OK(err)
			}
			first, err := a.SendRecords(ctx, words, all...)
			w.OK(err)
			second, err := a.SendRecords(ctx, values, all...)
			w.OK(err)
			ctx = store.After(ctx, first.And(second))
		}
		if n := len(bothWays(ctx, w, a.Store(k.counts).All)); n < 150 {
			t.Errorf("%d counts", n)
		}
		found := 0
		for range 60 {
			i, j, lo, hi := r.IntN(len(keys)), r.IntN(len(keys)), r.IntN(80), 30+r.IntN(80)
			for _, s := range []store.WindowReader[string, int64]{a.Store(k.windows), a.Store(k.sessions)} {
				var want []string
				for _, key := range keys[i:max(i, j+1)] {
					want = append(want, bothWays(ctx, w, func(ctx context.Context) iter.Seq2[windowEntry, error] {
						return s.Fetch(ctx, key, at(lo), at(hi))
					})...)
				}
				got := bothWays(ctx, w, func(ctx context.Context) iter.Seq2[windowEntry, error] {
					return store.FetchRange(ctx, s, keys[i], keys[j], at(lo), at(hi))
				})
				slices.Sort(want)
				if slices.Sort(got); !slices.Equal(got, want) {
					w.T.Fatalf("keys %q to %q: %q, want %q", keys[i], keys[j], got, want)
				}
				found += len(got)
			}
			var want []string
			for minute := lo; minute <= hi; minute++ {
				v, ok, err := a.Store(k.versions).AsOf(ctx, keys[i], at(minute))
				if w.OK(err); ok {
					want = slices.Compact(append(want, fmt.Sprint(v)))
				}
			}
			got := bothWays(ctx, w, func(ctx context.Context) iter.Seq2[store.VersionedValue[string], error] {
				return store.Versions(ctx, a.Store(k.versions), keys[i], at(lo), at(hi))
			})
			if !slices.Equal(got, want) {
				w.T.Fatalf("versions of %q in minutes %d to %d: %q, want %q", keys[i], lo, hi, got, want)
			}
		}
		if found < 300 {
			t.Errorf("only %d windows were compared", found)
		}
	})
}

type windowEntry = store.Entry[window.Key[string], int64]
