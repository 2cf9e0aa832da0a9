package badgerstore

import (
	"bytes"
	"errors"
	"flag"
	"fmt"
	"io/fs"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/testing/tier"
)

var damageCases = flag.Int("damage", tier.Pick(3, 9), "number of cases of TestRandomDamageGivesNoWrongRow")

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func overwrite(t *testing.T, path string, at int, b ...byte) {
	t.Helper()
	f, err := os.OpenFile(path, os.O_WRONLY, 0)
	must(t, err)
	_, err = f.WriteAt(b, int64(at))
	must(t, errors.Join(err, f.Close()))
}

// cut shortens a file. Windows does not allow this while the file is mapped, so it gets zeros there.
func cut(t *testing.T, path string, size int) {
	t.Helper()
	if err := os.Truncate(path, int64(size)); runtime.GOOS != "windows" || err == nil {
		must(t, err)
		return
	}
	overwrite(t, path, size, make([]byte, len(content(t, path))-size)...)
}

func content(t *testing.T, path string) []byte {
	t.Helper()
	b, err := os.ReadFile(path)
	must(t, err)
	return b
}

func oldest(t *testing.T, dir, ext string) string {
	t.Helper()
	paths, err := filesOf(dir, ext)
	if len(paths) == 0 {
		t.Fatalf("%s has no file %s: %v", dir, ext, err)
	}
	return paths[0]
}

// killed closes a store, and returns a directory with the files that a kill would have left.
func killed(t *testing.T, s *Store) string {
	t.Helper()
	dir := t.TempDir()
	if g := guardOf(s.db); g != nil { // the copy is not made at one moment
		g.stopCompactions()
		for _, d := range s.segs.open {
			guardOf(d.db).stopCompactions()
		}
	}
	must(t, os.CopyFS(dir, os.DirFS(s.dir)))
	_ = s.Close(false)
	return dir
}

func smallFiles() Config {
	cfg := testConfig()
	cfg.valueLog, cfg.segmentMemtable = 1<<20, roomyMemtable
	return cfg
}

// model has the rows that both slot 2 and modelSegment must have.
type model map[string][]byte

var modelSegment = state.Segment{Slot: 4, Number: 1}

func (m model) write(s *Store, r *rand.Rand) error {
	var rows []state.Row
	isKnown := r.IntN(4) > 0  // then Apply reads nothing, and a compaction is the first to meet the damage
	gap := 3 + r.IntN(4)/3*30 // few rows go through the memtable
	for i := r.IntN(3); i < 1000; i += 1 + r.IntN(gap) {
		row := state.Row{Key: fmt.Appendf(nil, "key%04d", i), Known: isKnown, Was: -1}
		if old, ok := m[string(row.Key)]; ok {
			row.Was = int64(len(row.Key) + len(old))
		}
		delete(m, string(row.Key))
		if n := r.IntN(100); n > 10 {
			if n == 99 && gap == 3 {
				n = 1000 // too long for the memtable
			}
			row.Value = bytes.Repeat(fmt.Appendf(nil, "%020d", r.Uint64()), n)
			m[string(row.Key)] = row.Value
		}
		rows = append(rows, row)
	}
	defer s.Switch()
	return s.ApplySegments([]state.Batch{{Slot: 2, Rows: rows}}, []state.SegmentBatch{{Segment: modelSegment, Rows: rows}}, nil, []byte("1"))
}

// read reads all rows in one of six ways. Whatever comes before an error must be right.
func (m model) read(t *testing.T, s *Store, way int) (err error) {
	t.Helper()
	if way < 2 {
		for i := 0; i < 1000 && err == nil; i++ {
			key, value := fmt.Appendf(nil, "key%04d", i), []byte(nil)
			if way == 0 {
				value, _, err = s.Get(2, key, nil)
			} else {
				value, _, err = s.GetSegment(modelSegment, key, nil)
			}
			if err == nil && !bytes.Equal(value, m[string(key)]) {
				t.Errorf("way %d: %s has a wrong value", way, key)
				break
			}
		}
		return err
	}
	keys, reverse := slices.Sorted(maps.Keys(m)), way >= 4
	if reverse {
		slices.Reverse(keys)
	}
	visit := func(key, value []byte) bool {
		if len(keys) == 0 || keys[0] != string(key) || !bytes.Equal(value, m[keys[0]]) {
			t.Errorf("way %d: the row %q is wrong", way, key)
			return false
		}
		keys = keys[1:]
		return true
	}
	if way%2 == 0 {
		err = s.Scan(2, nil, nil, reverse, visit)
	} else {
		err = s.ScanSegment(modelSegment, nil, nil, reverse, visit)
	}
	if err == nil && len(keys) > 0 {
		t.Errorf("way %d: %d rows are missing", way, len(keys))
	}
	return err
}

// damageAtRandom damages one file. Small files and the ends of files get more than their share.
func damageAtRandom(t *testing.T, dir string, r *rand.Rand) {
	var paths []string
	must(t, filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err == nil && !d.IsDir() && d.Name() != lockName {
			paths = append(paths, path)
		}
		return err
	}))
	path := paths[r.IntN(len(paths))]
	b := content(t, path)
	used := max(1, len(bytes.TrimRight(b, "\x00")))
	at, how := used-1-r.IntN(min(used, []int{100, 8000, used, used}[r.IntN(4)])), r.IntN(3)
	t.Logf("%s at byte %d of %d in %s", []string{"flip", "zeros", "cut"}[how], at, used, path[len(dir):])
	switch page := at &^ 4095; how {
	case 0:
		overwrite(t, path, at, b[at]^1<<r.IntN(8))
	case 1:
		overwrite(t, path, page, make([]byte, min(4096, len(b)-page))...)
	case 2:
		cut(t, path, at)
	}
}

func TestRandomDamageGivesNoWrongRow(t *testing.T) {
	for seed := range tier.Seeds(*damageCases) {
		when := []string{"running", "stopped", "killed"}[seed%3]
		t.Run(fmt.Sprint(seed, " ", when), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { damageAndGoOn(t, when, rand.New(rand.NewPCG(uint64(seed), 1))) })
		})
	}
}

func damageAndGoOn(t *testing.T, when string, r *rand.Rand) {
	dir, cfg, m := t.TempDir(), smallFiles(), model{}
	if r.IntN(3) == 0 {
		cfg.Budget = state.NewBudget(1) // no index stays in memory
	}
	s := open(t, dir, cfg)
	for range 11 {
		must(t, m.write(s, r))
	}
	synctest.Wait()
	must(t, errors.Join(m.read(t, s, 2), m.read(t, s, 3)))
	switch when {
	case "stopped":
		closeStore(t, s, true)
	case "killed":
		dir = killed(t, s)
	}
	damageAtRandom(t, dir, r)
	reopen := func() {
		var err error
		s, err = OpenOrWipe(dir, cfg)
		if must(t, err); s.Opened().Wiped {
			t.Log("wiped:", s.Opened().Reason)
			clear(m)
		}
	}
	if when != "running" {
		reopen()
	}
	for _, step := range append(r.Perm(9), 8, 2, 3) {
		var err error
		if step < 6 {
			err = m.read(t, s, step)
		} else if step < 8 && len(m) > 0 {
			err = errors.Join(m.write(s, r), m.write(s, r), m.write(s, r))
			synctest.Wait() // for the compactions
		}
		if err != nil && (!errors.Is(err, ErrCorrupt) || s.Damage() == nil) {
			t.Errorf("the error is %v, and the damage %v", err, s.Damage())
		}
		if found := s.Damage(); found != nil || step == 8 {
			t.Log("damage:", found)
			_ = s.Close(true)
			if reopen(); found != nil && !s.Opened().Wiped {
				t.Error("the damaged store is used again")
			}
		}
	}
	closeStore(t, s, true)
}

// Each byte of an index changes, and some of the blocks, while the table is open. An older table has
// other values of the same keys.
func TestNoByteOfATableIsTrusted(t *testing.T) {
	dir, value := t.TempDir(), strings.Repeat("new", 300)
	for _, v := range []string{"old", value} {
		s := open(t, dir, smallFiles())
		apply(t, s, "1", numbered(0, 12, v))
		closeStore(t, s, true)
	}
	s := open(t, dir, smallFiles())
	defer s.Close(false)
	guardOf(s.db).stopCompactions() // the scans would begin one
	wantValues(t, s, map[string]int{value: 12})
	path := filepath.Join(s.rowsDir(), "000002.sst")
	b := content(t, path)
	for at := range b {
		if bytes.IndexByte([]byte("new"), b[at]) >= 0 && at%500 != 0 {
			continue
		}
		for _, wrong := range []byte{0, b[at] ^ 1<<(at%8)} {
			overwrite(t, path, at, wrong)
			for _, row := range numbered(0, 12, value) {
				if got, _, err := s.reader().Get(1, row.Key, nil); err == nil && string(got) != value {
					t.Fatalf("byte %d is %d: %s has %.9q", at, wrong, row.Key, got)
				}
			}
			for _, reverse := range []bool{false, true} {
				n := 0
				err := s.reader().Scan(1, []byte("key000003"), []byte("key000009"), reverse, func(key, got []byte) bool {
					if n++; string(got) != value {
						t.Fatalf("byte %d is %d: a scan finds %s with %.9q", at, wrong, key, got)
					}
					return true
				})
				if err == nil && n != 6 {
					t.Fatalf("byte %d is %d: a scan finds %d of 6 rows", at, wrong, n)
				}
			}
		}
		overwrite(t, path, at, b[at])
	}
}

// Only a compaction reads the damaged table.
func TestCompactionFindsDamage(t *testing.T) {
	for _, harm := range []func(string){
		func(p string) { cut(t, p, 10_000) }, func(p string) { overwrite(t, p, 10_000, 'y') },
	} {
		synctest.Test(t, func(t *testing.T) {
			s := open(t, t.TempDir(), smallFiles())
			fill(t, s, 0, 2)
			harm(oldest(t, s.rowsDir(), ".sst"))
			for i := 2; i < 2*taskRuns && applyTable(s, i*tableRows) == nil; i++ {
			}
			if err := s.Damage(); !errors.Is(err, ErrCorrupt) || !strings.Contains(err.Error(), "compaction") {
				t.Errorf("damage: %v", err)
			}
			if s = open(t, killed(t, s), smallFiles()); !s.Opened().Wiped {
				t.Error("the damaged store is used again")
			}
			closeStore(t, s, true)
		})
	}
}

func TestDamagedRunFailsTheLoad(t *testing.T) {
	for _, harm := range []func(string){func(p string) { overwrite(t, p, 20, 'x') }, func(p string) { cut(t, p, 0) }} {
		s := open(t, t.TempDir(), smallFiles())
		l, err := s.Load()
		must(t, err)
		for _, row := range numbered(0, 3000, "value") {
			must(t, l.Put(1, row.Key, row.Value))
		}
		harm(oldest(t, filepath.Join(s.dir, runsName), ""))
		if err := l.Finish(nil); !errors.Is(err, ErrCorrupt) || s.Damage() == nil {
			t.Errorf("finish: %v", err)
		}
		closeStore(t, s, true)
	}
}

// A release that does not know ENDS has used the directory, and has written a mark without checksum.
func TestEndsOfBeforeARollbackAreIgnored(t *testing.T) {
	s := open(t, t.TempDir(), smallFiles())
	apply(t, s, "1", numbered(0, 100, "one"))
	stale := content(t, filepath.Join(s.rowsDir(), endsName))
	closeStore(t, s, true)
	s = open(t, s.dir, smallFiles())
	apply(t, s, "2", numbered(0, 1, "two"))
	dir := killed(t, s)
	overwrite(t, filepath.Join(dir, rowsName, endsName), 0, stale...)
	must(t, writeFile(filepath.Join(dir, markName), []byte(`{"format":3,"state":"RUNNING","boot":"boot","memtable":524288}`)))
	s = open(t, dir, smallFiles())
	wantValues(t, s, map[string]int{"one": 99, "two": 1})
	closeStore(t, s, true)
}
