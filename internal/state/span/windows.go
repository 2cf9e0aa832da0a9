package span

import (
	"fmt"
	"time"

	"github.com/kolkstreams/kolk/internal/state"
)

// Kind is the way in which windows lie in time.
type Kind uint8

// The kinds. The zero Kind means that no windows were declared.
const (
	Undeclared Kind = iota
	// Aligned windows are tumbling or hopping. They have one size and start at multiples of the
	// advance, plus the offset. Their ends are exclusive.
	Aligned
	// Sliding windows exist for each combination of records that are close enough together. Their
	// ends are inclusive.
	Sliding
	// Dated windows follow the calendar. Their ends are exclusive.
	Dated
)

// unhandled is the panic of a method that has no case for a kind. No kind is the default, so that a
// new one cannot get the bounds of another by mistake.
type unhandled Kind

// Error implements error.
func (k unhandled) Error() string {
	return fmt.Sprintf("span: no case for windows of kind %d", Kind(k))
}

// Windows is the content of a window.Spec. It is comparable. Many goroutines may call its methods.
// Only the methods that return faults or text allocate memory.
type Windows struct {
	kind     Kind
	retains  bool // Retain was called
	isAgain  bool // see Regrouped
	hasGrace bool // WithGrace was called
	calendar *Calendar
	size     time.Duration
	advance  time.Duration
	offset   time.Duration // see WithOffset
	grace    time.Duration
	retain   time.Duration
}

// NewAligned returns tumbling windows if size and advance are equal, and hopping windows otherwise.
func NewAligned(size, advance time.Duration) Windows {
	return Windows{kind: Aligned, size: size, advance: advance}
}

// NewSliding returns sliding windows.
func NewSliding(difference time.Duration) Windows { return Windows{kind: Sliding, size: difference} }

// NewDated returns calendar windows. loc may be nil, but Faults then reports it.
func NewDated(unit Unit, loc *time.Location, first time.Weekday) Windows {
	return Windows{kind: Dated, calendar: calendarOf(unit, loc, first, 0)}
}

// WithGrace returns a copy with another grace.
func (w Windows) WithGrace(d time.Duration) Windows { w.grace, w.hasGrace = d, true; return w }

// HasGrace reports whether a grace was declared, which may be zero.
func (w Windows) HasGrace() bool { return w.hasGrace }

// WithRetention returns a copy with another retention.
func (w Windows) WithRetention(d time.Duration) Windows { w.retain, w.retains = d, true; return w }

// Regrouped returns the windows in which the results of w are aggregated again. Each result has the
// last millisecond of its window as event time, and is only in that window. The window closes when
// stream time has reached this millisecond, so the grace is -1. A watermark must hold stream time
// back until all results have come.
func (w Windows) Regrouped() Windows { w.grace, w.isAgain = 0, true; return w }

// IsRegrouped reports whether the windows are a result of Regrouped.
func (w Windows) IsRegrouped() bool { return w.isAgain }

// Kind returns the way in which the windows lie in time.
func (w Windows) Kind() Kind { return w.kind }

// Overlaps reports whether a record may be in several windows.
func (w Windows) Overlaps() bool {
	isHopping := w.kind == Aligned && w.advance < w.size
	return isHopping || w.kind == Sliding
}

// Inclusive reports whether a window's end belongs to the window.
func (w Windows) Inclusive() bool {
	switch w.kind {
	case Undeclared, Aligned, Dated:
		return false
	case Sliding:
		return true
	}
	panic(unhandled(w.kind))
}

// Size returns the length of a window in ms. For sliding windows this is the difference, and for
// calendar windows the length of the longest.
func (w Windows) Size() int64 {
	switch w.kind {
	case Undeclared, Aligned, Sliding:
		return w.size.Milliseconds()
	case Dated:
		return w.calendar.Longest()
	}
	panic(unhandled(w.kind))
}

// Grace returns how far stream time may pass a window's end before the window is closed, in ms.
func (w Windows) Grace() int64 {
	if w.isAgain {
		return -1
	}
	return w.grace.Milliseconds()
}

// Retention returns how long a window is kept after its start, in ms.
func (w Windows) Retention() int64 {
	if w.retains {
		return w.retain.Milliseconds()
	}
	return w.least()
}

// least returns the shortest possible retention. Late records must find their windows, and sliding
// windows look back by twice their difference.
func (w Windows) least() int64 {
	switch w.kind {
	case Undeclared, Aligned, Dated:
		return w.Size() + w.grace.Milliseconds()
	case Sliding:
		return 2*w.Size() + w.Grace()
	}
	panic(unhandled(w.kind))
}

// Starts returns the starts of the n windows that contain t: first, first+step and so on. For a t
// before 1970, n is 0. Do not call Starts for sliding windows, because these depend on other
// records.
func (w Windows) Starts(t int64) (first, step int64, n int) {
	if t < 0 {
		return 0, 0, 0
	}
	if w.kind == Dated {
		first, _ = w.calendar.Window(t)
		return first, 0, 1
	}
	if w.kind != Aligned {
		panic(unhandled(w.kind))
	}
	size, advance := w.size.Milliseconds(), w.advance.Milliseconds()
	offset := w.offset.Milliseconds()
	if t < offset {
		return 0, advance, 1
	}
	if size == advance {
		return t - (t-offset)%size, advance, 1
	}
	first = max(0, t-offset-size+advance)/advance*advance + offset
	if w.isAgain {
		return first, advance, 1
	}
	return first, advance, int((t-first)/advance) + 1
}

// End returns the end of the window that starts at start.
func (w Windows) End(start int64) int64 {
	switch w.kind {
	case Undeclared, Aligned, Sliding:
		if w.isBeforeOffset(start) {
			return w.offset.Milliseconds()
		}
		return Add(start, w.size.Milliseconds())
	case Dated:
		_, end := w.calendar.Window(start)
		return end
	}
	panic(unhandled(w.kind))
}

// Open returns a time that is not after the start of the first open window. at is stream time minus
// the grace.
func (w Windows) Open(at int64) int64 {
	if w.kind == Sliding {
		return w.Closed(at) + 1
	}
	start, _, _ := w.Starts(max(at, 0))
	return start
}

// Closed returns the largest start of a closed window. All windows with smaller starts are closed
// too. at is stream time minus the grace. If no window is closed, the result is negative.
func (w Windows) Closed(at int64) int64 {
	switch w.kind {
	case Dated:
		if at < 0 {
			return -1
		}
		start, _ := w.calendar.Window(at)
		return start - 1
	case Sliding:
		return Sub(Sub(at, w.size.Milliseconds()), 1) // the end belongs to the window
	case Undeclared, Aligned:
		start := Sub(at, w.size.Milliseconds())
		if w.offset > 0 && at >= w.offset.Milliseconds() {
			return max(start, 0) // the first window is shorter
		}
		return start
	}
	panic(unhandled(w.kind))
}

// Faults returns what is wrong with the declaration.
func (w Windows) Faults() []state.Fault {
	var f faults
	switch w.kind {
	case Undeclared:
		f.add("make one with window.Tumbling, Hopping, Sliding, Daily, Weekly, Monthly, Quarterly or Yearly",
			"the windows are the zero Spec")
		return f
	case Aligned:
		f.duration("the windows' size", w.size, 1)
		if w.advance != w.size {
			f.duration("the windows' advance", w.advance, 1)
		}
		if w.advance > w.size {
			f.add("give an advance of at most the size",
				"the windows' advance, %v, is larger than their size, %v, so that records between them would be lost", w.advance,
				w.size)
		}
	case Sliding:
		f.duration("the sliding windows' difference", w.size, 0)
	case Dated:
		f = w.calendar.faults()
	default:
		panic(unhandled(w.kind))
	}
	w.checkOffset(&f)
	f.duration("the windows' grace", w.grace, 0)
	f.sum("the windows' size and grace", w.least())
	if w.retains {
		sum := "the size plus the grace"
		if w.kind == Sliding {
			sum = "twice the difference plus the grace"
		}
		f.retention(w.retain, w.least(), sum)
	}
	return f
}

// Shape returns the windows as text, as in "tumbling(5m0s)" or "daily(Europe/Berlin)". Grace and
// retention are left out, because they may change from one deployment to the next. The text has no
// spaces, so that it can be part of a StoreFormat.
func (w Windows) Shape() string {
	if w.offset == 0 {
		return w.shapeWithoutOffset()
	}
	return w.shapeWithoutOffset() + "." + w.OffsetFormat()
}

func (w Windows) shapeWithoutOffset() string {
	switch w.kind {
	case Aligned:
		if w.size == w.advance {
			return fmt.Sprintf("tumbling(%v)", w.size)
		}
		return fmt.Sprintf("hopping(%v,%v)", w.size, w.advance)
	case Sliding:
		return fmt.Sprintf("sliding(%v)", w.size)
	case Dated:
		return w.calendar.String()
	case Undeclared:
		return "undeclared"
	}
	panic(unhandled(w.kind))
}

// String returns the windows as text, as in "hopping(5m0s,1m0s), grace 10s".
func (w Windows) String() string { return trimmings(w.Shape(), w.grace, w.retain, w.retains) }

func trimmings(shape string, grace, retain time.Duration, retains bool) string {
	if grace != 0 {
		shape += fmt.Sprintf(", grace %v", grace)
	}
	if retains {
		shape += fmt.Sprintf(", kept for %v", retain)
	}
	return shape
}

// Bare returns the windows without grace and retention. If two results are equal, the windows have
// the same starts and ends.
func (w Windows) Bare() Windows {
	w.grace, w.retain, w.retains, w.isAgain, w.hasGrace = 0, 0, false, false, false
	return w
}
