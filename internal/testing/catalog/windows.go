//go:build scenarios

package catalog

import (
	"fmt"
	"slices"
	"time"
	_ "time/tzdata" // for berlin

	"github.com/kolkstreams/kolk/window"
)

// windowEntries aggregate streams in windows.
var windowEntries = []entry{
	{"Grouped.Windowed", oneGrouped, aWindowed, makesWindow, func(s site) any {
		return s.grouped().Windowed(s.windows.spec())
	}, same},
	{"Windowed.Count", kinds{aWindowed}, aWindowTable, hasClock, func(s site) any {
		return s.windowed().Count(s.id, s.state()...)
	}, inWindows(count)},
	{"Windowed.Reduce", kinds{aWindowed}, aWindowTable, hasClock, func(s site) any {
		return s.windowed().Reduce(s.id, combine, s.state()...)
	}, inWindows(total)},
	{"Windowed.Aggregate", kinds{aWindowed}, aWindowTable, hasClock, func(s site) any {
		return s.windowed().Aggregate(s.id, number, add, s.state()...)
	}, inWindows(total)},
	{"Windowed.AggregateFrom", kinds{aWindowed}, aWindowTable, hasClock, func(s site) any {
		return s.windowed().AggregateFrom(s.id, number, seven, add, s.state()...)
	}, inWindows(totalFromSeven)},
	{"Windowed.AggregateWithMerge", kinds{aWindowed}, aWindowTable, hasClock, func(s site) any {
		return s.windowed().AggregateWithMerge(s.id, number, add, add, s.state()...)
	}, inWindows(total)},
	{"Windowed.CountDistinct", kinds{aWindowed}, aWindowTable, hasClock, func(s site) any {
		return s.windowed().CountDistinct(s.id, member, s.state()...)
	}, func(b *batch) {
		distinctInWindows(b)
		for i := range b.rows {
			b.rows[i].isTimeless = true // a record of a known member is no update
		}
		b.check = b.checkDistinctTimes
	}},
	{"Windowed.AggregateDistinct", kinds{aWindowed}, aWindowTable, hasClock, func(s site) any {
		return s.windowed().AggregateDistinct(s.id, number, addMember, s.state()...)
	}, distinctInWindows},

	{"Grouped.Sessions", oneGrouped, aSessions, makesWindow, func(s site) any {
		return s.grouped().Sessions(s.windows.sessions())
	}, same},
	{"Sessions.Count", kinds{aSessions}, aWindowTable, hasClock, func(s site) any {
		return s.arg[sessions](0).Count(s.id, s.state()...)
	}, inWindows(count)},
	{"Sessions.Reduce", kinds{aSessions}, aWindowTable, hasClock, func(s site) any {
		return s.arg[sessions](0).Reduce(s.id, combine, s.state()...)
	}, inWindows(total)},
	{"Sessions.Aggregate", kinds{aSessions}, aWindowTable, hasClock, func(s site) any {
		return s.arg[sessions](0).Aggregate(s.id, number, add, add, s.state()...)
	}, inWindows(total)},

	{"Grouped.Sliced", oneGrouped, aSliced, makesWindow, func(s site) any {
		return s.grouped().Sliced(s.windows.spec())
	}, same},
	{"Sliced.Count", kinds{aSliced}, aSlicedTable, hasClock, func(s site) any {
		return s.arg[sliced](0).Count(s.id, s.state()...)
	}, inWindows(count)},
	{"Sliced.Reduce", kinds{aSliced}, aSlicedTable, hasClock, func(s site) any {
		return s.arg[sliced](0).Reduce(s.id, combine, s.state()...)
	}, inWindows(total)},
	{"Sliced.Aggregate", kinds{aSliced}, aSlicedTable, hasClock, func(s site) any {
		return s.arg[sliced](0).Aggregate(s.id, number, add, add, s.state()...)
	}, inWindows(total)},
	{"SlicedTable.Final", kinds{aSlicedTable}, aWindowStream, isFinal, func(s site) any {
		return s.arg[slicedTable](0).Final()
	}, final},

	{"Cogrouped.Windowed", kinds{aCogroup}, aWindowedCogroup, makesWindow, func(s site) any {
		return s.arg[cogroup](0).Windowed(s.windows.spec())
	}, same},
	{"WindowedCogroup.Aggregate", kinds{aWindowedCogroup}, aWindowTable, hasClock, func(s site) any {
		return s.arg[windowedCogroup](0).Aggregate(s.id, number, s.state()...)
	}, inWindows(total)},
	{"Cogrouped.Sessions", kinds{aCogroup}, aSessionCogroup, makesWindow, func(s site) any {
		return s.arg[cogroup](0).Sessions(s.windows.sessions())
	}, same},
	{"SessionCogroup.Aggregate", kinds{aSessionCogroup}, aWindowTable, hasClock, func(s site) any {
		return s.arg[sessionCogroup](0).Aggregate(s.id, number, add, s.state()...)
	}, inWindows(total)},
}

const isFinal = hasClock | holds | closes

type shape int

const (
	tumbling shape = iota
	hopping
	calendar // days, weeks or months
	sliding
	session
)

type windows struct {
	shape       shape
	size, grace int64 // the size of sessions is their gap, and that of months 31 days
	offset      int64
	longest     int64 // of sessions; 0 if they have no MaxLength
	isRegrouped bool  // records bring their windows

	hasDefaultGrace bool // so the declaration leaves it out
}

// advance does not divide each size.
func (w windows) advance() int64 {
	if w.shape == hopping {
		return min(w.size, max(w.size*2/5/grid, 1)*grid)
	}
	return w.size
}

const (
	day   = 24 * 3600 * 1000
	week  = 7 * day
	month = 31 * day
)

var berlin, _ = time.LoadLocation("Europe/Berlin") // of time/tzdata

// around returns the bounds of the calendar window that has a time.
func (w windows) around(t int64) (start, end int64) {
	at := time.UnixMilli(t - w.offset).In(berlin) // the clocks do not change so near midnight
	y, m, d := at.Date()
	months, days := 0, int(w.size/day)
	switch w.size {
	case week:
		d -= int(at.Weekday()+7-time.Thursday) % 7
	case month:
		d, months, days = 1, 1, 0
	}
	first := time.Date(y, m, d, 0, 0, 0, 0, berlin)
	return first.UnixMilli() + w.offset, first.AddDate(0, months, days).UnixMilli() + w.offset
}

// end returns that of a window which is no session.
func (w windows) end(start int64) (end int64) {
	if end = start + w.size; w.shape == calendar {
		_, end = w.around(start)
	}
	return end
}

func (w windows) spec() window.Spec {
	spec := window.Hopping(ms(w.size), ms(w.advance()))
	switch {
	case w.shape == sliding:
		spec = window.Sliding(ms(w.size))
	case w.size == day:
		spec = window.Daily(berlin)
	case w.size == week:
		spec = window.Weekly(berlin, time.Thursday)
	case w.size == month:
		spec = window.Monthly(berlin)
	}
	spec = spec.Offset(ms(w.offset))
	if w.hasDefaultGrace {
		return spec
	}
	return spec.Grace(ms(w.grace))
}

func (w windows) sessions() window.SessionSpec {
	spec := window.Sessions(ms(w.size))
	if !w.hasDefaultGrace {
		spec = spec.Grace(ms(w.grace))
	}
	if w.longest > 0 {
		return spec.MaxLength(ms(w.longest))
	}
	return spec
}

// closing returns the time at which a window closes.
func (w windows) closing(n name) int64 {
	switch w.shape {
	case sliding:
		return n.end + w.grace + 1
	case session:
		return n.end + w.size + w.grace + 1
	}
	return n.end + w.grace
}

// assign returns the records of each window.
func (w windows) assign(records []rec) [][]rec {
	if w.isRegrouped {
		return byName(records)
	}
	var all []rec
	put := func(records []rec, start, end int64) {
		for _, r := range records {
			r.start, r.end = start, end
			all = append(all, r)
		}
	}
	for _, group := range byName(records) {
		group = byTime(group)
		first, isMade := 0, map[int64]bool{}
		for i, r := range group {
			switch w.shape {
			case session:
				if i == len(group)-1 || group[i+1].time-r.time > w.size {
					put(group[first:i+1], group[first].time, r.time)
					first = i + 1
				}
			case calendar:
				start, end := w.around(r.time)
				put(group[i:i+1], start, end)
			case sliding:
				for _, start := range []int64{r.time - w.size, r.time + 1} {
					if !isMade[start] {
						isMade[start] = true
						put(where(group, func(x rec) bool { return start <= x.time && x.time <= start+w.size }),
							start, start+w.size)
					}
				}
			default:
				for start := r.time - (r.time-w.offset)%w.advance(); start > r.time-w.size; start -= w.advance() {
					put(group[i:i+1], start, start+w.size)
				}
			}
		}
	}
	return byName(all)
}

// counted returns the records of a window for which no drop was reported. With HotKeys, one drop
// stands for many records.
func (b *batch) counted(records []rec) []rec {
	return where(records, func(r rec) bool {
		if b.isHot {
			return !b.mayBeDropped(r.start, r.end)
		}
		return !b.mayBeDropped(r.time, r.time)
	})
}

func inWindows(f fold) func(*batch) {
	return func(b *batch) {
		records := b.records(0)
		b.anyEvents = true
		switch {
		case b.windows.shape == session && b.isExcepted():
			b.anyRows = true // a record beside a closed session begins a new one
			counted := b.counted(slices.Concat(b.windows.assign(records)...))
			b.check = func(seen []rec) error { return checkSessions(lastRows(seen), counted) }
			return
		case b.windows.shape == sliding && b.mayBeDropped(always, never):
			b.anyRows = true // see window.Sliding
			return
		}
		groups := b.windows.assign(records)
		isTooLong := func(group []rec) bool { return group[0].end-group[0].start > b.windows.longest }
		if b.windows.longest > 0 && slices.ContainsFunc(groups, isTooLong) {
			b.anyRows = true // where it is cut depends on order
			b.check = func(seen []rec) error { return b.checkCuts(f, lastRows(seen), records) }
			return
		}
		if b.windows.shape < sliding {
			b.checkSteps(f, groups)
		}
		for _, group := range groups {
			w := exactly(f.of(group))
			if counted := b.counted(group); len(counted) < len(group) {
				w.most, w.isOptional = new(w.options[0]), len(counted) == 0
				w.options[0].value, w.options[0].time = f(counted), latest(counted)
			}
			b.rows = append(b.rows, w)
		}
	}
}

func distinctInWindows(b *batch) {
	inWindows(distinct)(b)
	b.check = nil // what a record adds depends on the others
}

// checkDistinctTimes demands that each count has the time of one of its records, by which there
// were so many members.
func (b *batch) checkDistinctTimes(seen []rec) error {
	inWindow := indexByName(slices.Concat(b.windows.assign(b.records(0))...))
	for _, row := range where(seen, isUpdate) {
		before := where(inWindow[row.name], func(r rec) bool { return r.time <= row.time })
		if latest(before) != row.time || distinct(before) < row.value {
			return fmt.Errorf("it has sent %v, whose time no order of its records gives", row)
		}
	}
	return nil
}

func checkSessions(sessions, records []rec) error {
	for _, r := range records {
		if len(where(sessions, func(s rec) bool { return s.key == r.key && s.start <= r.time && r.time <= s.end })) == 0 {
			return fmt.Errorf("%w: %v is in no session, and no drop was counted", ErrMissing, r)
		}
	}
	return nil
}

// checkCuts demands what holds in every order for sessions with a MaxLength. They are no longer,
// and each is the session of the records between its bounds. Two that are at most a gap apart are
// too long together.
func (b *batch) checkCuts(f fold, sessions, records []rec) error {
	for i, s := range sessions {
		within := b.windows.assign(where(records, func(r rec) bool {
			return r.key == s.key && s.start <= r.time && r.time <= s.end
		}))
		switch before := sessions[max(i-1, 0)]; {
		case s.end-s.start > b.windows.longest:
			return fmt.Errorf("the session %v is longer than MaxLength", s)
		case len(within) != 1 || f.of(within[0]) != s:
			return fmt.Errorf("%w: the session %v is not that of %v", ErrMissing, s, within)
		case i > 0 && before.key == s.key && (s.start <= before.end ||
			s.start-before.end <= b.windows.size && s.end-before.start <= b.windows.longest):
			return fmt.Errorf("%w: the sessions %v and %v are not merged", ErrMissing, before, s)
		}
	}
	return checkSessions(sessions, records)
}

// final sends each row once.
func final(b *batch) {
	rows := b.parent(0).expected[b.pass].rows
	b.isBlind = b.parent(0).expected[b.pass].isBlind
	if b.parents[0].isTapped {
		rows, b.isBlind = nil, false
		for _, r := range b.rowsOf(0) {
			rows = append(rows, exactly(r))
		}
	}
	for _, w := range rows {
		b.expect(w.at(b.windows.closing(w.options[0].name)))
	}
}
