package rank

import (
	"bytes"
	"encoding/binary"

	"github.com/kolkstreams/kolk/internal/state/element"
)

// The first bytes of the elements of a Tally.
const (
	tallyRow = iota
	tallyMember
)

// Tally counts the different members of the rows of a table:
//
//	key | 0 | id      the member of a row
//	key | 1 | member  how many rows have it
//	header | key      how many members there are
//
// Setting a row twice changes nothing. All three are in one changelog, so a replay finds the
// numbers together with the rows that they count. A number has the latest time of these rows.
type Tally struct {
	Rows
	Expires bool // rows have a TTL

	key   []byte
	start int64
	name  []byte
}

// Seek selects an encoded key and a window for the following calls. The key must not change
// meanwhile.
func (t *Tally) Seek(key []byte, start int64) { t.key, t.start = key, start }

func (t *Tally) nameOf(kind byte, rest []byte) []byte {
	t.name = append(append(element.Prefix(t.name[:0], t.key), kind), rest...)
	return t.name
}

// Takes reports whether the names of a row are short enough.
func (t *Tally) Takes(id, member []byte) bool {
	return t.TakesKey(t.nameOf(tallyRow, id), nil) && t.TakesKey(t.nameOf(tallyMember, member), nil)
}

// Time returns the event time of a row, also if its TTL is over; 0 if there is none.
func (t *Tally) Time(id []byte) int64 {
	_, at, _ := t.Last(t.nameOf(tallyRow, id), t.start)
	return at
}

// Set sets the member of a row, or deletes the row if member is nil. It returns the number of
// members.
func (t *Tally) Set(id, member []byte, at int64) int64 {
	old, oldAt, had := t.Last(t.nameOf(tallyRow, id), t.start)
	if had == (member != nil) && bytes.Equal(old, member) && (!had || !t.Expires || at == oldAt) {
		return t.count(0, 0)
	}
	var by, latest int64
	if had {
		if was, _ := t.change(t.nameOf(tallyMember, old), -1, 0); was == 1 {
			by--
		}
	}
	if member != nil {
		if was, _ := t.change(t.nameOf(tallyMember, member), 1, at); was == 0 {
			by++
		}
		latest = at
	}
	t.set(t.nameOf(tallyRow, id), t.start, member, at)
	return t.count(by, latest)
}

// Expire is called for the name of an entry that the store is about to delete. It selects its key,
// and returns the number of members.
func (t *Tally) Expire(name []byte) int64 {
	key, rest, _ := element.Cut(name)
	// A number expires with its last row, but not always after it.
	switch t.Seek(key, 0); {
	case len(rest) == 0:
		return 0
	case rest[0] == tallyMember:
		return t.count(-1, 0)
	}
	return t.Set(rest[1:], nil, t.Time(rest[1:]))
}

func (t *Tally) count(by, at int64) int64 {
	t.name = element.Header(t.name[:0], t.key)
	_, n := t.change(t.name, by, at)
	return n
}

// change adds to a number, which stays at 0 at least. Its time does not go back.
func (t *Tally) change(name []byte, by, at int64) (was, is int64) {
	value, oldAt, _ := t.Last(name, t.start)
	n, _ := binary.Uvarint(value)
	was, is = int64(n), max(int64(n)+by, 0)
	if is != was || is > 0 && at > oldAt { // also without a TTL: one may be added later
		t.setNumber(name, t.start, uint64(is), max(at, oldAt))
	}
	return was, is
}
