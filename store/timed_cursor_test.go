package store_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/store/memstore"
)

// A cursor has the entries of All, over many pages, wherever they are: in the backend, in
// memory or in the open transaction. Commits and checkpoints in between change nothing.
func TestCursorReadsInPages(t *testing.T) {
	for _, memory := range []int64{64 << 10, 1 << 30} {
		f := newTimed(store.NewWindow("w", serde.String(), serde.Int64(), time.Second, 4*time.Minute), memstore.NewDisk(),
			state.NewBudget(memory))
		windows, r := state.Typed(f.live).(state.Windows[string, int64]), rand.New(rand.NewPCG(1, 2))
		for i := range int64(9000) {
			n := r.IntN(3000)
			// The backend has a key after those that go on with zeros.
			windows.Modify(fmt.Sprint(n%100, strings.Repeat("\x00", n/100*70)), 40_000*r.Int64N(6),
				func(int64, int64, bool) (int64, int64, bool) { return i, i, i%10 > 0 })
			if i%2000 == 0 {
				f.commit(t)
				f.checkpoint(t)
			}
		}
		var got, want []state.Timed[string, int64]
		opened := f.live.(state.Opener).Opened().(store.Window[string, int64])
		for k, i := range opened.All(time.UnixMilli(1), time.UnixMilli(160_000)) {
			want = append(want, state.Timed[string, int64]{Key: k.Key, Value: i, At: k.Start().UnixMilli(), Written: i})
		}
		c := windows.Cursor()
		c.Select(1, 160_000)
		for _, ok := c.Peek(); ok; _, ok = c.Peek() {
			e, _ := c.Take()
			if got = append(got, e); len(got)%1500 == 0 {
				f.commit(t)
				f.checkpoint(t)
			}
		}
		if len(want) < 4000 || !slices.Equal(got, want) {
			t.Errorf("with %d bytes of memory: %d entries differ from the %d of All", memory, len(got), len(want))
		}
	}
}

// When more entries expire than a page of the index has, one call reads one page. Each entry is
// removed once, and its old value counts towards the next commit.
func TestExpiryReadsInPages(t *testing.T) {
	const n = 6000
	f := newFixture(store.NewKeyValue("kv", serde.String(), serde.String(), store.TTL(time.Second)), state.NewBudget(1))
	for i := range n {
		f.time = int64(i % 900)
		f.kv.Put(fmt.Sprintf("%01000d", i), strings.Repeat("v", 2000))
	}
	f.commit(t)
	f.checkpoint(t)
	f.stream, f.backend.gets = 5000, 0
	f.live.Expire(f.stream, 1)
	if dirty := f.live.Stats().Dirty; f.backend.gets > n/2 || dirty < 3000 {
		t.Errorf("the first delete took %d reads, and counts as %d bytes", f.backend.gets, dirty)
	}
	for f.live.Expire(f.stream, 700) {
		f.commit(t)
		f.checkpoint(t)
	}
	equal(t, "the number of deletes", len(f.deleted), n)
	equal(t, "the number of entries", f.kv.Len(), 0)
}
