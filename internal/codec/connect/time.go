// Package connect has the logical types of Kafka Connect and Debezium: their names, the units of
// their times, and their decimals. They are the same in Avro and in JSON.
package connect

import (
	"fmt"
	"math"
	"regexp"
	"strconv"
	"strings"
	"time"
)

// Kind says what a time stands for.
type Kind uint8

// The kinds of times. The first two are a time.Time in Go, the others a time.Duration.
const (
	Date Kind = iota + 1
	Timestamp
	TimeOfDay
	Interval
)

// Day is the unit of dates.
const Day = 24 * time.Hour

// endOfDay is a time of day in PostgreSQL, but not in Go.
const endOfDay = "24:00:00Z"

// Time is a logical type for times.
type Time struct {
	Kind Kind
	Unit time.Duration // zero if values are ISO 8601 text
}

var times = map[string]Time{
	"org.apache.kafka.connect.data.Date":      {Date, Day},
	"org.apache.kafka.connect.data.Time":      {TimeOfDay, time.Millisecond},
	"org.apache.kafka.connect.data.Timestamp": {Timestamp, time.Millisecond},

	"io.debezium.time.Date":           {Date, Day},
	"io.debezium.time.IsoDate":        {Date, 0},
	"io.debezium.time.Timestamp":      {Timestamp, time.Millisecond},
	"io.debezium.time.MicroTimestamp": {Timestamp, time.Microsecond},
	"io.debezium.time.NanoTimestamp":  {Timestamp, time.Nanosecond},
	"io.debezium.time.ZonedTimestamp": {Timestamp, 0},
	"io.debezium.time.IsoTimestamp":   {Timestamp, 0},
	"io.debezium.time.Time":           {TimeOfDay, time.Millisecond},
	"io.debezium.time.MicroTime":      {TimeOfDay, time.Microsecond},
	"io.debezium.time.NanoTime":       {TimeOfDay, time.Nanosecond},
	"io.debezium.time.ZonedTime":      {TimeOfDay, 0},
	"io.debezium.time.IsoTime":        {TimeOfDay, 0},
	"io.debezium.time.MicroDuration":  {Interval, time.Microsecond},
	"io.debezium.time.NanoDuration":   {Interval, time.Nanosecond},
	"io.debezium.time.Interval":       {Interval, 0},
}

// TimeOf returns the logical type with a name. io.debezium.time.Year is a plain number, not a time.
func TimeOf(name string) (t Time, ok bool) {
	t, ok = times[name]
	return t, ok
}

// IsInstant reports whether values are a time.Time. Otherwise they are a time.Duration.
func (t Time) IsInstant() bool { return t.Kind == Date || t.Kind == Timestamp }

// Instant returns the time in UTC that is n units after the start of 1970.
func (t Time) Instant(n int64) time.Time {
	if t.Unit == Day {
		return time.Unix(n*int64(Day/time.Second), 0).UTC()
	}
	perSecond := int64(time.Second / t.Unit)
	return time.Unix(n/perSecond, n%perSecond*int64(t.Unit)).UTC()
}

// Duration returns n units.
func (t Time) Duration(n int64) (time.Duration, error) {
	if most := int64(math.MaxInt64 / t.Unit); n > most || n < -most {
		return 0, fmt.Errorf("%d times %v is too long for a time.Duration: read the field as an int64", n, t.Unit)
	}
	return time.Duration(n) * t.Unit, nil
}

// ParseInstant reads a date or a timestamp. Without a zone it is in UTC, as Debezium defines.
func (t Time) ParseInstant(text string) (time.Time, error) {
	return parse(text, time.RFC3339, "2006-01-02Z07:00", time.DateOnly, "2006-01-02T15:04:05", "2006-01-02T15:04Z07:00",
		"2006-01-02T15:04:05Z07:00:00")
}

func parse(text string, layouts ...string) (time.Time, error) {
	for _, layout := range layouts {
		if at, err := time.Parse(layout, text); err == nil {
			return at, nil
		}
	}
	return time.Time{}, fmt.Errorf("%.50q is no time such as %s: read the field as a string", text,
		time.Unix(0, 0).UTC().Format(layouts[0]))
}

// ParseDuration reads an interval, or a time of day as the time since midnight in UTC.
func (t Time) ParseDuration(text string) (time.Duration, error) {
	if t.Kind == Interval {
		return parseInterval(text)
	}
	if text == endOfDay {
		return Day, nil
	}
	at, err := parse(text, "15:04:05Z07:00", time.TimeOnly, "15:04Z07:00")
	return at.Sub(at.Truncate(Day)), err
}

var interval = regexp.MustCompile(
	`^P(?:(-?\d+)Y)?(?:(-?\d+)M)?(?:(-?\d+)D)?(?:T(?:(-?\d+)H)?(?:(-?\d+)M)?(?:(-?[\d.]+)S)?)?$`)

// parseInterval counts a year as 365.25 days and a month as a twelfth of it, like MicroDuration.
func parseInterval(text string) (sum time.Duration, err error) {
	const year = 36525 * 864 // seconds
	parts := interval.FindStringSubmatch(text)
	if parts == nil || !strings.ContainsAny(text, "YMDHS") {
		return 0, fmt.Errorf("%.50q is no interval such as P1DT2H: read the field as a string", text)
	}
	for i, seconds := range []time.Duration{year, year / 12, 86400, 3600, 60, 1} {
		if parts[i+1] == "" {
			continue
		}
		d, err := time.ParseDuration(parts[i+1] + "s")
		if err != nil || d.Abs() > (math.MaxInt64-sum.Abs())/seconds {
			return 0, fmt.Errorf("the interval %.50q does not fit a time.Duration: read the field as a string", text)
		}
		sum += d * seconds
	}
	return sum, nil
}

// FormatInstant is the inverse of ParseInstant.
func (t Time) FormatInstant(at time.Time) string {
	if t.Kind == Date {
		return at.Format(time.DateOnly) + "Z"
	}
	return at.UTC().Format(time.RFC3339Nano)
}

// FormatDuration is the inverse of ParseDuration.
func (t Time) FormatDuration(d time.Duration) (string, error) {
	switch {
	case t.Kind == Interval:
		seconds := strconv.FormatFloat(float64(d%time.Minute)/1e9, 'f', -1, 64)
		return fmt.Sprintf("P0Y0M%dDT%dH%dM%sS", d/Day, d%Day/time.Hour, d%time.Hour/time.Minute, seconds), nil
	case d < 0 || d > Day:
		return "", fmt.Errorf("%v is no time of day", d)
	case d == Day:
		return endOfDay, nil
	}
	return time.Time{}.Add(d).Format("15:04:05.999999999Z"), nil
}
