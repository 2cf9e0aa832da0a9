package sqlsink

import (
	"reflect"
	"time"
)

// localMidnight is a time in UTC that begins a day in its own zone, while UTC still has the day
// before. Every column gets it as any other time, but in a date column that deserves a warning.
type localMidnight time.Time

func (m localMidnight) fit(columnType) (any, error) { return time.Time(m), nil }

// inUTC returns the argument for a time: a time.Time or a localMidnight.
func inUTC(at time.Time) any {
	utc := at.UTC()
	hour, minute, second := at.Clock()
	isMidnight := hour == 0 && minute == 0 && second == 0 && at.Nanosecond() == 0
	if isMidnight && at.Day() != utc.Day() {
		return localMidnight(utc)
	}
	return utc
}

// boundArgument returns a bound of a window. A key has no zone, so this infers a local midnight
// from a window of whole days, give or take a change of the clocks. Midnight is from 11:00 UTC on
// in the zones east of UTC, and before that in nearly all others.
func boundArgument(w windowed, bound time.Time) any {
	const day = 24 * time.Hour
	length := w.End().Sub(w.Start())
	days := length.Round(day)
	isOfDays := days > 0 && (length-days).Abs() <= time.Hour
	isEastern := bound.Hour() >= 11 && bound.Truncate(15*time.Minute).Equal(bound)
	if isOfDays && isEastern {
		return localMidnight(bound)
	}
	return bound
}

// findMidnight returns the local midnight that an argument is, or has among its elements.
func findMidnight(arg any) (_ localMidnight, ok bool) {
	if c, isConvertible := arg.(convertible); isConvertible {
		list, isList := c.value.(reflect.Value)
		for i := 0; isList && i < list.Len(); i++ {
			element, _ := column{}.argument(nil, list.Index(i).Addr().Interface()) // fit reports the error
			if m, ok := findMidnight(element); ok {
				return m, true
			}
		}
	}
	m, ok := arg.(localMidnight)
	return m, ok
}

// mayWarnOfDate reports whether a local midnight is worth a question for the type of column i. In
// MariaDB, that would otherwise cost each transaction two round trips.
func (b *batch) mayWarnOfDate(i int) bool {
	if b.dialect() == sqlite { // its dates hold a whole time
		return false
	}
	_, holdsTimes := b.timeColumns.Load(i)
	return !holdsTimes && !b.hasWarnedOfDate.Load()
}

// checkDate warns, once for a sink, if the argument for column i becomes the day before.
func (b *batch) checkDate(i int, t columnType, arg any) {
	takesDates := t.kind == dateColumn || t.element == dateColumn
	if _, isMidnight := arg.(localMidnight); isMidnight && t.kind == timeColumn && b.dialect() == mysql {
		b.timeColumns.Store(i, true)
	}
	if !takesDates || b.hasWarnedOfDate.Load() {
		return
	}
	midnight, ok := findMidnight(arg)
	if !ok {
		return
	}
	hasWarned := b.hasWarnedOfDate.Swap(true)
	if hasWarned { // another partition was faster
		return
	}
	c := b.upsert.columns[i]
	remedy := "to keep the local day, make the field a struct that embeds time.Time"
	if c.bound != nil {
		remedy = "give the column a timestamp type, and select its date in the zone of the windows"
	}
	b.cfg.Log.Warn("a SQL sink writes a local midnight to a date column as the day before, since dates are in UTC",
		"sink", b.name, "table", b.upsert.table, "column", c.name,
		"written", time.Time(midnight).Format(time.DateOnly), "remedy", remedy)
}
