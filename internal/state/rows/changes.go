package rows

import (
	"encoding/binary"
	"fmt"
	"unsafe"

	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/state/packed"
)

// changes has what the open transaction has written. The committed rows stay as they are until the
// commit.
type changes struct {
	list    []change // in order of first write
	sent    int      // the changes before this one have been flushed
	rows    int64    // number of entries that were added, minus those that were removed
	bytes   int64    // memory of the changes
	expired int64    // number of expired entries that were removed
	arena   arena    // has the encoded values
	cells   int32    // number of cells
	loops   int      // number of running ranges
	tick    uint32   // counts the ranges of the transaction
}

// change is the newest value of an entry that was written since the last flush. If a range is
// running, or the entry was flushed before, the change is followed by older ones.
type change struct {
	part     *part
	value    []byte // time and encoded value; nil for a delete, and for a value in a cell that was not flushed
	at       int64
	ref      packed.Ref
	was      int32  // the row's link before the transaction
	older    int32  // number of the change that this one replaces, or noChange
	cell     int32  // has the value, unless it is NoCell
	tick     uint32 // changes.tick at the write
	has      bool   // the entry has a value
	isLogged bool   // in an Ordered: a flush of this transaction has written the entry
	isOld    bool   // another change replaces this one
	// isUnlisted is set if the row may be missing from the trees of its part.
	isUnlisted bool
}

const (
	// NoCell is the cell of a value that is encoded.
	NoCell = -1

	noChange   = -1
	changeSize = int64(unsafe.Sizeof(change{}))

	mostScratch = 1 << 20 // scratch space that a store keeps for the next transaction
)

// Cells has values of the open transaction in their Go type. So a value that is written often in
// one transaction is encoded only once. Cells are numbered from 0, in the order of WriteCell.
type Cells interface {
	// Encoded returns the encoded value, or nil if the serde writes it as null. It is valid until
	// the next call.
	Encoded(cell int32) ([]byte, error)
	// Drop lets go of the value of a cell that is no longer needed.
	Drop(cell int32)
	// Reset removes all cells.
	Reset()
	// Held returns the memory of the cells, in bytes.
	Held() int64
}

// Emptied returns the empty list, without its memory if the last transaction needed much less.
func Emptied[T any](list []T) []T {
	clear(list)
	if cap(list) > 64 && len(list) < cap(list)/8 {
		return nil
	}
	return list[:0]
}

// change returns the number of the change with which the open transaction writes an entry.
func (m *Memory) change(p *part, ref packed.Ref) int32 {
	row, t := p.Row(ref), &m.open
	if !row.Has(open) {
		t.bytes += int64(len(row.Key())) + changeSize
		c := change{part: p, ref: ref, was: row.Link(), older: noChange, cell: NoCell, tick: t.tick, has: row.Has(present)}
		n := m.addChange(c)
		p.Mark(ref, open, 0)
		row.SetLink(n)
		return n
	}
	i := row.Link()
	now := t.list[i]
	switch {
	case int(i) < t.sent: // the next flush must pass the entry on once more
		t.list[i].isOld = true
		now.older, now.tick, now.value, now.cell = i, t.tick, nil, NoCell
		i = m.addChange(now)
		row.SetLink(i)
	case t.loops > 0 && now.tick < t.tick: // a range still needs the value
		now.isOld = true
		old := m.addChange(now)
		c := &t.list[i]
		c.older, c.tick, c.value, c.cell = old, t.tick, nil, NoCell
	}
	return i
}

func (m *Memory) addChange(c change) int32 {
	m.open.list = append(m.open.list, c)
	return int32(len(m.open.list) - 1)
}

// wrote sets the time of a change, and whether the entry has a value now.
func (m *Memory) wrote(i int32, at int64, has bool) {
	c := &m.open.list[i]
	m.setHas(c, has)
	c.at = at
	if has && m.ages.ttl > 0 {
		m.track(c.part.Row(c.ref).Key(), at)
	}
}

func (m *Memory) setHas(c *change, has bool) {
	if has == c.has {
		return
	}
	c.has = has
	if m.open.rows++; !has {
		m.open.rows -= 2
	}
}

// keep sets the encoded value of a change.
func (m *Memory) keep(i int32, value []byte, at int64) {
	c, n := &m.open.list[i], m.stamp+len(value)
	if had := cap(c.value); had < n {
		room := max(n, 2*had) // so that a value that grows with each record does not fill the arena
		m.open.bytes += int64(room)
		c.value = m.open.arena.alloc(room)
	}
	if c.value = c.value[:n]; m.stamp > 0 {
		binary.BigEndian.PutUint64(c.value, uint64(at))
	}
	copy(c.value[m.stamp:], value)
}

// delete removes an entry as part of the open transaction.
func (m *Memory) delete(p *part, ref packed.Ref, at int64) {
	i := m.change(p, ref)
	m.open.list[i].value, m.open.list[i].cell = nil, NoCell
	m.wrote(i, at, false)
}

// Flush calls write for each entry that was written since the last flush. If a value cannot be
// encoded, the caller rolls back and writes again. The write of that value then panics with a
// state.Failed.
func (m *Memory) Flush(write func(key, value []byte, at int64) error) error {
	m.Check()
	m.epoch++
	for t := &m.open; t.sent < len(t.list); t.sent++ {
		c := &t.list[t.sent]
		if c.isOld {
			continue
		}
		key := c.part.Row(c.ref).Key()
		if c.has && c.value == nil {
			if err := m.encodeCell(int32(t.sent), c); err != nil {
				return fmt.Errorf("encode the value of key %x: %w", key, err)
			}
		}
		var value []byte
		if c.has {
			value = c.value[m.stamp:]
		}
		if err := write(key, value, c.at); err != nil {
			return err
		}
	}
	m.account()
	return nil
}

func (m *Memory) encodeCell(i int32, c *change) error {
	before := m.encodes
	m.encodes = true // remains true if the serde fails or panics
	value, err := m.cells.Encoded(c.cell)
	if err == nil && len(value) > mostValue {
		err = state.ErrTooLarge
	}
	if err != nil {
		return err
	}
	m.encodes = before
	if value == nil {
		// The serde writes this value as null, so the write was a delete. The write could not
		// notice this, because it did not encode the value.
		m.setHas(c, false)
		return nil
	}
	m.keep(i, value, c.at)
	return nil
}

// Committed makes the flushed entries committed.
func (m *Memory) Committed() {
	m.Check()
	m.epoch++
	t := &m.open
	if n := len(t.list) - t.sent; n > 0 {
		m.Fail("commit: %d entries were written after the last flush", n)
	}
	for i := range t.list {
		c := &t.list[i]
		if c.isOld {
			continue
		}
		m.makeRoom(c.part) // may move the row
		c.part.Row(c.ref).SetLink(c.was)
		c.part.Mark(c.ref, 0, open)
		if !c.has {
			c.value = nil
		}
		m.commit(c.part, c.ref, c.value)
	}
	m.size.rows += t.rows
	m.size.expired += t.expired
	m.endTransaction()
}

// Rollback undoes the writes of the open transaction.
func (m *Memory) Rollback() {
	m.Check()
	m.epoch++
	for _, c := range m.open.list {
		if c.isOld {
			continue
		}
		row := c.part.Row(c.ref)
		row.SetLink(c.was)
		c.part.Mark(c.ref, 0, open)
		if !row.Has(present | waits | frozen) {
			if c.was >= 0 { // the row never had the backend's value
				c.part.rest.Add(packed.Hash(row.Key()))
			} else if c.was == unknown {
				m.size.unsure--
			}
			c.part.remove(c.ref)
		}
	}
	m.ages.restart()
	m.endTransaction()
}

func (m *Memory) endTransaction() {
	t := &m.open
	t.list = Emptied(t.list)
	t.arena.reset()
	t.sent, t.rows, t.bytes, t.expired, t.tick, t.cells = 0, 0, 0, 0, 0, 0
	if cap(m.vb) > mostScratch {
		m.vb = nil
	}
	if m.cells != nil {
		m.cells.Reset()
	}
	m.trim()
}
