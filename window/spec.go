package window

import (
	"time"

	"github.com/kolkstreams/kolk/internal/state/span"
)

type (
	windows  = span.WindowsHook
	sessions = span.SessionsHook
	join     = span.JoinHook
)

// Spec describes windows that have fixed places in time, the same for all keys. Make one with
// Tumbling, Hopping, Sliding, Daily, Weekly, Monthly, Quarterly or Yearly. Build rejects the zero
// Spec. The methods return changed copies. Specs can be compared with ==.
//
// A store with state cannot take other windows. The start refuses another size or offset, and also
// another advance or time zone while a window is open. Give the store a new store.Version, and fill
// it with the command backfill.
type Spec struct{ windows }

func spec(w span.Windows) Spec { return Spec{w.Hook()} }

// Tumbling returns windows of the given size, one after the other, aligned to the epoch. The size
// is at least one millisecond.
func Tumbling(size time.Duration) Spec { return spec(span.NewAligned(size, size)) }

// Hopping returns windows of the given size. A new one starts every advance. So each record lies in
// size/advance windows. The advance is at most the size.
func Hopping(size, advance time.Duration) Spec { return spec(span.NewAligned(size, advance)) }

// Sliding returns windows that hold records at most difference apart. There is one window for each
// different set of such records. A record at time t has a window that ends at t. If there are later
// records within reach, it also has a window that starts one millisecond after t. The order in
// which records arrive does not matter. Each record updates all windows that it is in, so hopping
// windows are cheaper for busy keys.
//
// There is one exception: a record so late that the window ending at it has already closed, while
// later windows that contain it are still open. As in Kafka Streams, the record is added to the
// open windows that exist. No window ending at the record is created. A window created afterwards
// may miss the record, and one copied from an existing window may contain it although the window
// starts after it. To rule this out, set a grace period that no record exceeds. Records beyond the
// grace period are counted as "late".
func Sliding(difference time.Duration) Spec { return spec(span.NewSliding(difference)) }

// Daily returns windows from midnight to midnight in loc. They have 23 or 25 hours on the days when
// the clocks change. Build rejects time.Local, because it may be another zone on another machine.
func Daily(loc *time.Location) Spec { return spec(span.NewDated(span.Day, loc, 0)) }

// Weekly returns windows of a week in loc. They start at midnight on the weekday first: time.Monday
// for ISO weeks.
func Weekly(loc *time.Location, first time.Weekday) Spec {
	return spec(span.NewDated(span.Week, loc, first))
}

// Monthly returns windows of a calendar month in loc.
func Monthly(loc *time.Location) Spec { return spec(span.NewDated(span.Month, loc, 0)) }

// Quarterly returns windows of three months in loc. They start on the first of January, April, July
// and October.
func Quarterly(loc *time.Location) Spec { return spec(span.NewDated(span.Quarter, loc, 0)) }

// Yearly returns windows of a calendar year in loc.
func Yearly(loc *time.Location) Spec { return spec(span.NewDated(span.Year, loc, 0)) }

// Offset moves the start and end of every window by d, which may be negative. With an offset of 15
// minutes, hours begin at a quarter past. Build rejects an offset for sliding windows.
//
// For calendar windows, d is local time: Daily(loc).Offset(18*time.Hour) runs from 18:00 to 18:00,
// also when the clocks change. If they skip that time, the window starts when they jump; if they
// repeat it, at the first occurrence. Monthly(loc).Offset(14*24*time.Hour) runs from the 15th to
// the 15th. Give whole seconds, and less than the shortest window.
//
// The offset is part of a store's format, so adding, changing or removing it needs another
// store.Version, even in a rollback.
func (s Spec) Offset(d time.Duration) Spec { return spec(span.Of(s).WithOffset(d)) }

// Grace sets how long a window stays open for late records: it closes when stream time passes its
// end by d. The package comment has the default. Records for a closed window are dropped and
// counted as "late".
//
// If a deploy shortens the grace period, the windows that are then overdue send their final results
// at the first commit. If it lengthens it, open windows wait for the new grace period, and closed
// ones stay closed.
func (s Spec) Grace(d time.Duration) Spec { return spec(span.Of(s).WithGrace(d)) }

// Retain keeps each window readable until stream time is d past its start. The default is also the
// minimum: size plus grace period. For sliding windows it is twice the difference plus grace
// period, for calendar windows the longest window plus grace period.
//
// The changelog keeps its records for the retention plus 24 hours, and longer while the application
// processes old records. Windows that are restored from it expire like any others. If a deploy
// makes d longer, kolk raises the retention of the changelog too.
func (s Spec) Retain(d time.Duration) Spec { return spec(span.Of(s).WithRetention(d)) }

// String describes the windows: "hopping(5m0s,1m0s), grace 10s".
func (s Spec) String() string { return span.Of(s).String() }

// SessionSpec describes sessions: records of one key with no pause longer than a gap between them.
// Make one with Sessions. Build rejects the zero SessionSpec.
type SessionSpec struct{ sessions }

// Sessions returns sessions that end after a pause longer than gap. After a pause of exactly gap
// the session continues. The gap is at least one millisecond.
//
// If sessions send their updates downstream, final results there can wait for one more gap.
// Sessions that send only final results add no such wait.
func Sessions(gap time.Duration) SessionSpec { return SessionSpec{span.NewSessions(gap).Hook()} }

// Grace sets how long a session stays open for late records: it closes when stream time passes its
// end by more than the gap plus d. The package comment has the default.
func (s SessionSpec) Grace(d time.Duration) SessionSpec {
	return SessionSpec{span.OfSessions(s).WithGrace(d).Hook()}
}

// MaxLength limits the length of a session to d. A record that would make the session longer starts
// a new one. Without MaxLength the session of a busy key may never end. Each such cut is counted as
// "cut"; see kolk.Misses.
//
// Where a session is cut depends on the order of its records. So with topology.NewUnordered, it can
// differ downstream of a repartition topic.
func (s SessionSpec) MaxLength(d time.Duration) SessionSpec {
	return SessionSpec{span.OfSessions(s).WithLimit(d).Hook()}
}

// Retain keeps each session readable until stream time is d past its end. The default is also the
// minimum: gap plus grace period.
func (s SessionSpec) Retain(d time.Duration) SessionSpec {
	return SessionSpec{span.OfSessions(s).WithRetention(d).Hook()}
}

// String describes the sessions: "sessions(30m0s), grace 1m0s".
func (s SessionSpec) String() string { return span.OfSessions(s).String() }

// JoinSpec says how far apart in event time two records may be to be joined. Make one with Within
// or Following. Build rejects the zero JoinSpec.
type JoinSpec struct{ join }

// Within joins records that are at most d apart, in either direction. A difference of exactly d is
// included.
func Within(d time.Duration) JoinSpec { return JoinSpec{span.NewJoin(d, d).Hook()} }

// Following joins a left record with the right records that have the same time or are up to d
// later.
func Following(d time.Duration) JoinSpec { return JoinSpec{span.NewJoin(0, d).Hook()} }

// Before sets how much earlier than the left record the right record may be. A negative d demands
// that the right record is later, by at least -d. After must then be at least -d.
func (j JoinSpec) Before(d time.Duration) JoinSpec {
	return JoinSpec{span.OfJoin(j).WithBefore(d).Hook()}
}

// After sets how much later than the left record the right record may be. A negative d demands that
// the right record is earlier, by at least -d. Before must then be at least -d.
func (j JoinSpec) After(d time.Duration) JoinSpec {
	return JoinSpec{span.OfJoin(j).WithAfter(d).Hook()}
}

// Grace sets how much longer a left or outer join waits for a late match before it sends a record
// as unmatched. The package comment has the default.
func (j JoinSpec) Grace(d time.Duration) JoinSpec {
	return JoinSpec{span.OfJoin(j).WithGrace(d).Hook()}
}

// String describes the window of the join: "before(0s),after(10m0s), grace 1m0s".
func (j JoinSpec) String() string { return span.OfJoin(j).String() }
