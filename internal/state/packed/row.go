// Package packed holds rows in memory as bytes, without pointers. A count by a key of twelve
// bytes takes about 48 bytes. The key, the time and the value are 28 of these.
package packed

import "encoding/binary"

// Ref is the place of a row: the number of its chunk in the upper half, and in the lower half where
// the row begins in the chunk, in units of four bytes. 0 is no row.
type Ref uint32

const (
	refBits = 16
	unit    = 4
)

// Marks are bits that a row's owner sets. The package uses the highest one.
type Marks uint8

const dead Marks = 1 << 7 // the row was removed, or has another place

// Row is a row's bytes, and what follows them in the chunk:
//
//	marks (1) | length of the value (1) | length of the key (2) | link (4) | key | value
//
// The length of a long value is 255, and four bytes after the link have the real one. Rows begin at
// multiples of four.
//
// A key never changes its bytes, nor does a value after its row has got another place. So slices of
// both stay valid as long as somebody has them.
type Row []byte

const (
	headSize  = 8
	longValue = 255
)

// Has reports whether the row has one of the marks.
func (r Row) Has(m Marks) bool { return Marks(r[0])&m != 0 }

// Set sets marks that do not pin the row. For the others, see Table.Mark.
func (r Row) Set(m Marks) { r[0] |= byte(m) }

// Clear clears marks that do not pin the row.
func (r Row) Clear(m Marks) { r[0] &^= byte(m) }

// Link returns the number that the owner has stored with the row.
func (r Row) Link() int32 { return int32(binary.LittleEndian.Uint32(r[4:])) }

// SetLink stores a number with the row.
func (r Row) SetLink(n int32) { binary.LittleEndian.PutUint32(r[4:], uint32(n)) }

// spans returns where the key begins, where the value begins, and where the value ends.
func (r Row) spans() (key, value, end int) {
	key = headSize
	n := int(r[1])
	if n == longValue {
		n = int(binary.LittleEndian.Uint32(r[headSize:]))
		key += 4
	}
	value = key + int(binary.LittleEndian.Uint16(r[2:]))
	return key, value, value + n
}

// Key returns the row's key.
func (r Row) Key() []byte {
	key, value, _ := r.spans()
	return r[key:value:value]
}

// Value returns the row's value.
func (r Row) Value() []byte {
	_, value, end := r.spans()
	return r[value:end:end]
}

// Size returns the memory that the row takes.
func (r Row) Size() int {
	_, _, end := r.spans()
	return roundUp(end)
}

func roundUp(n int) int { return (n + unit - 1) &^ (unit - 1) }

// sizeOf returns the size of a row with a key and a value of the given lengths.
func sizeOf(key, value int) int {
	if value >= longValue {
		key += 4
	}
	return roundUp(headSize + key + value)
}

// setLengths writes the lengths of key and value into an empty row.
func (r Row) setLengths(key, value int) {
	binary.LittleEndian.PutUint16(r[2:], uint16(key))
	if r[1] = byte(min(value, longValue)); value >= longValue {
		binary.LittleEndian.PutUint32(r[headSize:], uint32(value))
	}
}
