package rank

import (
	"bytes"
	"encoding/binary"

	"github.com/kolkstreams/kolk/internal/state/element"
)

// sweepSize is how many marks are deleted at a time, so that a hot key fits into a transaction.
const sweepSize = 1024

// The lengths of ids: a hash, and a hash after a time.
const (
	IDSize       = 16
	WindowIDSize = 8 + IDSize
)

// mostTrimmed is for how many entries a Tracked remembers where their marks begin.
const mostTrimmed = 1024

// Tracked knows which rows of a table an entry with a TTL has: an aggregate, or a score. An entry
// that expires forgets its rows, and the next one of its key must not take them out.
//
//	header | entry  Since | birth
//	entry | id      birth: the mark of a row
//	index | entry   the id from which on marks of earlier births are still to be deleted
//
// An entry is named by the element.Prefix of its key and, for a score, the order. A birth is a
// number that tells the entries with one name apart. An entry without a header is not tracked, and
// may have any row: an earlier release has written it, or has sent it a row without an id.
//
// The id of a windowed row begins with the time from which on the row does not change, in 8 bytes.
// No delete comes for such a row, so its mark goes after that time.
type Tracked struct {
	Rows
	// Since returns the time from which on the store has seen all records. It changes when a release
	// without the store has run the task, and all headers are void then.
	Since func() int64

	// HasPassed reports whether the clock of the entries has reached a time.
	HasPassed func(at int64) bool

	isSwept     bool              // no marks are left to be deleted
	trimmed     map[string][]byte // by entry: the last mark that trim has deleted, so no scan passes it again
	name, value []byte
}

func (t *Tracked) header(entry []byte) []byte {
	key, score, _ := element.Cut(entry)
	t.name = append(element.Header(t.name[:0], key), score...)
	return t.name
}

func (t *Tracked) mark(entry, id []byte) []byte {
	t.name = append(append(t.name[:0], entry...), id...)
	return t.name
}

// birth returns that of an entry; nil if the entry is not tracked.
func (t *Tracked) birth(entry []byte) (birth []byte, hasHeader bool) {
	value, _, ok := t.Last(t.header(entry), 0)
	if since, n := binary.Varint(value); n > 0 && since == t.Since() {
		return value[n:], true
	}
	return nil, ok
}

// Takes reports whether the names of an entry are short enough.
func (t *Tracked) Takes(entry, id []byte) bool {
	t.name = append(append(element.Index(t.name[:0], 0, 0), entry...), id...)
	return t.TakesKey(t.name, nil)
}

// Lacks reports whether an entry is known not to have a row.
func (t *Tracked) Lacks(entry, id []byte) bool {
	birth, _ := t.birth(entry)
	if birth == nil || t.isClosed(id) {
		return false
	}
	mark, _, _ := t.Last(t.mark(entry, id), 0)
	return !bytes.Equal(mark, birth)
}

// Begin tracks a new entry.
func (t *Tracked) Begin(entry []byte, birth, at int64) {
	t.Forget(entry, at)
	t.value = binary.AppendVarint(binary.AppendVarint(t.value[:0], t.Since()), birth)
	if !t.isSwept { // a mark that is left may have the same number: a restore begins the offsets anew
		t.value = binary.AppendVarint(t.value, at)
	}
	t.set(t.header(entry), 0, t.value, at)
}

// Add notes that an entry has a row.
func (t *Tracked) Add(entry, id []byte, at int64) {
	birth, _ := t.birth(entry)
	if birth == nil || t.isClosed(id) {
		return
	}
	if mark, _, _ := t.Last(t.mark(entry, id), 0); !bytes.Equal(mark, birth) {
		t.value = append(t.value[:0], birth...)
		if t.set(t.name, 0, t.value, at); len(id) == WindowIDSize {
			t.trim(entry, at)
		}
	}
}

// isClosed reports whether a row is that of a closed window. Any entry may have it.
func (t *Tracked) isClosed(id []byte) bool {
	return len(id) == WindowIDSize && t.HasPassed(int64(binary.BigEndian.Uint64(id)))
}

// trim deletes some of an entry's marks of closed windows.
func (t *Tracked) trim(entry []byte, at int64) {
	last, deleted := t.trimmed[string(entry)], 0
	t.scan(append(bytes.Clone(entry), last...), element.After(entry), 0, func(name, _ []byte) bool {
		id := name[len(entry):]
		if !t.isClosed(id) {
			return false
		}
		last, deleted = append(last[:0], id...), deleted+1
		t.set(t.mark(name, nil), 0, nil, at)
		return deleted < sweepSize
	})
	if deleted == 0 {
		return
	}
	if t.trimmed == nil || len(t.trimmed) >= mostTrimmed {
		t.trimmed = make(map[string][]byte)
	}
	t.trimmed[string(entry)] = last
}

// Remove notes that a row has left an entry. isLast says that the entry is gone with it.
func (t *Tracked) Remove(entry, id []byte, isLast bool, at int64) {
	if _, _, ok := t.Last(t.mark(entry, id), 0); ok {
		t.set(t.name, 0, nil, at)
	}
	if !isLast {
		return
	}
	if birth, _ := t.birth(entry); birth != nil { // it has no other mark, so it needs no scan
		t.set(t.header(entry), 0, nil, at)
	}
	t.Forget(entry, at)
}

// Forget ends the tracking of an entry.
func (t *Tracked) Forget(entry []byte, at int64) {
	if _, hasHeader := t.birth(entry); hasHeader {
		t.set(t.header(entry), 0, nil, at)
		t.sweep(entry, nil, at)
	}
}

// Sweep deletes some of the marks that Forget has left.
func (t *Tracked) Sweep(at int64) {
	if t.isSwept {
		return
	}
	var entry, from []byte
	t.scan(element.Index(nil, 0, 0), nil, 0, func(name, value []byte) bool {
		_, rest, _ := element.CutIndex(name)
		entry, from = bytes.Clone(rest), bytes.Clone(value)
		return false
	})
	if t.isSwept = entry == nil; !t.isSwept {
		t.set(append(element.Index(nil, 0, 0), entry...), 0, nil, at)
		t.sweep(entry, from, at)
	}
}

// sweep deletes the marks of an entry's earlier births, from an id on.
func (t *Tracked) sweep(entry, from []byte, at int64) {
	birth, _ := t.birth(entry)
	birth, seen := bytes.Clone(birth), 0
	t.scan(append(bytes.Clone(entry), from...), element.After(entry), 0, func(name, value []byte) bool {
		if seen++; seen > sweepSize {
			t.set(append(element.Index(nil, 0, 0), entry...), 0, bytes.Clone(name[len(entry):]), at)
			t.isSwept = false
		} else if !bytes.Equal(value, birth) {
			t.set(t.mark(name, nil), 0, nil, at)
		}
		return seen <= sweepSize
	})
}
