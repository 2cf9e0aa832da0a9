package badgerstore

import (
	"fmt"
	"runtime"
	"testing"
)

// A process can map about 65,000 files, and the tables of all its databases are among them.
func TestTerabyteHasFewTables(t *testing.T) {
	for databases := int64(1); databases <= 1024; databases *= 2 {
		size := 1 << 40 / databases
		if files := databases * (size/new(Config).tableSize(size) + segmentRuns); files > 50_000 {
			t.Errorf("%d databases of %d GiB have %d tables", databases, size>>30, files)
		}
	}
}

func TestLoadedStoreHasTheUsualOptions(t *testing.T) {
	s := open(t, t.TempDir(), testConfig())
	defer closeStore(t, s, true)
	usual := s.db.Opts()
	l, err := s.Load()
	if err != nil {
		t.Fatal(err)
	}
	const rows = 6000
	for i := range rows {
		if err := l.Put(1, fmt.Appendf(nil, "%06d", i), make([]byte, 1000)); err != nil {
			t.Fatal(err)
		}
	}
	if err := l.Finish([]byte("loaded")); err != nil {
		t.Fatal(err)
	}
	if n := len(s.db.Tables()); n < 3 {
		t.Errorf("6 MB were loaded into %d tables, want tables of 2 MiB", n)
	}
	if got := s.db.Opts(); got.TableSizeMultiplier != usual.TableSizeMultiplier || got.BaseTableSize != usual.BaseTableSize {
		t.Errorf("tables of %d bytes, times %d a level, want %d and %d",
			got.BaseTableSize, got.TableSizeMultiplier, usual.BaseTableSize, usual.TableSizeMultiplier)
	}
	if n, _ := s.Count(1); n != rows {
		t.Errorf("%d rows, want %d", n, rows)
	}
}

// An instance can have hundreds of tasks, each with a store.
func TestStoreWithoutMemoryOfItsOwnTakesLittle(t *testing.T) {
	const stores = 20
	before := liveHeap()
	for range stores {
		s := open(t, t.TempDir(), Config{Memory: 1, Logger: quiet})
		defer closeStore(t, s, true)
	}
	if each := (liveHeap() - before) / stores; each > 400<<10 {
		t.Errorf("an empty store takes %d bytes", each)
	}
}

func liveHeap() int64 {
	runtime.GC()
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc)
}
