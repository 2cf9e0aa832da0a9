package hotkeys

import (
	"cmp"
	"hash/maphash"
	"slices"
)

const (
	slots = 128
	// keyBytes is how many bytes of a key are kept.
	keyBytes = 256
)

var seed = maphash.MakeSeed()

// sketch finds the most frequent keys with the Space-Saving algorithm, in constant memory. A key
// with more than 1/slots of the records always has a slot.
//
// A new key that finds no free slot takes the one with the smallest count, and counts on from
// there. The count that it takes over may belong to other keys, so it is remembered. Example with
// two slots: after a, a, b, b, b, c the slots are b=3 and c=3. Two of the records of c are not
// sure, so c has at least one.
type sketch struct {
	total  int64 // records, with and without a key
	used   int
	hashes [slots]uint64
	counts [slots]int64
	names  [slots]name
	floor  int64   // no count is less
	next   int     // the counts before it are above floor
	order  []uint8 // the slots, most frequent first; empty after a change
}

// name is the key of a slot.
type name struct {
	key    []byte
	text   string // key in readable form; empty until it is needed
	unsure int64  // records that may belong to other keys
}

// add counts n records of a key. Records without a key only add to the total.
func (s *sketch) add(key []byte, n int64) {
	s.total += n
	if key == nil {
		return
	}
	s.order = s.order[:0]
	hash := maphash.Bytes(seed, key)
	for i, h := range s.hashes[:s.used] {
		if h == hash {
			s.counts[i] += n
			return
		}
	}
	least := s.used
	if s.used < slots {
		s.counts[least] = 0
		s.used++
	} else {
		least = s.least()
	}
	s.names[least] = name{key: append(s.names[least].key[:0], key[:min(len(key), keyBytes)]...), unsure: s.counts[least]}
	s.hashes[least] = hash
	s.counts[least] += n
}

// least returns the first slot with the smallest count. Most keys are rare, so many slots have it.
func (s *sketch) least() int {
	for s.next < slots && s.counts[s.next] != s.floor {
		s.next++
	}
	if s.next == slots {
		s.floor = slices.Min(s.counts[:])
		s.next = slices.Index(s.counts[:], s.floor)
	}
	return s.next
}

// halve halves all counts, so that new records count more than old ones.
func (s *sketch) halve() {
	s.order = s.order[:0]
	used := 0
	for i := range s.used {
		if s.counts[i] < 2 {
			continue
		}
		s.hashes[used], s.counts[used] = s.hashes[i], s.counts[i]/2
		s.names[used], s.names[i] = s.names[i], s.names[used]
		s.names[used].unsure /= 2
		used++
	}
	s.total, s.used, s.floor, s.next = s.total/2, used, 0, 0
}

// Count is how many records a key has.
type Count struct {
	Key     string // in readable form
	Records int64
}

// top returns the n most frequent keys, the first one first. text returns a key in readable form.
func (s *sketch) top(n int, text func([]byte) string) []Count {
	sure := func(i uint8) int64 { return s.counts[i] - s.names[i].unsure }
	if len(s.order) == 0 {
		for i := range s.used {
			s.order = append(s.order, uint8(i))
		}
		slices.SortFunc(s.order, func(a, b uint8) int { return cmp.Compare(sure(b), sure(a)) })
	}
	out := make([]Count, 0, n)
	for _, i := range s.order[:min(n, s.used)] {
		if s.names[i].text == "" {
			s.names[i].text = text(s.names[i].key)
		}
		out = append(out, Count{s.names[i].text, sure(i)})
	}
	return out
}
