package badgerstore

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/kolkstreams/kolk/internal/state"
)

var errDied = errors.New("died")

func open(t *testing.T, dir string, cfg Config) *Store {
	t.Helper()
	s, err := Open(dir, cfg)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func closeStore(t *testing.T, s *Store, clean bool) {
	t.Helper()
	if err := s.Close(clean); err != nil {
		t.Fatal(err)
	}
}

// numbered returns n rows, whose keys are key000000 and so on, beginning with number first. If
// value is "", the rows are deletes.
func numbered(first, n int, value string) []state.Row {
	rows := make([]state.Row, n)
	for i := range rows {
		rows[i].Key = fmt.Appendf(nil, "key%06d", first+i)
		if value != "" {
			rows[i].Value = []byte(value)
		}
	}
	return rows
}

func apply(t *testing.T, s *Store, data string, rows []state.Row) {
	t.Helper()
	if err := s.Apply([]state.Batch{{Slot: 1, Rows: rows}}, []byte(data)); err != nil {
		t.Fatal(err)
	}
	s.Switch()
}

// wantValues checks how many rows have each value, and that Count agrees with Scan.
func wantValues(t *testing.T, s *Store, want map[string]int) {
	t.Helper()
	got := map[string]int{}
	n, size := int64(0), int64(0)
	if err := s.Scan(1, nil, nil, false, func(key, value []byte) bool {
		got[string(value)]++
		n, size = n+1, size+int64(len(key)+len(value))
		return true
	}); err != nil {
		t.Fatal(err)
	}
	if fmt.Sprint(got) != fmt.Sprint(want) {
		t.Fatalf("rows by value: %v, want %v", got, want)
	}
	if rows, bytes := s.Count(1); rows != n || bytes != size {
		t.Fatalf("counts %d rows of %d bytes, has %d of %d", rows, bytes, n, size)
	}
}

// tear applies rows and fails before the given step, as if the process died there. Then it compacts
// the database, as a busy store would do.
func tear(t *testing.T, dir, step string, rows []state.Row) {
	t.Helper()
	cfg := testConfig()
	cfg.fault = func(at string) error {
		if at == step {
			return errDied
		}
		return nil
	}
	s := open(t, dir, cfg)
	if err := s.Apply([]state.Batch{{Slot: 1, Rows: rows}}, []byte("torn")); !errors.Is(err, errDied) {
		t.Fatalf("apply: %v", err)
	}
	if err := flatten(s.db); err != nil {
		t.Fatal(err)
	}
	closeStore(t, s, true) // the store must not be marked as clean
}

func TestTornApplyIsUndone(t *testing.T) {
	dir := t.TempDir()
	s := open(t, dir, testConfig())
	apply(t, s, "1", numbered(0, 5000, "one"))
	number := s.rec.number
	closeStore(t, s, true)

	for try := range 3 { // a second and a third unfinished checkpoint must not mix with the first
		tear(t, dir, "record", append(numbered(0, 2000, fmt.Sprint("torn", try)), numbered(5000+1000*try, 1500, "new")...))
		s = open(t, dir, testConfig())
		if got := s.Opened(); got.Undone != 3500 || got.Wiped {
			t.Fatalf("opened: %+v, want 3500 rows undone", got)
		}
		if s.rec.number < number+2 {
			t.Fatalf("checkpoint %d after a torn one of number %d: a number was used twice", s.rec.number, number+1)
		}
		number = s.rec.number
		if string(s.Data()) != "1" {
			t.Fatalf("data %q", s.Data())
		}
		wantValues(t, s, map[string]int{"one": 5000})
		closeStore(t, s, false)
	}

	s = open(t, dir, testConfig())
	if got := s.Opened(); got.Undone != 0 {
		t.Fatalf("opened: %+v, want nothing undone twice", got)
	}
	closeStore(t, s, true)
}

// After an unfinished checkpoint, the same rows are written again in smaller checkpoints, without
// Known. If a row of the unfinished checkpoint were still visible, the counts would be wrong.
func TestReplayInParts(t *testing.T) {
	dir := t.TempDir()
	s := open(t, dir, testConfig())
	apply(t, s, "1", numbered(0, 100, "one"))
	closeStore(t, s, true)
	tear(t, dir, "record", numbered(50, 3000, "two"))
	s = open(t, dir, testConfig())
	for first := 50; first < 3050; first += 600 {
		apply(t, s, fmt.Sprint("replayed to ", first), numbered(first, 600, "two"))
	}
	wantValues(t, s, map[string]int{"one": 50, "two": 3000})
	closeStore(t, s, true)
}

// An unfinished checkpoint has overwritten and deleted rows. A compaction must keep the rows of the
// last finished one.
func TestCompactionKeepsTheLastCheckpoint(t *testing.T) {
	torn := append(numbered(0, 20000, ""), numbered(20000, 20000, "torn")...)
	dir := t.TempDir()
	s := open(t, dir, testConfig())
	apply(t, s, "1", numbered(0, 60000, "one"))
	closeStore(t, s, true)
	tear(t, dir, "record", torn)
	s = open(t, dir, testConfig())
	wantValues(t, s, map[string]int{"one": 60000})
	if err := flatten(s.db); err != nil {
		t.Fatal(err)
	}
	wantValues(t, s, map[string]int{"one": 60000})

	// The same must hold between Apply and Switch.
	if err := s.Apply([]state.Batch{{Slot: 1, Rows: torn}}, []byte("2")); err != nil {
		t.Fatal(err)
	}
	if err := flatten(s.db); err != nil {
		t.Fatal(err)
	}
	wantValues(t, s, map[string]int{"one": 60000})
	s.Switch()
	wantValues(t, s, map[string]int{"one": 20000, "torn": 20000})
	closeStore(t, s, true)

	// Make sure that this test can fail. If the discard version is higher than the record's number,
	// a compaction removes rows of the last checkpoint.
	dir = t.TempDir()
	s = open(t, dir, testConfig())
	apply(t, s, "1", numbered(0, 60000, "one"))
	s.cfg.fault = func(at string) error {
		if at == "record" {
			discard(s.db, s.last)
			return errDied
		}
		return nil
	}
	if err := s.Apply([]state.Batch{{Slot: 1, Rows: torn}}, nil); !errors.Is(err, errDied) {
		t.Fatal(err)
	}
	closeDB(s.db)
	db, err := openDB(s.cfg.badgerOptions(s.rowsDir(), s.cfg.memtable))
	if err != nil {
		t.Fatal(err)
	}
	discard(db, s.last)
	if err := flatten(db); err != nil {
		t.Fatal(err)
	}
	left := 0
	if err := scan(readAt(db, s.rec.number), slotPrefix(nil, 1), nil, nil, false, func(_, _ []byte) bool { left++; return true }); err != nil {
		t.Fatal(err)
	}
	if left == 60000 {
		t.Error("a discard mark ahead of the record lost nothing: the test proves nothing")
	}
	closeDB(db)
	unlockDir(s.lock)
}

// Badger issue 2143: deleted keys came back after compactions.
func TestDeletedStaysDeleted(t *testing.T) {
	dir := t.TempDir()
	s := open(t, dir, testConfig())
	apply(t, s, "1", numbered(0, 30000, "one"))
	for i := range 6 {
		apply(t, s, "2", numbered(i*4000, 4000, ""))
		if err := flatten(s.db); err != nil {
			t.Fatal(err)
		}
	}
	wantValues(t, s, map[string]int{"one": 6000})
	closeStore(t, s, true)
	s = open(t, dir, testConfig())
	if err := flatten(s.db); err != nil {
		t.Fatal(err)
	}
	wantValues(t, s, map[string]int{"one": 6000})
	closeStore(t, s, true)
}

// Badger issue 2207: a process was killed after creating a log file and before setting its size.
func TestEmptyLogFiles(t *testing.T) {
	dir := t.TempDir()
	s := open(t, dir, testConfig())
	apply(t, s, "1", numbered(0, 5000, "one"))
	closeStore(t, s, false)
	for _, name := range []string{"00990.mem", "000990.vlog"} {
		if err := os.WriteFile(filepath.Join(dir, rowsName, name), nil, 0o666); err != nil {
			t.Fatal(err)
		}
	}
	s = open(t, dir, testConfig())
	wantValues(t, s, map[string]int{"one": 5000})
	closeStore(t, s, true)
}

func TestFirstCheckpointTorn(t *testing.T) {
	dir := t.TempDir()
	tear(t, dir, "record", numbered(0, 3000, "torn"))
	s := open(t, dir, testConfig())
	if got := s.Opened(); !got.Wiped || got.Reason == "" {
		t.Fatalf("opened: %+v", got)
	}
	if s.Data() != nil {
		t.Fatalf("data %q", s.Data())
	}
	wantValues(t, s, map[string]int{})
	apply(t, s, "1", numbered(0, 3000, "one"))
	wantValues(t, s, map[string]int{"one": 3000})
	closeStore(t, s, true)
}

func TestMachineCrash(t *testing.T) {
	for _, c := range []struct {
		name        string
		clean       bool
		first, then string
		wiped       bool
	}{
		{"closed clean, same boot", true, "a", "a", false},
		{"closed clean, next boot", true, "a", "b", false},
		{"not closed clean, same boot", false, "a", "a", false},
		{"not closed clean, next boot", false, "a", "b", true},
		{"not closed clean, boots unknown", false, "", "", true},
		{"closed clean, boots unknown", true, "", "", false},
	} {
		t.Run(c.name, func(t *testing.T) {
			dir := t.TempDir()
			cfg := testConfig()
			cfg.BootID = func() string { return c.first }
			s := open(t, dir, cfg)
			apply(t, s, "1", numbered(0, 2000, "one"))
			closeStore(t, s, c.clean)
			cfg.BootID = func() string { return c.then }
			s = open(t, dir, cfg)
			if got := s.Opened(); got.Wiped != c.wiped || (got.Reason != "") != c.wiped {
				t.Fatalf("opened: %+v", got)
			}
			want := map[string]int{"one": 2000}
			if c.wiped {
				want = map[string]int{}
			}
			wantValues(t, s, want)
			closeStore(t, s, true)
		})
	}
}

func TestMarkIsUnreadable(t *testing.T) {
	for name, content := range map[string]string{"garbage": "{", "later format": `{"format":4,"state":"CLEAN"}`, "earlier format": `{"format":1,"state":"CLEAN"}`, "empty": ""} {
		dir := t.TempDir()
		s := open(t, dir, testConfig())
		apply(t, s, "1", numbered(0, 10, "one"))
		closeStore(t, s, true)
		if err := os.WriteFile(filepath.Join(dir, markName), []byte(content), 0o666); err != nil {
			t.Fatal(err)
		}
		s = open(t, dir, testConfig())
		if got := s.Opened(); !got.Wiped {
			t.Errorf("%s: opened: %+v", name, got)
		}
		wantValues(t, s, map[string]int{})
		closeStore(t, s, true)
	}
}

// A new version of the application goes on with the store. The version before restores it, because
// it would let some deleted rows come back.
func TestStoreOfTheFormatBeforeIsKept(t *testing.T) {
	dir := t.TempDir()
	s := open(t, dir, testConfig())
	apply(t, s, "1", numbered(0, 100, "one"))
	closeStore(t, s, true)
	m, err := readMark(dir)
	if err != nil || m == nil || m.Format != 3 {
		t.Fatalf("the mark is %+v, %v; want format 3", m, err)
	}
	m.Format = 2
	if err := m.write(dir); err != nil {
		t.Fatal(err)
	}
	s = open(t, dir, testConfig())
	wantValues(t, s, map[string]int{"one": 100})
	closeStore(t, s, true)
}

// Switch may be called while the next checkpoint is written, and after its write has failed.
func TestSwitchShowsOnlyFinishedCheckpoints(t *testing.T) {
	cfg := testConfig()
	var s *Store
	check := func(want string) {
		t.Helper()
		if v, _, err := s.Get(2, []byte("key000000"), nil); err != nil || string(v) != want {
			t.Errorf("get: %q, %v, want %q", v, err, want)
		}
	}
	isLast := false
	cfg.fault = func(step string) error {
		if step != "transaction" || !isLast {
			return nil
		}
		s.Switch()
		check("one")
		return errDied
	}
	s = open(t, t.TempDir(), cfg)
	write := func(value string) error { return s.Apply([]state.Batch{{Slot: 2, Rows: numbered(0, 1, value)}}, nil) }
	if err := write("one"); err != nil {
		t.Fatal(err)
	}
	isLast = true
	if err := write("two"); !errors.Is(err, errDied) {
		t.Fatal(err)
	}
	s.Switch()
	check("one")
	closeStore(t, s, true)
}

// A process of 598abfd that was killed leaves copies. They must not be taken for rows, nor fill the disk.
func TestOpenRemovesCopies(t *testing.T) {
	dir := t.TempDir()
	old := filepath.Join(dir, copiesName, "0")
	if err := os.MkdirAll(filepath.Dir(old), 0o777); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(old, []byte("row"), 0o666); err != nil {
		t.Fatal(err)
	}
	s := open(t, dir, testConfig())
	if _, err := os.Stat(old); !os.IsNotExist(err) {
		t.Errorf("%s is still there: %v", old, err)
	}
	closeStore(t, s, true)
}
