//go:build scenarios

package rows

import (
	"encoding/binary"
	"math/rand/v2"
	"testing"

	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/testing/statetest"
)

// BenchmarkJoin measures both sides of a join of two streams, 10 s apart at most, without Kafka.
// Like a task in the benchmark of the whole, it has records of 100 bytes, 25,000 keys, and a commit
// every 2,500 records.
func BenchmarkJoin(b *testing.B) {
	b.Run("memory", func(b *testing.B) { benchmarkJoin(b, 0) })
	b.Run("disk", func(b *testing.B) { benchmarkJoin(b, 20) })
}

// benchmarkJoin writes a checkpoint after the given number of commits, or none if it is 0.
func benchmarkJoin(b *testing.B, commits int) {
	budget := state.NewBudget(64 << 20)
	var sides [2]*statetest.Fixture[*Join]
	for i := range sides {
		sides[i] = statetest.New(b, budget, statetest.OnDisk(b), func(env state.Env) *Join {
			return NewJoin(&state.Decl{Name: "rows", Retention: 50_000, Beyond: 1}, env)
		})
	}
	r := rand.New(rand.NewPCG(1, 2))
	key, value := []byte("key-\x00\x00\x00\x00\x00\x00\x00\x00"), make([]byte, 100)
	var partners, memory int64
	b.ReportAllocs()
	for i := range b.N {
		at := int64(i)*2 - r.Int64N(5000) + 5000
		binary.BigEndian.PutUint64(key[4:], uint64(r.IntN(25_000))*0x9e3779b97f4a7c15)
		own, other := sides[i%2].Store, sides[1-i%2].Store
		partners += int64(len(other.Find(key, at-10_000, at+10_000)))
		own.Put(key, value, at)
		if i%2500 != 2499 {
			continue
		}
		for _, f := range sides {
			if err := f.Store.Flush(func(_, _ []byte, _ int64) error { return nil }); err != nil {
				b.Fatal(err)
			}
			f.Store.Committed()
		}
		memory = max(memory, budget.Used())
		if commits > 0 && i/2500%commits == commits-1 {
			for _, f := range sides {
				f.Checkpoint()
			}
		}
	}
	b.ReportMetric(float64(partners)/float64(b.N), "partners/op")
	b.ReportMetric(float64(memory)/(1<<20), "MiB")
}

// BenchmarkJoinHotKey takes records of one key through an abort, a commit, a checkpoint, and back
// into memory after half of them have left it. The time for each must not grow with their number.
func BenchmarkJoinHotKey(b *testing.B) {
	const limit = 1 << 40
	budget := state.NewBudget(limit)
	f := newJoinFixture(b, statetest.InMemory(), budget)
	for _, end := range []func(){f.Rollback, f.Commit} {
		for range b.N {
			f.Store.Put([]byte("hot"), []byte("value"), 1)
		}
		end()
	}
	var others state.Share
	others.Hold(budget, limit-budget.Used()/2)
	f.Checkpoint()
	others.Hold(budget, 0)
	f.Store.bring(0)
	if n := len(f.Store.Find([]byte("hot"), 0, 1)); n != b.N {
		b.Fatalf("found %d of %d records", n, b.N)
	}
}
