package badgerstore

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"testing"
	"testing/synctest"

	"github.com/kolkstreams/kolk/internal/state"
)

// noise returns a value that does not compress.
func noise(size int) string {
	b := make([]byte, size)
	_, _ = rand.NewChaCha8([32]byte{}).Read(b)
	return string(b)
}

// settle applies a checkpoint and waits for its compactions.
func settle(t *testing.T, s *Store, rows []state.Row) {
	t.Helper()
	apply(t, s, "1", rows)
	synctest.Wait()
}

// rowsPassed returns how many rows, live or dead, a scan of a slot takes from memtables and tables.
func rowsPassed(t *testing.T, s *Store, slot uint16, isReverse bool) (n int) {
	prefix := slotPrefix(nil, slot)
	keys := keyRange{low: prefix, high: prefixEnd(prefix), isReverse: isReverse}
	m := merger{sources: readAt(s.db, s.rec.number).sources(&keys), isReverse: isReverse}
	defer m.close()
	err := m.begin()
	for ; err == nil && m.row() != nil; err = m.advance() {
		n++
	}
	must(t, err)
	return n
}

func TestReplacedValuesAreFreedWithAnyMemtable(t *testing.T) {
	for _, memtable := range []int64{minMemtable, roomyMemtable, 8 << 20} {
		synctest.Test(t, func(t *testing.T) {
			cfg, value := smallFiles(), noise(30_000)
			cfg.memtable, cfg.slack = memtable, 300_000
			s := open(t, t.TempDir(), cfg)
			defer closeStore(t, s, true)
			for range 20 {
				settle(t, s, numbered(0, 5, value))
				if _, live := s.Count(1); guardOf(s.db).size() > 3*live+cfg.slack+100 {
					t.Fatalf("memtable of %d: %d bytes take %d", memtable, live, guardOf(s.db).size())
				}
			}
			wantNoValueLog(t, s.dir)
			wantValues(t, s, map[string]int{value: 5})
		})
	}
}

// No checkpoint follows the one that deletes the rows or shortens their values.
func TestQuietStoreFreesItsDeadRows(t *testing.T) {
	for i := range 4 {
		value, restarts := []string{"", "short"}[i%2], i >= 2
		synctest.Test(t, func(t *testing.T) {
			cfg := smallFiles()
			cfg.slack, cfg.baseLevel = 100_000, 1<<20
			s := open(t, t.TempDir(), cfg)
			defer func() { closeStore(t, s, true) }()
			rows := fill(t, s, 0, 5)
			must(t, flatten(s.db))
			must(t, s.Apply([]state.Batch{{Slot: 1, Rows: numbered(1, rows-1, value)}}, nil))
			if restarts { // with both versions in the last level
				must(t, flatten(s.db))
				closeStore(t, s, true)
				s = open(t, s.dir, cfg)
			}
			s.Switch()
			synctest.Wait()
			if _, live := s.Count(1); bytesOfTables(s) > 3*live+cfg.slack {
				t.Errorf("value %q, restart %t: %d bytes take %d", value, restarts, live, bytesOfTables(s))
			}
		})
	}
}

func TestSegmentsFreeTheirDeadRows(t *testing.T) {
	for _, mayBeOpen := range []int{1, 2} {
		synctest.Test(t, func(t *testing.T) {
			cfg := smallFiles()
			cfg.OpenSegments = mayBeOpen
			s := open(t, t.TempDir(), cfg)
			defer closeStore(t, s, true)
			for _, rows := range [][]state.Row{numbered(0, 100, noise(10_000)), numbered(1, 99, ""), nil} {
				both := []state.SegmentBatch{{Segment: nthSegment(1), Rows: rows}, {Segment: nthSegment(2), Rows: rows}}
				must(t, s.ApplySegments(nil, both, nil, nil))
				s.Switch()
				synctest.Wait()
			}
			for _, info := range s.rec.segments {
				if size := sizeOfTablesIn(s.segs.path(info.id())); size < info.bytes || size > 3*info.bytes {
					t.Errorf("%d open: %d bytes take %d", mayBeOpen, info.bytes, size)
				}
			}
		})
	}
}

func TestOnlyLiveRowsFillTheDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir, value := t.TempDir(), noise(30_000)
		s := open(t, dir, onDisk(dir, 6<<20))
		defer closeStore(t, s, true)
		for range 20 {
			settle(t, s, numbered(0, 10, value))
		}
		err := s.Apply([]state.Batch{{Slot: 1, Rows: numbered(0, 100, value)}}, nil)
		if !errors.Is(err, ErrDiskFull) {
			t.Errorf("the error is %v", err)
		}
	})
}

func TestSteadyUpdatesOfALargeStoreNeedNoSweep(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cfg := smallFiles()
		cfg.memtable, cfg.slack = minMemtable, 1
		s := open(t, t.TempDir(), cfg)
		defer closeStore(t, s, true)
		settle(t, s, numbered(0, 20_000, "a time and count"))
		for i := range 40 {
			must(t, s.Apply([]state.Batch{{Slot: 1, Rows: numbered(i*7%20*1000, 1000, "a time and count")}}, nil))
			synctest.Wait()
			if len(guardOf(s.db).sweeps.queue) > 0 {
				t.Fatalf("checkpoint %d asks for a sweep", i)
			}
			s.Switch()
		}
	})
}

func TestScansSkipTheOldVersionsInAMemtable(t *testing.T) {
	s := open(t, t.TempDir(), smallFiles())
	defer closeStore(t, s, true)
	for i := range 50 {
		apply(t, s, "1", numbered(0, 10, fmt.Sprint(i)))
	}
	must(t, s.Apply([]state.Batch{{Slot: 1, Rows: numbered(0, 10, "not visible yet")}}, nil))
	wantValues(t, s, map[string]int{"49": 10})
	if forward, reverse := rowsPassed(t, s, 1, false), rowsPassed(t, s, 1, true); forward != 10 || reverse != 10 {
		t.Errorf("scans of 10 rows pass %d and %d", forward, reverse)
	}
}

// The deletes are too few to matter for the disk, and the last level has their rows.
func TestScansGetTheirDeadRowsSwept(t *testing.T) {
	for _, isReverse := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			cfg := smallFiles()
			cfg.baseLevel = 1 << 20
			s := open(t, t.TempDir(), cfg)
			defer closeStore(t, s, true)
			settle(t, s, numbered(0, 1000, "x"))
			must(t, s.Apply([]state.Batch{{Slot: 2, Rows: numbered(0, 500, wideValue)}}, nil))
			must(t, flatten(s.db))
			settle(t, s, numbered(1, 998, ""))
			for _, c := range []struct{ scans, passed int }{{1, 1998}, {30, 2}} {
				for range c.scans {
					must(t, s.Scan(1, nil, nil, isReverse, func(_, _ []byte) bool { return true }))
				}
				settle(t, s, nil)
				if n := rowsPassed(t, s, 1, isReverse); n != c.passed {
					t.Errorf("after %d scans, the next passes %d rows, want %d", c.scans, n, c.passed)
				}
			}
		})
	}
}

func TestManifestIsRewrittenWithoutRowsInTheMemtable(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := open(t, t.TempDir(), smallFiles())
		defer closeStore(t, s, true)
		rows, history := fill(t, s, 0, 1), guardOf(s.db).manifest.content
		history.Creations += 20_000
		history.Deletions += 20_000
		fill(t, s, rows, 1)
		if history.Deletions > 0 {
			t.Errorf("the manifest has %d removed tables", history.Deletions)
		}
	})
}

func TestValuesOfTenBytesTakeAtMostThreeTimesTheirSize(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cfg := smallFiles()
		cfg.memtable, cfg.slack = minMemtable, 1
		s := open(t, t.TempDir(), cfg)
		defer closeStore(t, s, true)
		rows := make([]state.Row, 10_000)
		for i := range rows {
			rows[i] = state.Row{Key: fmt.Appendf(nil, "%04d", i), Value: []byte("0123456789")}
		}
		settle(t, s, rows)
		for i := range 8 {
			settle(t, s, rows[i*1000:][:1000])
			if _, live := s.Count(1); bytesOfTables(s) > 3*live {
				t.Fatalf("checkpoint %d: %d bytes take %d", i, live, bytesOfTables(s))
			}
		}
	})
}
