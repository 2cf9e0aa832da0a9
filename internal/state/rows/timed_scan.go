package rows

import (
	"bytes"
	"cmp"
	"math"
	"slices"

	"github.com/kolkstreams/kolk/internal/state/bloom"
	"github.com/kolkstreams/kolk/internal/state/packed"
)

// Query selects entries of a Timed store.
type Query struct {
	// Key selects the entries of one key, ordered by place. If it is nil, the query visits all keys,
	// ordered by place, then by encoded key.
	Key      []byte
	Lo, Hi   int64 // bounds of Place.At, inclusive
	Until    int64 // upper bound of Place.From, inclusive
	Backward bool  // descending order; only with Key
}

// timedItem is an entry that a query has found, either in memory or as a row of the backend.
type timedItem struct {
	item      // in memory; without a row for a row of the backend
	row  span // of a row of the backend: its place in walk.buf
}

// compareTimes orders names by their place in time, then by key.
func (g *segmented) compareTimes(a, b []byte) int {
	p, q := placeOf(a, g.tail), placeOf(b, g.tail)
	if c := cmp.Or(cmp.Compare(p.At, q.At), cmp.Compare(p.From, q.From)); c != 0 {
		return c
	}
	return bytes.Compare(a[:len(a)-g.tail], b[:len(b)-g.tail])
}

// inTimeOrder returns the tree of a part's rows by place in time. The first call builds the tree.
func (g *segmented) inTimeOrder(p *part) *refTree {
	if p.byTime == nil {
		p.byTime = p.tree(g.compareTimes)
	}
	return p.byTime
}

// Each visits the entries of a query until visit returns false. The query sees the store as it was
// when Each was called, so visit may write to the store.
func (s *Timed) Each(q Query, visit func(Found) bool) {
	s.Check()
	s.readClock()
	q.Lo = max(q.Lo, s.clock.Horizon(), 0)
	if q.Lo > q.Hi {
		return
	}
	w := walk{s: s, q: q, view: s.begin(), epoch: s.epoch, visit: visit, items: s.items[:0]}
	s.items = nil
	defer w.end()
	if q.Key != nil {
		w.key()
	} else {
		w.all()
	}
}

// walk is a running query.
type walk struct {
	s     *Timed
	q     Query
	view  view
	epoch uint64
	visit func(Found) bool
	items []timedItem
	buf   []byte
}

func (w *walk) end() {
	w.s.Memory.end()
	clear(w.items)
	if cap(w.items) <= lastPage {
		w.s.items = w.items[:0]
	}
}

// key visits the entries of one key.
func (w *walk) key() {
	s, q := w.s, &w.q
	s.nb = appendPlace(append(s.nb[:0], q.Key...), Place{At: q.Lo}, s.tail)
	n := len(s.nb)
	s.nb = append(appendPlace(append(s.nb, q.Key...), Place{At: q.Hi, From: math.MaxInt64}, s.tail), 0)
	key, first, last, end := s.nb[:n-s.tail], s.nb[:n], s.nb[n:2*n], s.nb[n:]
	// Between first and last there are also names of longer keys that begin with the same bytes.
	wants := func(name []byte) bool {
		return len(name) == len(first) && bytes.HasPrefix(name, key) && placeOf(name, s.tail).From <= q.Until
	}
	for _, p := range s.between(q.Lo, q.Hi) {
		begin := len(w.items)
		tree := p.inKeyOrder()
		p.pivot = first
		tree.Ascend(0, func(ref packed.Ref) bool {
			row := p.Row(ref)
			if bytes.Compare(row.Key(), last) > 0 {
				return false
			}
			if wants(row.Key()) {
				w.items = append(w.items, timedItem{item: s.itemOf(row)})
			}
			return true
		})
		if w.stored(p, first, end, wants) {
			w.sort(begin, bytes.Compare)
		}
	}
	if q.Backward {
		slices.Reverse(w.items)
	}
	w.show()
}

// all visits the entries of all keys, segment by segment. It loads each segment into memory first,
// if there is room.
func (w *walk) all() {
	s, q := w.s, &w.q
	for _, p := range s.between(q.Lo, q.Hi) {
		s.bring(p)
		w.items, w.buf = w.items[:0], w.buf[:0]
		lo, hi := s.within(p, q.Lo, q.Hi)
		tree := s.inTimeOrder(p)
		p.pivot = appendPlace(nil, Place{At: lo}, s.tail)
		tree.Ascend(0, func(ref packed.Ref) bool {
			row := p.Row(ref)
			at := placeOf(row.Key(), s.tail)
			if at.At > hi {
				return false
			}
			if at.From <= q.Until {
				w.items = append(w.items, timedItem{item: s.itemOf(row)})
			}
			return true
		})
		if w.stored(p, nil, nil, func(name []byte) bool {
			at := placeOf(name, s.tail)
			return at.At >= lo && at.At <= hi && at.From <= q.Until
		}) {
			w.sort(0, s.compareTimes)
		}
		if !w.show() {
			return
		}
	}
}

// First returns the time of the earliest entry at from or later.
func (s *Timed) First(from int64) (at int64, ok bool) {
	s.Check()
	s.readClock()
	from = max(from, s.clock.Horizon(), 0)
	for n, more := s.next(s.clock.Number(from)); more; n, more = s.next(n + 1) {
		start, _ := s.clock.Bounds(n)
		p := s.part(max(from, start))
		s.bring(p)
		s.ascend(p, appendPlace(nil, Place{At: from}, s.tail), func(_ []byte, found int64) bool {
			at, ok = found, true
			return false
		})
		s.onlyStored(p, nil, func(_ []byte, found int64) bool {
			if found >= from && (!ok || found < at) {
				at, ok = found, true
			}
			return true
		})
		if ok {
			return at, true
		}
	}
	return 0, false
}

// within returns what of the range [lo, hi] lies in a part.
func (s *Timed) within(p *part, lo, hi int64) (int64, int64) {
	first, last := s.clock.Bounds(p.number)
	return max(lo, first), min(hi, last)
}

// between returns the parts between two times, ascending. It leaves out those that have neither
// rows in memory nor in the backend.
func (s *Timed) between(lo, hi int64) (all []*part) {
	last := s.clock.Number(hi)
	for n, ok := s.next(s.clock.Number(lo)); ok && n <= last; n, ok = s.next(n + 1) {
		start, _ := s.clock.Bounds(n)
		all = append(all, s.part(max(lo, start)))
	}
	return all
}

// stored adds the backend's rows that are not in memory and for which wants returns true. It
// reports whether there are any.
func (w *walk) stored(p *part, from, to []byte, wants func(name []byte) bool) bool {
	if p.rest.IsEmpty() {
		return false
	}
	s, n := w.s, len(w.items)
	err := s.scanStored(p, from, to, false, func(name, value []byte) bool {
		if !wants(name) || p.Find(packed.Hash(name), name) != 0 {
			return true
		}
		start := len(w.buf)
		w.buf = append(append(w.buf, name...), s.checked(name, value)...)
		w.items = append(w.items, timedItem{row: span{start, start + len(name), len(w.buf)}})
		return true
	})
	if err != nil {
		s.Fail("read segment %d: %w", p.number, err)
	}
	return len(w.items) > n
}

func (w *walk) sort(from int, compare func(a, b []byte) int) {
	name := func(it timedItem) []byte {
		if it.item.row == nil {
			return w.buf[it.row.start:it.row.key]
		}
		return it.item.row.Key()
	}
	slices.SortFunc(w.items[from:], func(a, b timedItem) int { return compare(name(a), name(b)) })
}

// bring reads all rows of a part into memory, if the budget has room for them. Later queries then
// do not read the segment from the backend.
func (s *Timed) bring(p *part) {
	if p.rest.IsEmpty() {
		return
	}
	losses := p.losses
	complete := true
	var buf []byte
	var rows []span
	err := s.scanStored(p, nil, nil, false, func(name, value []byte) bool {
		start := len(buf)
		buf = append(append(buf, name...), s.checked(name, value)...)
		rows = append(rows, span{start, start + len(name), len(buf)})
		complete = s.env.Budget.Over()+int64(len(buf))+int64(len(rows))*24 <= 0 || s.env.Budget.Limit() == 0
		return complete
	})
	if err != nil {
		s.Fail("read segment %d: %w", p.number, err)
	}
	if !complete {
		return
	}
	for _, r := range rows {
		name, stored := buf[r.start:r.key], buf[r.key:r.end]
		hash := packed.Hash(name)
		if ref := p.Find(hash, name); ref == 0 {
			s.enter(p, hash, name, stored, 0)
		} else if row := p.Row(ref); s.was(row) == unknown {
			s.teach(row, stored)
		}
	}
	// Adding the rows may have evicted others.
	if p.losses == losses {
		p.rest.Close()
		p.rest = bloom.NewRest(s.env.Budget, false)
	}
}

// show visits the items in order. It returns false if visit did.
func (w *walk) show() bool {
	s := w.s
	for i := range w.items {
		f, has := w.read(&w.items[i])
		if !has {
			continue
		}
		if !w.visit(f) {
			return false
		}
		s.Check()
		if s.epoch != w.epoch {
			s.Fail("a range went on after a commit: a loop over a store must end in the call that began it")
		}
	}
	return true
}

// read returns the entry of an item as the query sees it. has is false if the entry is a delete.
func (w *walk) read(it *timedItem) (f Found, has bool) {
	s := w.s
	if it.item.row == nil {
		name, row := w.buf[it.row.start:it.row.key], w.buf[it.row.key:it.row.end]
		return encoded(name, row), true
	}
	f, isStored, has := s.seen(w.view, it.item)
	if !isStored {
		return f, has
	}
	row, has := s.Memory.stored(s.part(placeOf(f.Name, s.tail).At), f.Name)
	if has {
		f.At, f.Value = timeOf(row), row[timeSize:]
	}
	return f, has
}
