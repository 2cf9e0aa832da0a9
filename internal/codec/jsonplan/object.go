package jsonplan

import (
	"strings"
	"unsafe"

	"github.com/kolkstreams/kolk/internal/codec/fold"
)

// unknown is the index of a name that no field has.
const unknown = -2

// object reads a struct.
func (d *decoder) object(n *node, v unsafe.Pointer, i int) int {
	var seen [maxFields / 64]uint64
	first, expected := d.count, 0
	i, hasMore := d.open(i, '{', '}')
	for hasMore {
		// Most texts have the members in the order of the fields.
		index, hash, end := expected, uint32(0), declined
		if index < len(n.fields) {
			if prefix := n.fields[index].prefix; d.peek(i+1) == prefix[2] {
				end = d.word(i, prefix[1:])
			}
		}
		if end < 0 {
			var name []byte
			name, _, end = d.text(i)
			hash = hashOf(name)
			index, end = d.find(n, name, hash), d.colon(end)
		}
		switch at := uint(index); {
		case index == unknown && !d.mode.rejectsUnknown:
			i = d.skipMember(hash, first, end)
		case index < 0 || seen[at/64]&(1<<(at%64)) != 0:
			return declined
		default:
			seen[at/64] |= 1 << (at % 64)
			f := &n.fields[index]
			i, expected = d.value(f.node, unsafe.Add(v, f.offset), end), index+1
		}
		if d.peek(i) == ',' && d.peek(i+1) == '"' {
			i++
		} else {
			i, hasMore = d.next(i, '}')
		}
	}
	d.count = first
	return i
}

// find returns the index of the field for a name, or unknown, or declined.
func (d *decoder) find(n *node, name []byte, hash uint32) int {
	similar, count := unknown, 0
	for index, h := range n.hashes {
		if h != hash {
			continue
		}
		if n.fields[index].name == string(name) {
			return index
		}
		similar, count = index, count+1
	}
	switch {
	case !d.mode.folds && !d.isWary:
		return unknown
	case hash&beyondASCII != 0: // the Kelvin sign is a k
		return declined
	case count == 0:
		return unknown
	case count > 1 || d.isWary:
		return declined
	case strings.EqualFold(n.fields[similar].name, view(name)):
		return similar
	case !d.mode.keepsDelimiters && fold.Equal(n.fields[similar].name, view(name)):
		return similar
	}
	return unknown
}

const beyondASCII = 1

// hashOf returns the same for ASCII names that differ only in case, dashes and underscores. For
// other names, the bit beyondASCII is set.
func hashOf(name []byte) uint32 {
	hash, all := uint32(0), byte(0)
	for _, c := range name {
		if all |= c; !fold.IsDelimiter(c) {
			hash = (hash + uint32(c|0x20)) * 16777619
		}
	}
	return hash<<1 | uint32(all>>7)
}
