package store

import (
	"bytes"
	"cmp"
	"math"
	"slices"

	"github.com/tidwall/btree"

	"github.com/kolkstreams/kolk/internal/bloom"
	"github.com/kolkstreams/kolk/internal/packed"
)

// query selects the entries to visit, by key and place.
type query[K comparable] struct {
	key K
	// one selects the entries of key only, ordered by place. Otherwise the query visits all keys,
	// ordered by place, then by encoded key.
	one      bool
	lo, hi   int64 // bounds of place.at, inclusive
	until    int64 // upper bound of place.from, inclusive
	backward bool  // descending order; only with one
}

// timedItem is an entry that a query has found, either in memory or as a row of the backend.
type timedItem struct {
	item      // in memory; without a row for a row of the backend
	row  span // of a row of the backend: its place in walk.buf
}

// compareTimes orders names by their place in time, then by key.
func (g *segmented) compareTimes(a, b []byte) int {
	p, q := placeOf(a, g.tail), placeOf(b, g.tail)
	if c := cmp.Or(cmp.Compare(p.at, q.at), cmp.Compare(p.from, q.from)); c != 0 {
		return c
	}
	return bytes.Compare(a[:len(a)-g.tail], b[:len(b)-g.tail])
}

// inTimeOrder returns the tree of a part's rows by place in time. The first call builds the tree.
func (g *segmented) inTimeOrder(p *part) *btree.BTreeG[packed.Ref] {
	if p.byTime == nil {
		p.byTime = p.tree(g.compareTimes)
	}
	return p.byTime
}

// each visits the entries of a query until visit returns false. The query sees the store as it was
// when each was called, so visit may write to the store.
func (s *timed[K, V]) each(q query[K], visit func(p placed[K], value V, at int64) bool) {
	s.check()
	s.readClock()
	q.lo = max(q.lo, s.clock.Horizon(), 0)
	if q.lo > q.hi {
		return
	}
	w := walk[K, V]{s: s, q: q, view: s.begin(), epoch: s.epoch, visit: visit, items: s.items[:0]}
	s.items = nil
	defer w.end()
	if q.one {
		w.key()
	} else {
		w.all()
	}
}

// walk is a running query.
type walk[K comparable, V any] struct {
	s     *timed[K, V]
	q     query[K]
	view  view
	epoch uint64
	visit func(p placed[K], value V, at int64) bool
	items []timedItem
	buf   []byte
}

func (w *walk[K, V]) end() {
	w.s.memory.end()
	clear(w.items)
	if cap(w.items) <= lastPage {
		w.s.items = w.items[:0]
	}
}

// key visits the entries of one key.
func (w *walk[K, V]) key() {
	s, q := w.s, &w.q
	name := s.encodeName(placed[K]{key: q.key})
	key := bytes.Clone(name[:len(name)-s.tail])
	first := appendPlace(bytes.Clone(key), place{at: q.lo}, s.tail)
	last := appendPlace(bytes.Clone(key), place{at: q.hi, from: math.MaxInt64}, s.tail)
	// Between first and last there are also names of longer keys that begin with the same bytes.
	wants := func(name []byte) bool {
		return len(name) == len(first) && bytes.HasPrefix(name, key) && placeOf(name, s.tail).from <= q.until
	}
	for _, p := range s.between(q.lo, q.hi) {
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
		if w.stored(p, first, append(last[:len(last):len(last)], 0), wants) {
			w.sort(begin, bytes.Compare)
		}
	}
	if q.backward {
		slices.Reverse(w.items)
	}
	w.show()
}

// all visits the entries of all keys, segment by segment. It loads each segment into memory first,
// if there is room.
func (w *walk[K, V]) all() {
	s, q := w.s, &w.q
	for _, p := range s.between(q.lo, q.hi) {
		s.bring(p)
		w.items, w.buf = w.items[:0], w.buf[:0]
		lo, hi := s.within(p, q.lo, q.hi)
		tree := s.inTimeOrder(p)
		p.pivot = appendPlace(nil, place{at: lo}, s.tail)
		tree.Ascend(0, func(ref packed.Ref) bool {
			row := p.Row(ref)
			at := placeOf(row.Key(), s.tail)
			if at.at > hi {
				return false
			}
			if at.from <= q.until {
				w.items = append(w.items, timedItem{item: s.itemOf(row)})
			}
			return true
		})
		if w.stored(p, nil, nil, func(name []byte) bool {
			at := placeOf(name, s.tail)
			return at.at >= lo && at.at <= hi && at.from <= q.until
		}) {
			w.sort(0, s.compareTimes)
		}
		if !w.show() {
			return
		}
	}
}

// first returns the time of the earliest entry at from or later.
func (s *timed[K, V]) first(from int64) (at int64, ok bool) {
	s.check()
	s.readClock()
	from = max(from, s.clock.Horizon(), 0)
	for n, more := s.next(s.clock.Number(from)); more; n, more = s.next(n + 1) {
		start, _ := s.clock.Bounds(n)
		p := s.part(max(from, start))
		s.bring(p)
		s.ascend(p, appendPlace(nil, place{at: from}, s.tail), func(_ []byte, found int64) bool {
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
func (s *timed[K, V]) within(p *part, lo, hi int64) (int64, int64) {
	first, last := s.clock.Bounds(p.number)
	return max(lo, first), min(hi, last)
}

// between returns the parts between two times, ascending. It leaves out those that have neither
// rows in memory nor in the backend.
func (s *timed[K, V]) between(lo, hi int64) (all []*part) {
	last := s.clock.Number(hi)
	for n, ok := s.next(s.clock.Number(lo)); ok && n <= last; n, ok = s.next(n + 1) {
		start, _ := s.clock.Bounds(n)
		all = append(all, s.part(max(lo, start)))
	}
	return all
}

// stored adds the backend's rows that are not in memory and for which wants returns true. It
// reports whether there are any.
func (w *walk[K, V]) stored(p *part, from, to []byte, wants func(name []byte) bool) bool {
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
		s.fail("read segment %d: %w", p.number, err)
	}
	return len(w.items) > n
}

func (w *walk[K, V]) sort(from int, compare func(a, b []byte) int) {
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
func (s *timed[K, V]) bring(p *part) {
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
		s.fail("read segment %d: %w", p.number, err)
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
func (w *walk[K, V]) show() bool {
	s := w.s
	for i := range w.items {
		f, has := w.read(&w.items[i])
		if !has {
			continue
		}
		if !w.visit(s.placedOf(f.name), s.valueOf(f), f.at) {
			return false
		}
		s.check()
		if s.epoch != w.epoch {
			s.fail("a range went on after a commit: a loop over a store must end in the call that began it")
		}
	}
	return true
}

// read returns the entry of an item as the query sees it. has is false if the entry is a delete.
func (w *walk[K, V]) read(it *timedItem) (f found, has bool) {
	s := w.s
	if it.item.row == nil {
		name, row := w.buf[it.row.start:it.row.key], w.buf[it.row.key:it.row.end]
		return found{name: name, at: timeOf(row), value: row[timeSize:], change: noChange}, true
	}
	f, isStored, has := s.seen(w.view, it.item)
	if !isStored {
		return f, has
	}
	row, has := s.memory.stored(s.part(placeOf(f.name, s.tail).at), f.name)
	if has {
		f.at, f.value = timeOf(row), row[timeSize:]
	}
	return f, has
}

func (s *timed[K, V]) placedOf(name []byte) placed[K] {
	p, err := s.readName(name)
	if err != nil {
		s.fail("%w", err)
	}
	return p
}

// keysBetween returns a function that reports whether the encoded form of a key lies in [first,
// last].
func (s *timed[K, V]) keysBetween(first, last K) func(K) bool {
	encode := func(key K) []byte {
		b := s.encodeName(placed[K]{key: key})
		return b[:len(b)-s.tail]
	}
	from, to := bytes.Clone(encode(first)), bytes.Clone(encode(last))
	return func(key K) bool {
		k := encode(key)
		return bytes.Compare(from, k) <= 0 && bytes.Compare(k, to) <= 0
	}
}
