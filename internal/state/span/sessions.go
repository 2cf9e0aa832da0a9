package span

import (
	"fmt"
	"time"

	"github.com/kolkstreams/kolk/internal/state"
)

// Sessions is the content of a window.SessionSpec. It is comparable.
type Sessions struct {
	declared bool
	retains  bool // Retain was called
	limits   bool // MaxLength was called
	hasGrace bool // WithGrace was called
	gap      time.Duration
	grace    time.Duration
	retain   time.Duration
	limit    time.Duration
}

// NewSessions returns sessions with the given gap.
func NewSessions(gap time.Duration) Sessions { return Sessions{declared: true, gap: gap} }

// WithGrace returns a copy with another grace.
func (s Sessions) WithGrace(d time.Duration) Sessions { s.grace, s.hasGrace = d, true; return s }

// HasGrace reports whether a grace was declared, which may be zero.
func (s Sessions) HasGrace() bool { return s.hasGrace }

// WithRetention returns a copy with another retention.
func (s Sessions) WithRetention(d time.Duration) Sessions { s.retain, s.retains = d, true; return s }

// WithLimit returns a copy with a greatest length.
func (s Sessions) WithLimit(d time.Duration) Sessions { s.limit, s.limits = d, true; return s }

// Gap returns the longest pause within a session, in ms.
func (s Sessions) Gap() int64 { return s.gap.Milliseconds() }

// Grace returns how far stream time may pass a session's end plus its gap before the session is
// closed, in ms.
func (s Sessions) Grace() int64 { return s.grace.Milliseconds() }

// Limit returns the greatest length of a session in ms. ok is false if there is no limit.
func (s Sessions) Limit() (ms int64, ok bool) { return s.limit.Milliseconds(), s.limits }

// Retention returns how long a session is kept after its end, in ms.
func (s Sessions) Retention() int64 {
	if s.retains {
		return s.retain.Milliseconds()
	}
	return s.least()
}

func (s Sessions) least() int64 { return s.Gap() + s.Grace() }

// Faults returns what is wrong with the declaration.
func (s Sessions) Faults() []state.Fault {
	var f faults
	if !s.declared {
		f.add("make one with window.Sessions", "the sessions are the zero SessionSpec")
		return f
	}
	f.duration("the sessions' gap", s.gap, 1)
	f.duration("the sessions' grace", s.grace, 0)
	f.sum("the sessions' gap and grace", s.least())
	if s.limits {
		f.duration("the sessions' greatest length", s.limit, 1)
	}
	if s.retains {
		f.retention(s.retain, s.least(), "the gap plus the grace")
	}
	return f
}

// Shape returns the sessions as text, without grace and retention, as in "sessions(30m0s)" or
// "sessions(30m0s,max=24h0m0s)".
func (s Sessions) Shape() string {
	switch {
	case !s.declared:
		return "undeclared"
	case s.limits:
		return fmt.Sprintf("sessions(%v,max=%v)", s.gap, s.limit)
	}
	return fmt.Sprintf("sessions(%v)", s.gap)
}

// String returns the sessions as text, as in "sessions(30m0s), grace 1m0s".
func (s Sessions) String() string { return trimmings(s.Shape(), s.grace, s.retain, s.retains) }

// Join is the content of a window.JoinSpec. It is comparable.
type Join struct {
	declared             bool
	hasGrace             bool // WithGrace was called
	before, after, grace time.Duration
}

// NewJoin returns the window of a join.
func NewJoin(before, after time.Duration) Join {
	return Join{declared: true, before: before, after: after}
}

// WithBefore returns a copy in which the right record may be older than the left one by d.
func (j Join) WithBefore(d time.Duration) Join { j.before = d; return j }

// WithAfter returns a copy in which the right record may be younger than the left one by d.
func (j Join) WithAfter(d time.Duration) Join { j.after = d; return j }

// WithGrace returns a copy with another grace.
func (j Join) WithGrace(d time.Duration) Join { j.grace, j.hasGrace = d, true; return j }

// HasGrace reports whether a grace was declared, which may be zero.
func (j Join) HasGrace() bool { return j.hasGrace }

// Before returns how much older the right record may be than the left one, in ms. If the result is
// negative, the right record must be younger by at least this time.
func (j Join) Before() int64 { return j.before.Milliseconds() }

// After returns how much younger the right record may be than the left one, in ms. If the result is
// negative, the right record must be older by at least this time.
func (j Join) After() int64 { return j.after.Milliseconds() }

// Grace returns how much longer an unmatched record waits for a late partner, in ms.
func (j Join) Grace() int64 { return j.grace.Milliseconds() }

// Retention returns how long records are kept for their partners, in ms. As in Kafka Streams, this
// is the sum of both times and the grace. A negative time counts as zero, because it must not make
// a record expire earlier.
func (j Join) Retention() int64 {
	return Add(Add(max(0, j.Before()), max(0, j.After())), j.Grace())
}

// Faults returns what is wrong with the declaration.
func (j Join) Faults() []state.Fault {
	var f faults
	if !j.declared {
		f.add("make one with window.Within or window.Following", "the join's window is the zero JoinSpec")
		return f
	}
	whole := true
	for _, d := range []struct {
		what string
		d    time.Duration
	}{{"the join's time before", j.before}, {"the join's time after", j.after}} {
		if d.d%time.Millisecond != 0 {
			f.duration(d.what, d.d.Abs(), 0)
			whole = false
		}
	}
	switch {
	case !whole:
	case j.before < 0 && j.after < 0:
		f.add("one of the two may be negative, not both",
			"the join takes only records that are both older and younger: before %v, after %v", j.before, j.after)
	case Add(j.Before(), j.After()) < 0:
		f.add("the sum of before and after must not be negative",
			"the join's window ends before it starts: before %v, after %v", j.before, j.after)
	}
	f.duration("the join's grace", j.grace, 0)
	if len(f) == 0 && j.Retention() > longest {
		f.add(fmt.Sprintf("give times that are %s together at most", ms(longest)),
			"the join's window overflows: before %v, after %v and grace %v", j.before, j.after, j.grace)
	}
	return f
}

// Shape returns the join's window as text, without the grace.
func (j Join) Shape() string {
	if !j.declared {
		return "undeclared"
	}
	return fmt.Sprintf("before(%v),after(%v)", j.before, j.after)
}

// String returns the join's window as text, as in "before(0s),after(10m0s), grace 1m0s".
func (j Join) String() string { return trimmings(j.Shape(), j.grace, 0, false) }
