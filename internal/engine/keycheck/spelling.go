package keycheck

import (
	"bytes"
	"encoding/binary"
	"hash/crc32"
)

// Spelling says how the keys of a topic differ from the bytes that kolk encodes for them: in
// spaces, order of members, schema id or wrapper. The difference does not depend on the key. So two
// topics can be compared although their samples have no key in common.
type Spelling struct {
	// Examples has the first key, and the first with another difference. Each is cut to a limit.
	Examples [2]string
	// Escaped is the first key with other escapes. These do depend on the key, so such keys are not
	// among the Examples.
	Escaped    string
	kinds      int    // number of Examples
	difference uint64 // of the first example; 0 if there is none
}

// Count takes one key: its bytes in the topic, and as kolk encodes it.
func (s *Spelling) Count(key, own []byte) {
	const longest, frame = 200, 5
	example := key[:min(len(key), longest)]
	var d uint64
	if len(key) >= frame && len(own) >= frame && key[0] == 0 && own[0] == 0 { // schema ids
		d = uint64(binary.BigEndian.Uint32(key[1:])^binary.BigEndian.Uint32(own[1:])) << 32
		key, own = key[frame:], own[frame:]
	}
	if !bytes.Equal(key, own) {
		if HasOtherEscapes(key, own) {
			if s.Escaped == "" {
				s.Escaped = string(example)
			}
			return
		}
		d |= uint64(weigh(key)-weigh(own)) | 1
	}
	s.add(d, example)
}

// HasOtherEscapes reports whether a key escapes more or fewer characters than kolk does.
func HasOtherEscapes(key, own []byte) bool {
	return bytes.Count(key, []byte{'\\'}) != bytes.Count(own, []byte{'\\'})
}

func (s *Spelling) add(difference uint64, example []byte) {
	switch {
	case s.kinds == 0:
		s.Examples[0], s.kinds, s.difference = string(example), 1, difference
	case s.kinds == 1 && difference != s.difference:
		s.Examples[1], s.kinds = string(example), 2
	}
}

// weigh returns a sum over the bytes of a key, in any letter case, and over the names of its JSON
// members with their positions. The values of members cancel out when two sums are subtracted.
func weigh(key []byte) (sum uint32) {
	members := uint32(0)
	for i, c := range key {
		sum += crc32.IEEETable[c|0x20]
		if c != ':' {
			continue
		}
		if name, ok := bytes.CutSuffix(bytes.TrimRight(key[:i], " "), []byte{'"'}); ok {
			members++
			sum += members * crc32.ChecksumIEEE(name[bytes.LastIndexByte(name, '"')+1:])
		}
	}
	return sum
}

// merge adds what another task has found in the same topic.
func (s *Spelling) merge(o Spelling) {
	if o.kinds == 2 {
		s.Examples, s.kinds, s.difference = o.Examples, o.kinds, o.difference
	} else if o.kinds == 1 {
		s.add(o.difference, []byte(o.Examples[0]))
	}
	if s.Escaped == "" {
		s.Escaped = o.Escaped
	}
}

// IsMixed reports whether the topic has keys of two spellings.
func (s *Spelling) IsMixed() bool { return s.kinds == 2 }

// isOwn reports whether all keys had the bytes that kolk encodes.
func (s *Spelling) isOwn() bool { return s.difference == 0 && !s.IsMixed() && s.Escaped == "" }

// against returns a key of each of two topics if their spellings differ.
func (s *Spelling) against(o *Spelling) (mine, other string, differs bool) {
	switch {
	case s.kinds > 0 && o.kinds > 0 && s.difference != o.difference:
		return s.Examples[0], o.Examples[0], true
	case s.Escaped != "" && o.kinds > 0 && o.isOwn():
		return s.Escaped, o.Examples[0], true
	}
	return "", "", false
}
