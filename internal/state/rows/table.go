package rows

import (
	"bytes"

	"github.com/kolkstreams/kolk/internal/state"
)

// Table is a store of entries by name, in one slot. It implements state.Queried.
type Table struct {
	Memory
	Types
	all *part
}

// NewTable opens the rows of env.Slot. With a TTL, their index is in the next slot.
func NewTable(d *state.Decl, env state.Env) *Table {
	t := &Table{}
	t.setUp(d.Name, env, d.TTL)
	return t
}

func (t *Table) setUp(name string, env state.Env, ttl int64) {
	t.init(name, env, ttl)
	if env.Global != nil {
		t.all = t.addPart(0, true)
		return
	}
	n, _ := env.Backend.Count(env.Slot)
	t.all = t.addPart(0, n > 0)
}

// Last is like Read for a name. It also returns an entry that has expired, until it is deleted.
func (t *Table) Last(name []byte) (value []byte, cell int32, at int64, ok bool) {
	t.Check()
	if t.env.Global != nil {
		return t.lastOfGlobal(name)
	}
	return t.read(t.look(t.all, name))
}

// Gone reports whether an entry with the given time has expired.
func (t *Table) Gone(at int64) bool { return t.gone(at) }

// IsShown reports whether state.Env.Deleted is being called for an entry.
func (t *Table) IsShown(name []byte) bool { return t.ages.shows && t.ages.shown == string(name) }

// Get returns the encoded value and the time of an entry that has not expired. The value is valid
// until the next write.
func (t *Table) Get(name []byte) (value []byte, at int64, ok bool) {
	value, cell, at, ok := t.Last(name)
	if !ok || t.gone(at) {
		return nil, 0, false
	}
	if cell != NoCell {
		var err error
		value, err = t.cells.Encoded(cell)
		t.CheckValue(name, value, err)
	}
	return value, at, true
}

// Set writes an entry without reading the old one from the backend. A nil value is a delete. value
// may be a slice that Get returned for another entry.
func (t *Table) Set(name, value []byte, at int64) {
	var e Entry
	t.Blind(&e, name)
	t.Write(&e, value, at)
}

// Blind sets e to an entry without reading the backend. The caller must write the entry at once.
func (t *Table) Blind(e *Entry, name []byte) {
	t.Check()
	t.locate(e, t.all, name, true)
}

// Open sets e to an entry, and reads it as Last does.
func (t *Table) Open(e *Entry, name []byte) (value []byte, cell int32, at int64, ok bool) {
	t.Check()
	t.locate(e, t.all, name, false)
	return t.read(e.row)
}

// Renew is like Open, but first removes the entry if it has expired: see state.Env.Deleted.
func (t *Table) Renew(e *Entry, name []byte) (value []byte, cell int32, at int64, ok bool) {
	if value, cell, at, ok = t.Open(e, name); !ok || !t.gone(at) {
		return value, cell, at, ok
	}
	name = bytes.Clone(name) // operators downstream may use the caller's buffer
	t.expel(name)
	return t.Open(e, name)
}
