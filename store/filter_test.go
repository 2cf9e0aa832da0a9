package store_test

import (
	"testing"

	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/state/bloom"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
)

// Keys that were never written cost no read of the backend, however many others have left memory.
// After a restart, the store needs some reads before it knows its keys.
func TestKeysNeverWrittenAreNotRead(t *testing.T) {
	h := store.NewKeyValue("numbers", serde.Int64(), serde.Int64(), finite)
	w := newFixture(h, state.NewBudget(200_000))
	const n = 20_000
	count := func(from, to int64) {
		t.Helper()
		for i := from; i < to; i++ {
			w.kv.Update(i, func(old int64, ok bool) (int64, bool) {
				if ok {
					t.Fatalf("new key %d has the value %d", i, old)
				}
				return i, true
			})
			if i%500 == 0 {
				w.commit(t)
				w.checkpoint(t)
			}
		}
		w.commit(t)
		w.checkpoint(t)
	}
	count(0, n)
	if w.backend.gets > n/50 {
		t.Errorf("%d new keys cost %d reads", n, w.backend.gets)
	}
	w.live.Close()
	w = newFixtureOn(h, state.NewBudget(200_000), w.backend.Backend)
	count(n, 2*n)
	if w.backend.gets < bloom.FillEvery || w.backend.gets > bloom.FillEvery+n/50 {
		t.Errorf("after a restart, %d new keys cost %d reads", n, w.backend.gets)
	}
	for i := range int64(2 * n) {
		if v, ok := w.kv.Get(i); !ok || v != i {
			t.Fatalf("%d is %d, %v", i, v, ok)
		}
	}
}
