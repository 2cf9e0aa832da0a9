//go:build scenarios

package apptest

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/store"
)

// The state directory is deleted under a running application: Run ends with an error soon after the
// next checkpoint, and leaves no goroutines behind.
func TestStateDirDeletedWhileRunning(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"words": 2, "colors": 1, "totals": 1, "painted": 1}, func(w *World) {
		c := w.Config("app")
		c.CloseTimeout = 10 * time.Minute // is not what ends it
		b := painting()
		b.Stream(words).GroupByKey().Count("counts", store.FiniteKeys(1000)).To(totals)
		r := w.Start(b, c).Ready()
		w.Send("words", "a=", "d=", "a=")
		w.Send("colors", "c=red")
		w.Settled("app", "words")
		if err := os.RemoveAll(filepath.Join(c.StateDir, "app")); err != nil {
			t.Fatal(err)
		}
		w.Send("words", "a=", "d=")
		began := time.Now()
		if err := r.Failed(); !errors.Is(err, kolk.ErrStateDir) {
			t.Errorf("Run returned %v", err)
		}
		if took := time.Since(began); took > 11*time.Second { // checkpoints are 10 s apart
			t.Errorf("it took %v", took)
		}
		w.Start(counting(), w.Config("app")).Ready()
		w.Send("words", "a=")
		w.Settled("app", "words")
		w.Same("counts after a restart", w.Counts("totals"), map[string]int64{"a": 4, "d": 2})
	})
}

// The clock of the machine was ahead when the last checkpoint was written. Nobody knows how old the
// rows are, so they are read from the changelog.
func TestCheckpointFromTheFutureIsNotTrusted(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"words": 1, "totals": 1}, func(w *World) {
		c := w.Config("app")
		w.version(counting(), c, "a=x", "b=x")
		w.backdate(filepath.Join(c.StateDir, "app", "tasks", "counts_0"), -48*time.Hour)
		restored := int64(0)
		c.Hooks = &kolk.Hooks{OnRestore: func(p kolk.RestoreProgress) { restored = max(restored, p.Records) }}
		w.version(counting(), c, "a=x")
		if restored != 2 {
			t.Errorf("%d records were restored, want 2", restored)
		}
	})
}
