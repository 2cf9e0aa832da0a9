package badgerstore

import (
	"archive/zip"
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"testing"

	"github.com/kolkstreams/kolk/internal/state/diskfree"
	"github.com/kolkstreams/kolk/internal/state/sst"
)

// oldStore returns a directory that release 0.4.0 has written: see testdata/valuelog.md.
func oldStore(t *testing.T, name string) string {
	files, err := zip.OpenReader("testdata/valuelog-" + name + "-0fb7daf8.zip")
	must(t, err)
	defer files.Close()
	dir := t.TempDir()
	must(t, os.CopyFS(dir, files))
	return dir
}

// wantOldRows compares the rows of an oldStore with the list in the data of its checkpoint.
func wantOldRows(t *testing.T, s *Store) {
	t.Helper()
	var got []byte
	list := func(key, value []byte) bool {
		got = fmt.Appendf(got, "%s %d %x\n", key, len(value), checksum(value))
		return true
	}
	must(t, errors.Join(s.Scan(1, nil, nil, false, list), s.ScanSegment(modelSegment, nil, nil, false, list)))
	if want := bytes.TrimRight(s.Data(), " "); len(want) == 0 || !bytes.Equal(got, want) {
		t.Fatalf("opened as %+v, the rows are\n%swant\n%s", s.Opened(), got, want)
	}
}

func wantNoValueLog(t *testing.T, dir string) {
	t.Helper()
	segments, err := filesOf(filepath.Join(dir, segmentsName), "")
	must(t, err)
	for _, db := range append(segments, filepath.Join(dir, rowsName)) {
		if has, _ := hasValues(db); has { // a dropped segment may vanish meanwhile
			t.Errorf("%s has values in its value log", db)
		}
	}
}

// onDisk returns a Config for a disk that has so many bytes free beside what dir has now.
func onDisk(dir string, free int64) Config {
	cfg := smallFiles()
	before, _ := diskfree.Used(dir)
	cfg.MinFree = 4 << 20
	cfg.free = func(string) (int64, error) {
		used, _ := diskfree.Used(dir)
		return free + before - used, nil
	}
	return cfg
}

func TestValueLogOfAReleaseMovesIntoTables(t *testing.T) {
	for _, name := range []string{"stopped", "killed"} {
		dir := oldStore(t, name)
		s := open(t, dir, onDisk(dir, 1<<20)) // less than the reserve, and than the live values
		wantOldRows(t, s)
		wantNoValueLog(t, dir)
		if isUndone := s.Opened().Undone > 0; isUndone != (name == "killed") {
			t.Errorf("%s: opened as %+v", name, s.Opened())
		}
		must(t, readAt(s.db, s.rec.number).eachRow(func(r *sst.Row) error {
			if isGone(r.ValueStruct) || bytes.HasPrefix(r.Key, gonePrefix) {
				return fmt.Errorf("the delete %q is still a row", r.Key)
			}
			return nil
		}))
		closeStore(t, s, true)

		byBadger := smallFiles()
		byBadger.otherBadger = new(struct{})
		s = open(t, dir, byBadger)
		wantOldRows(t, s)
		closeStore(t, s, true)

		s = open(t, dir, smallFiles())
		must(t, flatten(s.db))
		wantOldRows(t, s)
		closeStore(t, s, true)
	}
}

// Each process gets one step further than the one before, and is then killed.
func TestKillWhileValuesMoveLosesNothing(t *testing.T) {
	dir := oldStore(t, "killed")
	for last := 1; ; last++ {
		cfg, left, steps := smallFiles(), t.TempDir(), 0
		cfg.MinFree, cfg.free = 8<<20, func(string) (int64, error) { return 8 << 20, nil } // one file a round
		cfg.compacting = func(string) error { return errDied }                             // a copy takes time
		cfg.fault = func(string) error {
			steps++
			if steps != last {
				return nil
			}
			must(t, os.CopyFS(left, os.DirFS(dir)))
			return errDied
		}
		s, err := Open(dir, cfg)
		if errors.Is(err, errDied) {
			must(t, os.RemoveAll(dir))
			dir = left
			continue
		}
		must(t, err)
		wantOldRows(t, s)
		wantNoValueLog(t, dir)
		_ = s.Close(false)
		return
	}
}

func TestDamagedValueLogIsNotMoved(t *testing.T) {
	dir := oldStore(t, "stopped")
	paths, err := filesOf(filepath.Join(dir, rowsName), ".vlog")
	must(t, err)
	for _, path := range paths[:len(paths)-1] { // the last one has the record
		cut(t, path, 100)
	}
	if _, err := Open(dir, smallFiles()); !errors.Is(err, ErrCorrupt) {
		t.Errorf("the error is %v", err)
	}
}

func TestValueLogOfAnotherBadgerIsAnnouncedAndLaterFreed(t *testing.T) {
	var log bytes.Buffer
	other, value := smallFiles(), noise(200_000)
	other.otherBadger, other.Logger = new(struct{}), slog.New(slog.NewTextHandler(&log, nil))
	s := open(t, t.TempDir(), other)
	apply(t, s, "1", numbered(0, 3, value))
	apply(t, s, "2", numbered(0, 1, ""))
	closeStore(t, s, true)
	if has, _ := hasValues(s.rowsDir()); !has || !bytes.Contains(log.Bytes(), []byte("keep their disk space")) {
		t.Errorf("has a value log: %t; warnings: %s", has, &log)
	}
	s = open(t, s.dir, smallFiles())
	defer closeStore(t, s, true)
	wantNoValueLog(t, s.dir)
	wantValues(t, s, map[string]int{value: 2})
}
