package badgerstore

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/kolkstreams/kolk/internal/state"
)

var largeSegment = state.Segment{Slot: 2, Number: 5}

// loadNumbered loads n rows into a store, and n rows into largeSegment.
func loadNumbered(t *testing.T, s *Store, n int, value []byte) error {
	t.Helper()
	l, err := s.Load()
	if err != nil {
		t.Fatal(err)
	}
	for i := n - 1; i >= 0; i-- {
		key := fmt.Appendf(nil, "key%06d", i)
		if err := l.Put(1, key, value); err != nil {
			return err
		}
		if err := l.(state.SegmentLoader).PutSegment(largeSegment, key, value); err != nil {
			return err
		}
	}
	return l.Finish([]byte("loaded"))
}

// Long values of a load and of checkpoints must be readable, and a deleted one must not reappear.
func TestLoadOfLongValues(t *testing.T) {
	const rows = 40
	dir := t.TempDir()
	cfg := testConfig()
	cfg.Verify = true
	s := open(t, dir, cfg)
	long := bytes.Repeat([]byte("long"), 300<<10/4)
	if err := loadNumbered(t, s, rows, long); err != nil {
		t.Fatal(err)
	}
	if info, ok := s.rec.segment(largeSegment); !ok || info.born == 0 || info.rows != rows {
		t.Errorf("segment %+v, want %d rows in a database of their own", info, rows)
	}
	for _, rows := range [][]state.Row{numbered(0, 10, ""), numbered(10, 10, string(long[1:])), numbered(15, 3, "")} {
		if err := s.ApplySegments([]state.Batch{{Slot: 1, Rows: rows}}, []state.SegmentBatch{{Segment: largeSegment, Rows: rows}}, nil, nil); err != nil {
			t.Fatal(err)
		}
		s.Switch()
		if err := flatten(s.db); err != nil {
			t.Fatal(err)
		}
	}
	closeStore(t, s, true)
	s = open(t, dir, cfg)
	defer closeStore(t, s, true)
	for i := range rows {
		want := long
		switch {
		case i < 10 || i >= 15 && i < 18:
			want = nil
		case i < 20:
			want = long[1:]
		}
		key := fmt.Appendf(nil, "key%06d", i)
		got, ok, err := s.Get(1, key, nil)
		inSegment, _, err2 := s.GetSegment(largeSegment, key, nil)
		if err != nil || err2 != nil || ok != (want != nil) || !bytes.Equal(got, want) || !bytes.Equal(inSegment, want) {
			t.Errorf("%s: %d and %d bytes, %v, %v, %v, want %d", key, len(got), len(inSegment), ok, err, err2, len(want))
		}
	}
}

func TestLoadBuildsOneLongValueAtATime(t *testing.T) {
	const rows, length = 12, 5 << 20
	var most int64
	cfg, before := testConfig(), liveHeap()
	cfg.fault = func(step string) error {
		if step == "table" {
			most = max(most, liveHeap()-before)
		}
		return nil
	}
	s := open(t, t.TempDir(), cfg)
	defer closeStore(t, s, true)
	value := bytes.Repeat([]byte("v"), length)
	if err := loadNumbered(t, s, rows, value); err != nil {
		t.Fatal(err)
	}
	// The test has one copy, the sorter two, the held rows one, and the two writers three.
	if most < length || most > 8*length {
		t.Errorf("the load of values of %d bytes had up to %d in memory", length, most)
	}
	wantLoaded(t, s, rows, value)
}

func TestLoadTakesTheLongestAndTheShortestRow(t *testing.T) {
	dir := t.TempDir()
	s := open(t, dir, testConfig())
	l, err := s.Load()
	if err != nil {
		t.Fatal(err)
	}
	rows := []state.Row{
		{Key: []byte{}, Value: []byte{}},
		{Key: bytes.Repeat([]byte("k"), state.MaxKey), Value: bytes.Repeat([]byte("v"), state.MaxValue)},
	}
	for _, row := range rows {
		err := errors.Join(l.Put(1, row.Key, row.Value), l.(state.SegmentLoader).PutSegment(largeSegment, row.Key, row.Value))
		if err != nil {
			t.Fatal(err)
		}
	}
	if err := l.Finish(nil); err != nil {
		t.Fatal(err)
	}
	closeStore(t, s, true)
	s = open(t, dir, testConfig())
	defer closeStore(t, s, true)
	for _, row := range rows {
		got, ok, err := s.Get(1, row.Key, nil)
		inSegment, ok2, err2 := s.GetSegment(largeSegment, row.Key, nil)
		if err != nil || err2 != nil || !ok || !ok2 || !bytes.Equal(got, row.Value) || !bytes.Equal(inSegment, row.Value) {
			t.Errorf("%d and %d bytes, %v, %v, want %d", len(got), len(inSegment), err, err2, len(row.Value))
		}
	}
}

// The sorted files and the new database together may fill the disk. The database can be opened
// nevertheless.
func TestLoadRemovesItsFilesBeforeTheDatabaseIsOpened(t *testing.T) {
	dir := t.TempDir()
	cfg := testConfig()
	hadRuns := false
	cfg.free = func(string) (int64, error) {
		exist := true
		for _, name := range []string{runsName, "rows/000001.sst", "rows/MANIFEST"} {
			_, err := os.Stat(filepath.Join(dir, name))
			exist = exist && err == nil
			hadRuns = hadRuns || name == runsName && err == nil
		}
		if exist {
			return 0, nil
		}
		return 1 << 40, nil
	}
	s := open(t, dir, cfg)
	defer closeStore(t, s, true)
	if err := loadNumbered(t, s, 5000, []byte("one")); err != nil {
		t.Fatal(err)
	}
	if !hadRuns {
		t.Error("the load wrote no files to sort its rows")
	}
	wantValues(t, s, map[string]int{"one": 5000})
}

// wantLoaded checks that the store and largeSegment have n rows each, all with the given value.
func wantLoaded(t *testing.T, s *Store, n int, value []byte) {
	t.Helper()
	var plain, inSegment int
	err := s.Scan(1, nil, nil, false, func(_, got []byte) bool {
		plain++
		return bytes.Equal(got, value)
	})
	err2 := s.ScanSegment(largeSegment, nil, nil, false, func(_, got []byte) bool {
		inSegment++
		return bytes.Equal(got, value)
	})
	counted, _ := s.Count(1)
	if err != nil || err2 != nil || plain != n || inSegment != n || counted != int64(n) {
		t.Errorf("%d rows, %d in the segment, %d counted, %v, %v, want %d", plain, inSegment, counted, err, err2, n)
	}
}

// The test copies the directory before each step of a load, and opens the copies. A copy has the whole
// load or nothing. If it has nothing, the load is repeated, and no row of the first load reappears. If
// the machine was started anew, a copy has nothing until the store is closed.
func TestLoadIsThereAsAWholeOrNotAtAll(t *testing.T) {
	dir, copies := t.TempDir(), t.TempDir()
	cfg := testConfig()
	cfg.valueLog, cfg.LoadMemory = 1<<20, 4<<20
	var steps []string
	copyAt := func(step string) error {
		steps = append(steps, step)
		return os.CopyFS(filepath.Join(copies, fmt.Sprint(len(steps))), os.DirFS(dir))
	}
	const rows = 4500
	value := bytes.Repeat([]byte("v"), 1000)
	loading := cfg
	loading.fault = copyAt
	s := open(t, dir, loading)
	if err := loadNumbered(t, s, rows, value); err != nil {
		t.Fatal(err)
	}
	if err := copyAt("loaded"); err != nil {
		t.Fatal(err)
	}
	closeStore(t, s, true)
	if err := copyAt("closed"); err != nil {
		t.Fatal(err)
	}

	check := func(step, path, boot string, want bool) {
		t.Helper()
		cfg.BootID = func() string { return boot }
		s := open(t, path, cfg)
		defer closeStore(t, s, true)
		if (s.Data() != nil) != want {
			t.Errorf("before %s, boot %q: data %q, want some: %v", step, boot, s.Data(), want)
		}
		if want {
			wantLoaded(t, s, rows, value)
			return
		}
		wantLoaded(t, s, 0, nil)
		if err := loadNumbered(t, s, 100, []byte("again")); err != nil {
			t.Fatal(err)
		}
		wantLoaded(t, s, 100, []byte("again"))
	}
	isLoaded, tables := false, 0
	for i, step := range steps {
		isLoaded = isLoaded || step == "return" // the step after the record
		if step == "table" {
			tables++
		}
		path := filepath.Join(copies, fmt.Sprint(i+1))
		restarted := path + " restarted"
		if err := os.CopyFS(restarted, os.DirFS(path)); err != nil {
			t.Fatal(err)
		}
		check(step, path, "boot", isLoaded)
		check(step, restarted, "another boot", step == "closed")
	}
	if tables < 4 {
		t.Errorf("steps %q, want several tables of both databases", steps)
	}
}

// The free space was checked, but another program took it, or there is a quota.
func TestLoadReportsAFullDisk(t *testing.T) {
	for _, step := range []string{"run", "make a segment", "table", "manifest", "record"} {
		cfg := testConfig()
		cfg.fault = func(at string) error {
			if at == step {
				return &os.PathError{Op: "write", Path: "file", Err: syscall.EDQUOT}
			}
			return nil
		}
		dir := t.TempDir()
		s := open(t, dir, cfg)
		if err := loadNumbered(t, s, 2000, []byte("one")); !errors.Is(err, ErrDiskFull) || errors.Is(err, ErrCorrupt) {
			t.Errorf("%s: %v", step, err)
		}
		closeStore(t, s, true)
		s = open(t, dir, testConfig())
		wantValues(t, s, map[string]int{})
		closeStore(t, s, true)
	}
}

func TestFullDiskIsNamedOnce(t *testing.T) {
	err := writeError(damage("dir", "open the database", syscall.ENOSPC))
	if !errors.Is(err, ErrDiskFull) || strings.Count(err.Error(), ErrDiskFull.Error()) != 1 {
		t.Error(err)
	}
}
