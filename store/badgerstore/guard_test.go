package badgerstore

import (
	"bytes"
	"errors"
	"log/slog"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dgraph-io/badger/v4"
	"github.com/dgraph-io/badger/v4/table"

	"github.com/kolkstreams/kolk/internal/state"
)

var wideValue = strings.Repeat("x", 8000)

// blockNextTable makes the creation of the next table fail, as a lack of file descriptors would.
func blockNextTable(t *testing.T, s *Store) {
	must(t, os.WriteFile(table.NewFilename(guardOf(s.db).nextTable.Load(), s.rowsDir()), nil, 0o666))
}

// overfillMemtable adds 100 rows, in checkpoints that are too small to skip it.
func overfillMemtable(t *testing.T, s *Store) {
	for first := 0; first < 100; first += 25 {
		apply(t, s, "1", numbered(first, 25, wideValue))
	}
}

func TestFlushThatIsRepeatedIsNoDamage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := open(t, t.TempDir(), smallFiles())
		defer closeStore(t, s, true)
		blockNextTable(t, s)
		overfillMemtable(t, s)
		<-time.After(2 * time.Second)
		rows := fill(t, s, 100, taskRuns)
		if n := s.db.Levels()[0].NumTables; n >= taskRuns {
			t.Errorf("%d tables are not compacted", n)
		}
		wantValues(t, s, map[string]int{wideValue: rows})
	})
}

// The flush ends after the last checkpoint: in the same process, or in the next one.
func TestManifestWithoutItsLastFlushIsDamage(t *testing.T) {
	for _, when := range []string{"running", "replayed"} {
		t.Run(when, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := open(t, t.TempDir(), smallFiles())
				blockNextTable(t, s)
				overfillMemtable(t, s)
				synctest.Wait()
				manifest := filepath.Join(rowsName, badger.ManifestFilename)
				size := len(content(t, filepath.Join(s.dir, manifest)))
				if when == "replayed" {
					s = open(t, killed(t, s), smallFiles())
				}
				<-time.After(2 * time.Second)
				dir, whole := killed(t, s), t.TempDir()
				must(t, os.CopyFS(whole, os.DirFS(dir)))
				s = open(t, whole, smallFiles())
				wantValues(t, s, map[string]int{wideValue: 100})
				closeStore(t, s, true)

				cut(t, filepath.Join(dir, manifest), size)
				s, err := Open(dir, smallFiles())
				if err == nil {
					closeStore(t, s, true)
				}
				if !errors.Is(err, ErrCorrupt) || !strings.Contains(err.Error(), "the manifest has") {
					t.Errorf("the error is %v", err)
				}
			})
		})
	}
}

func TestBadgerWithOtherFieldsIsCheckedWhenOpened(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log bytes.Buffer
		other, dir, m, r := smallFiles(), t.TempDir(), model{}, rand.New(rand.NewPCG(1, 1))
		other.otherBadger, other.Logger = &struct{ lock int }{}, slog.New(slog.NewTextHandler(&log, nil))
		for _, cfg := range []Config{smallFiles(), other, smallFiles(), other} {
			s := open(t, dir, cfg)
			must(t, errors.Join(m.write(s, r), m.write(s, r), m.write(s, r)))
			<-time.After(1100 * time.Millisecond) // Badger compacts
			for way := range 6 {
				must(t, m.read(t, s, way))
			}
			synctest.Wait()
			dir = killed(t, s)
		}
		if !strings.Contains(log.String(), "use the version in kolk's go.mod") {
			t.Errorf("the log has no warning: %s", &log)
		}
		path := oldest(t, filepath.Join(dir, rowsName), ".sst")
		overwrite(t, path, 100, ^content(t, path)[100])
		if _, err := Open(dir, other); !errors.Is(err, ErrCorrupt) {
			t.Errorf("the error is %v", err)
		}
	})
}

func TestFlushThatKeepsFailingBlocksNeitherWritesNorClose(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, rows := open(t, t.TempDir(), smallFiles()), 0
		for id := range uint64(20) {
			must(t, os.WriteFile(table.NewFilename(id+1, s.rowsDir()), nil, 0o666))
		}
		for s.Apply([]state.Batch{{Slot: 1, Rows: numbered(rows, 25, wideValue)}}, nil) == nil {
			rows += 25
		}
		if err := s.Close(true); err == nil || s.Damage() != nil {
			t.Errorf("the error is %v, and the damage %v", err, s.Damage())
		}
		s = open(t, s.dir, smallFiles())
		defer closeStore(t, s, true)
		wantValues(t, s, map[string]int{wideValue: rows})
	})
}

func TestKillDuringAScanBringsNoDeletedRowBack(t *testing.T) {
	for _, atOnce := range []int{100, 25} { // straight into tables, and through the memtable
		synctest.Test(t, func(t *testing.T) {
			s, left := open(t, t.TempDir(), smallFiles()), t.TempDir()
			apply(t, s, "1", numbered(1000, 500, "deleted"))
			snapshot := s.Snapshot()
			must(t, snapshot.Scan(1, nil, nil, false, func(_, _ []byte) bool {
				for step := range 400 / atOnce {
					rows := numbered(step*atOnce%100, atOnce, wideValue)
					if step == 200/atOnce {
						rows = append(rows, numbered(1000, 500, "")...)
					}
					apply(t, s, "2", rows)
				}
				synctest.Wait()
				must(t, flatten(s.db))
				synctest.Wait()
				must(t, os.CopyFS(left, os.DirFS(s.dir)))
				return false
			}))
			snapshot.Release()
			closeStore(t, s, true)
			s = open(t, left, smallFiles())
			defer closeStore(t, s, true)
			for range 10 {
				apply(t, s, "3", nil)
				synctest.Wait()
			}
			wantValues(t, s, map[string]int{wideValue: 100})
		})
	}
}
