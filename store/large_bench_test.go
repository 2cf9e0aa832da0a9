package store_test

import (
	"encoding/binary"
	"io"
	"log/slog"
	"math/rand/v2"
	"runtime/metrics"
	"testing"
	"time"

	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/store/badgerstore"
)

// BenchmarkLargeState measures a count by keys of twelve bytes on disk, with commits every 5,000
// records and checkpoints as the workers begin them. The memory is that of one task of four, when
// the stores have 64 MiB together. Run it with -benchtime=1250000x.
//
//   - new: the store is empty at the start, and 63 % of the records have a new key
//   - steady: the store has all keys, four times as many as fit into memory
//   - small: all keys fit into memory
func BenchmarkLargeState(b *testing.B) {
	b.Run("new", func(b *testing.B) { countOnDisk(b, 1_250_000, false) })
	b.Run("steady", func(b *testing.B) { countOnDisk(b, 1_250_000, true) })
	b.Run("small", func(b *testing.B) { countOnDisk(b, 25_000, true) })
}

func countOnDisk(b *testing.B, keys int, isFull bool) {
	disk, err := badgerstore.Open(b.TempDir(),
		badgerstore.Config{Memory: 16 << 20, Logger: slog.New(slog.NewTextHandler(io.Discard, nil))})
	if err != nil {
		b.Fatal(err)
	}
	defer disk.Close(false)
	now := func() int64 { return 1_700_000_000_000 }
	budget := state.NewBudget(16 << 20)
	h := store.NewKeyValue("counts", serde.String(), serde.Int64(), store.FiniteKeys(int64(keys)))
	live := state.Of(h).Open(state.Env{Backend: disk, Budget: budget, Now: now, StreamTime: now})
	defer live.Close()
	t := &cycle{b: b, disk: disk, live: live, budget: budget, began: time.Now()}
	table := state.Typed(live).(state.Table[string, int64])
	add := func(old, at int64, _ bool) (int64, int64, bool) { return old + 1, at, true }
	key := []byte("key-\x00\x00\x00\x00\x00\x00\x00\x00")
	count := func(i int) {
		binary.BigEndian.PutUint64(key[4:], uint64(i)*0x9e3779b97f4a7c15)
		table.Modify(string(key), add)
	}
	if isFull {
		for i := range keys {
			if count(i); i%5000 == 0 {
				t.commit()
			}
		}
		t.commit()
		t.settle(true)
	}
	r := rand.New(rand.NewPCG(1, 2))
	t.rows, t.heap = 0, 0
	b.ReportAllocs()
	b.ResetTimer()
	began := processorTime(b)
	for i := range b.N {
		if count(r.IntN(keys)); i%5000 == 4999 {
			t.commit()
		}
	}
	t.commit()
	t.settle(true)
	b.ReportMetric(float64(processorTime(b)-began)/float64(b.N), "cpu-ns/op")
	b.ReportMetric(float64(t.rows)/float64(b.N), "rows/op")
	b.ReportMetric(float64(t.heap>>20), "heap-MiB")
}

// cycle commits a store and writes its checkpoints.
type cycle struct {
	b      *testing.B
	disk   state.Backend
	live   state.Live
	budget *state.Budget
	result chan error // of the running checkpoint; nil if there is none
	began  time.Time
	rows   int
	heap   uint64 // the largest heap at a commit
}

func (c *cycle) commit() {
	if err := c.live.Flush(func(_, _ []byte, _ int64) error { return nil }); err != nil {
		c.b.Fatal(err)
	}
	c.live.Committed()
	s, over := c.live.Stats(), c.budget.Over()
	isCrowded := over > 0 && s.Held > 4<<20
	c.settle(s.Pending > 32<<20 || isCrowded && over > 2<<20)
	if c.result == nil && (s.Pending > 8<<20 || isCrowded || time.Since(c.began) > 10*time.Second) {
		batches := c.live.Freeze()
		for _, b := range batches {
			c.rows += len(b.Rows)
		}
		c.began, c.result = time.Now(), make(chan error, 1)
		go func() { c.result <- c.disk.Apply(batches, []byte("x")) }()
	}
	heap := []metrics.Sample{{Name: "/memory/classes/heap/objects:bytes"}}
	metrics.Read(heap)
	c.heap = max(c.heap, heap[0].Value.Uint64())
}

func (c *cycle) settle(wait bool) {
	if c.result == nil {
		return
	}
	var err error
	if wait {
		err = <-c.result
	} else {
		select {
		case err = <-c.result:
		default:
			return
		}
	}
	if err != nil {
		c.b.Fatal(err)
	}
	c.result = nil
	c.disk.Switch()
	c.live.Applied()
}
