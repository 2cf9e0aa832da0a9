//go:build scenarios

package apptest

import (
	"fmt"
	"testing"
	"time"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
)

// A restart brings a local store up to date, and is stopped before it comes to a delete. The store
// is then as old as before. It must not be trusted for another life of deletes: the one that it
// lacks is compacted away by then, and the row would come back.
func TestInterruptedRestoreDoesNotMakeAStoreYoung(t *testing.T) {
	t.Parallel()
	for _, interrupted := range []bool{false, true} {
		t.Run(fmt.Sprint("interrupted ", interrupted), func(t *testing.T) {
			Run(t, map[string]int32{"words": 1, "numbers": 1, "texts": 1}, func(w *World) {
				now := func() int64 { return time.Now().UnixMilli() }
				job := func() *topology.Builder {
					b := topology.NewUnordered()
					rows := b.Table("rows", numbers, store.FiniteKeys(100))
					b.Stream(words).LeftJoinTable(rows, func(v string, n *int64) string { return fmt.Sprint(v, ": ", n != nil) }).
						To(texts)
					return b
				}
				first := w.Config("app")
				first.MaxIdle = -1
				first.InternalTopics.Config["delete.retention.ms"] = "300000" // 5 minutes
				w.produce("numbers", []byte("anchor"), eight(0), now())
				w.produce("numbers", []byte("k"), eight(7), now())
				r := w.Start(job(), first).Ready()
				w.Settled("app", "numbers")
				if err := r.Stop(); err != nil {
					t.Fatal(err)
				}
				second := first
				second.StateDir = t.TempDir()
				r = w.Start(job(), second).Ready()
				w.produce("numbers", []byte("other"), eight(1), now())
				w.Settled("app", "numbers")
				release := w.hold("app-rows-changelog", 0) // a restore stands still here
				w.produce("numbers", []byte("k"), nil, now())
				w.produce("numbers", []byte("other"), eight(1), now())
				w.produce("numbers", []byte("other"), eight(2), now())
				w.Settled("app", "numbers")
				if err := r.Stop(); err != nil {
					t.Fatal(err)
				}
				w.Wait(4 * time.Minute)
				if interrupted {
					r = w.Start(job(), first) // its store is 4 minutes old, which is young enough
					w.Wait(10 * time.Second)
					if h := r.App.Health(); h.State != kolk.Restoring {
						t.Fatalf("state is %v", h.State)
					}
					if err := r.Stop(); err != nil {
						t.Fatal(err)
					}
				}
				release()
				w.Wait(4 * time.Minute)
				w.Compact() // the delete is 8 minutes old
				w.Start(job(), first).Ready()
				w.Send("words", "k=row")
				w.Settled("app", "words", "numbers")
				if got := w.values("texts"); len(got) != 1 || got[0] != "row: false" {
					t.Errorf("got %q", got)
				}
			})
		})
	}
}
