//go:build scenarios

package apptest

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/kolkstreams/kolk/internal/instance/statedir"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/store/badgerstore"
	"github.com/kolkstreams/kolk/topology"
)

// The folder of a task that runs elsewhere, or of no task at all, is removed a day after its last
// use. Those of tasks that run here stay. One whose changelog was deleted is set aside.
func TestFoldersThatNothingUsesAreRemoved(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"words": 1, "totals": 1}, func(w *World) {
		c := w.Config("app")
		old, young := filepath.Join(c.StateDir, "app", "tasks", "counts_7"),
			filepath.Join(c.StateDir, "app", "tasks", "counts_8")
		write := func(dir string, at time.Time) {
			if err := os.MkdirAll(dir, 0o755); err != nil {
				t.Fatal(err)
			}
			for _, f := range []string{filepath.Join(dir, "file"), dir + ".reach"} {
				if err := os.WriteFile(f, []byte("1"), 0o644); err != nil {
					t.Fatal(err)
				}
				if err := os.Chtimes(f, at, at); err != nil {
					t.Fatal(err)
				}
			}
			if err := os.Chtimes(dir, at, at); err != nil {
				t.Fatal(err)
			}
		}
		write(old, time.Now().Add(-statedir.UnusedLife))
		write(young, time.Now())
		x := &incident{w, counting(), c}
		x.version(x.b, c, "a=x", "b=x")
		x.reset()
		last := filepath.Join(c.StateDir, "app", "tasks", "counts_9")
		w.OK(os.Rename(filepath.Join(c.StateDir, "app", "tasks", "counts_0"), last))
		files, _ := filepath.Glob(filepath.Join(last, "*"))
		for _, f := range append(files, last) {
			w.OK(os.Chtimes(f, time.Time{}, time.Now().Add(-statedir.UnusedLife)))
		}
		r := w.Start(counting(), c).Ready()
		w.Send("words", "a=x")
		w.Settled("app", "words")
		w.Wait(61 * time.Minute)
		x.isSetAside(c.StateDir)
		for dir, stays := range map[string]bool{old: false, old + ".reach": false,
			young: true, filepath.Join(c.StateDir, "app", "tasks", "counts_0"): true} {
			if _, err := os.Stat(dir); stays != (err == nil) {
				t.Errorf("%s: %v", dir, err)
			}
		}
		if err := r.Stop(); err != nil {
			t.Fatal(err)
		}
	})
}

// The rows of a store that the topology no longer has leave the disk after a day, those of the
// others stay.
func TestRowsOfAStoreThatIsGoneAreDeleted(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"words": 1, "totals": 1}, func(w *World) {
		two := func(both bool) *topology.Builder {
			b := topology.NewUnordered()
			s := b.Stream(words).GroupByKey()
			// Deletes stay on the changelog for ten days, so that rows of two days ago can be
			// brought up to date.
			s.Count("counts", store.FiniteKeys(1000), store.Changelog("delete.retention.ms", "864000000")).To(totals)
			if both {
				s.Count("also", store.FiniteKeys(1000))
			}
			return b
		}
		c := w.Config("app")
		w.version(two(true), c, "a=x", "b=x", "c=x")
		rows := func() (n int64) {
			s, err := badgerstore.Open(filepath.Join(c.StateDir, "app", "tasks", "also_0"), badgerstore.Config{Memory: 8 << 20,
				MinFree: 1})
			if err != nil {
				t.Fatal(err)
			}
			defer s.Close(true)
			for slot := range uint16(4) {
				count, _ := s.Count(slot)
				n += count
			}
			return n
		}
		if n := rows(); n != 6 {
			t.Fatalf("%d rows of two stores", n)
		}
		w.version(two(false), c, "d=x")
		if n := rows(); n != 7 {
			t.Errorf("%d rows just after the store is gone, want all", n)
		}
		w.Wait(statedir.UnusedLife + time.Hour)
		w.version(two(false), c, "d=x")
		if n := rows(); n != 4 {
			t.Errorf("%d rows a day later, want 4", n)
		}
		w.version(two(false), c, "a=x")
		if n := w.Counts("totals")["a"]; n != 2 {
			t.Errorf("count %d", n)
		}
	})
}
