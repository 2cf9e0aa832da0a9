package rows

import (
	"errors"

	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/state/packed"
	"github.com/kolkstreams/kolk/serde"
)

// Found is an entry that a range visits. Its bytes are valid only during the visit.
type Found struct {
	Name  []byte
	At    int64 // time of the last write
	Value []byte
	Cell  int32 // has the value instead, unless it is NoCell
}

func encoded(name, row []byte) Found {
	return Found{Name: name, At: timeOf(row), Value: row[timeSize:], Cell: NoCell}
}

// Entry is the row of an entry that is about to be written. It is valid until the next commit.
type Entry struct {
	part  *part
	row   packed.Row
	ref   packed.Ref
	moves uint64
	at    int64 // Place.At, in a Timed store
}

// Name returns the name of the entry.
func (e *Entry) Name() []byte { return e.row.Key() }

// Expired is the reason under which writes are counted that come too late for their store.
const Expired = "expired"

const mostValue = state.MaxValue - timeSize

// Env returns what the task provides to the store.
func (m *Memory) Env() *state.Env { return &m.env }

// SetCells lets the open transaction keep values in cells.
func (m *Memory) SetCells(c Cells) { m.cells = c }

// Encodes reports whether each write must encode its value, also one that goes into a cell.
func (m *Memory) Encodes() bool { return m.encodes }

func (m *Memory) locate(e *Entry, p *part, name []byte, isBlind bool) {
	e.part, e.ref = p, m.find(p, name, isBlind)
	e.row, e.moves = p.Row(e.ref), m.moves
}

// refresh finds the row again if it may have moved, because the caller has used the store.
func (m *Memory) refresh(e *Entry) {
	if m.Check(); e.moves != m.moves {
		m.locate(e, e.part, e.row.Key(), false)
	}
}

// Read returns the value of an entry, or its cell, and the time of its last write. The value is
// valid until the next write.
func (m *Memory) Read(e *Entry) (value []byte, cell int32, at int64, ok bool) {
	m.refresh(e)
	return m.read(e.row)
}

// read is Read for a row, which may be nil.
func (m *Memory) read(row packed.Row) (value []byte, cell int32, at int64, ok bool) {
	switch {
	case row == nil:
	case row.Has(open):
		switch c := &m.open.list[row.Link()]; {
		case !c.has:
		case c.cell != NoCell:
			return nil, c.cell, c.at, true
		default:
			return c.value[m.stamp:], NoCell, c.at, true
		}
	case row.Has(present):
		b := row.Value()[m.lead():]
		if m.stamp > 0 {
			at = timeOf(b)
		}
		return b[m.stamp:], NoCell, at, true
	}
	return nil, NoCell, 0, false
}

// Write sets the value of an entry as part of the open transaction. A nil value is a delete, which
// the changelog gets even if there was no entry.
func (m *Memory) Write(e *Entry, value []byte, at int64) {
	i := m.write(e, at, value != nil)
	c := &m.open.list[i]
	if c.cell != NoCell {
		m.cells.Drop(c.cell)
	}
	if c.cell = NoCell; value == nil {
		c.value = nil
		return
	}
	m.keep(i, value, at)
}

// WriteCell is Write for a value that the caller puts into the cell that WriteCell returns. That is
// a cell that exists, or the next one.
func (m *Memory) WriteCell(e *Entry, at int64) (cell int32) {
	i := m.write(e, at, true)
	c := &m.open.list[i]
	if c.value = nil; c.cell == NoCell {
		c.cell = m.open.cells
		m.open.cells++
	}
	return c.cell
}

func (m *Memory) write(e *Entry, at int64, has bool) int32 {
	m.refresh(e)
	i := m.change(e.part, e.ref)
	m.wrote(i, at, has)
	if c := &m.open.list[i]; !has || c.isUnlisted {
		m.list(c, e.row)
	}
	if m.observes != nil {
		m.observes.Observe(e.at)
	}
	return i
}

// list takes an entry that only the open transaction has had out of the trees while it is deleted.
// Each record of a session deletes one, and ranges would have to pass them all.
func (m *Memory) list(c *change, row packed.Row) {
	switch {
	case c.has:
		c.part.index(c.ref)
		c.isUnlisted = false
	case c.was == noRow && !row.Has(present|blank|waits|frozen) && m.open.loops == 0:
		c.part.unindex(row.Key())
		c.isUnlisted = true
	}
}

// TakesKey reports whether the result of a serde can be a key of the store. If not, call RefuseKey.
func (m *Memory) TakesKey(b []byte, err error) bool {
	return err == nil && b != nil && len(b) <= m.mostKey
}

// RefuseKey panics with the reason why TakesKey has returned false.
func (m *Memory) RefuseKey(key any, b []byte, err error) {
	switch m.Check(); {
	case err != nil:
		m.Refuse("encode key %v: %w", key, err)
	case b == nil:
		m.Refuse("the serde encodes key %v as null, and a store has no null keys", key)
	}
	m.Refuse("%w: a key of %d bytes, at most %d are possible", state.ErrTooLarge, len(b), m.mostKey)
}

// CheckValue panics unless the result of a serde can be the value of an entry, or its delete.
func (m *Memory) CheckValue(name, b []byte, err error) {
	if err != nil {
		m.Refuse("encode the value of key %x: %w", name, err)
	}
	if len(b) > mostValue {
		m.refuseValue(name, len(b), mostValue)
	}
}

func (m *Memory) refuseValue(name []byte, size, most int) {
	m.Refuse("%w: key %x has a value of %d bytes, at most %d are possible", state.ErrTooLarge, name, size, most)
}

// FailValue panics because a serde cannot decode the value of an entry.
func (m *Memory) FailValue(name []byte, err error) { m.FailDecoding("the value of key", name, err) }

// FailDecoding panics because a serde cannot decode a part of an entry.
func (m *Memory) FailDecoding(what string, name []byte, err error) {
	if _, ok := errors.AsType[*serde.Outage](err); ok {
		// The store is intact, so the record can be processed again later.
		m.Refuse("decode %s %x: %w", what, name, err)
	}
	m.Fail("decode %s %x: %w", what, name, err)
}
