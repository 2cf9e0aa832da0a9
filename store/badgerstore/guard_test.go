package badgerstore

import (
	"bytes"
	"errors"
	"log/slog"
	"math/rand/v2"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dgraph-io/badger/v4"
	"github.com/dgraph-io/badger/v4/table"
)

var wideValue = strings.Repeat("x", 8000)

// fillFirstLevel adds rows until a compaction is due, and returns their number.
func fillFirstLevel(t *testing.T, s *Store, rows int) int {
	for ; s.db.Levels()[0].NumTables < taskRuns; rows += 70 {
		apply(t, s, "1", numbered(rows, 70, wideValue))
		synctest.Wait()
	}
	return rows
}

// Badger would allocate 256 MiB to merge the tables with one another.
func TestFirstLevelWaitsWhileTheNextIsBusy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		<-time.After(99 * 365 * 24 * time.Hour) // the clock begins in 2000, and files must look old
		s := open(t, t.TempDir(), smallFiles())
		defer closeStore(t, s, true)
		g := guardOf(s.db)
		busy := field(field(g.internals.db, "lc", "cstatus", "levels").Index(len(g.levels)-1), "ranges")
		setBusy := func(ranges int) { // an empty range overlaps all others
			g.picking.Lock()
			defer g.picking.Unlock()
			busy.Set(reflect.MakeSlice(busy.Type(), ranges, ranges))
		}
		setBusy(1)
		rows := fillFirstLevel(t, s, 0)
		<-time.After(20 * time.Second)
		waiting := s.db.Levels()[0].NumTables
		setBusy(0)
		<-time.After(2 * time.Second)
		if left := s.db.Levels()[0].NumTables; waiting < taskRuns || left >= taskRuns {
			t.Errorf("the first level has %d tables while the next is busy, and then %d", waiting, left)
		}
		wantValues(t, s, map[string]int{wideValue: rows})
	})
}

// blockNextTable makes the creation of the next table fail, as a lack of file descriptors would.
func blockNextTable(t *testing.T, s *Store) {
	must(t, os.WriteFile(table.NewFilename(guardOf(s.db).nextTable.Load(), s.rowsDir()), nil, 0o666))
}

func TestCompactionThatLosesATableIsDamage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cfg := smallFiles()
		cfg.tableNaps = 20
		s := open(t, t.TempDir(), cfg)
		want, got := fillFirstLevel(t, s, 0), 0
		blockNextTable(t, s)
		<-time.After(2 * time.Second)
		err := s.Scan(1, nil, nil, false, func(_, _ []byte) bool { got++; return true })
		if !errors.Is(err, ErrCorrupt) {
			t.Errorf("a scan finds %d of %d rows, and its error is %v", got, want, err)
		}
		if s = open(t, killed(t, s), cfg); !s.Opened().Wiped {
			t.Error("the damaged store is used again")
		}
		closeStore(t, s, true)
	})
}

// The file is complete, as after a failed sync, but Badger does not use it.
func TestCompactionThatDropsAWrittenTableIsDamage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := open(t, t.TempDir(), smallFiles())
		fillFirstLevel(t, s, 0)
		must(t, os.WriteFile(table.NewFilename(guardOf(s.db).nextTable.Load(), s.rowsDir()), []byte("complete"), 0o666))
		<-time.After(2 * time.Second)
		if err := s.Apply(nil, []byte("next")); !errors.Is(err, ErrCorrupt) {
			t.Errorf("the next checkpoint returns %v", err)
		}
		if s = open(t, killed(t, s), smallFiles()); !s.Opened().Wiped {
			t.Error("the damaged store is used again")
		}
		closeStore(t, s, true)
	})
}

func TestFlushThatIsRepeatedIsNoDamage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := open(t, t.TempDir(), smallFiles())
		defer closeStore(t, s, true)
		blockNextTable(t, s)
		apply(t, s, "1", numbered(0, 100, wideValue))
		<-time.After(2 * time.Second)
		rows := fillFirstLevel(t, s, 100)
		<-time.After(2 * time.Second)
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
				apply(t, s, "1", numbered(0, 100, wideValue))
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
