package span

import (
	"fmt"
	"time"
)

// WithOffset returns a copy whose windows start d later. Offsets that differ by whole advances, or
// for daily windows by whole days, give equal results.
func (w Windows) WithOffset(d time.Duration) Windows {
	period := w.advance
	if w.kind == Dated && w.calendar.unit == Day {
		period = 24 * time.Hour
	}
	if period > 0 {
		d %= period
		if d < 0 {
			d += period
		}
	}
	w.offset = d
	if w.kind == Dated && !w.calendar.missing {
		w.calendar = calendarOf(w.calendar.unit, w.calendar.loc, w.calendar.first, d)
	}
	return w
}

// OffsetFormat returns the offset as a store's format has it, or "" without an offset.
func (w Windows) OffsetFormat() string {
	if w.offset == 0 {
		return ""
	}
	return fmt.Sprintf("offset(%v)", w.offset)
}

// isBeforeOffset reports whether t is between the epoch and the first regular start of Aligned
// windows. Stores take no negative start, so this time is one short window, with one slice.
// Otherwise its records would be in no window.
func (w Windows) isBeforeOffset(t int64) bool { return 0 <= t && t < w.offset.Milliseconds() }

func (w Windows) checkOffset(f *faults) {
	switch {
	case w.offset == 0:
	case w.kind == Sliding:
		f.add("leave Offset out", "sliding windows have no offset, because their records decide where they start")
	case w.kind == Aligned:
		if w.offset%time.Millisecond != 0 {
			f.add("give whole milliseconds", "the windows' offset, %v, has a fraction of a millisecond", w.offset)
		}
	case w.offset%time.Second != 0:
		f.add("give whole seconds", "the calendar windows' offset, %v, has a fraction of a second", w.offset)
	case w.offset.Abs().Milliseconds() >= units[w.calendar.unit].shortest*day:
		f.add(fmt.Sprintf("give less than %d days", units[w.calendar.unit].shortest),
			"the calendar windows' offset, %v, is as long as a window", w.offset)
	}
}
