package cdc

import (
	"cmp"
	"encoding/json/v2"
	"errors"
	"fmt"
	"reflect"
	"strconv"
	"strings"
	"time"

	"github.com/kolkstreams/kolk/internal/codec/connect"
)

// structuredKinds are the types of time.precision.mode=structured.
var structuredKinds = map[string]connect.Kind{
	"io.debezium.time.StructuredDate":           connect.Date,
	"io.debezium.time.StructuredTimestamp":      connect.Timestamp,
	"io.debezium.time.StructuredZonedTimestamp": connect.Timestamp,
	"io.debezium.time.StructuredTime":           connect.TimeOfDay,
	"io.debezium.time.StructuredZonedTime":      connect.TimeOfDay,
	"io.debezium.time.StructuredDuration":       connect.Interval,
}

// structured has the fields of all those types. The pointers tell them apart.
type structured struct {
	Year, Hour, Seconds                              *int
	Month, Day, Minute, Second, Nanos, OffsetSeconds int
	Years, Months, Days, Hours, Minutes              int
	SpecialValue                                     string
}

func timeOf(s *schema) (connect.Time, bool) {
	if kind, ok := structuredKinds[s.Name]; ok {
		return connect.Time{Kind: kind}, true
	}
	return connect.TimeOf(s.Name)
}

// timeValue is a time in one of its three forms: a count of units, text, or parts.
type timeValue struct {
	connect.Time
	count int64
	text  string
	parts *structured
}

func readTime(raw value, s *schema, t tag, to reflect.Type) (v timeValue, err error) {
	logical, isTime := timeOf(s)
	switch kind := raw.Kind(); {
	case isTime && logical.IsInstant() != (to == timeType), !isTime && (s.Name != "" || s.Type == "bytes"):
		err = otherType(raw, s, to)
	case kind == '"':
		v.text = string(unquote(raw))
	case kind == '{':
		v.parts = new(structured)
		err = json.Unmarshal(raw, v.parts, json.MatchCaseInsensitiveNames(true))
	case kind != '0':
		err = otherType(raw, s, to)
	case logical.Unit != 0 || t.unit != 0:
		v.Unit = cmp.Or(logical.Unit, t.unit)
		v.count, err = strconv.ParseInt(string(raw), 10, 64)
	case s.Type == "":
		err = misfitf("JSON without schemas does not have the unit of %.30s, which depends on the column and on "+
			"time.precision.mode: %s; %s", raw, tagUnit, enableSchemas)
	default:
		err = misfitf("it is a number without a unit: %s", tagUnit)
	}
	return v, err
}

const tagUnit = `tag the field debezium:"days", "millis", "micros" or "nanos"`

var (
	timeType     = reflect.TypeFor[time.Time]()
	durationType = reflect.TypeFor[time.Duration]()

	errNoInstant = errors.New("it is infinity, or no date from the year 0 to 9999: " +
		"check the unit if the field has a tag, or use a jsontext.Value")
)

// PostgreSQL's infinite timestamps have these numbers in every unit.
const plusInfinity, minusInfinity = 9223372036825200000, -9223372036832400000

func instant(raw value, s *schema, t tag) (at time.Time, err error) {
	v, err := readTime(raw, s, t, timeType)
	isValid := true
	switch p := v.parts; {
	case err != nil:
	case v.Unit != 0:
		at = v.Instant(v.count)
		isValid = minusInfinity < v.count && v.count < plusInfinity &&
			(v.Unit != connect.Day || v.count == int64(int32(v.count)))
	case p == nil:
		at, err = v.ParseInstant(v.text)
	case p.Year == nil || p.SpecialValue != "":
		isValid = false
	default:
		at = time.Date(*p.Year, time.Month(p.Month), p.Day, 0, 0, 0, 0, time.UTC)
		isValid = at.Day() == p.Day && int(at.Month()) == p.Month // MySQL has dates such as 2023-00-00
		at = at.Add(p.clock())
	}
	if at = at.UTC(); !isValid || at.Year() < 0 || at.Year() > 9999 {
		return time.Time{}, errNoInstant
	}
	return at, err
}

// clock returns the time of day, less the offset of its zone.
func (p *structured) clock() time.Duration {
	if p.Hour == nil {
		return 0
	}
	return time.Duration(*p.Hour*3600+p.Minute*60+p.Second-p.OffsetSeconds)*time.Second + time.Duration(p.Nanos)
}

func duration(raw value, s *schema, t tag) (time.Duration, error) {
	v, err := readTime(raw, s, t, durationType)
	interval := connect.Time{Kind: connect.Interval}
	switch p := v.parts; {
	case err != nil:
		return 0, err
	case v.Unit != 0:
		return v.Duration(v.count)
	case strings.HasPrefix(v.text, "P"):
		return interval.ParseDuration(v.text)
	case p == nil:
		return v.ParseDuration(v.text)
	case p.Seconds != nil:
		text := fmt.Sprintf("P%dY%dM%dDT%dH%dM%dS", p.Years, p.Months, p.Days, p.Hours, p.Minutes, *p.Seconds)
		if d, err := interval.ParseDuration(text); err == nil {
			return d + time.Duration(p.Nanos), nil
		}
	case p.Hour == nil || p.Year != nil:
	case p.OffsetSeconds != 0:
		return (p.clock() + connect.Day) % connect.Day, nil
	default:
		return p.clock(), nil
	}
	return 0, fmt.Errorf("a time.Duration cannot hold %.200s: use a struct with these fields", raw)
}
