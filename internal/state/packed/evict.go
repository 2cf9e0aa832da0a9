package packed

import "slices"

// Evict gives up the oldest chunk, except those with mostly pinned rows. Pinned rows move to the
// newest chunk, as do other rows for which keep returns true. Evict returns false if there is no
// such chunk.
func (t *Table) Evict(keep func(hash uint64, row Row) bool) bool {
	for range t.queue {
		n := t.queue[0]
		t.queue = t.queue[1:]
		if c := &t.chunks[n]; 2*c.pinned <= c.rows {
			t.sweep(n, keep)
			return true
		}
		t.queue = append(t.queue, n)
	}
	n := t.head
	if c := t.chunks; n == 0 || 2*c[n].pinned > c[n].rows {
		return false
	}
	t.head = 0
	t.sweep(n, keep)
	return true
}

// Compact moves rows until less than half of the memory is lost to rows that were removed or have
// got another place.
func (t *Table) Compact() {
	for t.dead > lastChunk/2 && 2*t.dead > t.bytes {
		most := 0
		for i, n := range t.queue {
			if t.chunks[n].dead > t.chunks[t.queue[most]].dead {
				most = i
			}
		}
		n := t.head
		if len(t.queue) > 0 && t.chunks[t.queue[most]].dead >= t.chunks[n].dead {
			n = t.queue[most]
			t.queue = slices.Delete(t.queue, most, most+1)
		} else {
			t.head = 0
		}
		t.sweep(n, func(uint64, Row) bool { return true })
	}
}

// sweep gives up a chunk. The chunk must not be in the queue, nor be the one that is being filled.
func (t *Table) sweep(n uint32, keep func(hash uint64, row Row) bool) {
	data, lead := t.chunks[n].data, t.lead()
	for at := lead; at < len(data); {
		row := Row(data[at:])
		ref := Ref(n)<<refBits | Ref(at/unit)
		size := row.Size()
		at += size + lead
		if row.Has(dead) {
			continue
		}
		hash := t.HashOf(row.Key())
		isPinned := row.Has(t.Pins)
		if !isPinned && !keep(hash, row) {
			t.redirect(hash, ref, 0)
			continue
		}
		if lead+size > ownChunk { // the row is alone
			t.queue = append(t.queue, n)
			return
		}
		to, place := t.alloc(size)
		copy(place, row[:size])
		if isPinned {
			t.chunks[to>>refBits].pinned++
		}
		t.redirect(hash, ref, to)
		if t.Moved != nil {
			t.Moved(to, place)
		}
	}
	t.release(n)
	if len(t.slots) > 1024 && 8*t.count < len(t.slots) {
		t.resize(2*t.count + 16)
	}
}
