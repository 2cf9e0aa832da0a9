package extsort

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"slices"
)

// Row is a row in memory or in a run: the length of the key (2 bytes), the length of the
// value plus one (4 bytes), the key, and the value. If the second number is 0, the row is a delete.
type Row []byte

// LengthsSize is the size of the two lengths of a Row.
const LengthsSize = 6

// AppendRow appends a row whose key is prefix followed by key.
func AppendRow(dst, prefix, key, value []byte) []byte {
	dst = binary.BigEndian.AppendUint16(dst, uint16(len(prefix)+len(key)))
	if value == nil {
		dst = binary.BigEndian.AppendUint32(dst, 0)
	} else {
		dst = binary.BigEndian.AppendUint32(dst, uint32(len(value)+1))
	}
	return append(append(append(dst, prefix...), key...), value...)
}

// Size returns the length of the whole row. Only its two lengths must be there.
func (r Row) Size() int {
	n := LengthsSize + int(binary.BigEndian.Uint16(r))
	if value := int(binary.BigEndian.Uint32(r[2:])); value > 0 {
		n += value - 1
	}
	return n
}

// Key returns the key.
func (r Row) Key() []byte { return r[LengthsSize:][:binary.BigEndian.Uint16(r)] }

// Value returns nil for a delete.
func (r Row) Value() []byte {
	if binary.BigEndian.Uint32(r[2:]) == 0 {
		return nil
	}
	return r[LengthsSize+int(binary.BigEndian.Uint16(r)):]
}

// batch has rows in memory.
type batch struct {
	arena []byte
	items []sortItem
}

// sortItem is the place of a row in the arena.
type sortItem struct {
	head uint64 // the first bytes of the key that are not the same in all keys
	at   uint32
}

const (
	itemSize   = 24      // 16, and the share of the memory that sortedByHead takes
	mostMemory = 4 << 30 // the arena gets at most half of it, and one row more
)

func (b *batch) row(i sortItem) Row {
	r := Row(b.arena[i.at:])
	n := r.Size()
	return r[:n:n]
}

// add adds a row. Its key is prefix followed by key. A nil value is a delete.
func (b *batch) add(prefix, key, value []byte) {
	b.items = append(b.items, sortItem{at: uint32(len(b.arena))})
	b.arena = AppendRow(b.arena, prefix, key, value)
}

func (b *batch) empty() { b.arena, b.items = b.arena[:0], b.items[:0] }

// sort sorts the rows by key, then by arrival. Usually few rows have the same head.
func (b *batch) sort() {
	if len(b.items) == 0 {
		return
	}
	common := b.row(b.items[0]).Key()
	for _, it := range b.items {
		for !bytes.HasPrefix(b.row(it).Key(), common) {
			common = common[:len(common)-1]
		}
	}
	for i := range b.items {
		var head [8]byte
		copy(head[:], b.row(b.items[i]).Key()[len(common):])
		b.items[i].head = binary.BigEndian.Uint64(head[:])
	}
	b.items = sortedByHead(b.items)
	for first, last := 0, 0; first < len(b.items); first = last {
		for last = first + 1; last < len(b.items) && b.items[last].head == b.items[first].head; last++ {
		}
		if last-first > 1 {
			slices.SortFunc(b.items[first:last], func(x, y sortItem) int {
				return cmp.Or(bytes.Compare(b.row(x).Key(), b.row(y).Key()), cmp.Compare(x.at, y.at))
			})
		}
	}
}

// sortedByHead returns the items sorted by head. It is a radix sort: it sorts by the last byte,
// then by the one before, and so on. It is several times as fast as slices.SortFunc.
func sortedByHead(items []sortItem) []sortItem {
	other := make([]sortItem, len(items))
	for shift := 0; shift < 64; shift += 8 {
		var next [256]int // for each value of the byte, the index of its next item in other
		for _, it := range items {
			next[byte(it.head>>shift)]++
		}
		if next[byte(items[0].head>>shift)] == len(items) {
			continue // all items have the same byte
		}
		sum := 0
		for i, n := range next {
			next[i], sum = sum, sum+n
		}
		for _, it := range items {
			i := byte(it.head >> shift)
			other[next[i]] = it
			next[i]++
		}
		items, other = other, items
	}
	return items
}

// memoryRun returns the rows of a batch, which must be sorted.
type memoryRun struct {
	*batch
	i int
}

func (r *memoryRun) Next() (Row, error) {
	if r.i == len(r.items) {
		return nil, nil
	}
	it := r.items[r.i]
	row := r.row(it)
	for r.i++; r.i < len(r.items) && r.items[r.i].head == it.head; r.i++ {
		later := r.row(r.items[r.i])
		if !bytes.Equal(later.Key(), row.Key()) {
			break
		}
		row = later
	}
	return row, nil
}
