package badgerstore

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/kolkstreams/kolk/internal/state"
)

// copyingConfig has a budget that is used up, so that each row gets a copy at once.
func copyingConfig() Config {
	cfg := testConfig()
	cfg.Budget, cfg.copyFile = state.NewBudget(1<<20), 1000
	cfg.Budget.Add(1 << 20)
	return cfg
}

// twins returns pairs of keys. Both keys of a pair have the same hash in slot 2.
func twins() (keys []string) {
	seen := map[uint64]string{}
	for i := 0; len(keys) < 10; i++ {
		key := fmt.Sprint("twin-", i)
		x := copySlot(append(slotPrefix(nil, 2), key...))
		if other, ok := seen[x]; ok {
			keys = append(keys, key, other)
		}
		seen[x] = key
	}
	return keys
}

// Rows are written, deleted, and forgotten with the oldest files, until the numbers of files begin
// anew. Meanwhile somebody removes or empties files, or none can be made. A copy must always be the
// newest row, and checkpoints that were not published must not show.
func TestCopiesAreTheNewestRows(t *testing.T) {
	t.Parallel()
	pairs := twins()
	rapid.Check(t, func(rt *rapid.T) {
		cfg := copyingConfig()
		cfg.copyFile = 100
		if rapid.Bool().Draw(rt, "has little memory") {
			cfg.Budget = state.NewBudget(30_000)
			cfg.Budget.Add(30_000)
		}
		c := newCopies(t.TempDir(), cfg)
		want := map[string]string{}
		n := rapid.IntRange(1, 3000).Draw(rt, "keys")
		key := rapid.OneOf(rapid.SampledFrom(append(pairs, "", strings.Repeat("k", state.MaxKey))),
			rapid.Map(rapid.IntRange(0, n-1), func(i int) string { return fmt.Sprint("key-", i) }))
		stored := map[uint16]count{2: {rows: int64(n), bytes: int64(rapid.IntRange(0, 30*n).Draw(rt, "bytes"))}}
		found := 0
		check := func(key string) {
			v, ok := c.get(2, []byte(key), []byte("before "))
			if w, has := want[key]; ok && (!has || string(v) != "before "+w) {
				rt.Fatalf("%.60s has the copy %.60q, want %.60q, %v", key, v, w, has)
			}
			if ok {
				found++
			}
		}
		isHarmed, mayFail := false, false
		for turn := range rapid.IntRange(1, 300).Draw(rt, "checkpoints") {
			next := map[string]string{}
			var rows []state.Row
			for range rapid.IntRange(1, 30).Draw(rt, "rows") {
				row := state.Row{Key: []byte(key.Draw(rt, "key"))}
				if _, ok := next[string(row.Key)]; ok {
					continue
				}
				n := rapid.SampledFrom([]int{-1, 0, 20, 20, 20, 490, 500, 510, 600, mostCopied, mostCopied + 1}).Draw(rt, "length")
				if n >= 0 {
					row.Value = fmt.Appendf(make([]byte, 0, n), "%0*d", n, turn)[:n]
				}
				next[string(row.Key)] = string(row.Value)
				rows = append(rows, row)
			}
			blocked := ""
			harm := rapid.IntRange(0, 50).Draw(rt, "harm")
			isHarmed, mayFail = isHarmed || harm > 0 && harm < 6, mayFail || harm == 4 || harm == 5
			switch harm {
			case 1:
				c.forget()
			case 2:
				if err := os.RemoveAll(c.dir); err != nil {
					rt.Fatal(err)
				}
			case 3:
				for i := c.oldest; i < c.next; i++ {
					_ = os.Truncate(copyName(c.dir, i), 0) // a file that is gone already is fine
				}
			case 4:
				blocked = copyName(c.dir, c.writer.number)
				if err := os.MkdirAll(blocked, 0o777); err != nil {
					rt.Fatal(err)
				}
			case 5:
				c.writer.file.Close() // the next write fails; there may be no file yet
			}
			if err := c.write([]state.Batch{{Slot: 2, Rows: rows}, {Slot: 4, Rows: rows[:1]}}, stored); err != nil {
				if !mayFail {
					rt.Fatal(err)
				}
				mayFail = false
				c.forget()
			}
			for key := range next {
				check(key)
			}
			c.finish()
			c.publish()
			for _, row := range rows {
				if want[string(row.Key)] = string(row.Value); row.Value == nil {
					delete(want, string(row.Key))
				}
				check(string(row.Key))
			}
			check(key.Draw(rt, "other key"))
			_ = os.Remove(blocked)
		}
		if found == 0 && len(want) > 100 && cfg.Budget.Limit() > 30_000 && !isHarmed {
			rt.Fatal("no row has a copy")
		}
		c.close()
		if files, err := os.ReadDir(c.dir); len(files) > 0 || cfg.Budget.Reserved() != 0 || c.files != [copyFiles]*os.File{} {
			rt.Fatalf("%d files and %d bytes are left, %v", len(files), cfg.Budget.Reserved(), err)
		}
	})
}

// Each row would get a file of its own, and there are more rows than numbers for files. So the
// checkpoint has no copies.
func TestLargeCheckpointMakesFewCopies(t *testing.T) {
	cfg := copyingConfig()
	cfg.copyFile = 100
	s := open(t, t.TempDir(), cfg)
	rows := numbered(0, 2*copyFiles, strings.Repeat("v", 100))
	for range 2 {
		if err := s.copies.write([]state.Batch{{Slot: 2, Rows: rows}}, nil); err == nil {
			t.Error("one checkpoint used all numbers")
		}
		s.copies.forget()
		s.copies.finish()
		s.copies.publish()
	}
	closeStore(t, s, true)
}

// Switch may be called while the next checkpoint is written, and after its write has failed.
func TestSwitchShowsOnlyFinishedCheckpoints(t *testing.T) {
	cfg := copyingConfig()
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

// Copies must not be why the disk is full, nor why a checkpoint fails.
func TestCopiesGiveWay(t *testing.T) {
	cfg := copyingConfig()
	dir := t.TempDir()
	free := int64(100_000)
	cfg.free = func(string) (int64, error) {
		left := defaultMinFree + free
		files, err := filepath.Glob(filepath.Join(dir, copiesName, "*"))
		for _, name := range files {
			if info, err := os.Stat(name); err == nil {
				left -= info.Size()
			}
		}
		return left, err
	}
	s := open(t, dir, cfg)
	write := func(turn int) {
		t.Helper()
		if err := s.Apply([]state.Batch{{Slot: 2, Rows: numbered(50*turn, 100, fmt.Sprint("value ", turn))}}, nil); err != nil {
			t.Fatal(err)
		}
		s.Switch()
		for i := turn; i < 50*turn+100; i += 37 {
			v, _, err := s.Get(2, fmt.Appendf(nil, "key%06d", i), nil)
			if want := fmt.Sprint("value ", min(i/50, turn)); err != nil || string(v) != want {
				t.Fatalf("turn %d, row %d: %q, %v, want %q", turn, i, v, err, want)
			}
		}
	}
	for turn := range 50 {
		write(turn)
	}
	// No file can be made.
	if err := os.RemoveAll(s.copies.dir); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(s.copies.dir, nil, 0o666); err != nil {
		t.Fatal(err)
	}
	for turn := range 50 {
		write(50 + turn)
	}
	if s.copies.oldest != s.copies.next {
		t.Errorf("copies in files %d to %d", s.copies.oldest, s.copies.next)
	}
	closeStore(t, s, true)
}

// A process that was killed leaves copies. They must not be taken for rows, nor fill the disk.
func TestOpenRemovesCopies(t *testing.T) {
	dir := t.TempDir()
	old := filepath.Join(dir, copiesName, "0")
	if err := os.MkdirAll(filepath.Dir(old), 0o777); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(old, []byte("row"), 0o666); err != nil {
		t.Fatal(err)
	}
	s := open(t, dir, copyingConfig())
	if _, err := os.Stat(old); !os.IsNotExist(err) {
		t.Errorf("%s is still there: %v", old, err)
	}
	closeStore(t, s, true)
}
