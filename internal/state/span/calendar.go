package span

import (
	"fmt"
	"math"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// Unit is the length of calendar windows.
type Unit uint8

// The units.
const (
	Day Unit = iota
	Week
	Month
	Quarter
	Year
)

var units = [...]struct {
	name     string
	shortest int64 // days
	longest  int64 // days
}{Day: {"daily", 1, 1}, Week: {"weekly", 7, 7}, Month: {"monthly", 28, 31}, Quarter: {"quarterly", 90, 92},
	Year: {"yearly", 365, 366}}

const (
	hour = int64(time.Hour / time.Millisecond)
	day  = 24 * hour
	// last is the start of a final window that does not end, in the year 10,000. Packages that
	// compute with years may fail long before the largest int64.
	last = 253_402_300_800_000
)

// Calendar computes the windows of one unit in one time zone. Two calendars with the same windows
// are the same pointer. Many goroutines may use a Calendar.
//
// A window starts when a clock in the zone first shows its first date. So a day without midnight
// starts at one o'clock, and a date that the zone has skipped has no window. If the clock is put
// back over midnight, the new window continues.
type Calendar struct {
	unit    Unit
	loc     *time.Location // UTC if none was given
	first   time.Weekday
	shift   time.Duration // what the clocks show at a start, counted from midnight of the first date
	missing bool          // no time zone was given
	fixed   string        // the zone's offset as text, if it has never changed
	longest int64
	step    int64 // length of the steps in which windows are cached; at most two windows overlap a step
	cache   [cacheSize]atomic.Pointer[stretch]
}

const cacheSize = 64

// stretch holds the windows that overlap one step of time.
type stretch struct {
	number int64
	bounds [3]int64 // start of the first window, start of the second, end of the second
}

var calendars struct {
	sync.Mutex
	byName map[string][]*Calendar
}

func calendarOf(unit Unit, loc *time.Location, first time.Weekday, shift time.Duration) *Calendar {
	missing := loc == nil
	if missing {
		loc = time.UTC
	}
	name := fmt.Sprintf("%d %d %d %t %s", unit, first, shift, missing, loc)
	calendars.Lock()
	defer calendars.Unlock()
	for _, c := range calendars.byName[name] {
		if c.loc == loc || sameZone(c.loc, loc) {
			return c
		}
	}
	u := units[unit]
	c := &Calendar{
		unit: unit, loc: loc, first: first, shift: shift, missing: missing,
		longest: u.longest*day + setBack(loc),
		step:    u.shortest*day - 4*hour, // a window is shorter when clocks are put forward, but seldom by more
	}
	c.fixed = fixed(loc)
	if calendars.byName == nil {
		calendars.byName = make(map[string][]*Calendar)
	}
	calendars.byName[name] = append(calendars.byName[name], c)
	return c
}

// horizon is the time until which changes of a zone are compared. The rules for the future repeat
// themselves long before.
var horizon = time.Date(2100, 1, 1, 0, 0, 0, 0, time.UTC)

// changes visits the changes of a zone's offset from UTC since 1970. Offsets are in seconds. The
// first visit is for the offset of 1970 itself.
func changes(loc *time.Location, visit func(at time.Time, before, after int) bool) {
	t := time.Unix(0, 0).In(loc)
	_, before := t.Zone()
	if !visit(t, before, before) {
		return
	}
	for t.Before(horizon) {
		end := bound(t)
		if end.IsZero() {
			return
		}
		_, after := end.Zone()
		if !visit(end, before, after) {
			return
		}
		t, before = end, after
	}
}

// fixed returns the offset of a zone whose offset has not changed since 1970, as in "+01:00". It
// returns "" for UTC and for all other zones. The name of such a zone does not identify it, because
// time.FixedZone accepts any name.
func fixed(loc *time.Location) (offset string) {
	changes(loc, func(at time.Time, before, after int) bool {
		switch {
		case before != after:
			offset = ""
			return false
		case after != 0 && offset == "":
			offset = at.Format("-07:00:00")
		}
		return true
	})
	return strings.TrimSuffix(offset, ":00")
}

// bound returns a time until which the offset of t's zone does not change, or the zero time if it
// never changes again.
//
// On the last day of a leap year in the future, ZoneBounds can return an end that is not after t. A
// loop from bound to bound would then never end, so bound returns a time one hour after t. No clock
// is changed on that day.
func bound(t time.Time) time.Time {
	_, end := t.ZoneBounds()
	if !end.IsZero() && !end.After(t) {
		return t.Add(time.Hour)
	}
	return end
}

// setBack returns the longest time in ms by which the clocks of a zone are put back.
func setBack(loc *time.Location) (most int64) {
	changes(loc, func(_ time.Time, before, after int) bool {
		most = max(most, int64(before-after)*1000)
		return true
	})
	return most
}

// sameZone reports whether two zones have had the same offsets since 1970.
func sameZone(a, b *time.Location) bool {
	type change struct {
		at            int64
		before, after int
	}
	var all []change
	changes(a, func(at time.Time, before, after int) bool {
		all = append(all, change{at.Unix(), before, after})
		return true
	})
	i, same := 0, true
	changes(b, func(at time.Time, before, after int) bool {
		same = i < len(all) && all[i] == change{at.Unix(), before, after}
		i++
		return same
	})
	return same && i == len(all)
}

// Longest returns the length of the longest window in ms.
func (c *Calendar) Longest() int64 { return c.longest }

// String returns the windows as text, as in "weekly(Europe/Berlin,Monday)".
func (c *Calendar) String() string {
	zone := strings.ReplaceAll(c.loc.String(), " ", "_") + c.fixed
	if c.missing {
		zone = "nil"
	}
	if c.unit == Week {
		zone += "," + c.first.String()
	}
	return units[c.unit].name + "(" + zone + ")"
}

func (c *Calendar) faults() (f faults) {
	if c.missing {
		f.add(`give one, such as that of time.LoadLocation("Europe/Berlin"), whose error is worth a look, or time.UTC`,
			"the %s windows have no time zone", units[c.unit].name)
	}
	if c.loc == time.Local {
		// The zone would depend on the machine, and so would the results.
		f.add("name the time zone, as in time.LoadLocation(\"Europe/Berlin\")",
			"the %s windows are those of time.Local, which may be another zone on another machine", units[c.unit].name)
	}
	if c.unit == Week && (c.first < time.Sunday || c.first > time.Saturday) {
		f.add("give one from time.Sunday to time.Saturday", "the weeks begin on weekday %d", int(c.first))
	}
	return f
}

// Window returns the window that contains t: start <= t < end. t is in ms and not before 1970. The
// first window starts in 1970.
func (c *Calendar) Window(t int64) (start, end int64) {
	if t >= last {
		return last, math.MaxInt64
	}
	n := t / c.step
	cell := &c.cache[n%cacheSize]
	s := cell.Load()
	if s == nil || s.number != n {
		s = c.stretch(n)
		cell.Store(s)
	}
	switch b := &s.bounds; {
	case t < b[1]:
		return b[0], b[1]
	case t < b[2]:
		return b[1], b[2]
	}
	return c.find(t) // a third window overlaps the step, because clocks were put forward by hours
}

func (c *Calendar) stretch(n int64) *stretch {
	s := &stretch{number: n}
	s.bounds[0], s.bounds[1] = c.find(n * c.step)
	s.bounds[2] = s.bounds[1]
	if s.bounds[1] < last {
		_, s.bounds[2] = c.find(s.bounds[1])
	}
	return s
}

// find is like Window, but does not use the cache.
func (c *Calendar) find(t int64) (start, end int64) {
	_, ahead := time.UnixMilli(t).In(c.loc).Zone()
	// UTC stands in for the zone, so that a change of the clocks does not count in the shift.
	local := time.UnixMilli(t).UTC().Add(time.Duration(ahead)*time.Second - c.shift)
	y, m, d := local.Date()
	switch c.unit {
	case Week:
		d -= ((int(local.Weekday())-int(c.first))%7 + 7) % 7
	case Month:
		d = 1
	case Quarter:
		m, d = m-(m-1)%3, 1
	case Year:
		m, d = time.January, 1
	}
	start = c.begin(y, m, d)
	for {
		y, m, d = c.next(y, m, d)
		end = c.begin(y, m, d)
		if end > t {
			// A date that the zone has skipped begins together with the next date.
			return max(start, 0), min(end, last)
		}
		start = end // the clock was put back and shows the day before again, but the next window has begun
	}
}

func (c *Calendar) next(y int, m time.Month, d int) (int, time.Month, int) {
	switch c.unit {
	case Day:
		d++
	case Week:
		d += 7
	case Month:
		m++
	case Quarter:
		m += 3
	case Year:
		y++
	}
	return y, m, d
}

// begin returns the time at which the clocks first show a date plus the shift, or a later time.
func (c *Calendar) begin(y int, m time.Month, d int) int64 {
	midnight := time.Date(y, m, d, 0, 0, 0, 0, time.UTC).Add(c.shift).Unix()
	// No zone is ahead of UTC by a day and a half.
	from := midnight - 36*3600
	for {
		t := time.Unix(from, 0).In(c.loc)
		_, offset := t.Zone()
		zoneEnd := bound(t)
		at := midnight - int64(offset)
		if at <= from {
			return from * 1000 // the zone has skipped this midnight
		}
		if zoneEnd.IsZero() || at < zoneEnd.Unix() {
			return at * 1000
		}
		from = zoneEnd.Unix()
	}
}
