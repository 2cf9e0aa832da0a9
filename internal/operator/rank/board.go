package rank

import (
	"bytes"
	"encoding/binary"
	"errors"
	"math"
	"slices"
	"strings"

	"github.com/kolkstreams/kolk/internal/state/element"
	"github.com/kolkstreams/kolk/internal/state/rows"
)

const (
	// spares is how many rows after the best n are read ahead, so that few updates need a scan.
	spares = 15
	// mostLeaders is how many bytes a Board remembers before it forgets all keys.
	mostLeaders = 4 << 20
	// The memory of a key and of a leader, without their names.
	keySize, leaderSize = 128, 32
)

// Board ranks the rows of a table. Index has two rows for each:
//
//	key | id                  length of the order | order | value
//	index | key | order | id  0 | length of the order
//
// The first is the truth, and the second sorts it. Slot i has the value with rank i. Setting a row
// twice changes nothing, and the slots follow from the index alone. So at-least-once, a replay
// repairs whatever part of a commit was written.
type Board struct {
	Slots, Index Rows
	N            int

	// known has the first rows of keys and windows that were set lately. Without it, each update
	// would scan the index, and pass the deleted rows of all earlier scores.
	known map[string]*leaders
	size  int

	key   []byte
	start int64
	// Buffers
	prefix, name, sorted, row, old, entry []byte
}

// leaders are all rows of a key that sort before next.
type leaders struct {
	list  []leader
	next  string
	isAll bool // no row is left for next
}

// leader is the order and the id of a row.
type leader struct {
	entry string
	id    int // where the id begins
}

// AppendID appends the id of a table's row for its encoded key. Ids sort as the keys do, and none
// is the beginning of another one.
func AppendID(dst, key []byte) []byte {
	for _, c := range key {
		if dst = append(dst, c); c == 0 {
			dst = append(dst, 1)
		}
	}
	return append(dst, 0, 0)
}

// Seek selects an encoded key and a window for the following calls. The key must not change
// meanwhile.
func (b *Board) Seek(key []byte, start int64) {
	b.key, b.start = key, start
	b.prefix = element.Prefix(element.Index(b.prefix[:0], 0, start), key)
}

// Forget is called when something else has changed the index.
func (b *Board) Forget() { b.known = nil }

// Takes reports whether the names of a row are short enough.
func (b *Board) Takes(id, order []byte) bool {
	return b.Index.TakesKey(append(b.sortedName(order), id...), nil)
}

func (b *Board) rowName(id []byte) []byte {
	b.name = append(element.Prefix(b.name[:0], b.key), id...)
	return b.name
}

func (b *Board) sortedName(entry []byte) []byte {
	b.sorted = append(append(b.sorted[:0], b.prefix...), entry...)
	return b.sorted
}

func (b *Board) slotName(slot int) []byte {
	b.name = binary.BigEndian.AppendUint16(append(b.name[:0], b.key...), uint16(slot))
	return b.name
}

// Row returns what the index has of a row, also if its TTL is over. order is nil if it has nothing.
func (b *Board) Row(id []byte) (order, value []byte, at int64) {
	row, at, ok := b.Index.Last(b.rowName(id), b.start)
	if !ok {
		return nil, nil, 0
	}
	if order, value, ok = cutOrder(row); !ok {
		b.Index.Fail("decode a row of key %x: %w", b.key, errShortRow)
	}
	return order, value, at
}

var errShortRow = errors.New("its order is longer than the row")

func cutOrder(row []byte) (order, value []byte, ok bool) {
	size, n := binary.Uvarint(row)
	if n <= 0 || size > uint64(len(row)-n) {
		return nil, nil, false
	}
	return row[n : n+int(size)], row[n+int(size):], true
}

// RewriteRow is state.Layout.Rewrite for the index of a Board.
func RewriteRow(row []byte, f func(value *[]byte) error) ([]byte, error) {
	order, value, ok := cutOrder(row)
	switch {
	case !ok:
		return nil, errShortRow
	case len(order) == 0: // it only sorts
		return row, nil
	}
	head := slices.Clip(row[:len(row)-len(value)])
	err := f(&value)
	return append(head, value...), err
}

// RowScore is state.Layout.Scores for the index of a Board.
func RowScore(name, row []byte, visit func(name, score []byte)) {
	if order, _, _ := cutOrder(row); len(order) > 0 {
		visit(name, order)
	}
}

// Set sets a row, or deletes it if order is nil. The slots from from up to to may be wrong then.
func (b *Board) Set(id, order, value []byte, at int64) (from, to int) {
	l, isNew := b.leaders()
	had, left, entered := len(l.list), -1, -1
	// The changelog gets rows in the order of their first writes. So no crash leaves a sorted row
	// that a replay would not find.
	if was, _, _ := b.Row(id); was != nil {
		b.old = append(append(b.old[:0], was...), id...)
		if i, ok := l.search(b.old); ok {
			b.size -= len(b.old) + leaderSize
			l.list, left = slices.Delete(l.list, i, i+1), i
		}
		b.Index.set(b.sortedName(b.old), b.start, nil, at)
		if order == nil {
			b.Index.set(b.rowName(id), b.start, nil, at)
		}
	}
	if order != nil {
		b.row = append(append(binary.AppendUvarint(b.row[:0], uint64(len(order))), order...), value...)
		b.Index.set(b.rowName(id), b.start, b.row, at)
		b.entry = append(append(b.entry[:0], order...), id...)
		b.row = binary.AppendUvarint(append(b.row[:0], 0), uint64(len(order)))
		b.Index.set(b.sortedName(b.entry), b.start, b.row, at)
		if l.isAll || string(b.entry) < l.next {
			entered, _ = l.search(b.entry)
			b.insert(l, entered, b.entry, len(order))
		}
	}
	b.fit(l)
	switch {
	case isNew:
		return 0, b.N
	case left >= 0 && entered >= 0:
		return min(left, entered), min(max(left, entered)+1, b.N)
	case left >= 0 || entered >= 0:
		return max(left, entered), min(max(had, len(l.list)), b.N)
	}
	return 0, 0
}

func (l *leaders) search(entry []byte) (int, bool) {
	return slices.BinarySearchFunc(l.list, string(entry), func(x leader, entry string) int {
		return strings.Compare(x.entry, entry)
	})
}

func (b *Board) insert(l *leaders, i int, entry []byte, id int) {
	l.list, b.size = slices.Insert(l.list, i, leader{string(entry), id}), b.size+len(entry)+leaderSize
}

// leaders returns the first rows of the selected key. isNew says that they were just read.
func (b *Board) leaders() (l *leaders, isNew bool) {
	if l = b.known[string(b.prefix)]; l != nil {
		return l, false
	}
	if b.known == nil || b.size > mostLeaders {
		b.known, b.size = make(map[string]*leaders), 0
	}
	l = &leaders{}
	b.known[string(b.prefix)], b.size = l, b.size+len(b.prefix)+keySize
	b.fit(l)
	return l, true
}

// fit gives l at least n rows if there are so many, and at most the spares beyond.
func (b *Board) fit(l *leaders) {
	most := b.N + spares
	if len(l.list) > most {
		l.next, l.isAll, b.size = l.list[most].entry, false, b.size-len(l.list[most].entry)-leaderSize
		l.list = slices.Delete(l.list, most, most+1)
	}
	if len(l.list) >= b.N || l.isAll {
		return
	}
	l.isAll = true
	b.Index.scan(b.sortedName([]byte(l.next)), element.After(b.prefix), b.start, func(name, row []byte) bool {
		entry := name[len(b.prefix):]
		if len(l.list) == most {
			l.next, l.isAll = string(entry), false
			return false
		}
		id, n := binary.Uvarint(row[min(1, len(row)):])
		if n <= 0 || id > uint64(len(entry)) {
			b.Index.Fail("decode a row of key %x: %w", b.key, errShortRow)
		}
		if order, _, _ := b.Row(entry[id:]); bytes.Equal(order, entry[:id]) {
			b.insert(l, len(l.list), entry, int(id))
		}
		return true
	})
}

// Ranked returns the encoded value with a rank below n, after a Set, and the time of its row. The
// value is valid until the next write to the index.
func (b *Board) Ranked(rank int) (value []byte, at int64, ok bool) {
	l, _ := b.leaders()
	if rank >= len(l.list) {
		return nil, 0, false
	}
	b.entry = append(b.entry[:0], l.list[rank].entry[l.list[rank].id:]...)
	_, value, at = b.Row(b.entry)
	return value, at, true
}

// Slot returns the encoded value in a slot and its event time.
func (b *Board) Slot(slot int) (value []byte, at int64, ok bool) {
	return b.Slots.Last(b.slotName(slot), b.start)
}

// SetSlot puts an encoded value into a slot. A nil value is a delete.
func (b *Board) SetSlot(slot int, value []byte, at int64) {
	b.Slots.set(b.slotName(slot), b.start, value, at)
}

// scan visits the entries of a range in order, also those whose TTL is over. In a window store, the
// range must have only one window.
func (r Rows) scan(from, to []byte, start int64, visit func(name, value []byte) bool) {
	r.scanTimed(from, to, start, func(name, value []byte, _ int64) bool { return visit(name, value) })
}

// scanTimed is scan with the times of the entries.
func (r Rows) scanTimed(from, to []byte, start int64, visit func(name, value []byte, at int64) bool) {
	if r.timed == nil {
		r.table.ScanAt(math.MinInt64, from, to, false, func(f rows.Found) bool { return visit(f.Name, f.Value, f.At) })
		return
	}
	r.timed.Scan(rows.Place{At: start}, from, to, func(f rows.Found) bool {
		name, _ := r.timed.Split(f.Name)
		return visit(name, f.Value, f.At)
	})
}
