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
)

func TestStoreOverTwiceItsBoundDegradesHealth(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"words": 1}, func(w *World) {
		b := topology.NewUnordered()
		b.Stream(words).GroupByKey().Count("counts", store.FiniteKeys(2))
		r := w.Start(b, w.Config("app")).Ready()
		for keys := 1; keys <= 5; keys++ {
			w.Send("words", fmt.Sprint(keys, "=x"))
			w.Settled("app", "words")
			w.Wait(time.Second)
			h := r.App.Health()
			if h.Degraded() != (keys == 5) || h.Degraded() && !strings.Contains(h.Notices[0].Subject, "store counts") {
				w.T.Errorf("with %d keys: %+v", keys, h.Notices)
			}
		}
	})
}

func TestShortTTLShowsAsExpiredEntriesAndMisses(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"words": 1, "users": 1, "painted": 1}, func(w *World) {
		b := topology.NewUnordered()
		users := b.Table("users", usersTopic, store.TTL(3*time.Second))
		b.Stream(words).JoinTable(users, func(v, u string) string { return v + u }).To(painted)
		r := w.Start(b, w.Config("app")).Ready()
		w.Send("users", "a=A", "b=B", "b=B", "b=B", "b=B", "b=B") // a second apart
		w.Wait(2 * time.Second)
		w.Send("words", "a=late")
		w.Wait(2 * time.Second)
		r.expect(map[string]float64{"store_expired_entries_total 0 users": 1, "store_entries 0 users": 1})
		if misses := total(r.metrics(), "join_misses_total"); misses != 1 {
			w.T.Errorf("%v misses, want 1", misses)
		}
	})
}

func TestAnotherWindowIsRefusedUntilAVersionStartsEmpty(t *testing.T) {
	t.Parallel()
	job := func(size time.Duration, opts ...topology.StateOption) *topology.Builder {
		b := topology.NewUnordered()
		b.Stream(words).GroupByKey().Windowed(window.Tumbling(size).Grace(time.Hour)).Count("windows", opts...).
			Stream().ByKey(func(_ window.Key[string], n int64) int64 { return n }).To(totals)
		return b
	}
	Run(t, map[string]int32{"words": 1, "totals": 1}, func(w *World) {
		c := w.Config("app")
		w.version(job(time.Hour), c, "a=", "a=", "a=")
		err := w.Start(job(2*time.Hour), c).Failed()
		if !errors.Is(err, kolk.ErrIncompatible) || !strings.Contains(err.Error(), "store.Version(1)") {
			w.T.Fatalf("got %v", err)
		}
		w.version(job(2*time.Hour, store.Version(1)), c, "a=", "a=")
		w.Same("with another window", w.Counts("totals"), map[string]int64{"a": 2})
		w.version(job(2*time.Hour, store.Version(2)), c, "a=")
		w.Same("with only another version", w.Counts("totals"), map[string]int64{"a": 1})
	})
}

func TestProgramWithoutVerbsMayBeNamedLikeADualRun(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"words": 1, "totals": 1}, func(w *World) {
		b := topology.NewUnordered()
		b.Stream(words).GroupByKey().Count("counts", store.FiniteKeys(2)).To(totals)
		w.Start(b, w.Config("app-dualrun-b")).Ready()
		w.Send("words", "a=x")
		w.Settled("app-dualrun-b", "words")
		w.Same("the real output", w.Counts("totals"), map[string]int64{"a": 1})
	})
}
