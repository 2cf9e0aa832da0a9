package packed

import (
	"cmp"
	"hash/maphash"
	"slices"
)

// Table finds rows by key. The rows lie in chunks, which are filled one after another, and are
// given up as a whole. The zero value is an empty table without pinning marks.
//
// Rows can be moved by Replace, Evict and Compact, and by nothing else. These methods tell the
// owner.
type Table struct {
	// Pins are the marks that keep a row in memory. Only Mark may set or clear them.
	Pins Marks
	// Moved is called when a row got another place. The row's bytes at the old place are still the
	// same.
	Moved func(to Ref, row Row)
	// Most is how many chunks the table may have. 0 is as many as a Ref can name.
	Most int
	// Tail, if set, is the length of the end of each key that orders the rows of a list.
	Tail int

	// slots is a hash table with linear probing. A slot has 32 bits of the key's hash and the row's
	// Ref. The order of the slots is that of the hashes, so the table can grow without looking at
	// the rows.
	slots  []uint64
	count  int
	chunks []chunk         // by number; number 0 has no rows
	free   []uint32        // numbers that can be used again
	queue  []uint32        // the filled chunks, the oldest first
	head   uint32          // the chunk that is being filled
	bytes  int64           // size of all chunks
	dead   int64           // size of all dead rows
	sought [soughtKeys]Ref // with lists: by hash of the key, the row behind which the last search ended
	steps  int             // with lists: rows that searches have passed
}

type chunk struct {
	data   []byte // up to the end of the last row
	rows   int32  // not dead
	pinned int32
	dead   int64 // size of the dead rows
}

const (
	firstChunk = 512 // there can be thousands of tables with few rows
	lastChunk  = 1 << refBits * unit
	ownChunk   = lastChunk / 4 // a larger row gets a chunk of its own
	mostChunks = 1 << (32 - refBits)
	spare      = 512 // chunk numbers that only Evict and Compact may use
)

var seed = maphash.MakeSeed()

// Hash returns the hash of a key, as the methods of Table want it.
func Hash(key []byte) uint64 { return maphash.Bytes(seed, key) }

// Count returns the number of keys, or of lists.
func (t *Table) Count() int { return t.count }

// Rows returns the number of rows.
func (t *Table) Rows() (n int) {
	for _, c := range t.chunks {
		n += int(c.rows)
	}
	return n
}

// Pinned returns the number of pinned rows.
func (t *Table) Pinned() (n int) {
	for _, c := range t.chunks {
		n += int(c.pinned)
	}
	return n
}

// Held returns the size of the table in bytes.
func (t *Table) Held() int64 { return t.bytes + int64(len(t.slots))*8 }

// Row returns the row at a place.
func (t *Table) Row(ref Ref) Row { return Row(t.chunks[ref>>refBits].data[ref&(1<<refBits-1)*unit:]) }

// Find returns the row of a key, or 0 if there is none. With lists, key has no tail.
func (t *Table) Find(hash uint64, key []byte) Ref {
	if t.count == 0 {
		return 0
	}
	h := uint32(hash >> 32)
	for i := t.home(h); ; {
		x := t.slots[i]
		if x == 0 {
			return 0
		}
		if uint32(x>>32) == h {
			if k := t.Row(Ref(x)).Key(); string(k[:len(k)-t.Tail]) == string(key) {
				return Ref(x)
			}
		}
		if i++; i == len(t.slots) {
			i = 0
		}
	}
}

func (t *Table) home(h uint32) int { return int(uint64(h) * uint64(len(t.slots)) >> 32) }

// slotOf returns the slot of a row.
func (t *Table) slotOf(h uint32, ref Ref) int {
	i := t.home(h)
	for Ref(t.slots[i]) != ref {
		if i++; i == len(t.slots) {
			i = 0
		}
	}
	return i
}

// IsFull reports whether nearly all numbers of chunks are in use, which takes at least 4 GiB. Then
// call Evict before the next Insert or Replace.
func (t *Table) IsFull() bool { return len(t.chunks)-len(t.free) >= cmp.Or(t.Most, mostChunks)-spare }

// Insert adds a row for a key that the table does not have, with space for n bytes of value. hash
// is the HashOf the key.
func (t *Table) Insert(hash uint64, key []byte, n int) (Ref, Row) {
	ref, row := t.Add(key, n)
	if t.Tail > 0 && t.enlist(hash, key, ref) {
		return ref, row
	}
	if 5*(t.count+1) > 4*len(t.slots) {
		t.resize(len(t.slots)*5/4 + 16)
	}
	t.place(hash&^(1<<32-1) | uint64(ref))
	t.count++
	return ref, row
}

// Add adds a row that Find does not return, with space for n bytes of value.
func (t *Table) Add(key []byte, n int) (Ref, Row) {
	ref, row := t.alloc(sizeOf(len(key), n))
	row.setLengths(len(key), n)
	copy(row.Key(), key)
	return ref, row
}

// Expect makes room in an empty table for n keys.
func (t *Table) Expect(n int) { t.resize(n + n/2) }

func (t *Table) place(x uint64) {
	i := t.home(uint32(x >> 32))
	for t.slots[i] != 0 {
		if i++; i == len(t.slots) {
			i = 0
		}
	}
	t.slots[i] = x
}

func (t *Table) resize(n int) {
	old := t.slots
	t.slots = make([]uint64, n)
	for _, x := range old {
		if x != 0 {
			t.place(x)
		}
	}
}

// alloc returns space for a row.
func (t *Table) alloc(size int) (Ref, Row) {
	if t.chunks == nil {
		t.chunks = make([]chunk, 1, 4)
	}
	n, lead := t.head, t.lead()
	if size += lead; size > ownChunk {
		n = t.grow(size)
		t.queue = append(t.queue, n)
	} else if c := &t.chunks[n]; cap(c.data)-len(c.data) < size {
		switch {
		case n == 0:
		case c.rows == 0: // all of them were removed
			t.release(n)
		default:
			t.queue = append(t.queue, n)
		}
		n = t.grow(max(size, int(min(max(t.bytes/4, firstChunk), lastChunk))))
		t.head = n
	}
	c := &t.chunks[n]
	at := len(c.data) + lead
	c.data = c.data[:len(c.data)+size]
	c.rows++
	return Ref(n)<<refBits | Ref(at/unit), Row(c.data[at:])
}

// grow adds a chunk and returns its number.
func (t *Table) grow(size int) (n uint32) {
	if k := len(t.free); k > 0 {
		n, t.free = t.free[k-1], t.free[:k-1]
	} else {
		n = uint32(len(t.chunks))
		t.chunks = append(t.chunks, chunk{})
	}
	t.chunks[n] = chunk{data: make([]byte, 0, size)}
	t.bytes += int64(size)
	return n
}

// Mark sets and clears marks of a row.
func (t *Table) Mark(ref Ref, set, unset Marks) {
	row := t.Row(ref)
	was := row.Has(t.Pins)
	row[0] = row[0]&^byte(unset) | byte(set)
	if is := row.Has(t.Pins); is != was {
		c := &t.chunks[ref>>refBits]
		if c.pinned++; was {
			c.pinned -= 2
		}
	}
}

// Fit makes the row's value n bytes long, if the row has space for them at its place.
func (t *Table) Fit(row Row, n int) bool {
	key, value, _ := row.spans()
	if n >= longValue != (row[1] == longValue) || sizeOf(value-key, n) != row.Size() {
		return false
	}
	row.setLengths(value-key, n)
	return true
}

// Replace gives a row another place, with space for n bytes of value. Key, marks and link stay.
func (t *Table) Replace(ref Ref, n int) (Ref, Row) {
	old := t.Row(ref)
	key := old.Key()
	to, row := t.alloc(sizeOf(len(key), n))
	row.setLengths(len(key), n)
	copy(row.Key(), key)
	row[0] = old[0]
	row.SetLink(old.Link())
	if row.Has(t.Pins) {
		t.chunks[to>>refBits].pinned++
	}
	t.redirect(t.HashOf(key), ref, to)
	if t.Moved != nil {
		t.Moved(to, row)
	}
	t.bury(ref, old)
	return to, row
}

// Remove removes a row.
func (t *Table) Remove(ref Ref) {
	row := t.Row(ref)
	t.redirect(t.HashOf(row.Key()), ref, 0)
	t.bury(ref, row)
}

func (t *Table) bury(ref Ref, row Row) {
	c := &t.chunks[ref>>refBits]
	if row.Has(t.Pins) {
		c.pinned--
	}
	row[0] = byte(dead)
	size := int64(t.lead() + row.Size())
	c.rows--
	c.dead += size
	t.dead += size
	if n := uint32(ref >> refBits); c.rows == 0 && n != t.head {
		t.queue = slices.DeleteFunc(t.queue, func(q uint32) bool { return q == n })
		t.release(n)
	}
}

// release gives up a chunk that is not in the queue.
func (t *Table) release(n uint32) {
	t.bytes -= int64(cap(t.chunks[n].data))
	t.dead -= t.chunks[n].dead
	t.chunks[n] = chunk{}
	t.free = append(t.free, n)
}

// erase empties a slot, and moves the following ones if they would not be found any more.
func (t *Table) erase(i int) {
	n := len(t.slots)
	for j := i; ; {
		if j++; j == n {
			j = 0
		}
		x := t.slots[j]
		if x == 0 {
			break
		}
		home := t.home(uint32(x >> 32))
		if i <= j && i < home && home <= j || i > j && (i < home || home <= j) {
			continue // the row would come before its home
		}
		t.slots[i], i = x, j
	}
	t.slots[i] = 0
	t.count--
}

// Each calls visit for all rows, or for the pinned ones only. visit may remove the row and change
// its marks, but not add rows.
func (t *Table) Each(pinned bool, visit func(Ref, Row)) {
	for n := range t.chunks {
		t.eachIn(n, pinned, visit)
	}
}

// EachPinned calls visit for the pinned rows of one chunk: number n, or the next one with such
// rows. It returns the number at which to go on, or 0 after the last chunk.
func (t *Table) EachPinned(n int, visit func(Row)) (next int) {
	for n < len(t.chunks) && t.chunks[n].pinned == 0 {
		n++
	}
	if n == len(t.chunks) {
		return 0
	}
	t.eachIn(n, true, func(_ Ref, row Row) { visit(row) })
	return (n + 1) % len(t.chunks)
}

// EachOfChunk calls visit for the rows of chunk number n, from 1. It returns the next number, or 0
// after the last chunk.
func (t *Table) EachOfChunk(n int, visit func(Ref, Row)) (next int) {
	if n >= len(t.chunks) {
		return 0
	}
	t.eachIn(n, false, visit)
	return (n + 1) % len(t.chunks)
}

func (t *Table) eachIn(n int, pinned bool, visit func(Ref, Row)) {
	c := t.chunks[n]
	if c.rows == 0 || pinned && c.pinned == 0 {
		return
	}
	lead := t.lead()
	for at := lead; at < len(c.data); {
		row := Row(c.data[at:])
		ref := Ref(n)<<refBits | Ref(at/unit)
		at += row.Size() + lead
		if !row.Has(dead) && (!pinned || row.Has(t.Pins)) {
			visit(ref, row)
		}
	}
}
