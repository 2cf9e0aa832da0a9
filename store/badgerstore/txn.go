package badgerstore

import (
	"bytes"
	"encoding/binary"
	"math"
	"sync"

	"github.com/dgraph-io/badger/v4"
	"github.com/dgraph-io/badger/v4/skl"
	"github.com/dgraph-io/badger/v4/table"
	"github.com/dgraph-io/badger/v4/y"

	"github.com/kolkstreams/kolk/internal/state/sst"
)

// readTxn reads a database as of a version. It takes the memtables and tables from Badger, and
// reads them itself: see package sst for why. Rows move only from memtables to the first level, and
// on to later ones. So a read that looks at them in this order misses none.
//
// If a key has two rows of one version, the first one counts: its value was moved in or out of
// the value log.
type readTxn struct {
	db      *badger.DB
	g       *guard // if it is nil, Badger reads
	version uint64
}

func readAt(db *badger.DB, version uint64) *readTxn { return &readTxn{db, guardOf(db), version} }

// versioned is y.KeyWithTs with a buffer.
func versioned(dst, key []byte, version uint64) []byte {
	return binary.BigEndian.AppendUint64(append(dst, key...), math.MaxUint64-version)
}

// damage is looked at after a read, so that a damaged store gives no more rows.
func (x *readTxn) damage() error {
	if x.g == nil {
		return nil
	}
	return x.g.verdict.get()
}

// isRow reports whether a result of newest is a row, and no delete. No checkpoint has the number 0.
func isRow(v y.ValueStruct) bool { return v.Version > 0 && v.Meta&sst.Deleted == 0 }

// search is the memory for the look-up of one key.
type search struct {
	*sst.Cursor
	key, end []byte // end is the next possible key
	seek     []byte
	hash     uint32
	lists    []*skl.Skiplist
	tables   []*table.Table
}

var searches = sync.Pool{New: func() any { return new(search) }}

func newSearch(key []byte) *search {
	s := searches.Get().(*search)
	s.end = append(append(s.end[:0], key...), 0)
	s.key, s.hash, s.Cursor = s.end[:len(key)], y.Hash(key), sst.NewCursor()
	return s
}

func (s *search) close() {
	s.Close()
	s.Cursor = nil
	searches.Put(s)
}

// newest returns the newest row of a key, whose value it has appended to dst. That may be a delete,
// or a place in the value log.
func (x *readTxn) newest(key, dst []byte) (found y.ValueStruct, err error) {
	s := newSearch(key)
	defer s.close()
	if found.Value = dst; x.g == nil {
		return x.scanKey(s, dst)
	}
	take := func(v *y.ValueStruct) {
		if v.Version > found.Version {
			found = *v
			found.Value = append(dst, v.Value...)
		}
	}
	s.seek, s.lists = versioned(s.seek[:0], key, x.version), x.g.memtables(s.lists[:0])
	for _, list := range s.lists {
		v := list.Get(s.seek)
		take(&v)
		list.DecrRef()
	}
	err = x.g.eachCandidate(s, &found.Version, func(t *sst.Table, need sst.Need) error {
		if err := s.Seek(t, s.key, s.end, false); err != nil {
			return err
		}
		for {
			if ok, err := s.Next(); err != nil {
				return err
			} else if !ok {
				return t.KeepFilter(need) // a table that has all keys needs none
			} else if s.Version <= x.version {
				take(&s.ValueStruct)
				return nil
			}
		}
	})
	if first := x.damage(); first != nil {
		err = first
	}
	return found, err
}

// scanKey is newest without a guard.
func (x *readTxn) scanKey(s *search, dst []byte) (found y.ValueStruct, err error) {
	found.Value = dst
	err = x.each(keyRange{low: s.key, high: s.end}, func(r *sst.Row) bool {
		found = r.ValueStruct
		found.Value = append(dst, r.Value...)
		return false
	})
	return found, err
}

// eachCandidate visits the tables that may have a row of a key that is newer than *version.
func (g *guard) eachCandidate(s *search, version *uint64, visit func(*sst.Table, sst.Need) error) (err error) {
	mayHave := func(t *table.Table) bool { return t.MaxVersion() > *version && g.mayHave(t, s.hash) }
	for i := 0; i < len(g.levels) && err == nil; i++ {
		need := sst.Common
		if i == 0 {
			need = sst.Always
		} else if i == len(g.levels)-1 {
			need = sst.Rare
		}
		s.tables = g.pinLevel(s.tables[:0], i, s.key, s.end, mayHave)
		for _, t := range s.tables {
			if err == nil && t.MaxVersion() > *version {
				var file *sst.Table
				if file, err = g.of(t); err == nil {
					err = visit(file, need)
				}
			}
			unpin(t)
		}
	}
	return err
}

// waits returns how many reads of the store have waited for the disk.
func (x *readTxn) waits() int64 {
	if x.g == nil {
		return 0
	}
	return x.g.shared.Waits.Load()
}

// advise begins the reads of the disk that newest will probably need for a key, or a scan up to
// high if that is not nil. It leaves errors to these. See sst.Cursor.Advise for the rest.
func (x *readTxn) advise(key, high []byte, mayWait bool) (isBegun bool) {
	if isBegun = true; x.g == nil {
		return true
	}
	s := newSearch(key)
	defer s.close()
	if high != nil {
		all := x.g.pin(s.key, high, nil)
		defer all.release()
		for _, t := range all.flat() {
			if file, err := x.g.of(t); err == nil {
				isBegun = s.Advise(file, s.key, high, mayWait) && isBegun
			}
		}
		return isBegun
	}
	var version uint64
	_ = x.g.eachCandidate(s, &version, func(t *sst.Table, _ sst.Need) error {
		if t.HasFilter() {
			version = math.MaxUint64
		}
		isBegun = s.Advise(t, s.key, s.end, mayWait) && isBegun
		return nil
	})
	return isBegun
}

// successor returns the smallest key that is greater than key.
func successor(key []byte) []byte { return append(bytes.Clone(key), 0) }
