package rows

import (
	"bytes"
	"fmt"
	"slices"

	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/state/packed"
)

// answer reads the state of a store at a commit, beside the store's task. It consists of a snapshot
// of the backend, and of the committed rows that the snapshot lacks.
type answer struct {
	backend   state.Backend
	slot      uint16
	rows      state.Snapshot // nil before Pin
	recent    [2][]recentRow // for both slots of the store
	parts     []collection   // parts whose recent rows are not all copied
	room      int            // bytes that recent may still grow by
	treeRows  int            // what is left of that constant
	buf       []byte         // holds the bytes of recent
	isReverse bool
	// visit passes the entries to a function until the function returns false.
	visit func(func(state.Found) bool) error
}

// recentRow is a committed row that the backend does not show yet.
type recentRow struct {
	name  []byte
	value []byte // the row, with its time; nil is a delete
}

func (m *Memory) answer(q *state.Question, room int) *answer {
	return &answer{backend: m.env.Backend, slot: m.env.Slot, room: room, treeRows: treeRows, isReverse: q.IsReverse}
}

// take copies the recent row of a name, if there is one.
func (a *answer) take(slot int, m *Memory, p *part, name []byte) {
	if row, ok := m.recent(p, name); ok {
		a.add(slot, name, row)
	}
}

// collection says which recent rows of a part Collect copies: those with from <= name < to for
// which wants returns true.
type collection struct {
	slot     int
	m        *Memory
	part     *part
	from, to []byte
	wants    func(name []byte) bool // nil wants all rows
	chunk    int                    // the next one to look at
	state    uint64                 // of memory when the collection began
}

// treeRows is how many rows a question may add to trees, or pass in them, in all parts together.
// The task stands still meanwhile, and a tree of millions would take longer than a transaction may.
const treeRows = 20_000

// takeAll copies the recent rows with from <= name < to for which wants returns true. If it cannot
// find them quickly, takeAll leaves the rows to Collect.
func (a *answer) takeAll(slot int, m *Memory, p *part, from, to []byte, wants func(name []byte) bool) {
	c := collection{slot: slot, m: m, part: p, from: from, to: to, wants: wants, state: m.epoch + m.moves}
	isWhole := from == nil && to == nil
	// A part without recent rows would use up the limit that the newest one needs.
	mayUseTree := !isWhole && p.Pinned() > 0 && a.treeRows >= 0
	// A tree slows the writes of new keys, and seldom helps a scan to the end of a large part.
	wantsTree := mayUseTree && (to != nil || p.Count() <= treeRows)
	if wantsTree && !p.hasKeyTree() {
		a.treeRows -= p.listByKey(a.treeRows)
		m.measure(p)
		m.account()
	}
	isTaken := false
	if mayUseTree && p.hasKeyTree() {
		isTaken = a.takeFromTree(&c)
	}
	if !isTaken {
		a.parts = append(a.parts, c)
	}
}

// takeFromTree copies the rows of a collection, or none if it would have to pass too many.
func (a *answer) takeFromTree(c *collection) (isTaken bool) {
	p, recent, room := c.part, a.recent[c.slot], a.room
	p.pivot = c.from
	p.byKey.Ascend(0, func(ref packed.Ref) bool {
		row := p.Row(ref)
		if c.to != nil && bytes.Compare(row.Key(), c.to) >= 0 {
			return false
		}
		a.collect(c, row)
		a.treeRows--
		return a.room >= 0 && a.treeRows >= 0
	})
	if a.treeRows < 0 {
		a.recent[c.slot], a.room = recent, room
		return false
	}
	return true
}

// collect copies a row if the answer needs the row, and the backend does not show it yet.
func (a *answer) collect(c *collection, row packed.Row) {
	if a.room < 0 || !row.Has(waits|frozen) || row.Has(blank) {
		return
	}
	name := row.Key()
	inRange := bytes.Compare(name, c.from) >= 0 && (c.to == nil || bytes.Compare(name, c.to) < 0)
	if inRange && (c.wants == nil || c.wants(name)) {
		a.add(c.slot, name, c.m.committed(row))
	}
}

// Collect copies recent rows, chunk by chunk. Until the next commit or checkpoint, the store
// changes no recent row. But it may move one to another chunk, to make room.
func (a *answer) Collect(looks int) state.Progress {
	for len(a.parts) > 0 && a.room > 0 {
		if looks <= 0 {
			return state.Partial
		}
		c := &a.parts[0]
		c.m.Check()
		if c.m.epoch+c.m.moves != c.state {
			return state.Changed
		}
		c.chunk = c.part.EachPinned(c.chunk, func(row packed.Row) {
			looks--
			a.collect(c, row)
		})
		if c.chunk == 0 {
			a.parts = a.parts[1:]
		}
	}
	if a.room < 0 || len(a.parts) > 0 {
		a.recent, a.buf, a.parts = [2][]recentRow{}, nil, nil
		return state.TooLarge
	}
	return state.Complete
}

// add copies a recent row, if there is room.
func (a *answer) add(slot int, name, row []byte) {
	const overhead = 48
	n := len(name) + len(row)
	if a.room -= n + overhead; a.room < 0 {
		return
	}
	if cap(a.buf)-len(a.buf) < n {
		a.buf = make([]byte, 0, max(n, min(2*cap(a.buf), 64<<10)))
	}
	at := len(a.buf)
	a.buf = append(append(a.buf, name...), row...)
	r := recentRow{name: a.buf[at : at+len(name) : at+len(name)]}
	if row != nil {
		r.value = a.buf[at+len(name) : at+n : at+n]
	}
	a.recent[slot] = append(a.recent[slot], r)
}

// Pin keeps the rows that the backend shows now.
func (a *answer) Pin() { a.rows = a.backend.Snapshot() }

// Release lets the rows go.
func (a *answer) Release() {
	if a.rows != nil {
		a.rows.Release()
	}
}

// Visit passes the entries to visit.
func (a *answer) Visit(visit func(state.Found) bool) error {
	for _, rows := range a.recent {
		slices.SortFunc(rows, func(a, b recentRow) int { return bytes.Compare(a.name, b.name) })
	}
	return a.visit(visit)
}

// known returns the recent row of a name. ok is false if the snapshot has the row.
func (a *answer) known(slot int, name []byte) (row []byte, ok bool) {
	i, ok := slices.BinarySearchFunc(a.recent[slot], name, func(r recentRow, name []byte) int {
		return bytes.Compare(r.name, name)
	})
	if !ok {
		return nil, false
	}
	return a.recent[slot][i].value, true
}

// get returns a row of one of the store's slots; nil if there is none.
func (a *answer) get(slot int, name []byte) ([]byte, error) {
	if row, ok := a.known(slot, name); ok {
		return row, nil
	}
	row, ok, err := a.rows.Get(a.slot+uint16(slot), name, nil)
	return checkedRow(name, row, ok, err)
}

func checkedRow(name, row []byte, ok bool, err error) ([]byte, error) {
	switch {
	case err != nil || !ok:
		return nil, err
	case len(row) < timeSize:
		return nil, fmt.Errorf("read key %x: a row of %d bytes has no time", name, len(row))
	}
	return row, nil
}

// scan reads a part of the snapshot, in the order of the answer, until visit returns false.
type scan func(from, to []byte, visit func(name, row []byte) bool) error

func (a *answer) scanSlot(slot int) scan {
	return func(from, to []byte, visit func(name, row []byte) bool) error {
		return a.rows.Scan(a.slot+uint16(slot), from, to, a.isReverse, visit)
	}
}

// merge passes the rows with from <= name < to to visit, ordered by name, until visit returns
// false. recent has the recent rows of this range. Of the snapshot's rows, merge passes those for
// which wants returns true. goes reports that visit has always returned true.
func (a *answer) merge(recent []recentRow, scan scan, from, to []byte, wants func(name []byte) bool,
	visit func(name, row []byte) bool) (goes bool, err error) {
	p := pager{scan: scan, from: from, to: to, wants: wants, isReverse: a.isReverse}
	sign := 1
	if a.isReverse {
		sign, recent = -1, slices.Clone(recent)
		slices.Reverse(recent)
	}
	for !p.done {
		if err := p.fill(); err != nil {
			return false, err
		}
		for _, s := range p.page {
			name, row := p.buf[s.start:s.key:s.key], p.buf[s.key:s.end]
			order := 1
			for ; len(recent) > 0; recent = recent[1:] {
				if order = sign * bytes.Compare(name, recent[0].name); order <= 0 {
					break
				}
				if recent[0].value != nil && !visit(recent[0].name, recent[0].value) {
					return false, nil
				}
			}
			if order == 0 {
				continue // the recent row replaces it
			}
			if _, err := checkedRow(name, row, true, nil); err != nil {
				return false, err
			}
			if !visit(name, row) {
				return false, nil
			}
		}
	}
	for _, r := range recent {
		if r.value != nil && !visit(r.name, r.value) {
			return false, nil
		}
	}
	return true, nil
}

// pager reads a range page by page. So the backend can be closed while the reader takes its time,
// and a long range needs little memory.
type pager struct {
	scan     scan
	from, to []byte
	wants    func(name []byte) bool // nil wants all rows
	buf      []byte
	page     []span
	size     int
	done     bool

	isReverse bool
}

const (
	pageBytes = 1 << 20
	pageLooks = 16 << 10 // rows that a page looks at
)

// fill reads the next page, which may be empty.
func (p *pager) fill() error {
	p.size = min(max(firstPage, 2*p.size), lastPage)
	p.page, p.buf = p.page[:0], p.buf[:0]
	looks := 0
	var last []byte
	err := p.scan(p.from, p.to, func(name, row []byte) bool {
		looks++
		if p.wants == nil || p.wants(name) {
			start := len(p.buf)
			p.buf = append(append(p.buf, name...), row...)
			p.page = append(p.page, span{start, start + len(name), len(p.buf)})
		}
		if len(p.page) < p.size && len(p.buf) < pageBytes && looks < pageLooks {
			return true
		}
		last = append(bytes.Clone(name), 0)
		return false
	})
	if p.done = last == nil; !p.isReverse {
		p.from = last
	} else if !p.done {
		p.to = last[:len(last)-1]
		p.done = len(p.to) == 0
	}
	return err
}

// recent returns the committed row of a name if memory has it. A delete is nil. ok is false if the
// backend shows the row.
func (m *Memory) recent(p *part, name []byte) (row []byte, ok bool) {
	ref := p.Find(packed.Hash(name), name)
	if ref == 0 || p.Row(ref).Has(blank) {
		return nil, false
	}
	return m.committed(p.Row(ref)), true
}

// committed returns the committed row as the backend gets it; nil for a delete.
func (m *Memory) committed(row packed.Row) []byte {
	if !row.Has(present) {
		return nil
	}
	return row.Value()[m.lead():]
}
