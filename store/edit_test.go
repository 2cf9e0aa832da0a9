package store_test

import (
	"bytes"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/store/memstore"
)

// The task that erases is held back by a watermark, and the one that restores is not.
func TestErasedVersionsStayAwayAfterARestore(t *testing.T) {
	d := state.Of(store.NewVersioned("prices", serde.String(), serde.Int64(), store.FiniteKeys(9), 20*time.Millisecond))
	for seed := range uint64(300) {
		rng := rand.New(rand.NewPCG(seed, 0))
		live := d.Open(state.Env{Backend: memstore.New(), Keep: &state.Keep{Floor: -1, Clock: new(rng.Int64N(100))}})
		restored := d.Open(state.Env{Backend: memstore.New()})
		commit := func(check func(value []byte)) {
			if err := live.Flush(func(key, value []byte, at int64) error {
				check(value)
				return restored.Restore(key, value, at)
			}); err != nil {
				t.Fatal(err)
			}
			live.Committed()
		}
		for i := range int64(12) {
			state.Typed(live).(state.Versions[string, int64]).Write("ab"[:1+rng.IntN(2)], i, rng.IntN(4) > 0, 6*i+rng.Int64N(15))
		}
		commit(func([]byte) {})
		var found []state.Found
		if err := state.Ask(live, &state.Question{Op: state.OpFetch, Key: []byte("a")}, 0, func(f state.Found) bool {
			f.Value = bytes.Clone(f.Value)
			found = append(found, f)
			return true
		}); err != nil {
			t.Fatal(err)
		}
		for _, f := range slices.Backward(found) {
			live.(state.Editor).Edit(f, nil)
		}
		commit(func(value []byte) {
			if value != nil {
				t.Fatalf("seed %d: the changelog gets an erased value again", seed)
			}
		})
		for i, s := range []state.Live{live, restored} {
			for at := range int64(100) {
				if v, _, ok := state.Typed(s).(state.Versions[string, int64]).At("a", at); ok {
					t.Fatalf("seed %d: store %d has %d at %d", seed, i, v, at)
				}
			}
		}
	}
}
