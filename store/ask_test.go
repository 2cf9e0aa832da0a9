package store_test

import (
	"encoding/binary"
	"maps"
	"math"
	"math/rand/v2"
	"testing"

	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
)

// The questions build the tree of a large store piece by piece, while rows are added, moved and
// evicted. In the end, a narrow range no longer looks at all rows that wait for a checkpoint.
func TestRangesOfALargeStoreThatChanges(t *testing.T) {
	const keys = 100_000
	w := newFixture(store.NewKeyValue("numbers", serde.Int64(), serde.Int64(), finite), state.NewBudget(3<<20))
	random, model := rand.New(rand.NewPCG(1, 2)), make(map[int64]int64)
	write := func(n int) {
		for range n {
			key := random.Int64N(keys)
			if random.IntN(10) == 0 {
				w.kv.Delete(key)
				delete(model, key)
			} else {
				model[key] = random.Int64()
				w.kv.Put(key, model[key])
			}
		}
		w.commit(t)
	}
	check := func(from, to int64) (wasAtOnce bool) {
		be := binary.BigEndian
		q := &state.Question{Op: state.OpRange, From: be.AppendUint64(nil, uint64(from)), To: be.AppendUint64(nil, uint64(to))}
		a, progress, err := state.Continue(nil, 0, w.live, q, 0, math.MaxInt)
		wasAtOnce = progress == state.Complete
		if err == nil && !wasAtOnce {
			a, progress, err = state.Continue(a, math.MaxInt, w.live, q, 0, math.MaxInt)
		}
		if err != nil || progress != state.Complete {
			t.Fatalf("the question ends with %v, %v", progress, err)
		}
		defer a.Release()
		got, want, visits := make(map[int64]int64), maps.Clone(model), 0
		maps.DeleteFunc(want, func(key, _ int64) bool { return key < from || key >= to })
		err = a.Visit(func(f state.Found) bool {
			got[int64(be.Uint64(f.Key))] = int64(be.Uint64(f.Value))
			visits++
			return true
		})
		if err != nil || visits != len(want) || !maps.Equal(got, want) {
			t.Fatalf("keys %d to %d: %v, and %d rows that differ from the %d written", from, to, err, visits, len(want))
		}
		return wasAtOnce
	}

	write(keys)
	equal(t, "the first range was answered at once", check(0, 5000), false)
	for round := range int64(8) {
		if round%3 == 0 {
			w.checkpoint(t)
		}
		write(10_000)
		check(round*10_000, round*10_000+5000)
	}
	write(keys)
	equal(t, "a narrow range was answered at once", check(500, 5000), true)
	equal(t, "a wide range was answered at once", check(0, keys), false)
}
