package rank

import (
	"encoding/binary"

	"github.com/kolkstreams/kolk/internal/state/element"
	"github.com/kolkstreams/kolk/internal/state/rows"
)

// Scores counts how many rows of each key have each score. The name of a score's row is the key's
// element.Prefix and the order, so the best score of a key comes first. It has no windows.
type Scores struct {
	Rows
	found []byte
}

// Has reports whether a row has a score.
func (s *Scores) Has(name []byte) bool {
	n, _ := s.count(name)
	return n > 0
}

// Add counts a score once more, and reports whether no row had it.
func (s *Scores) Add(name []byte, at int64) (isNew bool) {
	n, previous := s.count(name)
	if n > 0 {
		at = max(at, previous)
	}
	s.setNumber(name, 0, n+1, at)
	return n == 0
}

// Remove counts a score once less, and reports whether no row has it any more.
func (s *Scores) Remove(name []byte) (isGone bool) {
	n, at := s.count(name)
	if n > 0 {
		s.setNumber(name, 0, n-1, at)
	}
	return n <= 1
}

func (s *Scores) count(name []byte) (n uint64, at int64) {
	value, at, _ := s.table.Get(name)
	n, _ = binary.Uvarint(value)
	return n, at
}

// From returns the order of the best score of a key that is not better than the one with this name.
// The search begins there, so it does not pass the deleted rows of all better scores again.
func (s *Scores) From(name []byte) (order []byte, ok bool) {
	_, own, _ := element.Cut(name)
	prefix := name[:len(name)-len(own)]
	s.table.Scan(name, element.After(prefix), false, func(f rows.Found) bool {
		s.found, ok = append(s.found[:0], f.Name[len(prefix):]...), true
		return false
	})
	return s.found, ok
}
