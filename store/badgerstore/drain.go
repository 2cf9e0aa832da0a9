package badgerstore

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"sync"

	"github.com/dgraph-io/badger/v4"

	"github.com/kolkstreams/kolk/internal/state/sst"
)

// draining lets one database of the process move values at a time, since each plans with the same
// free space.
var draining sync.Mutex

// drainValueLogs moves the values that releases up to 0.4.0 have written to value logs into tables,
// and removes the logs. No database may be open.
//
// A moved row keeps its version, and hides the old one from a newer table. A file is removed only
// after that table is synced. So the process may die at any point, and those releases can still
// open the store.
func (s *Store) drainValueLogs(memtable int64) error {
	dirs, err := filesOf(s.segs.dir, "")
	if err != nil {
		return fmt.Errorf("look for values: %w", err)
	}
	logged := make(map[string]bool)
	for _, dir := range append(dirs, s.rowsDir()) {
		if has, err := hasValues(dir); has || err != nil { // the open of the database reports the error
			logged[dir] = true
		}
	}
	if len(logged) == 0 {
		return nil
	}
	taskOptions := func(dir string) badger.Options { return s.cfg.badgerOptions(dir, memtable) }
	var rec *record
	err = whileOpen(taskOptions(s.rowsDir()), func(db *badger.DB) (err error) {
		rec, err = readRecord(db)
		if err != nil {
			return damage(s.dir, "read the checkpoint", err)
		}
		return nil
	})
	if err != nil || rec == nil { // Open empties a store without a record
		return err
	}
	s.cfg.Logger.Info("moving long values from the value log into tables; this happens once", "dir", s.dir)
	if logged[s.rowsDir()] {
		err = s.drain(s.rowsDir(), taskOptions, rec.number)
	}
	for _, info := range rec.segments {
		if dir := s.segs.path(info.id()); err == nil && logged[dir] {
			err = s.drain(dir, s.cfg.segmentOptions, rec.number)
		}
	}
	return err
}

// whileOpen opens a database without compactions, calls do if it has a guard, and closes it.
func whileOpen(o badger.Options, do func(*badger.DB) error) error {
	db, err := openDB(o)
	if err != nil {
		return damage(o.Dir, "open the database", err)
	}
	if g := guardOf(db); g != nil {
		g.stopCompactions()
		err = g.finishFlushes() // of replayed logs, whose rows must lie below the moved ones
		if err == nil {
			err = do(db)
		}
	}
	return errors.Join(err, closeDB(db))
}

// drain empties the value log of a database in rounds. Each round makes room for the next.
// Badger maps the files, so their space is free only once it has closed them.
func (s *Store) drain(dir string, options func(dir string) badger.Options, version uint64) error {
	draining.Lock()
	defer draining.Unlock()
	var live liveValues
	for live == nil || len(live) > 0 {
		err := whileOpen(options(dir), func(db *badger.DB) (err error) {
			if live != nil {
				return live.moveSome(readAt(db, version))
			}
			live, err = findLiveValues(readAt(db, version)) // the first round only removes garbage
			return err
		})
		if err == nil {
			err = live.removeOtherFiles(dir, s.cfg.fault)
		}
		if err != nil {
			return fmt.Errorf("move the value log of %s into tables: %w", dir, writeError(err))
		}
	}
	return nil
}

// liveValues has the bytes that rows still need, by file of the value log.
type liveValues map[uint32]int64

func findLiveValues(x *readTxn) (liveValues, error) {
	live := liveValues{}
	return live, x.eachRow(func(r *sst.Row) error {
		if r.Meta&inValueLog != 0 {
			live[binary.NativeEndian.Uint32(r.Value)] += int64(binary.NativeEndian.Uint32(r.Value[4:]))
		}
		return nil
	})
}

// takeSome removes and returns the files of one round, those with the fewest live bytes first. Only
// the first may use the reserve of the disk. The others leave half of the rest to running tasks.
func (live liveValues) takeSome(cfg *Config, dir string) (map[uint32]bool, error) {
	files := slices.SortedFunc(maps.Keys(live), func(a, b uint32) int { return cmp.Compare(live[a], live[b]) })
	if err := cfg.roomInReserve(dir, live[files[0]]); err != nil {
		return nil, err
	}
	taken, size := make(map[uint32]bool), int64(0)
	for i, file := range files {
		size += live[file]
		if i > 0 && cfg.room(dir, 2*size) != nil {
			break
		}
		taken[file] = true
		delete(live, file)
	}
	return taken, nil
}

// moveSome writes the values of some files as tables, which the next open of the database finds.
func (live liveValues) moveSome(x *readTxn) error {
	g := x.g
	files, err := live.takeSome(g.cfg, g.options.Dir)
	if err != nil {
		return err
	}
	w := newTableWriter(g.options, largestTable, g.nextTable, func(int64) error { return g.cfg.fault("table") })
	var moved sst.Row
	err = x.eachRow(func(r *sst.Row) (err error) {
		if r.Meta&inValueLog == 0 || !files[binary.NativeEndian.Uint32(r.Value)] {
			return nil
		}
		moved.Key, moved.Version = r.Key, r.Version
		moved.Value, err = x.appendLogged(moved.Value[:0], r.Key, r.Value)
		if err != nil {
			return damage(g.options.Dir, "read a value", err)
		}
		return w.add(&moved, true)
	})
	if err != nil {
		w.cancel()
		return err
	}
	tables, err := g.install(w, 0, nil, g.cfg.fault)
	g.levels[0].append(tables)
	return err
}

// removeOtherFiles removes the files without live values from a closed database. The newest one is
// empty. It stays so that no number is used again, since dead rows still point to the old files.
func (live liveValues) removeOtherFiles(dir string, fault func(string) error) error {
	newest, err := newestValueLog(dir)
	if err != nil {
		return err
	}
	kept := map[string]bool{valueLogPath(dir, newest): true}
	for file := range live {
		kept[valueLogPath(dir, file)] = true
	}
	paths, err := filesOf(dir, ".vlog")
	for _, path := range slices.DeleteFunc(paths, func(path string) bool { return kept[path] }) {
		if err := fault("remove a value log"); err != nil {
			return err
		}
		if err := os.Remove(path); err != nil {
			return err
		}
	}
	return err
}

// eachRow visits all rows of a database that are no deletes, until visit returns an error.
func (x *readTxn) eachRow(visit func(*sst.Row) error) (failed error) {
	err := x.each(keyRange{low: recordKey}, func(r *sst.Row) bool {
		if isRow(r.ValueStruct) {
			failed = visit(r)
		}
		return failed == nil
	})
	if err != nil {
		return damage(x.db.Opts().Dir, "read all rows", err)
	}
	return failed
}
