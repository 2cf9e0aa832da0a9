package stores

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/store"
)

// plainBackend hides the segments of a backend.
type plainBackend struct{ state.Backend }

// brokenBackend can neither write nor scan.
type brokenBackend struct{ state.Backend }

func (brokenBackend) Apply([]state.Batch, []byte) error { return errPlanted }

func (brokenBackend) Scan(uint16, []byte, []byte, bool, func(key, value []byte) bool) error {
	return errPlanted
}

// count returns the rows and bytes in both halves of some slots of a backend.
func count(b state.Backend, slots ...uint16) (rows, bytes int64) {
	for _, slot := range slots {
		for half := range uint16(2) {
			n, size := b.Count(2*slot + half)
			rows, bytes = rows+n, bytes+size
		}
	}
	return rows, bytes
}

func TestACheckpointWritesTheCommittedRowsToTheirBackends(t *testing.T) {
	w := newWorld(t, keyValue("a"), keyValue("b", store.InMemory()), windowed("c"))
	w.table(0).Put("k", "on disk")
	w.table(1).Put("k", "in memory")
	w.windows(2).Put("k", time.UnixMilli(10), "in a segment")
	w.commit()
	w.table(0).Put("dirty", "v")
	c := w.Freeze([]byte("data"))
	rows, bytes := c.Rows(), c.Bytes()
	w.finish(c)

	onDisk, diskBytes := count(w.Disk, 3, 4, 5)
	inMemory, _ := count(w.Memory, 3, 4, 5)
	ofTable, _ := count(w.Disk, 3)
	equal(t, "rows of the tables", []int64{ofTable, inMemory}, []int64{1, 1})
	equal(t, "rows", int64(rows), onDisk+inMemory)
	equal(t, "bytes", bytes, diskBytes)
	equal(t, "data", string(w.Disk.Data()), "data")
	_, pending, _ := w.UnwrittenBytes()
	equal(t, "pending bytes", pending, 0)
}

func TestACheckpointIsEmptyOnlyWithoutAnyRowAndStillWritesItsData(t *testing.T) {
	w := newWorld(t, keyValue("a"), keyValue("b", store.InMemory()), windowed("c"))
	w.windows(2).Put("k", time.UnixMilli(10), "v")
	w.commit()
	w.checkpoint()
	for name, write := range map[string]func(){
		"disk":    func() { w.table(0).Put("k", "v") },
		"memory":  func() { w.table(1).Put("k", "v") },
		"segment": func() { w.windows(2).Put("other", time.UnixMilli(10), "v") },
		"nothing": func() {},
	} {
		write()
		w.commit()
		c := w.Freeze([]byte(name))
		equal(t, name+", empty", c.Empty(), name == "nothing")
		w.finish(c)
		equal(t, "data", string(w.Disk.Data()), name)
	}
}

func TestATaskNeedsOnlyTheBackendThatItsStoresUse(t *testing.T) {
	inMemory := configure(t, []*state.Decl{keyValue("a", store.InMemory())})
	onDisk := configure(t, []*state.Decl{keyValue("a")})
	inMemory.Disk, onDisk.Memory, onDisk.Disk = nil, nil, plainBackend{onDisk.Disk}
	for _, w := range []*world{inMemory.start(), onDisk.start()} {
		w.table(0).Put("k", "v")
		w.commit()
		w.checkpoint()
		value, _ := w.table(0).Get("k")
		equal(t, "value", value, "v")
	}
}

func TestAFailedCheckpointNamesTheTaskAndTheBackend(t *testing.T) {
	w := configure(t, nil)
	w.Disk = brokenBackend{w.Disk}
	c := w.start().Freeze(nil)
	failsWith(t, c.Apply(), "task 1_2: checkpoint: ")
	_, err := c.Clear(7, 1)
	failsWith(t, err, "task 1_2: clear slot 7")

	w = configure(t, []*state.Decl{keyValue("a", store.InMemory())})
	w.Memory = brokenBackend{w.Memory}
	w.start().table(0).Put("k", "v")
	w.commit()
	failsWith(t, w.Freeze(nil).Apply(), "task 1_2: checkpoint in memory")

	c = &Checkpoint{set: &w.Set, memory: rows{drop: []state.Segment{{}}}}
	if err := c.Apply(); err == nil || !strings.Contains(err.Error(), "has no segments") {
		t.Errorf("segments for a backend without any: error %v", err)
	}
}

func TestClearEmptiesBothHalvesOfOneSlotInSteps(t *testing.T) {
	w := newWorld(t)
	disk := w.Disk.(state.SegmentedBackend)
	row := func(key string) state.Row { return state.Row{Key: []byte(key), Value: []byte("v")} }
	three := []state.Row{row("a"), row("b"), row("c")}
	w.must(disk.ApplySegments([]state.Batch{{Slot: 13, Rows: three}, {Slot: 14, Rows: three},
		{Slot: 15, Rows: three[:2]}, {Slot: 16, Rows: three}}, nil, nil, nil))
	disk.Switch()
	clearStep := func(wantMore bool, wantLeft int64) {
		t.Helper()
		c := w.Freeze(nil)
		more, err := c.Clear(7, 2)
		w.must(err)
		equal(t, "empty", c.Empty(), false)
		w.finish(c)
		rows, bytes := count(disk, 7)
		equal(t, "more", more, wantMore)
		equal(t, "rows and bytes left", []int64{rows, bytes}, []int64{wantLeft, 2 * wantLeft})
	}
	clearStep(true, 1)
	clearStep(false, 0)

	inSegment := state.SegmentBatch{Segment: state.Segment{Slot: 14, Number: 5}, Rows: three}
	w.must(disk.ApplySegments(nil, []state.SegmentBatch{inSegment}, nil, nil))
	disk.Switch()
	clearStep(false, 0)
	others, _ := count(disk, 6, 8)
	equal(t, "rows of other slots", others, 6)
}

func TestARestoreSkipsNullKeysAndNotesTheNewestTime(t *testing.T) {
	w := newWorld(t, keyValue("a"), keyValue("b"))
	w.must(w.Restore(nil, 1, []byte("k"), []byte("v"), 7))
	w.must(w.Restore(nil, 1, []byte{}, []byte("v"), 5))
	w.must(w.Restore(nil, 1, nil, []byte("v"), 9))
	equal(t, "times", []int64{w.NewestRestored(0), w.NewestRestored(1)}, []int64{-1, 7})
	equal(t, "entries", []int64{w.table(0).Len(), w.table(1).Len()}, []int64{0, 2})
}

func TestARestoreWithALoaderGoesStraightToTheBackend(t *testing.T) {
	w := newWorld(t, keyValue("a"), keyValue("b"))
	loader, err := w.Disk.Load()
	w.must(err)
	w.must(w.Restore(loader, 1, []byte("k"), []byte("v"), 7))
	w.must(loader.Finish(nil))
	rows, _ := count(w.Disk, 4)
	equal(t, "rows", rows, 1)
	equal(t, "newest time", w.NewestRestored(1), 7)
	equal(t, "the checkpoint is empty", w.Freeze(nil).Empty(), true)
}

func TestOnlyAUsersTopicMayHaveRowsThatAreTooLarge(t *testing.T) {
	w := newWorld(t, keyValue("a"), keyValue("b"), windowed("c"))
	w.Sub.Stores[1].Source, w.Sub.Stores[2].Source = "users", "users"
	large := make([]byte, state.MaxKey+1)
	equal(t, "too large for a changelog", errors.Is(w.Restore(nil, 0, large, []byte("v"), 0), state.ErrTooLarge), true)
	equal(t, "in a user's topic", w.Restore(nil, 1, large, []byte("v"), 0), nil)
	equal(t, "another error counts there too", w.Restore(nil, 2, []byte("k"), []byte("v"), 0) != nil, true)
}

func TestCatchingUpPrunesEachStoreUntilAPauseFails(t *testing.T) {
	a, b, pauses := fakeStore{steps: 3}, fakeStore{steps: 1}, 0
	w := newWorld(t, keyValue("plain"), a.decl("a"), b.decl("b"))
	w.must(w.CaughtUp(func() error {
		pauses++
		return nil
	}))
	equal(t, "pauses", pauses, 2)
	equal(t, "calls", [][]string{a.calls, b.calls},
		[][]string{{"caught up", "prune", "prune", "prune"}, {"caught up", "prune"}})

	a, b = fakeStore{steps: 3}, fakeStore{steps: 3}
	equal(t, "error", w.CaughtUp(func() error { return errPlanted }), errPlanted)
	equal(t, "calls with an error", [][]string{a.calls, b.calls}, [][]string{{"caught up", "prune"}, {"caught up"}})
}

func TestPreloadedRowsPassToTheStoreOfTheSameSlot(t *testing.T) {
	var standby, active fakeStore
	former := newWorld(t, keyValue("plain"), standby.decl("a"))
	former.Preload()
	equal(t, "calls", standby.calls, []string{"preload"})
	newWorld(t, keyValue("plain"), active.decl("a")).Adopt(&former.Set)
	equal(t, "adopted", active.adopted == &standby, true)
}
