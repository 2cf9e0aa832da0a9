package avro_test

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"math/big"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/twmb/franz-go/pkg/sr"

	"github.com/kolkstreams/kolk/internal/codec/usertopic"
	"github.com/kolkstreams/kolk/internal/notice"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/serde/avro"
	"github.com/kolkstreams/kolk/serde/registry"
)

// framed returns a record of schema 1. A []byte stands there without its length.
func framed(parts ...any) []byte {
	b := []byte{0, 0, 0, 0, 1}
	for _, part := range parts {
		switch p := part.(type) {
		case int:
			b = binary.AppendVarint(b, int64(p))
		case int64:
			b = binary.AppendVarint(b, p)
		case float64:
			b = binary.LittleEndian.AppendUint64(b, math.Float64bits(p))
		case string:
			b = append(binary.AppendVarint(b, int64(len(p))), p...)
		case []byte:
			b = append(b, p...)
		}
	}
	return b
}

// topic is a topic whose subject has the schema of another program.
type topic[T any] struct {
	t       *testing.T
	schema  string
	serde   func(*registry.Registry, ...registry.Option) serde.Serde[T]
	opts    []registry.Option
	key     bool
	notices string
	changes usertopic.KeyChanges
}

func values[T any](t *testing.T, schema string, opts ...registry.Option) *topic[T] {
	return &topic[T]{t: t, schema: schema, serde: avro.For[T], opts: opts}
}

func keys[T any](t *testing.T, schema string, opts ...registry.Option) *topic[T] {
	return &topic[T]{t: t, schema: schema, serde: avro.For[T], opts: opts, key: true}
}

type entries = map[string]any

func generics(t *testing.T, schema string, opts ...registry.Option) *topic[entries] {
	return &topic[entries]{t: t, schema: schema, serde: avro.Generic, opts: opts}
}

func (c *topic[T]) start(use serde.Use) (serde.Serde[T], error) {
	reg, _ := seed(c.t, "s", c.schema)
	ctx := usertopic.WithNotices(c.t.Context(), func(n notice.Notice) { c.notices += n.Problem + ": " + n.Remedy })
	return serde.Bind(c.changes.Collect(ctx), c.serde(reg.With(registry.Subject("s")), c.opts...), serde.Target{Topic: "t", Key: c.key, Use: use})
}

func (c *topic[T]) started(use serde.Use) serde.Serde[T] {
	c.t.Helper()
	s, err := c.start(use)
	if err != nil {
		c.t.Fatalf("%.900v", err)
	}
	return s
}

func (c *topic[T]) reads(want T, parts ...any) *topic[T] {
	c.t.Helper()
	got, err := c.started(serde.Reads).Decode(framed(parts...))
	if d := cmp.Diff(want, got, rats); err != nil || d != "" {
		c.t.Errorf("%s: %v: %s", c.schema, err, d)
	}
	return c
}

func (c *topic[T]) writes(v T, parts ...any) *topic[T] {
	c.t.Helper()
	if got, err := c.started(serde.Writes).Encode(nil, v); err != nil || string(got) != string(framed(parts...)) {
		c.t.Errorf("%s: wrote %q, %v, want %q", c.schema, got, err, framed(parts...))
	}
	return c
}

func (c *topic[T]) has(v T, parts ...any) *topic[T] {
	c.t.Helper()
	return c.reads(v, parts...).writes(v, parts...)
}

func (c *topic[T]) says(err error, want string) *topic[T] {
	c.t.Helper()
	if err == nil || !strings.Contains(err.Error(), want) {
		c.t.Errorf("%.300s: error %.500v, want %q", c.schema, err, want)
	}
	return c
}

func (c *topic[T]) refuses(use serde.Use, want string) *topic[T] {
	c.t.Helper()
	_, err := c.start(use)
	return c.says(err, want)
}

func (c *topic[T]) cannotRead(want string, parts ...any) *topic[T] {
	c.t.Helper()
	_, err := c.started(serde.Reads).Decode(framed(parts...))
	return c.says(err, want)
}

func (c *topic[T]) cannotWrite(want string, v T) *topic[T] {
	c.t.Helper()
	_, err := c.started(serde.Writes).Encode(nil, v)
	return c.says(err, want)
}

// changed checks how the keys differ from those of the legacy encoding.
func (c *topic[T]) changed(want ...usertopic.KeyChange) *topic[T] {
	c.t.Helper()
	if got := c.changes.All(); !slices.Equal(got, want) {
		c.t.Errorf("%.300s: the keys change by %+v, want %+v", c.schema, got, want)
	}
	return c
}

// noticed checks the notices since its last call. An empty text stands for none.
func (c *topic[T]) noticed(want string) *topic[T] {
	c.t.Helper()
	if !strings.Contains(c.notices, want) || want == "" && c.notices != "" {
		c.t.Errorf("%s: notices %q, want %q", c.schema, c.notices, want)
	}
	c.notices = ""
	return c
}

func field(name, kind string) string { return `{"name":"` + name + `","type":` + kind + `}` }
func column(kind string) string      { return record("Value", field("v", kind)) }
func optional(kind string) string    { return `["null",` + kind + `]` }
func array(kind string) string       { return `{"type":"array","items":` + kind + `}` }

func debezium(kind, name string) string {
	return `{"type":"` + kind + `","connect.version":1,"connect.name":"io.debezium.time.` + name + `"}`
}

func connectTime(kind, name, logical string) string {
	return `{"type":"` + kind + `","connect.name":"org.apache.kafka.connect.data.` + name + `","logicalType":"` + logical + `"}`
}

type (
	row[T any] struct {
		V T `avro:"v"`
	}
	exact struct {
		V time.Time `avro:"v,timestamp-micros"`
	}
	amount struct {
		V *big.Rat `avro:"v,decimal(10,2)"`
	}
	// change has a row at every kind of place.
	change[R any] struct {
		Before *R           `avro:"before"`
		All    []R          `avro:"all"`
		ByName map[string]R `avro:"by_name"`
		Next   *change[R]   `avro:"next"`
	}
)

// everywhere checks a row with a column that is required or optional, at all places of a change.
func everywhere[R, O any](t *testing.T, kind string, required R, maybe O, parts ...any) {
	t.Helper()
	values[R](t, column(kind)).has(required, parts...)
	b, null := framed(append([]any{1}, parts...)...)[5:], *new(O)
	envelope := record("Envelope", field("before", optional(column(optional(kind))))+","+field("all", array(`"Value"`))+
		","+field("by_name", `{"type":"map","values":"Value"}`)+","+field("next", optional(`"Envelope"`)))
	inner := change[O]{nil, []O{maybe, null}, map[string]O{"k": maybe}, nil}
	values[change[O]](t, envelope).
		has(change[O]{&maybe, inner.All, inner.ByName, &inner}, 1, b, 2, b, 0, 0, 1, "k", b, 0, 1, 0, 2, b, 0, 0, 1, "k", b, 0, 0).
		reads(inner, 0, -2, len(b)+1, b, 0, 0, -1, len(b)+2, "k", b, 0, 0) // blocks with their sizes
}

var (
	day    = time.Date(2023, 11, 14, 0, 0, 0, 0, time.UTC)
	moment = day.Add(123456 * time.Microsecond)
	micros = debezium("long", "MicroTimestamp")
)

func TestTimesOfConnect(t *testing.T) {
	for _, c := range []struct {
		kind string
		want time.Time
		wire any
	}{
		{debezium("int", "Date"), day, 19675},
		{debezium("long", "Timestamp"), day, day.UnixMilli()},
		{micros, moment, moment.UnixMicro()},
		{micros, time.UnixMicro(-1), -1},
		{debezium("long", "NanoTimestamp"), day.Add(1), day.UnixNano() + 1},
		{debezium("string", "ZonedTimestamp"), moment, "2023-11-14T00:00:00.123456Z"},
		{debezium("string", "IsoTimestamp"), day, "2023-11-14T00:00:00Z"},
		{debezium("string", "IsoDate"), day, "2023-11-14Z"},
		{connectTime("int", "Date", "date"), day, 19675},
		{connectTime("long", "Timestamp", "timestamp-millis"), day, day.UnixMilli()},
	} {
		v := row[time.Time]{c.want}
		everywhere(t, c.kind, v, row[*time.Time]{&c.want}, c.wire)
		values[row[time.Time]](t, column(c.kind), registry.WithSchema(column(c.kind))).has(v, c.wire).noticed("")
		values[time.Time](t, c.kind).has(c.want, c.wire)
	}
	d := 61500 * time.Millisecond
	for kind, wire := range map[string]any{
		debezium("int", "Time"): 61500, connectTime("int", "Time", "time-millis"): 61500,
		debezium("long", "MicroTime"): 61500000, debezium("long", "NanoTime"): int64(d),
		debezium("string", "ZonedTime"): "00:01:01.5Z", debezium("string", "IsoTime"): "00:01:01.5Z",
		debezium("long", "MicroDuration"): 61500000, debezium("double", "MicroDuration"): 61500000.0,
		debezium("long", "NanoDuration"): int64(d), debezium("string", "Interval"): "P0Y0M0DT0H1M1.5S",
	} {
		everywhere(t, kind, row[time.Duration]{d}, row[*time.Duration]{&d}, wire)
	}
}

func TestTimesThatDoNotFit(t *testing.T) {
	type millis struct {
		V int64 `avro:"v,timestamp-millis"`
	}
	values[row[time.Time]](t, column(micros)).reads(row[time.Time]{day}, day.UnixMicro()).noticed("tag timestamp-micros")
	values[millis](t, column(micros)).refuses(serde.Reads, "tag timestamp-micros").refuses(serde.Writes, "different units")
	values[exact](t, column(micros)).has(exact{moment}, moment.UnixMicro()).noticed("")
	values[exact](t, column(`"long"`)).has(exact{moment}, moment.UnixMicro())
	values[row[int64]](t, column(micros)).has(row[int64]{5}, 5).noticed("")
	values[exact](t, column(debezium("int", "Year"))).refuses(serde.Reads, "read it as an integer")
	values[row[int64]](t, column(debezium("int", "Year"))).reads(row[int64]{2023}, 2023)
	values[exact](t, column(debezium("int", "Time"))).refuses(serde.Reads, "make it a time.Duration")
	values[row[*time.Time]](t, column(optional(`{"type":"int","logicalType":"date"}`))).refuses(serde.Reads, "tag date")
	values[row[time.Duration]](t, column(debezium("long", "MicroDuration"))).cannotRead("as an int64", int64(1)<<60)
	zoned := column(debezium("string", "ZonedTimestamp"))
	values[exact](t, zoned).reads(exact{day}, "2023-11-14T01:00:00+01:00").cannotRead(`field v: "infinity"`, "infinity")
	values[row[string]](t, zoned).has(row[string]{"infinity"}, "infinity")
}

func TestLogicalTypeInAnotherPlace(t *testing.T) {
	values[exact](t, column(`"long","logicalType":"timestamp-millis"`)).writes(exact{day}, day.UnixMilli()).
		refuses(serde.Reads, "tag timestamp-millis")
	values[row[*string]](t, column(`["null","bytes"],"logicalType":"decimal","precision":9,"scale":2`)).
		has(row[*string]{new("123.45")}, 1, "09")
	text := column(`{"type":"string","logicalType":"timestamp-millis"}`)
	values[exact](t, text, registry.WithSchema(text)).has(exact{day}, "2023-11-14T00:00:00Z")
}

// cents is like the decimals of libraries.
type cents struct{ Text string }

func (c cents) MarshalText() ([]byte, error)  { return []byte(c.Text), nil }
func (c *cents) UnmarshalText(b []byte) error { c.Text = string(b); return nil }

func TestDecimalOfALibrary(t *testing.T) {
	values[row[cents]](t, column(decimal)).has(row[cents]{cents{"123.45"}}, "09")
	values[row[cents]](t, column(variable)).has(row[cents]{cents{"12.345"}}, 3, "09")
}

func TestJoinedKeysHaveTheBytesOfTheProducer(t *testing.T) {
	reg, _ := seed(t, "rows-key", record("Key", field("V", variable)))
	at := serde.Target{Topic: "app-x-repartition", Key: true, Use: serde.Owns, JoinedWith: "rows"}
	for range 2 { // the second start finds the schema
		keepsBytes(t, avro.For[row[string]](reg), at, row[string]{"123.45"}, "\x01\x04\x0409")
	}
}

func TestOneTypeMeetsSeveral(t *testing.T) {
	type embedded struct{ B exact }
	type all struct {
		C row[int64] `avro:"c"`
		E embedded   `avro:",inline"`
		A exact      `avro:"a"`
	}
	schema := record("R", field("a", column(debezium("long", "Timestamp")))+","+
		field("B", record("Day", field("v", debezium("int", "Date"))))+","+field("c", `"Value"`))
	values[all](t, schema).has(all{C: row[int64]{7}, E: embedded{exact{day}}, A: exact{day}}, day.UnixMilli(), 19675, 7)
}

const (
	decimal  = `{"type":"bytes","logicalType":"decimal","precision":10,"scale":2}`
	variable = `{"type":"record","name":"VariableScaleDecimal","namespace":"io.debezium.data",` +
		`"fields":[{"name":"scale","type":"int"},{"name":"value","type":"bytes"}]}`
)

func TestDecimalModes(t *testing.T) {
	text, number := "-123.45", amount{big.NewRat(-12345, 100)}
	for kind, wire := range map[string][]any{
		decimal: {"\xcf\xc7"}, variable: {2, "\xcf\xc7"}, `"string"`: {text},
		`{"type":"fixed","name":"F","size":3,"logicalType":"decimal","precision":6,"scale":2}`:                       {[]byte("\xff\xcf\xc7")},
		`{"type":"bytes","logicalType":"big-decimal"}`:                                                               {"\x04\xcf\xc7\x04"},
		`{"type":"bytes","logicalType":"decimal","precision":1,"scale":2}`:                                           {"\xcf\xc7"},
		`{"type":"bytes","connect.name":"org.apache.kafka.connect.data.Decimal","connect.parameters":{"scale":"2"}}`: {"\xcf\xc7"},
	} {
		everywhere(t, kind, number, number, wire...)
		everywhere(t, kind, row[string]{text}, row[*string]{&text}, wire...)
	}
	everywhere(t, `"double"`, number, number, -123.45)
	values[amount](t, column(variable), registry.WithSchema(column(variable))).has(number, 2, "\xcf\xc7")
	values[amount](t, column(`"string"`)).reads(number, "-2469/20").cannotRead(`field v: "NAN" is no decimal`, "NAN").
		cannotWrite("more digits", amount{big.NewRat(1, 3)}).cannotWrite("nil", amount{})
	values[row[string]](t, column(variable)).has(row[string]{"1.20"}, 2, "\x78").reads(row[string]{"500"}, -2, "\x05")
	values[row[string]](t, column(decimal)).cannotWrite("scale", row[string]{"0.125"}).
		cannotWrite("precision", row[string]{"100000000"}).cannotWrite("no decimal", row[string]{"x"})
	values[amount](t, column(decimal)).cannotWrite("scale", amount{big.NewRat(1, 8)})
	values[row[[]byte]](t, column(decimal)).has(row[[]byte]{[]byte("09")}, "09")
	values[row[string]](t, column(`["string",`+decimal+`]`)).refuses(serde.Reads, "the schema has a decimal")
	generics(t, column(`"string"`), registry.WithSchema(column(decimal))).refuses(serde.Reads, "the schema has a text")
	// The field that defines the record is converted, and the other one is not.
	twice := record("R", field("v", variable)+","+field("w", `"io.debezium.data.VariableScaleDecimal"`))
	values[amount](t, twice).reads(number, 2, "\xcf\xc7", 0, "\x01")
}

func TestKeysAreReadAsValuesAre(t *testing.T) {
	upper := record("Key", field("V", `"string"`))
	read, written := usertopic.KeyChange{Topic: "t"}, usertopic.KeyChange{Topic: "t", IsWritten: true}
	keys[row[string]](t, column(decimal)).has(row[string]{"123.45"}, "09").noticed("").changed(read, written)
	keys[row[*string]](t, upper).reads(row[*string]{new("x")}, "x").noticed("").changed(read)
	keys[row[time.Time]](t, column(debezium("int", "Date"))).has(row[time.Time]{day}, 19675).noticed("").changed(read)
	keys[row[time.Time]](t, column(micros)).refuses(serde.Reads, "tag timestamp-micros").
		refuses(serde.Reads, "LegacyEncoding").writes(row[time.Time]{time.UnixMicro(5)}, 5)

	// The encodings agree on these.
	keys[exact](t, column(micros)).has(exact{time.UnixMicro(5)}, 5).noticed("").changed()
	keys[amount](t, column(decimal)).has(amount{big.NewRat(12345, 100)}, "09").noticed("").changed()
	keys[row[string]](t, upper).has(row[string]{"x"}, "x").noticed("").changed()
	keys[row[string]](t, column(variable)).has(row[string]{"123.45"}, 2, "09").noticed("").changed()

	keys[row[string]](t, column(decimal), registry.ConfluentEncoding()).has(row[string]{"123.45"}, "09").changed()
	values[row[string]](t, column(decimal)).has(row[string]{"123.45"}, "09").changed()
}

func TestLegacyEncodingKeepsMisreadKeysWithANotice(t *testing.T) {
	legacy := registry.LegacyEncoding()
	keys[row[time.Time]](t, column(micros), legacy).reads(row[time.Time]{time.UnixMilli(5)}, 5).
		noticed("tag timestamp-micros").refuses(serde.Writes, "tag timestamp-micros").changed()
	keys[row[string]](t, column(decimal), legacy).reads(row[string]{"09"}, "09").noticed("*big.Rat with the tag decimal(10,2)")
	keys[row[*string]](t, record("Key", field("V", `"string"`)), legacy).reads(row[*string]{}, "x").
		noticed("put the name V into its tag")
}

func TestFieldsInAnotherCase(t *testing.T) {
	type line struct{ OrderID *string }
	text, x := optional(`"string"`), line{new("x")}
	values[row[line]](t, record("R", field("V", record("L", field("ORDER_ID", text))))).has(row[line]{x}, 1, "x").noticed("")
	values[line](t, record("L", field("ORDERID", text)+","+field("OrderID", text))).reads(x, 0, 1, "x").noticed("")
	values[line](t, record("L", field("ORDERID", text)+","+field("order_id", text))).reads(line{}, 0, 0).noticed("ambiguous")
	values[line](t, record("L", field("ORDERID", `"long"`))).reads(line{}, 7).noticed("does not fit")
	values[row[line]](t, column(record("L", idField))).reads(row[line]{}, "x").noticed("it has id, and the Go type has OrderID")
	generics(t, record("R", field("V", `"string"`)), registry.WithSchema(column(`"string"`))).reads(entries{"v": "x"}, "x")
}

func TestSchemasThatARegistryAccepts(t *testing.T) {
	for _, other := range []string{
		`"type":["null","int"],"default":"null"`, `"type":"string","default":null`, `"type":"int","default":"0"`,
		`"type":"int","order":"ASCENDING","aliases":["v"]`, `"type":` + array(`"Value"`) + `,"default":null`,
		`"type":{"type":"bytes","logicalType":"decimal","precision":64,"scale":127}`,
		`"type":{"type":"bytes","logicalType":"decimal"}`, `"type":["null","pg-prod.1.Value"]`,
		`"type":{"type":"enum","name":"E","symbols":["A"],"default":"B"}`,
	} {
		schema := `{"type":"record","name":"Value","namespace":"pg-prod.1","fields":[` +
			`{"name":"v","type":"string","default":"d"},{"name":"n",` + other + `}]}`
		values[row[string]](t, schema).reads(row[string]{"x"}, "x", 0)
		g := generics(t, schema)
		v, err := g.started(serde.Reads).Decode(framed("x", 0))
		if err != nil || v["v"] != "x" {
			t.Fatalf("%s: %v, %v", other, v, err)
		}
		g.writes(entries{"n": v["n"]}, "d", 0) // valid defaults stay
	}
	generics(t, column(`["string","null"],"default":null`)).has(entries{"v": entries{"string": "x"}}, 0, "x")
	values[row[*string]](t, column(`["null","string"],"default":5`)).has(row[*string]{new("x")}, 1, "x")
	symbols := column(`{"type":"enum","name":"E","symbols":["in-stock"]}`)
	generics(t, symbols).refuses(serde.Reads, "avro.For can")
	values[row[string]](t, symbols).has(row[string]{"in-stock"}, 0)
}

func TestUnparsableSchemaDoesNotBlameTheGoType(t *testing.T) {
	for _, use := range []serde.Use{serde.Reads, serde.Writes} {
		_, err := values[row[string]](t, column(`"Missing"`)).start(use)
		if m, ok := errors.AsType[*registry.MismatchError](err); !ok || !strings.HasPrefix(m.Remedy, "register a corrected") {
			t.Errorf("error %v", err)
		}
		reg, _ := seed(t, "t-value", column(`"Missing"`), column(`"string"`))
		bind(t, avro.For[row[string]](reg), serde.Target{Topic: "t", Use: use})
	}
}

func TestPrimitiveSchemas(t *testing.T) {
	values[string](t, optional(`"string"`)).has("x", 1, "x").cannotRead("is a null", 0).cannotRead("no type 2", 2)
	keys[string](t, `["string","null"]`).has("x", 0, "x").noticed("")
	values[*string](t, optional(`"string"`)).has(new("x"), 1, "x").reads(nil, 0)
	values[row[string]](t, optional(column(`"string"`))).has(row[string]{"x"}, 1, "x")
	values[string](t, decimal).has("123.45", []byte("09"))

	hello, sized := []byte("hello"), []byte("\x0ahello")
	values[[]byte](t, `"bytes"`).has(hello, hello).has([]byte{}).has(sized, sized).noticed("").changed()
	keys[[]byte](t, `"bytes"`).has(hello, hello).has(sized, sized).noticed("").
		changed(usertopic.KeyChange{Topic: "t", MayBeUnchanged: true}, usertopic.KeyChange{Topic: "t", IsWritten: true})
	keys[[]byte](t, `"bytes"`, registry.ConfluentEncoding()).has(sized, sized).changed()
	keys[[]byte](t, `"bytes"`, registry.LegacyEncoding()).has(hello, sized).changed()
	values[[]byte](t, `"bytes"`, registry.LegacyEncoding()).has(hello, sized).noticed("")
}

func TestStoreThatLosesTimesHasANotice(t *testing.T) {
	reg, _ := seed(t, "old-value", `{"type":"record","name":"Time","fields":[]}`)
	var notices string
	ctx := usertopic.WithNotices(t.Context(), func(n notice.Notice) { notices += n.Remedy })
	_, err := serde.Bind(ctx, avro.For[time.Time](reg), serde.Target{Topic: "old", Use: serde.Owns})
	if err != nil || !strings.Contains(notices, "store.Version") {
		t.Errorf("%v, notices %q", err, notices)
	}
	keepsBytes(t, avro.For[time.Time](reg), serde.Target{Topic: "new", Use: serde.Owns}, time.UnixMilli(1), "\x02\x02")
}

func TestEventsKeepTheirType(t *testing.T) {
	type (
		Created struct {
			ID string `avro:"id"`
		}
		Deleted Created
		Event   struct {
			Deleted *Deleted
			Created *Created
			Moved   *exact
		}
	)
	union := "[" + record("Created", idField) + "," + record("Deleted", idField) + "," +
		record("Moved", field("v", micros)) + "," + record("Other", shopField) + "]"
	values[Deleted](t, union).has(Deleted{"x"}, 1, "x").cannotRead("is a com.example.Created", 0, "x")
	values[Event](t, union).has(Event{Created: &Created{"x"}}, 0, "x").has(Event{Deleted: &Deleted{"x"}}, 1, "x").
		has(Event{Moved: &exact{day}}, 2, day.UnixMicro()).cannotRead("is a com.example.Other", 3, "x").
		cannotWrite("0 fields", Event{}).cannotWrite("2 fields", Event{Deleted: &Deleted{}, Created: &Created{}}).noticed("")
	values[Event](t, "["+record("Created", idField)+"]").reads(Event{Created: &Created{"x"}}, 0, "x").
		refuses(serde.Writes, "field Deleted is no type")
	values[exact](t, union).refuses(serde.Reads, "name the Go type like one of them")
	keys[Deleted](t, union).has(Deleted{"x"}, 1, "x").changed(usertopic.KeyChange{Topic: "t", IsWritten: true})
	keys[Deleted](t, union, registry.LegacyEncoding()).writes(Deleted{"x"}, 0, "x").changed()

	generics(t, union).has(entries{"com.example.Deleted": entries{"id": "x"}}, 1, "x")
	generics(t, union, registry.WithSchema(record("Deleted", idField))).has(entries{"id": "x"}, 1, "x")
	deleted := entries{"id": "x", "@type": "com.example.Deleted"}
	values[any](t, union, registry.WithSchema(union)).has(deleted, 1, "x").has(entries{"id": "x"}, 0, "x").
		has(entries{"shop": "x"}, 3, "x").writes(&Deleted{"x"}, 1, "x")
	values[Deleted](t, union, registry.WithSchema(union)).has(Deleted{"x"}, 1, "x")
	nested := column(array(union))
	values[row[[]any]](t, nested, registry.WithSchema(nested)).has(row[[]any]{[]any{deleted}}, 1, 1, "x", 0)
}

func TestGenericTypesGetValidNames(t *testing.T) {
	type local struct {
		A row[address]
		B address
		C row[int64]
		D *row[address]
	}
	reg, fake := seed(t, "unused")
	s := bind(t, avro.For[row[local]](reg), serde.Target{Topic: "t", Use: serde.Owns})
	want := row[local]{local{B: address{"Elm", "1"}}}
	if got, err := s.Decode(encode(t, s, want)); err != nil || got != want {
		t.Errorf("%v, %v", got, err)
	}
	registered, _ := fake.GetSchema("t-value", 1)
	for _, name := range []string{"row_local", "row_address", "row_int64", "address"} {
		if !strings.Contains(registered.Schema.Schema, `"name":"`+name+`"`) {
			t.Errorf("%s lacks %s", registered.Schema.Schema, name)
		}
	}
}

func TestLimitsOfDepthAndWork(t *testing.T) {
	empty := record("E0", "")
	for i := range 40 { // 2^40 records in no bytes
		empty = record(fmt.Sprint("E", i+1), field("a", empty)+","+field("b", fmt.Sprintf(`"E%d"`, i)))
	}
	v := field("v", `"string"`) + ","
	values[row[string]](t, record("R", v+field("e", empty))).cannotRead("limit of 65536", "x")
	generics(t, empty).cannotRead("limit of 65536")
	list, deep := record("R", v+field("next", optional(`"R"`))), []byte(strings.Repeat("\x00\x02", 5000))
	values[row[string]](t, list).cannotRead("deep", deep)
	generics(t, list).cannotRead("more than 1000", deep)
	values[string](t, strings.Repeat(`{"type":"array","items":`, 1001)+`"int"`+strings.Repeat("}", 1001)).
		refuses(serde.Reads, "limit (1000)")
	values[amount](t, column(variable)).cannotRead("limit of 16383", math.MaxInt32, "\x01")
	values[amount](t, column(`"string"`)).cannotRead("limit of 16383", "1e999999")
	many := []byte(strings.Repeat(string(framed(16000, "\x01")[5:]), 1000))
	values[[]string](t, array(variable)).cannotRead("limit of 1048576", 1000, many, 0)
}

// Any schema and any record give a value or an error. A value that is written is read again.
func FuzzProducers(f *testing.F) {
	type columns struct {
		T *time.Time     `avro:"t,timestamp-micros"`
		D *time.Duration `avro:"d"`
		R *big.Rat       `avro:"r,decimal(10,2)"`
		S []string       `avro:"s,default=[]"`
	}
	schema := record("a-b", field("T", optional(debezium("string", "IsoDate"))+`,"default":"null"`)+","+
		field("d", optional(debezium("string", "Interval")))+","+field("r", variable)+","+field("s", array(decimal)))
	body := framed(1, "2023-11-14Z", 1, "P1D", 2, "09", -1, 3, "09", 0)[5:]
	f.Add(schema, body)
	f.Add(optional(schema), framed(1, body)[5:])
	f.Fuzz(func(t *testing.T, schema string, body []byte) {
		reg, fake := seed(t, "unused")
		if _, _, err := fake.RegisterSchema("t-value", sr.Schema{Schema: schema}); err != nil {
			return
		}
		s, err := serde.Bind(t.Context(), avro.For[columns](reg), serde.Target{Topic: "t"})
		if err != nil {
			return
		}
		v, _ := s.Decode(framed(body))
		if b, err := s.Encode(nil, v); err == nil {
			if _, err := s.Decode(b); err != nil && !strings.Contains(err.Error(), "cannot be read as") {
				t.Errorf("%+v was written as %x: %v", v, b, err)
			}
		}
	})
}
