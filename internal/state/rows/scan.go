package rows

import (
	"bytes"

	"github.com/kolkstreams/kolk/internal/state/packed"
)

// item is a row in memory, and the number of its change when the range came to the row.
type item struct {
	row    packed.Row
	change int32
}

func (m *Memory) itemOf(row packed.Row) item {
	if row.Has(open) {
		return item{row, row.Link()}
	}
	return item{row, noChange}
}

// view is the state that a range sees: that of its beginning. Changes of this tick and later ones
// are left out. Until the next commit, nobody changes a committed value.
type view uint32

// begin begins a range, and must be followed by a call of end.
func (m *Memory) begin() view {
	m.open.loops++
	m.open.tick++
	return view(m.open.tick)
}

func (m *Memory) end() { m.open.loops-- }

// seen returns an entry as a range sees it. isStored says that the entry is what the backend has,
// and not in memory. has is false if there is no entry.
func (m *Memory) seen(v view, it item) (f Found, isStored, has bool) {
	f.Name, f.Cell = it.row.Key(), NoCell
	for i := it.change; i != noChange; {
		c := &m.open.list[i]
		if c.tick < uint32(v) {
			f.At, f.Cell = c.at, c.cell
			if c.value != nil {
				f.Value = c.value[timeSize:]
			}
			return f, false, c.has
		}
		i = c.older
	}
	switch {
	case it.row.Has(blank):
		return f, true, false
	case !it.row.Has(present):
		return f, false, false
	}
	value := it.row.Value()[m.lead():]
	f.At, f.Value = timeOf(value), value[timeSize:]
	return f, false, true
}

// Scan visits the entries with from <= key < to, in order of key. A nil bound means the end of the
// store.
func (t *Table) Scan(from, to []byte, reverse bool, visit func(Found) bool) {
	var streamTime int64
	if t.ages.ttl > 0 {
		streamTime = t.env.StreamTime()
	}
	t.ScanAt(streamTime, from, to, reverse, visit)
}

// ScanAt is Scan for the entries that have not expired at a stream time.
func (t *Table) ScanAt(streamTime int64, from, to []byte, reverse bool, visit func(Found) bool) {
	t.Check()
	t.scan(t.parts[0], streamTime, from, to, reverse, visit)
}

// Scan visits the entries with from <= name < to that lie in the segment of a place, in order of
// name. It visits none if the place has expired.
func (s *Timed) Scan(p Place, from, to []byte, visit func(Found) bool) {
	if s.Admits(p) {
		s.scan(s.part(p.At), 0, from, to, false, visit)
	}
}

func (m *Memory) scan(p *part, streamTime int64, from, to []byte, reverse bool, visit func(Found) bool) {
	if to != nil && bytes.Compare(from, to) >= 0 {
		return
	}
	v, epoch := m.begin(), m.epoch
	defer m.end()
	over := overlay{m: m, p: p, view: v, from: from, to: to, reverse: reverse}
	under := backing{m: m, p: p, from: from, to: to, reverse: reverse}
	for {
		a, inMemory, has := over.head()
		b, isStored := under.head()
		if inMemory && isStored {
			c := bytes.Compare(a.Name, b.Name)
			if reverse {
				c = -c
			}
			if c == 0 {
				under.i++ // the entry in memory is newer
			}
			inMemory = c <= 0
		}
		switch {
		case inMemory:
			over.i++
			under.pass(a.Name)
			if !has {
				continue
			}
		case isStored:
			under.i++
			a = b
		default:
			return
		}
		if m.hasExpired(a.At, streamTime) {
			continue
		}
		if !visit(a) {
			return
		}
		m.Check()
		if m.epoch != epoch {
			m.Fail("a range went on after a commit: a loop over a store must end in the call that began it")
		}
	}
}

const (
	firstPage = 16
	lastPage  = 1024
)

// overlay reads the rows in memory page by page, so that visit may change the tree between two
// pages.
type overlay struct {
	m        *Memory
	p        *part
	view     view
	from, to []byte
	reverse  bool
	page     []item
	size, i  int
	done     bool
}

// head returns the entry at the cursor. has is false if the entry is a delete.
func (o *overlay) head() (f Found, ok, has bool) {
	for {
		if o.i == len(o.page) && (o.done || !o.fill()) {
			return Found{}, false, false
		}
		f, isStored, has := o.m.seen(o.view, o.page[o.i])
		if !isStored {
			return f, true, has
		}
		o.i++
	}
}

func (o *overlay) fill() bool {
	o.size = min(max(firstPage, 2*o.size), lastPage)
	o.page, o.i = o.page[:0], 0
	take := func(ref packed.Ref) bool {
		row := o.p.Row(ref)
		if name := row.Key(); o.reverse {
			if o.to != nil && bytes.Compare(name, o.to) >= 0 {
				return true // to itself is not part of the range
			}
			if bytes.Compare(name, o.from) < 0 {
				return false
			}
		} else if o.to != nil && bytes.Compare(name, o.to) >= 0 {
			return false
		}
		o.page = append(o.page, o.m.itemOf(row))
		return len(o.page) < o.size
	}
	tree := o.p.inKeyOrder()
	switch {
	case o.reverse && o.to == nil:
		tree.Reverse(take)
	case o.m.peeked != nil:
		o.peek(tree, take)
	case !o.reverse:
		o.p.pivot = o.from
		tree.Ascend(0, take)
	default:
		o.p.pivot = o.to
		tree.Descend(0, take)
	}
	if len(o.page) < o.size {
		o.done = true
		return len(o.page) > 0
	}
	last := o.page[len(o.page)-1].row.Key()
	if o.reverse {
		o.to = last
	} else {
		o.from = append(bytes.Clone(last), 0)
	}
	return true
}

// backing reads the backend page by page, so that visit is not called during a read of the backend.
// It does not read the backend as long as memory has all rows.
type backing struct {
	m        *Memory
	p        *part
	from, to []byte
	reverse  bool
	buf      []byte
	page     []span
	size, i  int
	done     bool
}

// span is the place of a row in a buffer: where its key starts, where the key ends, and where the
// value ends.
type span struct{ start, key, end int }

func (b *backing) head() (Found, bool) {
	if b.i == len(b.page) && (b.done || b.p.rest.IsEmpty() || !b.fill()) {
		return Found{}, false
	}
	s := b.page[b.i]
	row := b.buf[s.key:s.end]
	return encoded(b.buf[s.start:s.key:s.key], row), true
}

// pass is called for each entry in memory that the range has passed. If rows leave memory later,
// the backend is read from there on.
func (b *backing) pass(name []byte) {
	if b.size > 0 {
		return // the backend is being read
	}
	if b.reverse {
		b.to = name
	} else {
		b.from = append(append(b.buf[:0], name...), 0)
		b.buf = b.from
	}
}

func (b *backing) fill() bool {
	if b.size == 0 {
		b.buf = nil // has from
	}
	b.size = min(max(firstPage, 2*b.size), lastPage)
	b.page, b.i, b.buf = b.page[:0], 0, b.buf[:0]
	err := b.m.scanStored(b.p, b.from, b.to, b.reverse, func(key, value []byte) bool {
		start := len(b.buf)
		b.buf = append(append(b.buf, key...), b.m.checked(key, value)...)
		b.page = append(b.page, span{start, start + len(key), len(b.buf)})
		return len(b.page) < b.size && len(b.buf) < 1<<20
	})
	if err != nil {
		b.m.Fail("read a range: %w", err)
	}
	if len(b.page) < b.size && len(b.buf) < 1<<20 {
		b.done = true
		return len(b.page) > 0
	}
	s := b.page[len(b.page)-1]
	last := bytes.Clone(b.buf[s.start:s.key])
	if b.reverse {
		b.to = last
	} else {
		b.from = append(last, 0)
	}
	return true
}
