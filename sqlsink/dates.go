package sqlsink

import (
	"errors"
	"fmt"
	"math"
	"regexp"
	"strings"
	"time"
)

const (
	day = 24 * time.Hour
	// maxTimeScale is that of microseconds. No column of PostgreSQL or MySQL keeps more digits.
	maxTimeScale = 6
)

var (
	errTimeOfDay = errors.New("the key has a time of day, so it could share the row of another; use a timestamp column")
	errOtherDay  = errors.New("the time is a local midnight, which would be stored as another day; " +
		"use a timestamp column")
	errRepeatedHour = errors.New("the zone that loc sets in the database's address has this time of day twice, " +
		"since its clocks are put back; use a TIMESTAMP column, or remove loc and convert the rows to UTC")
)

// localMidnight is a time that begins a day in a zone other than UTC. Only a date column needs to
// know that.
type localMidnight struct {
	utc        time.Time
	offset     time.Duration
	isInferred bool
}

func isMidnight(at time.Time) bool {
	hour, minute, second := at.Clock()
	return hour == 0 && minute == 0 && second == 0 && at.Nanosecond() == 0
}

// inUTC returns the argument for a time: a time.Time or a localMidnight.
func inUTC(at time.Time) any {
	if _, seconds := at.Zone(); seconds != 0 && isMidnight(at) {
		return localMidnight{utc: at.UTC(), offset: time.Duration(seconds) * time.Second}
	}
	return at.UTC()
}

// boundArgument returns a bound of a window. A key has no zone, so this infers a local midnight
// from a window of whole days, give or take a change of the clocks. Midnight is from 11:00 UTC on
// in the zones east of UTC, and before that in nearly all others.
func boundArgument(w windowed, bound time.Time) any {
	length := w.End().Sub(w.Start())
	days := length.Round(day)
	isOfDays := days > 0 && (length-days).Abs() <= time.Hour
	if !isOfDays || isMidnight(bound) {
		return bound
	}
	offset := bound.Truncate(day).Sub(bound)
	if offset%(15*time.Minute) != 0 { // no zone has it
		return bound
	}
	if bound.Hour() >= 11 {
		offset += day
	}
	return localMidnight{utc: bound, offset: offset, isInferred: true}
}

// timeOf returns the time in UTC that an argument is.
func timeOf(arg any) (_ time.Time, ok bool) {
	if m, ok := arg.(localMidnight); ok {
		return m.utc, true
	}
	at, ok := arg.(time.Time)
	return at, ok
}

// keepTime takes an argument with its time. The driver will add shift to that.
func (t *columnType) keepTime(arg any, at time.Time, shift time.Duration) (any, error) {
	switch {
	case t.dialect == sqlite, t.dialect == mysql && at.IsZero(): // the driver sends that as 0000-00-00
	case t.kind == dateColumn:
		return t.keepDate(arg, at, shift)
	case t.isKey && (t.kind == clockColumn || t.kind == zonedClockColumn) && at.Year() > 1970:
		return nil, errors.New("the key has a date, so it could share the row of another; use a timestamp column")
	case t.isKey && (t.kind == timeColumn || t.kind == clockColumn || t.kind == zonedClockColumn):
		stored, err := t.keyTime(at)
		if err != nil {
			return nil, err
		}
		if !stored.Equal(at) {
			arg, at = stored, stored
		}
	}
	if t.isInstant() && !at.IsZero() { // the session is in UTC, which the driver may not be
		return at.Format("2006-01-02 15:04:05.999999999"), nil
	}
	if _, ok := arg.(localMidnight); ok {
		return at, nil
	}
	return arg, nil
}

// keyTime returns the time that an INSERT would store. A DELETE must name the same.
func (t *columnType) keyTime(at time.Time) (time.Time, error) {
	if t.dialect == mysql && t.roundsTimes {
		at = at.Round(time.Microsecond)
	}
	at = at.Truncate(time.Microsecond) // as pgx does
	unit := time.Duration(math.Pow10(9 - t.scale))
	switch cut := at.Truncate(unit); {
	case cut.Equal(at):
		return at, nil
	case !t.isSessionBound: // see roundedSessions
		return at, errFractionOfSecond
	case t.roundsTimes:
		return at.Round(unit), nil
	default:
		return cut, nil
	}
}

var errFractionOfSecond = fmt.Errorf("the key has more digits of a second than the column, "+
	"so it could share the row of another; give the column a precision of %d, or truncate the time in the topology",
	maxTimeScale)

// keepDate writes a midnight as its own day. Another time has the date that the driver gives it.
func (t *columnType) keepDate(arg any, at time.Time, shift time.Duration) (any, error) {
	m, isLocal := arg.(localMidnight)
	sent := at.Add(shift)
	own := at.Add(m.offset)
	switch {
	case isMidnight(sent) && (!isLocal || m.isInferred):
		own = sent
	case !isMidnight(own) && t.isKey:
		return nil, errTimeOfDay
	case !isMidnight(own):
		own = sent
	}
	// Up to 0.7.0, rows have the date that was sent. With its own day, a key would take another's row.
	if own.Day() != sent.Day() && (t.isKey || m.isInferred) {
		return nil, errOtherDay
	}
	if own.Year() < 1 { // only the driver knows how to write that
		return at, nil
	}
	return own.Format(time.DateOnly), nil
}

var clockInText = regexp.MustCompile(`(\d+:\d\d:\d\d)(?:\.(\d+))?`)

// checkTimeText is for a time or a duration that is sent as text.
func (t *columnType) checkTimeText(text string) error {
	if !t.isKey {
		return nil
	}
	clock := clockInText.FindStringSubmatch(text)
	if clock == nil {
		return nil
	}
	digits := len(strings.TrimRight(clock[2], "0"))
	switch {
	case t.kind == dateColumn && (clock[1] != "00:00:00" || digits > 0):
		return errTimeOfDay
	case digits > t.scale && (t.scale < maxTimeScale || t.dialect == mysql):
		return errFractionOfSecond
	}
	return nil
}
