package rank

import (
	"bytes"
	"encoding/binary"
	"hash/maphash"
	"maps"
	"math/rand/v2"
	"slices"

	"github.com/kolkstreams/kolk/internal/state/element"
)

// The kinds of the elements of a Tally.
const (
	tallyRow = iota
	tallyMember
)

// Tally counts the different members of the rows of a table:
//
//	key | start | 0 | id      the member of a row
//	key | start | 1 | member  how many rows have it
//	header | key              how many members there are | Stamp
//
// Setting a row twice changes nothing. A number has the latest time of the rows that it counts.
// The rows are the truth: at-least-once, a crash can leave any part of a commit, so the numbers of
// a key are counted again unless its header has the present stamp.
type Tally struct {
	Rows
	Expires bool   // rows have a TTL
	Stamp   []byte // see NewStamp

	// checked has the prefixes that were lately counted without a header. Without it, each update of
	// an empty group would pass all its deleted rows.
	checked map[string]bool
	size    int

	key         []byte
	start       int64
	name, value []byte
}

// NewStamp returns the stamp of a Tally. It needs none if commits are written whole.
func NewStamp(mayTear bool) []byte {
	if !mayTear {
		return nil
	}
	return binary.BigEndian.AppendUint64(nil, rand.Uint64())
}

// Seek selects an encoded key and a window for the following calls. The key must not change
// meanwhile.
func (t *Tally) Seek(key []byte, start int64) { t.key, t.start = key, start }

// prefix has the start, so that a scan passes no other window.
func (t *Tally) prefix(dst []byte) []byte {
	return binary.AppendUvarint(element.Prefix(dst, t.key), uint64(t.start))
}

func (t *Tally) nameOf(kind byte, rest []byte) []byte {
	t.name = append(append(t.prefix(t.name[:0]), kind), rest...)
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
	t.recount()
	return t.put(id, member, at)
}

func (t *Tally) put(id, member []byte, at int64) int64 {
	old, oldAt, had := t.Last(t.nameOf(tallyRow, id), t.start)
	if had == (member != nil) && bytes.Equal(old, member) && (!had || !t.Expires || at == oldAt) {
		return t.count(0, 0)
	}
	var by, latest int64
	if had {
		if was, _ := t.change(t.nameOf(tallyMember, old), -1, 0, nil); was == 1 {
			by--
		}
	}
	if member != nil {
		if was, _ := t.change(t.nameOf(tallyMember, member), 1, at, nil); was == 0 {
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
	t.Seek(key, 0)
	// A number expires with its last row, but not always after it.
	if _, _, hasHeader := t.Last(t.header(), 0); !hasHeader || len(rest) < 2 {
		return 0
	}
	_, before, _ := t.Last(name, 0)
	t.recount()
	switch _, at, ok := t.Last(name, 0); {
	case rest[1] == tallyRow: // after the start, which is 0
		return t.put(rest[2:], nil, at)
	case !ok:
		return t.count(0, 0)
	case at > before: // later rows have the member, so the next use must count them again
		_, n := t.change(t.header(), 0, 0, []byte{0})
		return n
	}
	return t.count(-1, 0)
}

func (t *Tally) header() []byte {
	t.name = element.Header(t.name[:0], t.key)
	return t.name
}

func (t *Tally) count(by, at int64) int64 {
	_, n := t.change(t.header(), by, at, t.Stamp)
	return n
}

// number returns a number, what follows it, and its time.
func (t *Tally) number(name []byte) (n int64, stamp []byte, at int64) {
	value, at, _ := t.Last(name, t.start)
	u, size := binary.Uvarint(value)
	return int64(u), value[max(size, 0):], at
}

// change adds to a number, which stays at 0 at least. Its time does not go back.
func (t *Tally) change(name []byte, by, at int64, stamp []byte) (was, is int64) {
	was, oldStamp, oldAt := t.number(name)
	switch is = max(was+by, 0); {
	case is == 0 && was > 0:
		t.set(name, t.start, nil, max(at, oldAt))
	case is > 0 && (is != was || at > oldAt || !bytes.Equal(stamp, oldStamp)): // a TTL may be added later
		t.value = append(binary.AppendUvarint(t.value[:0], uint64(is)), stamp...)
		t.set(name, t.start, t.value, max(at, oldAt))
	}
	return was, is
}

// recount makes the numbers of the key fit its rows, unless its header has the stamp. Only a key
// whose checksum is wrong needs memory for its members.
func (t *Tally) recount() {
	had, stamp, _ := t.number(t.header())
	if had > 0 && bytes.Equal(stamp, t.Stamp) || had == 0 && t.wasChecked() {
		return
	}
	var sum, members, latest int64
	seed := maphash.MakeSeed()
	t.each(func(member []byte, n, at int64) {
		latest = max(latest, at)
		if sum += n * int64(maphash.Bytes(seed, member)); n < 0 {
			members++
		}
	})
	if sum != 0 {
		type missing struct{ rows, at int64 }
		all := make(map[string]missing)
		t.each(func(member []byte, n, at int64) {
			m := all[string(member)]
			all[string(member)] = missing{m.rows + n, max(m.at, at)}
		})
		for _, member := range slices.Sorted(maps.Keys(all)) {
			was, is := t.change(t.nameOf(tallyMember, []byte(member)), all[member].rows, all[member].at, nil)
			members += min(is, 1) - min(was, 1)
		}
	}
	t.count(members-had, latest)
}

// wasChecked reports whether checked has the selected key, and adds it.
func (t *Tally) wasChecked() bool {
	if t.name = t.prefix(t.name[:0]); t.checked[string(t.name)] {
		return true
	}
	if t.checked == nil || t.size > mostLeaders {
		t.checked, t.size = make(map[string]bool), 0
	}
	t.checked[string(t.name)], t.size = true, t.size+len(t.name)+keySize
	return false
}

// each visits the member of each row with 1, and each member with its negated number.
func (t *Tally) each(visit func(member []byte, n, at int64)) {
	prefix := t.prefix(nil)
	t.scanTimed(prefix, element.After(prefix), t.start, func(name, value []byte, at int64) bool {
		if name[len(prefix)] == tallyRow {
			visit(value, 1, at)
		} else {
			n, _ := binary.Uvarint(value)
			visit(name[len(prefix)+1:], -int64(n), at)
		}
		return true
	})
}
