package badgerstore

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"math"
	"os"

	"github.com/dgraph-io/badger/v4"
	"github.com/dgraph-io/badger/v4/y"

	"github.com/kolkstreams/kolk/internal/state/sst"
)

// No value of inlineAtMost bytes or fewer is ever in the value log, whatever the memtable size.
const inlineAtMost = 8 << 10

// gone is the user metadata of a row that stands for a delete. To Badger such a row is like any
// other, so Badger keeps it.
//
// An ordinary delete marker is not enough for a key with a value in the value log:
//
//  1. Badger cleans the log file that has the value. If a table still refers to the value, Badger
//     writes the row again, at its old version but into the newest table. It does so even if the
//     row was deleted or replaced.
//  2. The delete marker is now in an older table than the row that it deletes. A merge drops the
//     marker.
//  3. The deleted value reappears.
//
// So while a table refers to a value-log entry of a key, a delete of the key is stored as a gone
// row. Once no table does, the value cannot come back, and exhume replaces the gone row by an
// ordinary delete. This is safe because the value log is cleaned only between checkpoints, in the
// same goroutine.
var gone = []byte{1}

// goneRows is what the store knows about its gone rows.
type goneRows struct {
	added  int    // number of gone rows that the current checkpoint has written
	listed bool   // the database may have gone rows
	next   []byte // key at which the next exhume begins
}

func isGone(v y.ValueStruct) bool { return v.UserMeta == gone[0] }

func goneKey(key []byte) []byte { return append(bytes.Clone(gonePrefix), key...) }

// lingers reports whether a delete of the key must be stored as a gone row, and counts those keys.
// It is for the task's database only. The value logs of segments are never cleaned, because their
// databases are removed as a whole.
func (s *Store) lingers(key []byte) bool {
	if !s.values {
		return false
	}
	found := false
	versions := keyRange{low: key, high: successor(key), isKey: true}
	err := readAt(s.db, math.MaxUint64).each(versions, func(r *sst.Row) bool {
		found = r.Meta&inValueLog != 0 || len(r.Value) > inlineAtMost
		return !found
	})
	if err != nil {
		_ = s.cfg.verdict.note(damage(s.dir, "look at a delete", err)) // the write returns it
	}
	if found {
		s.goneRows.added++
	}
	return found
}

// mostPasses is the maximum number of value log files that are rewritten after a checkpoint.
const mostPasses = 2

// collect frees the space of deleted and replaced values in the value log. If there is nothing to
// free, Badger finds out quickly. Otherwise each pass takes a file that is at least half garbage,
// and writes the values in use again.
func (s *Store) collect() error {
	for pass := 0; s.values && pass < mostPasses && s.room(2*s.cfg.valueLog) == nil; pass++ {
		err := s.cleanValueLog()
		if g := guardOf(s.db); errors.Is(err, ErrCorrupt) || err != nil && g != nil && g.memtable.IsNil() {
			return err
		}
		if errors.Is(err, badger.ErrNoRewrite) || errors.Is(err, badger.ErrRejected) {
			break
		}
		if err != nil {
			s.cfg.Logger.Warn("the value log could not be cleaned; it takes more space than it needs",
				"dir", s.dir, "error", err)
			break
		}
		if err := s.cfg.fault("values moved"); err != nil {
			return err
		}
	}
	return s.exhume()
}

// cleanValueLog rewrites one file. Badger drops the values that it cannot read. Their rows then
// point to a file that is gone, which a read reports.
func (s *Store) cleanValueLog() (err error) {
	if g := guardOf(s.db); g != nil {
		if err := g.awaitFlushes(0); err != nil {
			return err
		}
		if err := g.checkHeads(); err != nil {
			return damage(s.dir, "check the tables", err)
		}
	}
	if err := s.Damage(); err != nil {
		return err
	}
	if failed := guarded(func() error { err = s.db.RunValueLogGC(0.5); return nil }); failed != nil {
		return damage(s.dir, "clean the value log", failed)
	}
	return err
}

// fewExhumed is the minimum number of gone rows that exhume examines after a checkpoint.
const fewExhumed = 16

// exhume examines some of the gone rows after each checkpoint, and replaces those that are no
// longer needed by ordinary deletes. It continues where the last call ended. It examines twice as
// many rows as the checkpoint has added, so that their number cannot grow for ever.
//
// The deletes get the version of the last checkpoint. Reads do not notice them, because a gone row
// reads as deleted too.
func (s *Store) exhume() error {
	if !s.goneRows.listed && s.goneRows.added == 0 {
		return nil
	}
	most := max(fewExhumed, 2*s.goneRows.added)
	s.goneRows.added, s.goneRows.listed = 0, true
	now := s.rec.number
	txn := readAt(s.db, now)
	list, more, err := listGone(txn, s.goneRows.next, most)
	if err != nil {
		return damage(s.dir, "look for deletes", err)
	}
	first := len(s.goneRows.next) == 0
	var writes [][]byte
	for _, entry := range list {
		listed := y.ParseKey(entry)
		key := listed[len(gonePrefix):]
		s.goneRows.next = append(append(s.goneRows.next[:0], key...), 0)
		item, err := txn.newest(key, nil)
		switch {
		case y.ParseTs(entry) == now:
			continue // written by this checkpoint: a key has only one row of a version
		case err != nil:
			return damage(s.dir, "look at a delete", err)
		case isGone(item) && (item.Version == now || s.lingers(key)):
			continue
		case isGone(item):
			writes = append(writes, key)
		}
		writes = append(writes, listed)
	}
	s.goneRows.added = 0 // lingers has counted the rows that were examined above
	if !more {
		s.goneRows.next = s.goneRows.next[:0]
		s.goneRows.listed = len(list) > 0 || !first
	}
	if len(writes) == 0 {
		return nil
	}
	if err := s.cfg.fault("forget deletes"); err != nil {
		return err
	}
	err = s.write(s.db, now, unknownRows, nil, func(write sink) error {
		for _, key := range writes {
			if err := write(key, nil); err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		return fmt.Errorf("forget deletes in %s: %w", s.dir, err)
	}
	return nil
}

// lists reports whether the database has a list of gone rows.
func lists(db *badger.DB) (bool, error) {
	_, more, err := listGone(readAt(db, math.MaxUint64), nil, 0)
	return more, err
}

// listGone returns keys of the list of gone rows, with their versions, and whether more follow.
func listGone(txn *readTxn, from []byte, most int) (list [][]byte, more bool, err error) {
	err = scanRows(txn, gonePrefix, from, nil, false, func(_ []byte, r *sst.Row) bool {
		if more = len(list) == most; !more {
			list = append(list, y.KeyWithTs(r.Key, r.Version))
		}
		return !more
	})
	return list, more, err
}

// valueLogHeader is the size of the header of a value log file, in bytes.
const valueLogHeader = 20

// hasValues reports whether the value log in dir has any values. A value log file without values
// ends after its header, or has only zeros there.
func hasValues(dir string) (bool, error) {
	files, err := filesOf(dir, ".vlog")
	if err != nil {
		return false, fmt.Errorf("look for values: %w", err)
	}
	for _, name := range files {
		f, err := os.Open(name)
		if err != nil {
			return false, fmt.Errorf("look for values: %w", err)
		}
		var first [32]byte
		_, err = f.ReadAt(first[:], valueLogHeader)
		if errors.Is(err, io.EOF) {
			err = nil
		}
		if err = errors.Join(err, f.Close()); err != nil {
			return false, fmt.Errorf("look for values in %s: %w", name, err)
		}
		if first != [32]byte{} {
			return true, nil
		}
	}
	return false, nil
}
