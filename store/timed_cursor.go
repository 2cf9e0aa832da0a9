package store

import (
	"bytes"
	"slices"

	"github.com/kolkstreams/kolk/internal/packed"
	"github.com/kolkstreams/kolk/internal/state"
)

// cursor implements state.Cursor. It holds one page of encoded keys, and no values.
type cursor[K comparable, V any] struct {
	s *timed[K, V]
	keyPage
}

// Cursor returns a cursor without entries.
func (s *timed[K, V]) Cursor() state.Cursor[K, V] {
	return &cursor[K, V]{s, keyPage{g: &s.segmented, isLast: true}}
}

// Select implements state.Cursor.
func (c *cursor[K, V]) Select(from, to int64) {
	c.s.check()
	c.g.readClock()
	from = max(from, c.g.clock.Horizon(), 0)
	c.from, c.to, c.isLast = appendPlace(c.from[:0], place{at: from}, c.g.tail), to, from > to
	c.empty()
}

// Peek implements state.Cursor.
func (c *cursor[K, V]) Peek() (at int64, ok bool) {
	for c.i == len(c.names) {
		p := c.nextPart()
		if p == nil {
			return 0, false
		}
		c.s.bring(p)
		c.fill(p)
	}
	return placeOf(c.names[c.i], c.g.tail).at, true
}

// Skip implements state.Cursor.
func (c *cursor[K, V]) Skip() { c.i++ }

// Take implements state.Cursor.
func (c *cursor[K, V]) Take() (e state.Timed[K, V], ok bool) {
	name := c.names[c.i]
	c.i++
	p := c.s.placedOf(name)
	e.Key, e.At, e.From = p.key, p.at, p.from
	e.Value, e.Written, ok = c.s.get(c.s.look(c.s.part(p.at), name))
	return e, ok
}

// keyPage has the next encoded keys of a store in the order of time.
type keyPage struct {
	g      *segmented
	from   []byte // the next page begins here
	to     int64
	isLast bool
	names  [][]byte
	i      int    // index of the next one
	buf    []byte // has the latest names
	size   int64  // memory of the names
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
	n, ok := g.next(g.clock.Number(placeOf(k.from, g.tail).at))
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
// takes a scan of the whole segment. Such pages are large.
func (k *keyPage) fill(p *part) {
	g, isInMemory := k.g, p.rest.IsEmpty()
	most := max(leastPageSize, g.m.env.Budget.Limit()/4)
	var next []byte // the first name that the page has no room for
	g.ascend(p, k.from, func(name []byte, at int64) bool {
		switch {
		case at > k.to:
			return false
		case k.size > most || isInMemory && len(k.names) == lastPage:
			next = bytes.Clone(name)
			return false
		}
		k.add(name)
		return true
	})
	if !isInMemory {
		g.onlyStored(p, func(name []byte, at int64) {
			if at > k.to || g.compareTimes(name, k.from) < 0 || next != nil && g.compareTimes(name, next) >= 0 {
				return
			}
			if k.add(name); k.size > most {
				next = k.shorten()
			}
		})
		slices.SortFunc(k.names, g.compareTimes)
	}
	if next == nil {
		_, last := g.clock.Bounds(p.number)
		next, k.isLast = appendPlace(k.from[:0], place{at: last + 1}, g.tail), last >= k.to
	}
	k.from = next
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
		return !has || visit(row.Key(), placeOf(row.Key(), g.tail).at)
	})
}

// onlyStored visits the entries of a part that are not in memory.
func (g *segmented) onlyStored(p *part, visit func(name []byte, at int64)) {
	if p.rest.IsEmpty() {
		return
	}
	err := g.m.scanStored(p, nil, nil, false, func(name, _ []byte) bool {
		if p.Find(packed.Hash(name), name) == 0 {
			visit(name, placeOf(name, g.tail).at)
		}
		return true
	})
	if err != nil {
		g.m.fail("read segment %d: %w", p.number, err)
	}
}
