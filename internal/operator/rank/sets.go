package rank

import (
	"encoding/binary"
	"fmt"

	"github.com/kolkstreams/kolk/internal/state/element"
)

// MaxSets is the number of sets of a key.
const MaxSets = 64

// Sets has the sets of each key. A member has one row, with a bit for each set that it is in.
type Sets struct {
	Rows
	Expires bool // members have a TTL, which counts from their last Add
	// Lingers means that an expired member stays in its sets until the store deletes its row.
	Lingers bool
	Undoes  bool // Undo may be called

	name   []byte
	prefix int
	at     int64
	undo   []before
	names  []byte // of undo
}

// before is a member's row as it was before an Add.
type before struct {
	from, to  int // the name in Sets.names
	start, at int64
	sets      uint64
}

// Begin begins a record with an encoded key and an event time.
func (s *Sets) Begin(key []byte, at int64) {
	s.name = element.Prefix(s.name[:0], key)
	s.prefix, s.at = len(s.name), at
}

// Prefix returns what the names of the key's members begin with. Append a member for Add.
func (s *Sets) Prefix() []byte { return s.name[:s.prefix] }

// Add adds a member to a set of a window, and reports whether it is new there.
func (s *Sets) Add(name []byte, start int64, set int) bool {
	if uint(set) >= MaxSets {
		panic(fmt.Errorf("there is no set %d; number the sets from 0 to %d", set, MaxSets-1))
	}
	s.name = name
	var had uint64
	value, at, ok := s.Last(name, start)
	if ok {
		had, _ = binary.Uvarint(value)
	}
	sets, latest := had, s.at
	if ok && !s.Lingers && s.Gone(at) {
		sets = 0
	}
	if ok {
		latest = max(at, latest)
	}
	isNew := sets&(1<<set) == 0
	if !isNew && (!s.Expires || latest == at) {
		return false
	}
	if s.Undoes {
		s.undo = append(s.undo, before{len(s.names), len(s.names) + len(name), start, at, had})
		s.names = append(s.names, name...)
	}
	s.setNumber(name, start, sets|1<<set, latest)
	return isNew
}

// Undo takes back what was added to the windows from start on, since the last Undo.
func (s *Sets) Undo(start int64) {
	for i := len(s.undo) - 1; i >= 0; i-- {
		if b := s.undo[i]; b.start >= start {
			at := b.at
			if b.sets == 0 {
				at = s.at
			}
			s.setNumber(s.names[b.from:b.to], b.start, b.sets, at)
		}
	}
	s.undo, s.names = s.undo[:0], s.names[:0]
}

// setNumber writes a row with a number, or deletes it if the number is 0.
func (r Rows) setNumber(name []byte, start int64, n uint64, at int64) {
	var value []byte
	if n > 0 {
		var b [binary.MaxVarintLen64]byte
		value = binary.AppendUvarint(b[:0], n)
	}
	r.set(name, start, value, at)
}
