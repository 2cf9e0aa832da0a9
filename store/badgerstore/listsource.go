package badgerstore

import (
	"bytes"
	"math"

	"github.com/dgraph-io/badger/v4/skl"
	"github.com/dgraph-io/badger/v4/y"

	"github.com/kolkstreams/kolk/internal/state/sst"
)

// listSource reads a memtable. A hot key has a row there for each checkpoint, so the source returns
// only the one that its version sees, and seeks past the others.
type listSource struct {
	*keyRange
	version uint64
	it      *skl.Iterator
	row     sst.Row
	seek    []byte
}

// stepsPerSeek is how many steps through a memtable are tried before a seek, which costs more.
const stepsPerSeek = 4

func newListSource(list *skl.Skiplist, r *keyRange, version uint64) *listSource {
	s := &listSource{keyRange: r, version: version, it: list.NewIterator(), seek: r.start()}
	if r.isReverse {
		s.it.SeekForPrev(s.seek)
	} else {
		s.it.Seek(s.seek)
	}
	return s
}

func (s *listSource) next() (*sst.Row, error) {
	for s.it.Valid() && s.has(y.ParseKey(s.it.Key())) {
		s.row = sst.Row{Key: y.ParseKey(s.it.Key())}
		if s.isReverse {
			s.passBackward()
		} else {
			s.passForward()
		}
		if s.row.Version > 0 {
			return &s.row, nil
		}
	}
	return nil, nil
}

// passForward goes from the newest row of a key to the next key, and takes the visible row.
func (s *listSource) passForward() {
	if y.ParseTs(s.it.Key()) > s.version {
		s.it.Seek(s.keyAt(s.version))
	}
	s.take()
	for steps := 0; s.isAtKey(); steps++ {
		if steps == stepsPerSeek {
			s.it.Seek(s.keyAt(0)) // no checkpoint has this number
			return
		}
		s.it.Next()
	}
}

// passBackward goes from the oldest row of a key to the key before, and takes the visible row.
func (s *listSource) passBackward() {
	s.take()
	s.it.Prev()
	if s.isAtKey() {
		s.it.Seek(s.keyAt(s.version))
		s.take()
		s.it.SeekForPrev(s.keyAt(math.MaxUint64))
	}
}

func (s *listSource) take() {
	if s.isAtKey() && y.ParseTs(s.it.Key()) <= s.version {
		s.row.ValueStruct = s.it.Value()
		s.row.Version = y.ParseTs(s.it.Key())
	}
}

func (s *listSource) isAtKey() bool {
	return s.it.Valid() && bytes.Equal(y.ParseKey(s.it.Key()), s.row.Key)
}

func (s *listSource) keyAt(version uint64) []byte {
	s.seek = versioned(s.seek[:0], s.row.Key, version)
	return s.seek
}

func (s *listSource) release() { _ = s.it.Close() }
