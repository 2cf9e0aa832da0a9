package rows

import (
	"bytes"
	"slices"

	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/state/packed"
)

// Cursor reads a Timed store in the order of time: see state.Cursor. It holds one page of encoded
// keys, and no values.
type Cursor struct {
	s *Timed
	keyPage
}

// Cursor returns a cursor without entries.
func (s *Timed) Cursor() *Cursor { return &Cursor{s, keyPage{g: &s.segmented, isLast: true}} }

// Select begins anew, with the entries whose Place.At is in [from, to].
func (c *Cursor) Select(from, to int64) {
	c.s.Check()
	c.g.readClock()
	from = max(from, c.g.clock.Horizon(), 0)
	c.from, c.to, c.isLast = appendPlace(c.from[:0], Place{At: from}, c.g.tail), to, from > to
	c.isInWindow = false
	c.empty()
}

// Peek returns Place.At of the next entry, and whether there is one.
func (c *Cursor) Peek() (at int64, ok bool) {
	for c.i == len(c.names) {
		p := c.nextPart()
		if p == nil {
			return 0, false
		}
		c.s.bring(p)
		c.fill(p)
	}
	return placeOf(c.names[c.i], c.g.tail).At, true
}

// Skip moves past the entry that Peek has found.
func (c *Cursor) Skip() { c.i++ }

// Take is like Skip, and returns the entry. If the entry is gone, only its Name is set.
func (c *Cursor) Take() (f Found, ok bool) {
	f.Name = c.names[c.i]
	c.i++
	f.Value, f.Cell, f.At, ok = c.s.read(c.s.look(c.s.part(placeOf(f.Name, c.g.tail).At), f.Name))
	return f, ok
}

// keyPage has the next encoded keys of a store in the order of time.
type keyPage struct {
	g      *segmented
	from   []byte // the next page begins here
	to     int64
	isLast bool
	// isInWindow is set if one window has filled the last page, and goes on in the next.
	isInWindow bool
	names      [][]byte
	i          int    // index of the next one
	buf        []byte // has the latest names
	size       int64  // memory of the names
}

const (
	leastPageSize = 256 << 10
	pageChunk     = 4 << 10
	sliceSize     = 24
)

func (k *keyPage) empty() {
	if clear(k.names); cap(k.names) > 2*lastPage {
		k.names = nil
	}
	k.names, k.i, k.buf, k.size = k.names[:0], 0, k.buf[:0], 0
}

// nextPart returns the part of the next page; nil if there is none.
func (k *keyPage) nextPart() *part {
	if k.empty(); k.isLast {
		return nil
	}
	g := k.g
	n, ok := g.next(g.clock.Number(placeOf(k.from, g.tail).At))
	if !ok || n > g.clock.Number(k.to) {
		return nil
	}
	start, _ := g.clock.Bounds(n)
	return g.part(start)
}

func (k *keyPage) add(name []byte) {
	if cap(k.buf)-len(k.buf) < len(name) {
		k.buf = make([]byte, 0, max(pageChunk, len(name)))
	}
	k.buf = append(k.buf, name...)
	k.names = append(k.names, k.buf[len(k.buf)-len(name):])
	k.size += int64(len(name)) + sliceSize
}

// fill reads the next page from a part. The backend has its rows in the order of keys, so each page
// takes a scan of the whole segment, unless it lies within one window. Such pages are large.
func (k *keyPage) fill(p *part) {
	g, isInMemory := k.g, p.rest.IsEmpty()
	most := max(leastPageSize, g.m.env.Budget.Limit()/4)
	var next []byte // the first name that the page has no room for
	if k.isInWindow {
		next = appendPlace(nil, Place{At: placeOf(k.from, g.tail).At + 1}, g.tail)
	}
	g.ascend(p, k.from, func(name []byte, at int64) bool {
		switch {
		case at > k.to || next != nil && g.compareTimes(name, next) >= 0:
			return false
		case k.size > most || isInMemory && len(k.names) == lastPage:
			next = bytes.Clone(name)
			return false
		}
		k.add(name)
		return true
	})
	if !isInMemory {
		next = k.addStored(p, next, most)
		slices.SortFunc(k.names, g.compareTimes)
	}
	if next == nil {
		_, last := g.clock.Bounds(p.number)
		next = appendPlace(k.from[:0], Place{At: last + 1}, g.tail)
	}
	at := placeOf(next, g.tail).At
	k.from, k.isLast = next, at > k.to || at < 0 // negative after the largest time
	k.isInWindow = g.tail == state.WindowTail && len(k.names) > 0 && placeOf(k.names[0], g.tail).At == at
}

// addStored adds the names before next that only the backend has. It returns an earlier next if
// they take more than most bytes.
func (k *keyPage) addStored(p *part, next []byte, most int64) []byte {
	g, here := k.g, placeOf(k.from, k.g.tail)
	keyOf := func(name []byte) []byte { return name[:len(name)-g.tail] }
	var from, unread []byte
	if k.isInWindow {
		from = keyOf(k.from)
	}
	g.onlyStored(p, from, func(name []byte, at int64) bool {
		if k.isInWindow && placeOf(next, g.tail) == here && bytes.Compare(name, keyOf(next)) >= 0 {
			unread = bytes.Clone(name)
			return false
		}
		if at <= k.to && g.compareTimes(name, k.from) >= 0 && (next == nil || g.compareTimes(name, next) < 0) {
			if k.add(name); k.size > most {
				next = k.shorten()
			}
		}
		return true
	})
	// The prefixes of a key come before it. But with the time appended, they may be among the unread.
	for n := 0; unread != nil && n < len(keyOf(next)); n++ {
		name := appendPlace(next[:n:n], here, g.tail)
		if bytes.Compare(name, unread) >= 0 && g.compareTimes(name, k.from) >= 0 && p.Find(packed.Hash(name), name) == 0 {
			if _, ok := g.m.stored(p, name); ok {
				k.add(name)
			}
		}
	}
	return next
}

// shorten leaves the last quarter of the names to the next page, and returns the first of them.
func (k *keyPage) shorten() (next []byte) {
	slices.SortFunc(k.names, k.g.compareTimes)
	all, n := k.names, len(k.names)*3/4
	k.names, k.buf, k.size = all[:0], nil, 0
	for _, name := range all[:n] {
		k.add(name)
	}
	next = bytes.Clone(all[n])
	clear(all[n:])
	return next
}

// ascend visits the entries of a part that are in memory, in the order of time, from a name on.
func (g *segmented) ascend(p *part, from []byte, visit func(name []byte, at int64) bool) {
	tree := g.inTimeOrder(p)
	p.pivot = from
	tree.Ascend(0, func(ref packed.Ref) bool {
		row := p.Row(ref)
		_, has := g.m.timeNow(row)
		return !has || visit(row.Key(), placeOf(row.Key(), g.tail).At)
	})
}

// onlyStored visits the entries of a part that are not in memory, in the backend's order, from a
// name on.
func (g *segmented) onlyStored(p *part, from []byte, visit func(name []byte, at int64) bool) {
	if p.rest.IsEmpty() {
		return
	}
	err := g.m.scanStored(p, from, nil, false, func(name, _ []byte) bool {
		return p.Find(packed.Hash(name), name) != 0 || visit(name, placeOf(name, g.tail).At)
	})
	if err != nil {
		g.m.Fail("read segment %d: %w", p.number, err)
	}
}
