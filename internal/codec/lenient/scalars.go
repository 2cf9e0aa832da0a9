package lenient

import (
	"bytes"
	"cmp"
	"encoding/json/jsontext"
	"encoding/json/v2"
	"errors"
	"fmt"
	"math"
	"reflect"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/kolkstreams/kolk/internal/codec/shape"
)

var timeType, durationType = reflect.TypeFor[time.Time](), reflect.TypeFor[time.Duration]()

// scalar returns a number or a time as Go writes it, or nil to leave it as it is.
func scalar(n *shape.Node, v jsontext.Value) []byte {
	switch {
	case n.Go == durationType: // 90.0 is more likely seconds than nanoseconds
	case v.Kind() == '0' && (n.Kind == "int" || n.Kind == "uint") && bytes.ContainsAny(v, ".eE"):
		return integer(string(v))
	case v.Kind() == '"' && n.Go == timeType && json.Unmarshal(v, new(time.Time)) != nil:
		if t, err := parseTime(v, nil); err == nil {
			text, _ := t.MarshalJSON()
			return text
		}
	}
	return nil
}

// integer returns the digits of a whole number, or nil. From 2^53 on, a producer that holds
// integers as floats has rounded them.
func integer(number string) []byte {
	f, err := strconv.ParseFloat(number, 64)
	if err != nil || math.Abs(f) >= 1<<53 {
		return nil
	}
	whole := strconv.FormatInt(int64(f), 10)
	mantissa, _, _ := strings.Cut(strings.ToLower(number), "e")
	if strings.Trim(strings.Replace(mantissa, ".", "", 1), "-0") != strings.Trim(whole, "-0") {
		return nil
	}
	return []byte(whole)
}

var (
	isoTime = regexp.MustCompile(`^(\d{4})-?(\d\d)-?(\d\d)(?:[Tt ](\d\d):?(\d\d)(?::?(\d\d(?:[.,]\d+)?))?` +
		`( ?(?:[Zz]|UTC|GMT|([+-](?:[01]\d|2[0-3]))(?::?([0-5]\d))?(?: [A-Z]{3,5})?)(?:\[[\w/+:-]+\])?)?)?$`)
	errNoZone = errors.New("the time has no zone; name it with the option serde.TimesIn, " +
		"as in serde.JSONWith[T](serde.TimesIn(time.UTC)), or in jsonschema.ForWith")
)

// parseTime reads a JSON string. zone is for a time without one, and may be nil.
func parseTime(v jsontext.Value, zone *time.Location) (time.Time, error) {
	unquoted, _ := jsontext.AppendUnquote(nil, v)
	text := string(unquoted)
	m := isoTime.FindStringSubmatch(text)
	if m == nil {
		for _, layout := range []string{"Mon, 2 Jan 2006 15:04:05 GMT", "Mon, 2 Jan 2006 15:04:05 -0700"} {
			if t, err := time.Parse(layout, text); err == nil {
				return t, nil
			}
		}
		return time.Time{}, fmt.Errorf("%.60q is not a time of ISO 8601 or RFC 1123", text)
	}
	two := func(i int) string { return cmp.Or(m[i], "00") }
	clock := m[1] + "-" + m[2] + "-" + m[3] + "T" + two(4) + ":" + two(5) + ":" + two(6)
	switch {
	case m[8] != "":
		return time.Parse(time.RFC3339, clock+m[8]+":"+two(9))
	case m[7] != "":
		return time.Parse(time.RFC3339, clock+"Z")
	case zone == nil:
		return time.Time{}, errNoZone
	}
	t, err := time.ParseInLocation("2006-01-02T15:04:05", clock, zone)
	if _, offset := t.Zone(); offset%60 != 0 { // before zones existed; RFC 3339 would lose the seconds
		t = t.In(time.FixedZone("", offset/60*60))
	}
	return t, err
}

// TimesIn returns the option that reads times without a zone.
func TimesIn(zone *time.Location) json.Options {
	return json.WithUnmarshalers(json.UnmarshalFromFunc(func(d *jsontext.Decoder, t *time.Time) error {
		if d.PeekKind() != '"' {
			return errors.ErrUnsupported
		}
		v, err := d.ReadValue()
		if err == nil && t.UnmarshalJSON(v) != nil {
			*t, err = parseTime(v, zone)
		}
		return err
	}))
}

// explain adds the cause and a remedy to the decoder's error for an ambiguous value.
func explain(err error) error {
	e, ok := errors.AsType[*json.SemanticError](err)
	if !ok || e.GoType == nil {
		return err
	}
	if p, ok := errors.AsType[*time.ParseError](err); ok && e.GoType == timeType {
		text, _ := jsontext.AppendQuote(nil, p.Value)
		if _, why := parseTime(text, nil); why == errNoZone {
			return fmt.Errorf("read %.60q at %q: %w", p.Value, e.JSONPointer, why)
		}
	}
	const remedy = "pass an unmarshaler to serde.JSONWith, or change the type of the field"
	switch zero := reflect.Zero(e.GoType); {
	case e.GoType == timeType && e.JSONKind == '0':
		return fmt.Errorf("%w: a number does not tell its unit; %s", err, remedy)
	case e.GoType == durationType:
		return fmt.Errorf("%w: a duration is an integer of nanoseconds; %s", err, remedy)
	case e.JSONKind == '0' && (zero.CanInt() || zero.CanUint()) && bytes.ContainsAny(e.JSONValue, ".eE"):
		return fmt.Errorf("%w: a float is read as an integer only if it is whole and below 2^53; use float64", err)
	}
	return err
}

// suits reports whether a value of this kind can be meant for a node.
func suits(n *shape.Node, kind jsontext.Kind) bool {
	switch n.Kind {
	case "bool":
		return kind == 't' || kind == 'f'
	case "int", "uint", "float":
		return kind == '0' || n.Quoted || n.Go == durationType
	case "string", "bytes":
		return kind == '"'
	case "list":
		return kind == '['
	case "object":
		return kind == '{'
	}
	return true
}
