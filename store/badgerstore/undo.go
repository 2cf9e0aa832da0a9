package badgerstore

import (
	"bytes"
	"fmt"

	"github.com/dgraph-io/badger/v4"

	"github.com/kolkstreams/kolk/internal/state/sst"
)

// undo reverts the rows of an unfinished checkpoint to the last finished one. torn are the segments
// whose own databases have such rows.
//
// It writes the old values again under the next checkpoint number, and then a copy of the last
// record under this number. If the process dies in between, the next Open reverts these rows too.
func (s *Store) undo(torn []segmentInfo) error {
	upto := s.last
	s.last++
	n, err := s.undoRows(s.db, s.rec.number, upto, s.last)
	if err != nil {
		return fmt.Errorf("undo an unfinished checkpoint in %s: %w", s.dir, err)
	}
	s.opened.Undone += n
	for _, info := range torn {
		d, err := s.segs.acquire(info.id(), false)
		if err != nil {
			return err
		}
		n, err = s.undoRows(d.db, s.rec.number, upto, s.last)
		s.segs.release(d)
		if err != nil {
			return fmt.Errorf("undo an unfinished checkpoint in %s: %w", s.segs.path(info.id()), err)
		}
		s.opened.Undone += n
	}
	if err := s.cfg.fault("record of an undo"); err != nil {
		return err
	}
	rec := s.rec.next(s.last, s.rec.data)
	if err := s.writeRecord(rec.number, rec.encode()); err != nil {
		return fmt.Errorf("undo an unfinished checkpoint in %s: %w", s.dir, err)
	}
	s.rec = rec
	return nil
}

// undoRows finds the keys that have a row with a version in (at, upto]. For each of these keys, it
// writes the value that the key had at version at, under the version to. It returns how many keys
// there were.
func (s *Store) undoRows(db *badger.DB, at, upto, to uint64) (n int64, err error) {
	then := readAt(db, at)
	torn := keyRange{low: recordKey, after: at}
	err = s.write(db, to, unknownRows, func(write sink) error {
		if err := s.cfg.fault("undo"); err != nil {
			return err
		}
		revert := func(key []byte) error {
			value, ok, err := get(then, key, []byte{})
			if err != nil {
				return damage(db.Opts().Dir, "read a row to put it back", err)
			}
			n++
			if !ok {
				value = nil
			}
			return write(bytes.Clone(key), value)
		}
		var failed error
		err := readAt(db, upto).each(torn, func(r *sst.Row) bool {
			failed = revert(r.Key)
			return failed == nil
		})
		if err != nil {
			return damage(db.Opts().Dir, "find the rows to put back", err)
		}
		return failed
	})
	return n, err
}
