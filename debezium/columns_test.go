package debezium_test

import (
	"database/sql"
	"encoding/binary"
	"encoding/json/jsontext"
	"fmt"
	"math/big"
	"net/netip"
	"reflect"
	"strings"
	"testing"
	"time"
	"uuid"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/kolkstreams/kolk/internal/codec/cdc"
	"github.com/kolkstreams/kolk/internal/testing/tier"
)

var equal = cmp.Options{cmpopts.EquateComparable(netip.Addr{}), cmp.Comparer(func(a, b *big.Rat) bool {
	return a == b || a != nil && b != nil && a.Cmp(b) == 0
})}

// column is a field: the name of its column, its tag, and a value of its type.
type column struct {
	name, tag string
	want      any
}

// connector reads recorded events into row types that are made at run time, as tags differ by mode.
type connector struct {
	*testing.T
	format, mode string
	notices      string
}

func eachConnector(t *testing.T, test func(*connector)) {
	for _, format := range formats {
		for _, mode := range modes {
			t.Run(format+"_"+mode, func(t *testing.T) { test(&connector{T: t, format: format, mode: mode}) })
		}
	}
}

func (c *connector) read(table string, offset int, col column) (any, error) {
	if c.format != "plain" {
		col.tag = ""
	}
	row := reflect.PointerTo(reflect.StructOf([]reflect.StructField{{
		Name: "V", Type: reflect.TypeOf(col.want), Tag: reflect.StructTag(fmt.Sprintf("json:%q debezium:%q", col.name, col.tag)),
	}}))
	change := reflect.New(reflect.StructOf([]reflect.StructField{
		{Name: "Op", Type: reflect.TypeFor[string]()}, {Name: "Before", Type: row}, {Name: "After", Type: row},
		{Name: "Time", Type: reflect.TypeFor[time.Time]()},
	}))
	r := must(cdc.NewReader(change.Type().Elem(), false, func(_, problem, remedy string) { c.notices += problem + remedy }))
	topics, _ := recorded()
	src, decode := topics[c.format+"_"+c.mode+".public."+table][offset].Value, r.JSON
	if c.format == "avro" {
		var err error
		if decode, err = r.Avro(schemas[int(binary.BigEndian.Uint32(src[1:]))]); err != nil {
			return nil, fmt.Errorf("at the start: %w", err)
		}
		src = src[5:]
	}
	if err := decode(src, change.Interface()); err != nil {
		return nil, err
	}
	return change.Elem().FieldByName("After").Elem().Field(0).Interface(), nil
}

func (c *connector) expect(table string, offset int, columns ...column) {
	c.Helper()
	for _, col := range columns {
		if got, err := c.read(table, offset, col); err != nil || !cmp.Equal(got, col.want, equal) {
			c.Errorf("offset %d, %s as %T: got %v, %v; want %v", offset, col.name, col.want, got, err, col.want)
		}
	}
}

func (c *connector) refuse(table string, offset int, col column, parts ...string) {
	c.Helper()
	_, err := c.read(table, offset, col)
	wantError(c.T, err, append(parts, "column "+col.name)...)
}

// units returns the tags for TIME(3), for TIMESTAMP(3), and for both with six digits.
func (c *connector) units() (clock3, stamp3, six string) {
	u := map[string][3]string{
		"adaptive": {"millis", "millis", "micros"}, "adaptive_time_microseconds": {"micros", "millis", "micros"},
		"connect": {"millis", "millis", "millis"}, "microseconds": {"micros", "micros", "micros"}, "nanoseconds": {"nanos", "nanos", "nanos"},
	}[c.mode]
	return u[0], u[1], u[2]
}

func TestEveryTypeHasItsValue(t *testing.T) {
	eachConnector(t, func(c *connector) {
		clock3, stamp3, six := c.units()
		day, clock := time.Date(2023, 11, 14, 0, 0, 0, 0, time.UTC), must(time.ParseDuration("22h13m20.123456s"))
		fine, coarse, whole, blob := clock, clock.Truncate(time.Millisecond), "scale=0", any([]byte{0, 255, 16})
		switch c.mode { // integration/cdc says which other modes go with each
		case "connect":
			fine = coarse
		case "adaptive_time_microseconds":
			whole = "text"
		case "nanoseconds":
			blob = "00ff10"
		}
		id := uuid.MustParse("00112233-4455-6677-8899-aabbccddeeff")
		for _, col := range []column{
			{"yes", "", true}, {"small", "", int8(-7)}, {"large", "", int64(1<<53 + 1)}, {"large", "", uint64(1<<53 + 1)},
			{"single", "", float32(1.5)}, {"wide", "", 0.1}, {"words", "", `Grüße "x"`}, {"mood", "", sql.NullString{String: "busy", Valid: true}},
			{"uid", "", id}, {"uid", "", [16]byte(id)}, {"address", "", netip.MustParseAddr("192.0.2.1")}, {"blob", "", blob},
			{"document", "", struct{ Size int }{3}}, {"document", "", jsontext.Value(`{"size": 3}`)},
			{"labels", "", map[string]string{"a": "b"}}, {"labels", "", struct{ A string }{"b"}},
			{"place", "", struct{ X, Y float64 }{1.5, 2}}, {"bits", "", []byte{1, 2}},
			{"price", "scale=2", big.NewRat(12345, 100)}, {"price", "scale=2", "123.45"}, {"price", "scale=2", 123.45},
			{"whole", whole, 1234}, {"free", "", big.NewRat(-1234, 1e6)}, {"cash", "scale=2", big.NewRat(1999, 100)},
			{"day", "days", day}, {"clock3", clock3, coarse}, {"clock6", six, fine}, {"clock_zone", "", clock - 2*time.Hour},
			{"stamp3", stamp3, day.Add(coarse)}, {"stamp6", six, day.Add(fine)}, {"stamp_zone", "", day.Add(clock - 2*time.Hour)},
			{"span", "micros", must(time.ParseDuration("76h5m6.5s"))},
			{"numbers", "", []*int{new(1), nil, new(3)}}, {"prices", "scale=2", []float64{-1.5, 2}},
			{"days", "days", []time.Time{time.Unix(-86400, 0)}}, {"stamps", six, []time.Time{time.UnixMilli(-500)}},
		} {
			c.expect("kinds", 0, col) // from the snapshot
			if tier.IsLong() {
				c.expect("kinds", 1, col) // from the log
				col.want = reflect.Zero(reflect.PointerTo(reflect.TypeOf(col.want))).Interface()
				c.expect("kinds", 2, col)
			}
		}
		c.expect("kinds", 5, column{"day", "days", time.Date(9999, 12, 31, 0, 0, 0, 0, time.UTC)},
			column{"stamp3", stamp3, time.Date(1900, 1, 1, 0, 0, 0, 0, time.UTC)}, column{"span", "micros", -36817200500 * time.Millisecond})
	})
}

func TestValuesThatTheFieldCannotHoldFail(t *testing.T) {
	eachConnector(t, func(c *connector) {
		_, stamp3, six := c.units()
		for offset, text := range map[int]string{3: "Infinity", 4: "-Infinity"} {
			for name, tag := range map[string]string{"day": "days", "stamp3": stamp3, "stamp6": six, "stamp_zone": ""} {
				remedy := any(jsontext.Value{})
				if c.mode == "isostring" || name == "stamp_zone" && c.mode != "structured" {
					remedy = ""
				}
				c.refuse("kinds", offset, column{name, tag, time.Time{}}, fmt.Sprintf("a %T", remedy))
				if got, err := c.read("kinds", offset, column{name, tag, remedy}); err != nil || reflect.ValueOf(got).Len() == 0 {
					c.Errorf("%s as %T: %v, %v", name, remedy, got, err)
				}
			}
			c.refuse("kinds", offset, column{"wide", "", 0.0}, "use a string")
			c.expect("kinds", offset, column{"wide", "", text})
		}
		c.refuse("kinds", 2, column{"small", "", 0}, "NULL: use *int")
		c.refuse("kinds", 0, column{"large", "", int32(0)}, "int32 cannot hold")
		c.refuse("kinds", 0, column{"small", "", uint(0)}, "uint cannot hold")
		c.refuse("kinds", 0, column{"price", "scale=2", 0}, "int cannot hold 123.45")
		if when := map[string]string{"avro": "at the start"}[c.format]; c.format != "plain" {
			c.refuse("kinds", 0, column{"clock6", "", time.Time{}}, "use a time.Duration", when)
			c.refuse("kinds", 0, column{"day", "", time.Second}, "use a time.Time", when)
			c.refuse("kinds", 0, column{"large", "", time.Time{}}, "without a unit", when)
			c.refuse("kinds", 0, column{"bits", "", ""}, "use a []byte", when)
			c.refuse("kinds", 0, column{"mood", "", []byte{}}, "use a string", when)
		}
	})
}

// TestEveryTypeHasItsValue follows both remedies.
func TestJSONWithoutSchemasIsNotGuessed(t *testing.T) {
	c := &connector{T: t, format: "plain", mode: "adaptive"}
	for _, col := range []column{{"day", "", time.Time{}}, {"stamps", "", []*time.Time{}}, {"span", "", time.Second}} {
		c.refuse("kinds", 0, col, "time.precision.mode", `debezium:"days"`, "schemas.enable=true")
	}
	c.refuse("kinds", 0, column{"stamp6", "millis", time.Time{}}, "check the unit")
	for _, c.mode = range []string{"adaptive", "adaptive_time_microseconds"} { // "BNI=" and "1234"
		for _, v := range []any{0, 0.0, new(big.Rat), new(big.Int)} {
			c.refuse("kinds", 0, column{"whole", "", v}, `debezium:"scale=N"`, `debezium:"text"`, "schemas.enable=true")
		}
	}
	c.expect("kinds", 0, column{"price", "", 123.45})
	c.mode = "adaptive"
	if c.expect("kinds", 0, column{"price", "text", "MDk="}, column{"mood", "", "busy"}); c.notices != "" {
		t.Errorf("notice %s", c.notices)
	}
	if c.expect("kinds", 0, column{"price", "", new("MDk=")}); !strings.Contains(c.notices, `debezium:"scale=N"`) {
		t.Errorf("notice %q, want the tag in it", c.notices)
	}
}

func TestUnavailableValuesAreReported(t *testing.T) {
	eachConnector(t, func(c *connector) {
		c.expect("toast", 1, column{"version", "", 2}) // other columns do not matter
		for _, col := range []column{
			{"words", "", ""}, {"blob", "", jsontext.Value{}}, {"document", "", map[string]any{}}, {"labels", "", map[string]string{}},
			{"texts", "", []string{}}, {"blobs", "", []jsontext.Value{}}, {"numbers", "", []int{}}, {"days", "days", []time.Time{}},
			{"uids", "", []uuid.UUID{}}, {"floats", "", []float64{}}, {"prices", "scale=2", []string{}},
		} {
			c.notices = ""
			col.want = must(c.read("toast", 0, col))
			if c.expect("toast", 2, col); c.notices != "" { // with REPLICA IDENTITY FULL
				c.Errorf("%s: notice %s", col.name, c.notices)
			}
			got, err := c.read("toast", 1, col)
			if err == nil && reflect.ValueOf(got).IsZero() && strings.Contains(c.notices, "REPLICA IDENTITY FULL") {
				continue // Debezium wrote NULL
			}
			wantError(c.T, err, "column "+col.name, "unavailable", "REPLICA IDENTITY FULL")
		}
	})
}
