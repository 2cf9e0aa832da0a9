package store_test

import (
	"testing"
	"time"

	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/store/memstore"
)

// If one source is far ahead of the others, a store has thousands of segments with few rows. They
// must take little memory.
func TestManySmallSegments(t *testing.T) {
	const segments = 5000
	budget := state.NewBudget(1 << 30)
	h := store.NewWindow("many", serde.String(), serde.Int64(), time.Second, segments*time.Minute)
	now := func() int64 { return 0 }
	live := state.Of(h).Open(state.Env{Segment: 60_000, Backend: memstore.New(), Budget: budget, Now: now,
		StreamTime: now})
	windows := state.Typed(live).(state.Windows[string, int64])
	for i := range int64(segments) {
		windows.Modify("key", i*60_000, func(int64, int64, bool) (int64, int64, bool) { return i, 0, true })
	}
	if size := budget.Used() / segments; size > 2000 {
		t.Errorf("a segment with one row takes %d bytes", size)
	}
	n := int64(0)
	opened := live.(state.Opener).Opened().(store.Window[string, int64])
	for k, value := range opened.All(time.UnixMilli(0), time.UnixMilli(segments*60_000)) {
		if start := k.Start().UnixMilli(); value != n || start != n*60_000 {
			t.Fatalf("window %d has the value %d", start, value)
		}
		n++
	}
	if n != segments {
		t.Errorf("%d windows", n)
	}
}

// While history is read, thousands of segments expire between two checkpoints. Memory has only
// those that have not expired, and the next checkpoint writes no others.
func TestExpiredSegmentsLeaveMemoryBeforeTheCheckpoint(t *testing.T) {
	const segments = 5000
	budget := state.NewBudget(1 << 30)
	f := newTimed(store.NewWindow("short", serde.String(), serde.Int64(), time.Second, 2*time.Minute), memstore.NewDisk(),
		budget)
	windows := state.Typed(f.live).(state.Windows[string, int64])
	for i := range int64(segments) {
		windows.Modify("key", i*60_000, func(int64, int64, bool) (int64, int64, bool) { return i, 0, true })
		f.commit(t)
	}
	if budget.Used() > 200_000 {
		t.Errorf("%d bytes for the last segments", budget.Used())
	}
	if rows := f.checkpoint(t); rows != 2 {
		t.Errorf("the checkpoint has %d rows", rows)
	}
	if s := f.live.Stats(); s.Entries != 2 || s.Expired != segments-2 {
		t.Errorf("%d entries, %d expired", s.Entries, s.Expired)
	}
}

// A store with thousands of segments is about as fast as one with a few, also when memory is short:
// nothing that is done for each record may look at all segments.
func TestManySegmentsAreAsFastAsFew(t *testing.T) {
	const writes = 40_000
	h := store.NewWindow("many", serde.String(), serde.Int64(), time.Second, writes*time.Minute)
	now := func() int64 { return 0 }
	for _, limit := range []int64{1 << 30, 1 << 10} {
		took := func(segments int64) time.Duration {
			live := state.Of(h).Open(state.Env{Segment: 60_000, Backend: memstore.New(), Budget: state.NewBudget(limit), Now: now,
				StreamTime: now})
			windows := state.Typed(live).(state.Windows[string, int64])
			began := time.Now()
			for i := range int64(writes) {
				windows.Modify("key", i%segments*60_000, func(int64, int64, bool) (int64, int64, bool) { return i, 0, true })
				live.Stats()
			}
			return time.Since(began)
		}
		if few, many := took(10), took(writes/2); many > 50*few {
			t.Errorf("with a limit of %d bytes, writes to 10 segments take %v, to %d segments %v", limit, few, writes/2, many)
		}
	}
}
