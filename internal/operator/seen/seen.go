// Package seen implements the store of a deduplication: it remembers which ids were seen, and when.
// It is a window store of internal/state/rows, whose windows may change their length.
package seen

import (
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/state/rows"
)

// Set is the store of one task.
//
// An entry belongs to a key and a cell, and holds a time and a short value. Cells divide time into
// spans of equal length; a cell is written as the start of its span. With cells of one hour, an
// entry of 10:25 is in cell 10:00. All times are in ms.
type Set struct {
	live
	state.Fronts
	Rows  *rows.Timed
	width int64  // length of a cell; 0 if changelog records keep the cells that they have
	key   []byte // of the last Seek
}

// live leaves out queries and edits, which need serdes.
type live interface {
	state.Eraser
	state.SegmentedLive
	state.Ageing
}

// Open returns the store of a task. d declares its name, and how long it keeps entries.
func Open(d *state.Decl, env state.Env) *Set {
	t := rows.NewTimed(d, env)
	return &Set{live: t, Rows: t, width: d.Cell}
}

// Seek sets the key for the following calls of Find and Add. The key must not change meanwhile.
func (s *Set) Seek(key []byte) { s.key = key }

// Find returns the entry that the key has in a cell. The value is valid until the next call.
func (s *Set) Find(cell int64) (at int64, value []byte, ok bool) {
	value, _, at, ok = s.Rows.Get(s.key, rows.Place{At: cell})
	return at, value, ok
}

// Add adds an entry for the key in a cell, unless the cell has expired. value must not be nil.
func (s *Set) Add(cell, at int64, value []byte) {
	if p := (rows.Place{At: cell}); s.Rows.Admits(p) {
		var e rows.Entry
		s.Rows.Open(&e, s.key, p)
		s.Rows.Write(&e, value, at)
	}
}

// Restore implements state.Live.
func (s *Set) Restore(name, value []byte, at int64) error {
	return s.Rows.Restore(s.recell(name, value, at), value, at)
}

// Load implements state.Live.
func (s *Set) Load(to state.Loader, name, value []byte, at int64) error {
	return s.Rows.Load(to, s.recell(name, value, at), value, at)
}

// recell returns the name of a changelog record for the current length of cells. The record may be
// from a run with another length. A delete, with a nil value, does not have the time of its entry,
// so recell uses the old cell instead.
func (s *Set) recell(name, value []byte, at int64) []byte {
	key, p, err := s.Rows.Parse(name)
	if value == nil {
		at = p.At
	}
	if err != nil || s.width == 0 || at < 0 {
		return name
	}
	return s.Rows.Name(key, rows.Place{At: at - at%s.width})
}
