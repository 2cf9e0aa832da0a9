package rows

import (
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/state/bloom"
	"github.com/kolkstreams/kolk/internal/state/packed"
	"github.com/kolkstreams/kolk/internal/state/segment"
)

// Memory has what a store keeps in memory over its backend: committed rows, and the changes of the
// open transaction. It does not know the types of keys and values.
//
// There is one row for each entry, with its committed value. Until a checkpoint has written the
// value, the row stays in memory. Then it stays as long as there is room, so that reads find it.
type Memory struct {
	name     string
	env      state.Env
	segments state.SegmentedBackend // where the parts are; nil if the store has only one part
	parts    []*part                // ascending by number
	open     changes
	cells    Cells          // nil if writes encode their values at once
	observes *segment.Clock // is moved by each write; nil if the store has only one part
	stamp    int            // length of the time before each value: timeSize, or 0 if rows have none
	keepsAll bool           // rows stay in memory, whatever the budget
	mostKey  int            // length of the longest key
	ages     ages
	ahead    ahead
	size     sizes
	frozen   []frozenRows // of the running checkpoint
	moves    uint64       // changes when a row may have another place, or may have left memory
	epoch    uint64       // changes whenever running ranges become invalid
	// encodes makes each write encode its value at once, and panic if the serde fails. It is set
	// when a flush could not encode a value: the flush does not know which record wrote the value.
	encodes bool
	peeked  state.Snapshot // replaces the backend in a range that runs beside others
	broken  *state.Broken
	watcher state.Watcher // may be nil
	kb, vb  []byte        // scratch space for a key and a value
}

// sizes has what Stats returns, and what keeps memory within the budget.
type sizes struct {
	rows    int64 // number of committed entries, minus the rows in the backend
	unsure  int64 // rows of which it is unknown whether the backend has them
	bytes   int64 // size of the committed entries, minus that of the rows in the backend
	waiting int64 // memory of the rows that wait for a checkpoint
	frozen  int64 // memory for the running checkpoint
	tables  int64 // memory of the parts without their filters: see measure
	filters int64 // memory of the parts' filters
	expired int64 // entries that have expired
	usual   int   // length of the last committed value, if it was short
	share   state.Share
	next    int // index of the part that evict looks at next
}

const (
	timeSize  = 8       // length of the time before each value
	mostUsual = 64      // new rows have space for a value of the usual length, up to this one
	longRow   = 1 << 10 // longer rows are counted one by one, the others 64 at a time
)

func timeOf(row []byte) int64 { return int64(binary.BigEndian.Uint64(row)) }

func (m *Memory) init(name string, env state.Env, ttl int64) {
	m.name, m.env, m.stamp = name, env, timeSize
	m.ages.init(ttl)
	m.ahead = ahead{backend: state.PrefetcherOf(env.Backend), credit: aheadCredit} // the page cache may lack it
	m.mostKey = state.MaxKey - m.lead()                                            // the index of a TTL has longer keys
	m.size.usual = m.lead() + timeSize
}

// lead returns the length of what a row in memory has before the backend's value: in stores with a
// TTL the time of the backend's row.
func (m *Memory) lead() int {
	if m.ages.ttl > 0 {
		return timeSize
	}
	return 0
}

// Name returns the name of the store.
func (m *Memory) Name() string { return m.name }

// Check panics if the store has failed.
func (m *Memory) Check() {
	if m.broken != nil {
		panic(*m.broken)
	}
}

// Fail panics, and so does every later call of the store, because memory may hold wrong values.
func (m *Memory) Fail(format string, args ...any) {
	m.broken = &state.Broken{Store: m.name, Err: fmt.Errorf(format, args...)}
	panic(*m.broken)
}

// Refuse panics because the store cannot do what the caller asked for. The store stays as it was.
func (m *Memory) Refuse(format string, args ...any) {
	panic(state.Failed{Store: m.name, Err: fmt.Errorf(format, args...)})
}

// look returns the row of an entry for a read, or nil if there is no entry. The row is valid until
// the next commit.
func (m *Memory) look(p *part, name []byte) packed.Row {
	hash := packed.Hash(name)
	if ref := p.Find(hash, name); ref != 0 {
		row := p.Row(ref)
		if !row.Has(touched) {
			row.Set(touched)
		}
		if row.Has(blank) && !row.Has(open) {
			m.Fail("read key %x: the row has no value", name)
		}
		return row
	}
	stored, ok := m.fetch(p, hash, name)
	if !ok {
		return nil
	}
	return p.Row(m.enter(p, hash, name, stored, 0))
}

// find returns the row of an entry for a write. If there is no entry, find adds a row without
// value. If isBlind is true, find does not read the backend. The caller must then write the entry
// at once: only open rows may be blank.
func (m *Memory) find(p *part, name []byte, isBlind bool) packed.Ref {
	hash := packed.Hash(name)
	if ref := p.Find(hash, name); ref != 0 {
		if row := p.Row(ref); !row.Has(touched) {
			row.Set(touched)
		}
		return ref
	}
	if m.env.Global != nil {
		m.Refuse("a processor cannot write to a global table: send the row to the table's topic")
	}
	if isBlind {
		if p.rest.Lacks(hash) {
			return m.enter(p, hash, name, nil, 0)
		}
		return m.enter(p, hash, name, nil, blank)
	}
	stored, _ := m.fetch(p, hash, name)
	return m.enter(p, hash, name, stored, 0)
}

// enter adds a row for a name that is not in memory. stored is the backend's row, or nil. With the
// mark blank, it is not known whether the backend has a row.
func (m *Memory) enter(p *part, hash uint64, name, stored []byte, mark packed.Marks) packed.Ref {
	if n := p.Count(); n&63 == 0 || n < 64 && len(m.parts) == 1 || len(stored) > longRow {
		m.account()
		m.evict(2) // a long row that was used lately stays the first time
	}
	m.makeRoom(p)
	lead, n := m.lead(), m.size.usual
	if stored != nil {
		n = lead + len(stored)
	}
	ref, row := p.Insert(hash, name, n)
	switch {
	case stored != nil:
		row.SetLink(int32(len(stored)))
		row.Set(present)
		v := row.Value()
		copy(v[:lead], stored)
		copy(v[lead:], stored)
	case mark == blank:
		m.size.unsure++
		row.SetLink(unknown)
		row.Set(blank)
	default:
		row.SetLink(noRow)
	}
	p.index(ref)
	m.measure(p)
	return ref
}

// fetch returns the backend's row of a name that is not in memory. It reads the backend only if the
// row may exist. The next read overwrites the row.
func (m *Memory) fetch(p *part, hash uint64, name []byte) ([]byte, bool) {
	if p.rest.Lacks(hash) {
		return nil, false
	}
	row, ok := m.stored(p, name)
	m.readAhead(m.segment(p), name, nil, func(_, name []byte) bool {
		hash := packed.Hash(name)
		return p.Find(hash, name) == 0 && !p.rest.Lacks(hash)
	})
	if !ok {
		m.noteMiss(p)
	}
	return row, ok
}

// noteMiss fills the filter bit by bit, as reads of the backend find nothing.
func (m *Memory) noteMiss(p *part) {
	if p.rest.IsDue(bloom.FillEvery) {
		err := p.rest.Fill(bloom.FillRows, func(from []byte, visit func([]byte, uint64) bool) error {
			return m.scanStored(p, from, nil, false, func(name, _ []byte) bool {
				return visit(name, packed.Hash(name))
			})
		})
		if err != nil {
			m.Fail("read keys: %w", err)
		}
	}
}

// stored returns the backend's row of a name, whatever memory has. The next read overwrites the
// row.
func (m *Memory) stored(p *part, name []byte) (row []byte, ok bool) {
	var err error
	if m.segments != nil {
		row, ok, err = m.segments.GetSegment(m.segment(p), name, m.vb[:0])
	} else {
		row, ok, err = m.env.Backend.Get(m.env.Slot, name, m.vb[:0])
	}
	if err != nil {
		m.Fail("read key %x: %w", name, err)
	}
	m.vb = row[:0]
	if !ok {
		return nil, false
	}
	return m.checked(name, row), true
}

// checked returns a row of the backend if the row is long enough for its time.
func (m *Memory) checked(name, row []byte) []byte {
	if len(row) < m.stamp {
		m.Fail("read key %x: a row of %d bytes has no time", name, len(row))
	}
	return row
}

func (m *Memory) segment(p *part) state.Segment {
	return state.Segment{Slot: m.env.Slot, Number: p.number}
}

func (m *Memory) scanStored(p *part, from, to []byte, reverse bool, visit func(name, row []byte) bool) error {
	if m.segments != nil {
		return m.segments.ScanSegment(m.segment(p), from, to, reverse, visit)
	}
	if m.env.Global != nil {
		m.env.Global.Scan(from, to, reverse, visit)
		return nil
	}
	if m.peeked != nil {
		return m.peeked.Scan(m.env.Slot, from, to, reverse, visit)
	}
	return m.env.Backend.Scan(m.env.Slot, from, to, reverse, visit)
}

// was returns the length of the backend's row, or noRow, or unknown.
func (m *Memory) was(row packed.Row) int32 {
	if row.Has(open) {
		return m.open.list[row.Link()].was
	}
	return row.Link()
}

func (m *Memory) setWas(row packed.Row, n int32) {
	if row.Has(open) {
		m.open.list[row.Link()].was = n
		return
	}
	row.SetLink(n)
}

// learn reads the backend's row of an entry if it is not known whether there is one.
func (m *Memory) learn(p *part, row packed.Row) {
	if m.was(row) != unknown {
		return
	}
	m.kb = append(m.kb[:0], row.Key()...)
	stored, _ := m.stored(p, m.kb)
	m.teach(row, stored)
}

// teach sets what the backend has for an entry: a row, or nil.
func (m *Memory) teach(row packed.Row, stored []byte) {
	m.size.unsure--
	if stored == nil {
		m.setWas(row, noRow)
		return
	}
	m.setWas(row, int32(len(stored)))
	copy(row.Value()[:m.lead()], stored)
	if row.Has(blank) {
		m.open.rows-- // the entry is not new
		return
	}
	m.size.rows--
	m.size.bytes -= m.rowSize(row.Key(), len(stored))
}

// rowSize returns what a row with the given length adds to Stats.Bytes. The length is negative if
// there is no row.
func (m *Memory) rowSize(name []byte, length int) int64 {
	if length < 0 {
		return 0
	}
	return int64(len(name) + length - m.stamp)
}

// committedSize returns what an entry adds to Stats.Bytes.
func (m *Memory) committedSize(row packed.Row) int64 {
	switch {
	case row.Has(present):
		return m.rowSize(row.Key(), len(row.Value())-m.lead())
	case row.Has(blank):
		return m.rowSize(row.Key(), int(m.was(row)))
	}
	return 0
}

// held returns the store's memory in bytes.
func (m *Memory) held() int64 {
	n := m.size.tables + int64(cap(m.open.list))*changeSize + m.open.arena.held + m.size.frozen
	if m.cells != nil {
		n += m.cells.Held()
	}
	return n
}

// account reports the store's memory to the budget.
func (m *Memory) account() { m.size.share.Hold(m.env.Budget, m.held()) }

// Close gives the store's memory back to the budget. Every later call panics.
func (m *Memory) Close() {
	m.size.share.Hold(m.env.Budget, 0)
	for _, p := range m.parts {
		p.rest.Close()
	}
	m.broken = &state.Broken{Store: m.name, Err: errors.New("the store is closed")}
}

// Stats returns the size of the store after the last write.
func (m *Memory) Stats() state.Stats {
	rows, bytes := m.env.Backend.Count(m.env.Slot)
	pending := m.size.waiting + m.size.frozen
	return state.Stats{
		Entries: rows + m.size.rows + m.open.rows,
		Unsure:  min(m.size.unsure, rows),
		Bytes:   bytes - rows*int64(m.stamp) + m.size.bytes,
		Dirty:   m.open.bytes,
		Pending: pending,
		Held:    pending + pending/4, // and the place in the table
		Memory:  m.held() + m.size.filters,
		Expired: m.size.expired + m.open.expired,
	}
}

// Len returns the exact number of entries.
func (m *Memory) Len() int64 {
	m.Check()
	if m.env.Global != nil {
		return m.env.Global.Len()
	}
	for _, p := range m.parts {
		p.Each(true, func(_ packed.Ref, row packed.Row) { m.learn(p, row) })
	}
	rows, _ := m.env.Backend.Count(m.env.Slot)
	return rows + m.size.rows + m.open.rows
}
