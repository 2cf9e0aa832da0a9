package jsonschema_test

import (
	"encoding/json/v2"
	"errors"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/serde/jsonschema"
	"github.com/kolkstreams/kolk/serde/registry"
	"github.com/kolkstreams/kolk/serde/registry/registrytest"
)

type order struct {
	ID     string    `json:"id"`
	Cents  int64     `json:"cents" jsonschema:"what the order costs"`
	Items  []item    `json:"items"`
	Note   *string   `json:"note,omitzero"`
	Placed time.Time `json:"placed"`
	Photo  []byte    `json:"photo"`
}

type item struct {
	Product string `json:"product"`
	Pieces  uint8  `json:"pieces,omitzero"`
}

func bind[T any](t testing.TB, s serde.Serde[T], use serde.Use) (serde.Serde[T], error) {
	t.Helper()
	return serde.Bind(t.Context(), s, serde.Target{Topic: "orders", Use: use})
}

// The registry compares schemas as text. So a new version of the library that derives the schema
// must write the same text.
func TestSchemaOfAType(t *testing.T) {
	reg, fake := registrytest.New()
	s, err := bind(t, jsonschema.Validated[order](reg, registry.AutoRegister()), serde.Writes)
	if err != nil {
		t.Fatal(err)
	}
	registered, ok := fake.GetSchema("orders-value", 1)
	const want = `{"type":"object","properties":{` +
		`"id":{"type":"string"},` +
		`"cents":{"type":"integer","description":"what the order costs"},` +
		`"items":{"type":["null","array"],"items":{"type":"object","properties":{` +
		`"product":{"type":"string"},"pieces":{"type":"integer","minimum":0,"maximum":255}},` +
		`"required":["product"],"additionalProperties":false}},` +
		`"note":{"type":["null","string"]},` +
		`"placed":{"type":"string"},` +
		`"photo":{"type":"string","contentEncoding":"base64"}},` +
		`"$schema":"http://json-schema.org/draft-07/schema#","title":"order",` +
		`"required":["id","cents","items","placed","photo"],"additionalProperties":false}`
	if !ok || registered.Schema.Schema != want || registered.Type != sr.TypeJSON {
		t.Errorf("registered %v\n%s, want\n%s", registered.Type, registered.Schema.Schema, want)
	}
	note := "quick"
	v := order{
		ID: "a", Cents: 1 << 60, Items: []item{{"tea", 2}}, Note: &note,
		Placed: time.Unix(1, 0).UTC(), Photo: []byte{1},
	}
	b, err := s.Encode([]byte("x"), v)
	if text := `x` + "\x00\x00\x00\x00\x01" + `{"id":"a",`; err != nil || !strings.HasPrefix(string(b), text) {
		t.Fatalf("%q, %v", b, err)
	}
	if back, err := s.Decode(b[1:]); err != nil || !reflect.DeepEqual(back, v) {
		t.Errorf("%+v became %+v, %v", v, back, err)
	}
}

// celsius has a JSON form of its own, which is text.
type celsius float64

func (c celsius) MarshalJSON() ([]byte, error) { return json.Marshal("warm") }

type tree struct{ Left, Right *tree }

func TestTypeWithoutASchema(t *testing.T) {
	reg, _ := registrytest.New()
	_, err := bind(t, jsonschema.For[tree](reg), serde.Reads)
	if err == nil || !strings.Contains(err.Error(), "give one with registry.WithSchema") {
		t.Errorf("a type that refers to itself: %v", err)
	}
	_, err = bind(t, jsonschema.For[struct{ Now celsius }](reg), serde.Reads)
	if err == nil || !strings.Contains(err.Error(), "not written as its fields say") {
		t.Errorf("a type with a MarshalJSON method: %v", err)
	}
	const text = `{"$ref":"#/definitions/tree","definitions":{"tree":{"type":"object","properties":{` +
		`"Left":{"$ref":"#/definitions/tree"},"Right":{"$ref":"#/definitions/tree"}}}}}`
	given := jsonschema.For[tree](reg, registry.AutoRegister(), registry.WithSchema(text))
	if _, err := bind(t, given, serde.Writes); err != nil {
		t.Errorf("with a schema: %v", err)
	}
}

func TestPropertyThatDoesNotFitIsNamed(t *testing.T) {
	for _, c := range []struct {
		name, schema string
		use          serde.Use
		want         string
	}{
		{"reads another type", `{"properties":{"pieces":{"type":"string"}}}`, serde.Reads,
			`property "/pieces" is string in the registered schema, and integer in the Go type`},
		{"reads numbers", `{"properties":{"pieces":{"type":["number","null"]}}}`, serde.Reads, ""},
		{"reads less and more", `{"properties":{"color":{"type":"string"}},"required":["color"]}`, serde.Reads, ""},
		{"reads a definition",
			`{"$ref":"#/$defs/a","$defs":{"a":{"$ref":"#/$defs/b"},"b":{"properties":{"product":{"type":"integer"}}}}}`,
			serde.Reads, `"/product"`},
		{"reads no schema", `[]`, serde.Reads, "cannot parse the schema: it is no JSON object"},
		{"writes another type", `{"properties":{"product":{"type":"object"},"pieces":{}}}`, serde.Writes, `"/product"`},
		{"writes what is not there", `{"properties":{"product":{}}}`, serde.Writes,
			`property "/pieces" is not in the registered schema`},
		{"writes too little", `{"properties":{"product":{},"pieces":{}},"required":["pieces"]}`, serde.Writes,
			`property "/pieces" is required`},
		{"writes anything", `{"type":"object","properties":{}}`, serde.Writes, ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			reg, fake := registrytest.New()
			fake.SeedSchema("orders-value", 3, 7, sr.Schema{Schema: c.schema, Type: sr.TypeJSON})
			_, err := bind(t, jsonschema.For[item](reg), c.use)
			if c.want == "" {
				if err != nil {
					t.Error(err)
				}
				return
			}
			m, ok := errors.AsType[*registry.MismatchError](err)
			if !ok || m.Topic != "orders" || m.Version != 3 || !strings.Contains(m.Err.Error(), c.want) {
				t.Errorf("error %v, want %q", err, c.want)
			}
		})
	}
}

func TestValuesAreValidatedOnRequest(t *testing.T) {
	reg, fake := registrytest.New()
	fake.SeedSchema("name.json", 1, 5, sr.Schema{Schema: `{"type":"string","minLength":3}`, Type: sr.TypeJSON})
	fake.SeedSchema("product.json", 1, 6, sr.Schema{
		Schema: `{"allOf":[{"$ref":"name.json"}]}`, Type: sr.TypeJSON,
		References: []sr.SchemaReference{{Name: "name.json", Subject: "name.json", Version: 1}},
	})
	fake.SeedSchema("orders-value", 1, 7, sr.Schema{
		Schema: `{"properties":{"product":{"$ref":"product.json"},"pieces":{"maximum":12}}}`, Type: sr.TypeJSON,
		References: []sr.SchemaReference{{Name: "product.json", Subject: "product.json", Version: 1}},
	})
	plain, err := bind(t, jsonschema.For[item](reg), serde.Writes)
	if err != nil {
		t.Fatal(err)
	}
	strict, err := bind(t, jsonschema.Validated[item](reg), serde.Writes)
	if err != nil {
		t.Fatal(err)
	}
	for v, want := range map[item]string{{"tea", 12}: "", {"tea", 13}: "maximum", {"te", 1}: "minLength"} {
		b, err := plain.Encode([]byte("x"), v)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := plain.Decode(b[1:]); err != nil {
			t.Errorf("%v without validation: %v", v, err)
		}
		_, err = strict.Decode(b[1:])
		if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("read %v: %v, want %q", v, err, want)
		}
		b, err = strict.Encode([]byte("x"), v)
		if (err == nil) != (want == "") || err != nil && (!strings.Contains(err.Error(), want) || string(b) != "x") {
			t.Errorf("write %v: %q, %v, want %q", v, b, err, want)
		}
	}
}

// The schema does not allow the JSON text null. Kafka's null deletes the row of a table.
func TestNilPointerIsNull(t *testing.T) {
	reg, _ := registrytest.New()
	for _, s := range []serde.Serde[*item]{jsonschema.For[*item](reg), jsonschema.Validated[*item](reg)} {
		s, err := bind(t, s, serde.Owns)
		if err != nil {
			t.Fatal(err)
		}
		if b, err := s.Encode([]byte("x"), nil); b != nil || err != nil {
			t.Errorf("%q, %v", b, err)
		}
	}
}

// If the order of the fields changes, the bytes of a key change too.
func TestKeysKeepTheirSchema(t *testing.T) {
	reg, _ := registrytest.New()
	at := serde.Target{Topic: "app-rows-changelog", Key: true, Use: serde.Owns}
	type first struct{ A, B string }
	type second struct{ B, A string }
	if _, err := serde.Bind(t.Context(), jsonschema.For[first](reg), at); err != nil {
		t.Fatal(err)
	}
	if _, err := serde.Bind(t.Context(), jsonschema.For[first](reg), at); err != nil {
		t.Errorf("the same type: %v", err)
	}
	_, err := serde.Bind(t.Context(), jsonschema.For[second](reg), at)
	if err == nil || !strings.Contains(err.Error(), "keys") {
		t.Errorf("another type: %v", err)
	}
}
