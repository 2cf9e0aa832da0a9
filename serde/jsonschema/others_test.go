package jsonschema_test

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/kolkstreams/kolk/internal/codec/usertopic"
	"github.com/kolkstreams/kolk/internal/notice"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/serde/jsonschema"
	"github.com/kolkstreams/kolk/serde/registry"
	"github.com/kolkstreams/kolk/serde/registry/registrytest"
)

const firstID = "\x00\x00\x00\x00\x01"

func registryWith(schema string) *registry.Registry {
	reg, fake := registrytest.New()
	fake.SeedSchema("orders-value", 1, 1, sr.Schema{Schema: schema, Type: sr.TypeJSON})
	return reg
}

func read[T any](t testing.TB, s serde.Serde[T], use serde.Use, text string) (T, error) {
	t.Helper()
	s, err := bind(t, s, use)
	if err != nil {
		t.Fatal(err)
	}
	return s.Decode([]byte(firstID + text))
}

func TestSchemasOfAllDrafts(t *testing.T) {
	const of = `{"$schema":"http://json-schema.org/`
	for _, c := range []struct{ schema, valid, invalid, keyword string }{
		{of + `draft-04/schema#","minimum":0,"exclusiveMinimum":true,"required":[]}`, `1`, `0`, "exclusiveMinimum"},
		{of + `draft-06/schema#","const":1}`, `1.0`, `2`, "const"},
		{of + `draft-07/schema","multipleOf":0.01}`, `19.99`, `19.995`, "multipleOf"},
		{of + `draft/2019-09/schema","unevaluatedProperties":{"type":"string"}}`, `{"a":""}`, `{"a":1}`, "/a"},
		{of + `draft/2020-12/schema","prefixItems":[{"type":"string"}]}`, `["",1]`, `[1]`, "type"},
		{`{"dependencies":{"price":["currency"]}}`, `{}`, `{"price":1}`, "currency"},
		{`{"items":[{"type":"string"}]}`, `["",1]`, `[1]`, "type"},
		{`{"prefixItems":[{}],"items":false}`, `[1]`, `[1,2]`, "/1"},
		{`{"$id":"urn:order","description":null,"format":"date-time","minLength":2,"maxLength":2147483647}`, `"soon"`, `""`, "minLength"},
	} {
		reg := registryWith(c.schema)
		if _, err := read(t, jsonschema.For[any](reg), serde.Reads, c.invalid); err != nil {
			t.Errorf("For, %s: %v", c.schema, err)
		}
		if _, err := read(t, jsonschema.Validated[any](reg), serde.Reads, c.valid); err != nil {
			t.Errorf("%s: %v", c.schema, err)
		}
		if _, err := read(t, jsonschema.Validated[any](reg), serde.Reads, c.invalid); !strings.Contains(fmt.Sprint(err), c.keyword) {
			t.Errorf("%s with %s: %v", c.schema, c.invalid, err)
		}
	}
}

func TestSchemaThatCannotValidateIsRefusedAtTheStart(t *testing.T) {
	for _, schema := range []string{`{"$schema":"urn:draft-03"}`, `{"$ref":"unlisted.json"}`, `{"pattern":"(?=a)"}`} {
		reg := registryWith(schema)
		if _, err := bind(t, jsonschema.Validated[any](reg), serde.Reads); !strings.Contains(fmt.Sprint(err), "jsonschema.For") {
			t.Errorf("%s: %v", schema, err)
		}
		if v, err := read(t, jsonschema.For[any](reg), serde.Reads, `true`); v != true {
			t.Errorf("%s: %v, %v", schema, v, err)
		}
	}
}

func nested(n int, open, leaf string) string {
	return strings.Repeat(open, n) + leaf + strings.Repeat("}", n)
}

const node = `"type":"object","properties":{"n":{"$ref":"#"}}`

var costly = []struct{ name, schema, text, want string }{
	{"deep", `{` + node + `}`, nested(9000, `{"n":`, "1"), "9000 levels"},
	{"deepest", `{` + node + `}`, nested(200, `{"n":`, "1"), `does not fit "type"`},
	{"oneOf", `{"oneOf":[{` + node + `,"required":["and"]},{` + node + `,"required":["or"]}]}`, nested(30, `{"or":1,"n":`, `{"or":1}`), "<nil>"},
	{"invalid", `{"oneOf":[{` + node + `,"required":["and"]},{` + node + `,"required":["or"]}]}`, nested(199, `{"or":1,"n":`, `1`), "does not fit"},
	{"anyOf", `{"anyOf":[{` + node + `},{` + node + `}]}`, nested(199, `{"n":`, `1`), "steps"},
	{"dynamic", `{"$ref":"b","$defs":{"b":{"$id":"b","$dynamicRef":"#x","$defs":{"x":{"$dynamicAnchor":"x"}}},"x":{"$dynamicAnchor":"x",` +
		`"properties":{"n":{"allOf":[{"$ref":"#/$defs/x"},{"$ref":"#/$defs/x"}]}}}}}`, nested(30, `{"n":`, `1`), "steps"},
	{"wide", `{"items":{"type":"boolean"}}`, "[" + strings.Repeat("true,", 260_000) + "true]", "<nil>"},
}

func TestValidationHasLimits(t *testing.T) {
	for _, c := range costly {
		_, err := read(t, jsonschema.Validated[any](registryWith(c.schema)), serde.Reads, c.text)
		if got := fmt.Sprint(err); !strings.Contains(got, c.want) || len(got) > 500 {
			t.Errorf("%s: %.600s, want %s", c.name, got, c.want)
		}
	}
}

func BenchmarkCostlyValidation(b *testing.B) {
	for _, c := range costly {
		b.Run(c.name, func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				_, _ = read(b, jsonschema.Validated[any](registryWith(c.schema)), serde.Reads, c.text)
			}
		})
	}
}

func TestOnlyUsersTopicsAreReadLeniently(t *testing.T) {
	reg := registryWith(`{"type":"object"}`)
	const text = "\ufeff" + `{"CENTS":5.0,"cut":"\ud83d","Placed":"2024-03-05 10:15:00"}`
	utc := serde.TimesIn(time.UTC)
	for _, s := range []serde.Serde[order]{jsonschema.ForWith[order](reg, utc), jsonschema.ValidatedWith[order](reg, utc)} {
		if v, err := read(t, s, serde.Reads, text); err != nil || v.Cents != 5 || v.Placed.Unix() != 1709633700 {
			t.Errorf("%+v, %v", v, err)
		}
		if v, err := read(t, s, serde.Owns, `{"CENTS":5}`); err != nil || v.Cents != 0 {
			t.Errorf("in a store: %+v, %v", v, err)
		}
	}
	var noticed string
	ctx := usertopic.WithNotices(t.Context(), func(n notice.Notice) { noticed = n.Problem })
	s, _ := serde.Bind(ctx, jsonschema.For[item](reg), serde.Target{Topic: "orders", Use: serde.Reads})
	if _, err := s.Decode([]byte(firstID + `{"sku":1}`)); err != nil || !strings.Contains(noticed, `["sku"]`) {
		t.Errorf("notice %q, %v", noticed, err)
	}
}

type host struct{ IP *netip.Addr }

func TestTypeWithMarshalTextIsAString(t *testing.T) {
	type visit struct {
		From   netip.Addr
		Via    []host
		Length time.Duration
	}
	reg, _ := registrytest.New()
	v, err := read(t, jsonschema.Validated[visit](reg), serde.Owns, `{"From":"::1","Via":[{"IP":"::2"},{"IP":null}],"Length":5}`)
	if got := fmt.Sprint(v.From, v.Via, v.Length); err != nil || got != "::1 [{::2} {<nil>}] 5ns" {
		t.Errorf("%s, %v", got, err)
	}
}

func TestSchemaThatIgnoredMarshalTextStaysInUse(t *testing.T) {
	const released = `{"type":"object","properties":{"IP":{"type":["null","object"],"properties":{},"additionalProperties":false}},` +
		`"$schema":"http://json-schema.org/draft-07/schema#","title":"host","required":["IP"],"additionalProperties":false}`
	for subject, key := range map[string]bool{"log-key": true, "log-value": false} {
		reg, fake := registrytest.New()
		fake.SeedSchema(subject, 1, 1, sr.Schema{Schema: released, Type: sr.TypeJSON})
		s, err := serde.Bind(t.Context(), jsonschema.For[host](reg), serde.Target{Topic: "log", Key: key, Use: serde.Owns})
		if err != nil {
			t.Fatal(err)
		}
		if b, err := s.Encode(nil, host{new(netip.IPv6Loopback())}); string(b) != firstID+`{"IP":"::1"}` {
			t.Errorf("%s: %q, %v", subject, b, err)
		}
	}
}

func TestLastReleaseAcceptsANewChangelogWithMarshalText(t *testing.T) {
	type released struct{ IP *struct{} } // as it saw host
	reg, fake := registrytest.New()
	at := serde.Target{Topic: "log", Use: serde.Owns}
	s, err := serde.Bind(t.Context(), jsonschema.Validated[host](reg), at)
	if err != nil {
		t.Fatal(err)
	}
	for _, v := range []host{{}, {new(netip.IPv6Loopback())}} {
		if _, err := s.Encode(nil, v); err != nil {
			t.Error(err)
		}
	}
	if _, err := serde.Bind(t.Context(), jsonschema.For[released](reg), at); err != nil {
		t.Error(err)
	}
	if second, ok := fake.GetSchema("log-value", 2); ok {
		t.Errorf("it registers %v", second)
	}
}
