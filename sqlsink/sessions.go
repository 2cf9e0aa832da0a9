package sqlsink

import (
	"errors"
	"hash/maphash"
	"time"
)

// The bounds of sessions have milliseconds, and a DATETIME has none by default. Unlike other keys,
// they may be rounded: the sessions of a key are a gap apart, and the tombstone of a session comes
// before the longer session that replaces it, in the same partition.
//
// roundedSessions catches the exceptions, by remembering which session has written some recent
// rows. A gap may be shorter than a second. And Suppress may send a tombstone right after the
// successor, whose row it must not delete.
type roundedSessions struct {
	hash  maphash.Hash
	slots []sessionRow // by hash of the row
}

type sessionRow struct {
	row    uint64 // a hash
	offset int64
	bounds
}

// bounds are the start and the end of a session, before they are rounded.
type bounds struct{ start, end time.Time }

// boundsOf takes the arguments of a statement, which have both.
func (u *upsert) boundsOf(args []any) (b bounds) {
	for i, name := range u.keys {
		switch name {
		case "window_start":
			b.start, _ = timeOf(args[i])
		case "window_end":
			b.end, _ = timeOf(args[i])
		}
	}
	return b
}

var errSharedSession = errors.New("its session would take the row of another, since the columns round their bounds; " +
	"give window_start and window_end a precision of 3")

// add takes a record with its rounded key columns, and reports whether it must be written.
func (s *roundedSessions) add(row []any, b bounds, offset int64, isTombstone bool) (isDue bool, _ error) {
	const slots = 1024
	if s.slots == nil {
		s.slots = make([]sessionRow, slots)
	}
	now := sessionRow{hashRow(&s.hash, row), offset, b}
	slot := &s.slots[now.row%slots]
	isOfRow := slot.row == now.row
	// A later offset is from a transaction that was rolled back.
	hasOther := isOfRow && slot.offset < offset && !(slot.start.Equal(b.start) && slot.end.Equal(b.end))
	switch {
	case hasOther && isTombstone:
		return false, nil
	case hasOther && (slot.end.Before(b.start) || b.end.Before(slot.start)):
		return false, badData{errSharedSession}
	case !isTombstone:
		*slot = now
	case isOfRow:
		*slot = sessionRow{}
	}
	return true, nil
}
