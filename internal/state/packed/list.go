package packed

import (
	"bytes"
	"encoding/binary"
)

// In a table with a Tail, the rows whose keys differ only in the tail form a list, descending by
// tail. Only the first row of a list has a slot. In the chunk, each row comes after the Refs of its
// neighbours in the list, so it is moved or removed without a search.
const (
	linksSize = 8
	// Where the Refs are in the links.
	previous, following = 0, 4
	// soughtKeys is for how many lists, at most, a table knows where the last search ended.
	soughtKeys = 16
)

// lead returns how many bytes come before each row.
func (t *Table) lead() int {
	if t.Tail > 0 {
		return linksSize
	}
	return 0
}

func (t *Table) links(ref Ref) []byte {
	return t.chunks[ref>>refBits].data[ref&(1<<refBits-1)*unit-linksSize:]
}

func (t *Table) neighbour(ref Ref, side int) Ref {
	return Ref(binary.LittleEndian.Uint32(t.links(ref)[side:]))
}

// Next returns the row that follows in the list, or 0. Find returns the first one.
func (t *Table) Next(ref Ref) Ref { return t.neighbour(ref, following) }

// chain makes two rows neighbours. One of them may be 0.
func (t *Table) chain(before, after Ref) {
	if before != 0 {
		binary.LittleEndian.PutUint32(t.links(before)[following:], uint32(after))
	}
	if after != 0 {
		binary.LittleEndian.PutUint32(t.links(after)[previous:], uint32(before))
	}
}

// HashOf returns the Hash of a row's key without its tail.
func (t *Table) HashOf(key []byte) uint64 { return Hash(key[:len(key)-t.Tail]) }

// Lookup returns the row of a key with its tail, or 0 if there is none.
//
// To look for many rows of a list, begin with the first one. Then each search begins where the last
// one ended.
func (t *Table) Lookup(key []byte) Ref {
	if t.Tail == 0 {
		return t.Find(Hash(key), key)
	}
	if _, ref := t.seek(t.HashOf(key), key); ref != 0 && string(t.Row(ref).Key()) == string(key) {
		return ref
	}
	return 0
}

// seek returns the last row in a key's list that has a larger tail, and the next one.
//
// Many rows in ascending order may belong behind the same million of other rows. So seek tries to
// start at the row where it ended before.
func (t *Table) seek(hash uint64, key []byte) (before, after Ref) {
	n := len(key) - t.Tail
	goesFirst := func(ref Ref) bool { return ref != 0 && bytes.Compare(t.Row(ref).Key()[n:], key[n:]) > 0 }
	if after = t.Find(hash, key[:n]); !goesFirst(after) {
		return 0, after
	}
	last := &t.sought[hash%soughtKeys]
	if *last != 0 {
		if other := t.Row(*last).Key(); len(other) == len(key) && bytes.HasPrefix(other, key[:n]) && goesFirst(*last) {
			after = *last
		}
	}
	for goesFirst(after) {
		before, after = after, t.Next(after)
		t.steps++
	}
	*last = before
	return before, after
}

// enlist puts a new row into the list of its key. It returns false if there is no such list.
func (t *Table) enlist(hash uint64, key []byte, ref Ref) bool {
	before, after := t.seek(hash, key)
	if before == 0 && after == 0 {
		return false
	}
	t.chain(before, ref)
	t.chain(ref, after)
	if before == 0 {
		t.setSlot(hash, after, ref)
	}
	return true
}

// redirect makes all that refers to a row refer to its new place. If that is 0, the row is not
// found any more.
func (t *Table) redirect(hash uint64, ref, to Ref) {
	if t.Tail > 0 {
		before, after := t.neighbour(ref, previous), t.Next(ref)
		if last := &t.sought[hash%soughtKeys]; *last == ref {
			*last = before
		}
		if to == 0 {
			to = after
		} else {
			t.chain(to, after)
		}
		if t.chain(before, to); before != 0 {
			return
		}
	}
	t.setSlot(hash, ref, to)
}

// setSlot replaces the row of a slot, or empties the slot.
func (t *Table) setSlot(hash uint64, old, now Ref) {
	if i := t.slotOf(uint32(hash>>32), old); now == 0 {
		t.erase(i)
	} else {
		t.slots[i] = hash&^(1<<32-1) | uint64(now)
	}
}
