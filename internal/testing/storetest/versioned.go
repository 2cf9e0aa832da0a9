package storetest

import (
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
)

// Versioned checks versioned stores over a backend against a model: puts in any order, deletes, ties, puts that are too old, reads as of any time,
// commits, aborts, checkpoints, crashes, lost disks, and changelogs of which a broker has kept the last record of each key.
func Versioned(t *testing.T, open OpenBackend) {
	checkWorlds(t, open, 120, func(base *world) kind {
		takesOld := rapid.Bool().Draw(base.t, "takes old rows")
		w := &versionedWorld{world: base, now: newVersions(takesOld), committed: newVersions(takesOld)}
		w.history = rapid.SampledFrom([]int64{1, 10, 100}).Draw(w.t, "history")
		w.handle = store.NewVersioned("rows", serde.String(), serde.Bytes(), store.FiniteKeys(100), time.Duration(w.history)*time.Millisecond)
		return w
	})
}
