//go:build scenarios

package text

import (
	"bytes"
	"context"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/typepb"

	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/serde/avro"
	"github.com/kolkstreams/kolk/serde/protobuf"
	"github.com/kolkstreams/kolk/serde/registry"
	"github.com/kolkstreams/kolk/serde/registry/registrytest"
	"github.com/kolkstreams/kolk/window"
)

type order struct {
	ID    int64
	Price float64
}

// account has fields that JSON hides. Avro stores the first.
type account struct {
	Limit int64 `json:"-"`
	Cache int64 `json:"-" avro:"-"`
}

type pair struct{ A, b byte }

var (
	pairs = serde.Func(func(dst []byte, p pair) ([]byte, error) { return append(dst, p.A, p.b/p.A*p.A), nil },
		func(src []byte) (pair, error) { return pair{src[0], src[1]}, nil })
	hours = window.KeySerde(serde.String(), window.Tumbling(time.Hour))
)

func owned(s any) *Codec {
	return NewCodec(context.Background(), s, serde.Target{Topic: serde.Name(s), Use: serde.Owns})
}

func TestJSONBecomesBytesAndTheSameJSON(t *testing.T) {
	reg, _ := registrytest.New()
	const hour = `{"key":"k","start":"1970-01-01T00:00:00Z","end":"1970-01-01T01:00:00Z"}`
	const schema = `{"type":"record","name":"order","fields":[{"name":"ID","type":"long"},` +
		`{"name":"Price","type":"double"}]}`
	for _, c := range []struct {
		serde      any
		json, ends string
	}{
		{serde.String(), `"a\n<"`, "a\n<"},
		{serde.String(), `""`, ""},
		{serde.String(), `null`, ""},
		{serde.String(), `{"$base64":"/w=="}`, "\xff"},
		{serde.Optional(serde.Bytes()), `"abc"`, "abc"},
		{serde.Int64(), `9007199254740993`, "\x00\x20\x00\x00\x00\x00\x00\x01"},
		{serde.Float32(), `"-Infinity"`, "\xff\x80\x00\x00"},
		{serde.UUID(), `"00000000-0000-0000-0000-0000000000ab"`, "ab"},
		{serde.List(serde.String()), `{"$base64":"AQAAAAEAAAAB/w=="}`, "\xff"},
		{serde.JSON[order](), `{"ID":9007199254740993,"Price":1.5}`, `993,"Price":1.5}`},
		{avro.For[order](reg), `{"ID":9007199254740993,"Price":"NaN"}`, "\xf8\x7f"},
		{avro.Generic(reg, registry.WithSchema(schema)), `{"ID":9007199254740993,"Price":2}`, "\x00\x40"},
		{protobuf.For[*typepb.EnumValue](reg), `{"name":"x","number":3,"options":[]}`, "\x0a\x01x\x10\x03"},
		{hours, hour, "k\x00\x00\x00\x00\x00\x00\x00\x00"},
		{window.SessionKeySerde(serde.String()), hour, "\x36\xee\x80\x00\x00\x00\x00\x00\x00\x00\x00"},
		{pairs, `{"A":1,"b":2}`, "\x01\x02"},
	} {
		codec := owned(c.serde)
		b, err := codec.Parse([]byte(c.json))
		if err != nil || !bytes.HasSuffix(b, []byte(c.ends)) {
			t.Errorf("%s: %s is %q, %v", codec.Name(), c.json, b, err)
		}
		if got, err := codec.JSON(b); err != nil || string(got) != c.json {
			t.Errorf("%s: %s, %v; want %s", codec.Name(), got, err, c.json)
		}
		v, _ := codec.Decode(b)
		if got, err := codec.Marshal(v); err != nil || string(got) != c.json {
			t.Errorf("%s: Marshal gives %s, %v; want %s", codec.Name(), got, err, c.json)
		}
	}
}

func TestAvroKeepsWhatJSONDoesNotKnow(t *testing.T) {
	const schema = `{"type":"record","name":"r","fields":[{"name":"b","type":"bytes"},` +
		`{"name":"l","type":{"type":"array","items":["bytes","string"]},"default":[]},` +
		`{"name":"t","type":["null",{"type":"int","logicalType":"time-millis"}],"default":null}]}`
	reg, _ := registrytest.New()
	other, _ := registrytest.New()
	generic := avro.Generic(reg, registry.WithSchema(schema))
	for _, c := range []struct {
		serde             any
		json, ends, fault string
	}{
		{generic, `{"b":"/w==","l":[{"bytes":"/g=="},{"string":"/g=="}],"t":null}`,
			"\x02\xff\x04\x00\x02\xfe\x02\x08/g==\x00\x00", ""},
		{serde.Optional(generic), `{"b":"/w==","l":[],"t":null}`, "\x02\xff\x00\x00", ""},
		{generic, `{"b":"a text"}`, "", `member "b": it has bytes`},
		{generic, `{"b":"","L":[]}`, "", `no member "L"`},
		{generic, `{"b":"","t":{"int.time-millis":5000000}}`, "", "ambiguous"},
		{avro.For[account](other), `{"Limit":3}`, "\x06", ""},
	} {
		codec := owned(c.serde)
		b, err := codec.Parse([]byte(c.json))
		if c.fault != "" {
			if err == nil || !strings.Contains(err.Error(), c.fault) {
				t.Errorf("%s is %q, %v", c.json, b, err)
			}
		} else if got, _ := codec.JSON(b); !bytes.HasSuffix(b, []byte(c.ends)) || string(got) != c.json {
			t.Errorf("%s is %q, %v, and is shown as %s", c.json, b, err, got)
		}
	}
}

func TestPlainText(t *testing.T) {
	for _, c := range []struct {
		serde             any
		text, want, fault string
	}{
		{serde.String(), `null`, `null`, ""},
		{serde.JSON[string](), `7`, `"7"`, ""},
		{serde.Int16(), ` 7.0 `, "\x00\x07", ""},
		{serde.JSON[time.Time](), `2026-01-02 03:04Z`, `"2026-01-02T03:04:00Z"`, ""},
		{serde.JSON[order](), `{"id":1}`, `{"ID":1,"Price":0}`, ""},
		{serde.JSON[order](), `{"Prise":1}`, "", `"Prise"`},
		{serde.Int16(), `70000`, "", "out of range"},
		{serde.UUID(), `7`, "", "36"},
		{pairs, `{"A":0}`, "", "the serde panicked"},
	} {
		got, err := owned(c.serde).ParseText(c.text)
		if string(got) != c.want || (err != nil) != (c.fault != "") || err != nil && !strings.Contains(err.Error(), c.fault) {
			t.Errorf("%s: %q, %v", c.text, got, err)
		}
	}
	if got, err := owned(pairs).JSON([]byte{255}); string(got) != `{"$base64":"/w=="}` || err == nil {
		t.Errorf("a serde that panics: %s, %v", got, err)
	}
}

func TestInputsTakeWhatProducersWrite(t *testing.T) {
	c := NewCodec(t.Context(), serde.JSON[order](), serde.Target{Topic: "in", Use: serde.Reads})
	const record = `{"id": 7.0, "other": 1}`
	b, err := c.Parse([]byte(record))
	if got, _ := c.JSON(b); err != nil || string(b) != record || string(got) != `{"ID":7,"Price":0}` {
		t.Errorf("%s is read as %s, %v", b, got, err)
	}
}

func TestReadOnlyRegistersNoSchema(t *testing.T) {
	reg, fake := registrytest.New()
	s := avro.For[order](reg, registry.AutoRegister())
	const value = `{"ID":1,"Price":2}`
	b, _ := owned(s).Parse([]byte(value))
	for _, use := range []serde.Use{serde.Reads, serde.Writes, serde.Copies, serde.Owns} {
		c := NewCodec(ReadOnly(t.Context()), s, serde.Target{Topic: "new", Use: use})
		if got, err := c.JSON(b); string(got) != value {
			t.Errorf("use %d: %s, %v", use, got, err)
		}
		if _, err := c.Parse([]byte(value)); err == nil || fake.SubjectExists("new-value") {
			t.Errorf("use %d has registered the schema: %v", use, err)
		}
	}
	known := NewCodec(ReadOnly(t.Context()), s, serde.Target{Topic: "avro", Use: serde.Owns})
	if got, err := known.Parse([]byte(value)); !bytes.Equal(got, b) {
		t.Errorf("with a registered schema: %q, %v", got, err)
	}
}

func FuzzBytesSurviveJSON(f *testing.F) {
	f.Add([]byte("k\xff\x00\x00\x00\x00\x00\x00\x00\x01"))
	f.Add([]byte(`{"$base64":""}`))
	f.Fuzz(func(t *testing.T, b []byte) {
		for _, s := range []any{serde.String(), serde.Int64(), hours} {
			c := owned(s)
			_, _ = c.ParseText(string(b)) // must not panic
			shown, _ := c.JSON(b)
			if got, err := c.Parse(shown); err != nil || !bytes.Equal(got, b) {
				t.Errorf("%s: %q is shown as %s, which is %q, %v", c.Name(), b, shown, got, err)
			}
		}
	})
}
