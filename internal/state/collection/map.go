package collection

import (
	"bytes"

	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/state/element"
	"github.com/kolkstreams/kolk/internal/state/rows"
)

// Map has a map for each key. The header of a key counts its rows. It exists as long as one of them
// does, whatever the TTL.
type Map struct {
	base
	// expelled is the row that Table.Expire has deleted, and expelledValue its value if it is a
	// header.
	expelled, expelledValue []byte
}

// NewMap opens a store of maps.
func NewMap(d *state.Decl, env state.Env) *Map {
	m := new(Map)
	env.Deleted = func(name []byte) {
		if m.expelled = append(m.expelled[:0], name...); element.IsAuxiliary(name) {
			value, _, _, _ := m.Last(name)
			m.expelledValue = bytes.Clone(value)
		}
	}
	m.open(d, env)
	return m
}

// Count returns the number of elements of a key. Expired ones count until they are deleted.
func (m *Map) Count(prefix []byte) int64 {
	n, _ := m.count(prefix)
	return n
}

// count returns what the header says. If that cannot be trusted, it counts the rows, and
// isRecounted is set.
func (m *Map) count(prefix []byte) (n int64, isRecounted bool) {
	value, _, isTrusted := m.header(prefix, 8)
	if isTrusted {
		if value != nil {
			n = int64(be.Uint64(value))
		}
		return n, false
	}
	if m.eachRow(prefix, func([]byte) { n++ }); n > 0 || value != nil {
		m.setCount(n)
	}
	return n, true
}

// setCount writes the header that count has read.
func (m *Map) setCount(n int64) {
	if at := max(m.Env().Now(), m.Env().StreamTime()); n > 0 {
		m.setHeader(at, n)
	} else {
		m.setHeader(at)
	}
}

// add changes the count before a row is added or deleted.
func (m *Map) add(name []byte, by int64) {
	_, prefix := m.keyOf(name)
	m.setCount(m.Count(prefix) + by)
}

// Put sets an element, and reports whether it is new or had expired. A nil value deletes it.
func (m *Map) Put(name, value []byte) (isNew bool) {
	if value == nil {
		m.Delete(name)
		return false
	}
	var e rows.Entry
	_, _, at, ok := m.Open(&e, name)
	m.Note(name, at, ok, state.Writes)
	if !ok {
		m.add(name, 1)
	}
	m.Write(&e, value, m.Env().Now())
	return !ok || m.Gone(at)
}

// Delete deletes an element, and reports whether there was one that had not expired.
func (m *Map) Delete(name []byte) bool {
	_, _, at, ok := m.Last(name)
	m.Note(name, at, ok, state.Writes)
	if ok {
		m.add(name, -1)
		m.Set(name, nil, m.Env().Now())
	}
	return ok && !m.Gone(at)
}

// Clear deletes all elements of a key.
func (m *Map) Clear(prefix []byte) {
	m.eachRow(prefix, func(name []byte) { m.Set(name, nil, m.Env().Now()) })
	if value, _, _ := m.header(prefix, 8); value != nil {
		m.setCount(0)
	}
}

// Expire implements state.Live. A store must not be written while it reports an expired row, so the
// rows go one at a time, and the header follows each.
func (m *Map) Expire(streamTime int64, limit int) (more bool) {
	for more = true; more && limit > 0; limit-- {
		m.expelled = m.expelled[:0]
		if more = m.Table.Expire(streamTime, 1); len(m.expelled) == 0 {
			continue
		}
		key, prefix := m.keyOf(m.expelled)
		if element.IsAuxiliary(m.expelled) {
			m.Set(m.expelled, m.expelledValue, streamTime)
			m.count(element.Prefix(nil, key)) // it goes if a crash has left it without elements
		} else if n, isRecounted := m.count(prefix); !isRecounted {
			m.setCount(n - 1)
		}
	}
	return more
}
