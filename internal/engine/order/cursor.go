package order

import (
	"cmp"
	"encoding/binary"

	"github.com/kolkstreams/kolk/internal/codec/wire"
)

// Entry is a record of a partition of a repartition topic. Entries are sorted by section, place,
// writer and offset.
type Entry struct {
	Stamp
	At int64 // its offset in this partition
	// section counts the records without a stamp up to here. Their writers are unknown, so they must
	// neither overtake any record nor be overtaken.
	section int64
}

func (e *Entry) compare(other *Entry) int {
	if e.section != other.section {
		return cmp.Compare(e.section, other.section)
	}
	if c := e.Place.Compare(&other.Place); c != 0 {
		return c
	}
	return cmp.Or(cmp.Compare(e.Writer, other.Writer), cmp.Compare(e.At, other.At))
}

// isBefore is compare for the hot paths. The times nearly always decide, which needs no call.
func (e *Entry) isBefore(other *Entry) bool {
	if e.Time != other.Time && e.section == other.section {
		return e.Time < other.Time
	}
	return e.compare(other) < 0
}

// follow raises the place of e, if it would overtake an earlier record of its writer.
func (e *Entry) follow(earlier *Entry) {
	if e.section != earlier.section || e.Place.Compare(&earlier.Place) >= 0 {
		return
	}
	if e.Time < earlier.Time {
		e.Flags |= Inexact
	}
	e.Place = earlier.Place
}

// Cursor says which records from the committed offset on are done: those before the offset Seen
// that do not sort after Last. With the zero Cursor, none is.
type Cursor struct {
	Last Entry
	Seen int64
}

// Append appends the cursor as a commit stores it. The section is left out: all records of earlier
// sections, and the first of this one, are before the committed offset.
func (c *Cursor) Append(b []byte) []byte {
	b = binary.AppendUvarint(b, uint64(c.Seen))
	if c.Seen == 0 {
		return b
	}
	return c.Last.Stamp.Append(binary.AppendUvarint(b, uint64(c.Last.At)))
}

// ParseCursor reads what Append has written.
func ParseCursor(b []byte) (c Cursor, ok bool) {
	d := wire.Reader{Rest: b}
	c.Seen = int64(d.Uvarint())
	if c.Seen != 0 {
		c.Last = Entry{At: int64(d.Uvarint()), Stamp: readStamp(&d)}
	}
	return c, !d.IsBad
}
