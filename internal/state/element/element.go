// Package element names the rows of stores that have many rows for one record's key. Tools that do
// not know the store's operator find the key in every such name.
//
//	element:  length of the key (2 bytes) | key | element
//	header:   0xfb | length | key
//	index:    0xfc + queue | time (8 bytes, sign flipped) | length | key | element
//
// No key is long enough for its length to begin with 0xfb. So the elements of a key are neighbours,
// in the order of their bytes, and all elements lie before the other rows.
package element

import "encoding/binary"

const (
	// Overhead is the most that a name has beside key and element, in bytes.
	Overhead = indexHead + 2
	// Queues is the number of indexes that a store can have.
	Queues = 4

	maxKey      = header<<8 - 1
	header      = 0xfb
	firstQueue  = 0xfc
	indexHead   = 1 + 8
	flippedSign = 1 << 63
)

// Prefix appends what the names of all elements of a key begin with. Append an element to name its
// row. If the key is too long for the layout, the name is too long for every store.
func Prefix(dst, key []byte) []byte {
	return append(binary.BigEndian.AppendUint16(dst, uint16(min(len(key), maxKey))), key...)
}

// Header appends the name of the row that describes all elements of a key.
func Header(dst, key []byte) []byte { return Prefix(append(dst, header), key) }

// Index appends what the names of all index rows of a queue and a time begin with. Append the name
// of an element to it. A queue is in the order of time, then of these names.
func Index(dst []byte, queue int, at int64) []byte {
	return binary.BigEndian.AppendUint64(append(dst, firstQueue+byte(queue)), uint64(at)^flippedSign)
}

// CutIndex takes the name of an index row apart. ok is false for other rows.
func CutIndex(name []byte) (at int64, rest []byte, ok bool) {
	if len(name) < indexHead || name[0] < firstQueue {
		return 0, nil, false
	}
	return int64(binary.BigEndian.Uint64(name[1:]) ^ flippedSign), name[indexHead:], true
}

// IsAuxiliary reports whether a name is that of a header or an index row. People are not shown
// these.
func IsAuxiliary(name []byte) bool { return len(name) > 0 && name[0] >= header }

// End returns a name after those of all elements, and before all auxiliary rows.
func End() []byte { return []byte{header} }

// Cut takes any name apart. ok is false if it does not have the layout.
func Cut(name []byte) (key, element []byte, ok bool) {
	if _, rest, ok := CutIndex(name); ok {
		name = rest
	} else if len(name) > 0 && name[0] == header {
		name = name[1:]
	}
	if len(name) < 2 {
		return nil, nil, false
	}
	end := 2 + int(binary.BigEndian.Uint16(name))
	if end > len(name) {
		return nil, nil, false
	}
	return name[2:end:end], name[end:], true
}

// After returns the smallest name after all that begin with prefix, or nil if there is none.
func After(prefix []byte) []byte {
	for i := len(prefix) - 1; i >= 0; i-- {
		if prefix[i] < 0xff {
			return append(prefix[:i:i], prefix[i]+1)
		}
	}
	return nil
}
