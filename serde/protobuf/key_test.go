package protobuf_test

import (
	"strings"
	"testing"

	"google.golang.org/protobuf/types/known/emptypb"

	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/serde/protobuf"
)

// Stores have the canonical bytes, so these must never change.
func TestKeysHaveOneEncoding(t *testing.T) {
	const a, b = "\x32\x05\x0a\x01a\x10\x00", "\x32\x05\x0a\x01b\x10\x02"
	keys := protobuf.KeySerde[*Order]()
	for name, c := range map[string]struct{ read, canonical, json string }{
		"empty":           {"", "", `{}`},
		"defaults":        {"\x0a\x00\x10\x00", "", `{}`},
		"order":           {"\x10\x01\x0a\x01x", "\x0a\x01x\x10\x01", `{"id":"x","cents":"1"}`},
		"a field twice":   {"\x10\x05\x10\x81\x00", "\x10\x01", `{"cents":"1"}`},
		"a map":           {b + "\x32\x03\x0a\x01a", a + b, `{"points":{"a":0,"b":2}}`},
		"a oneof":         {"\x50\x00\x42\x01c", "\x42\x01c\x50\x00", `{"card":"c","gift":false}`},
		"a list":          {"\x1a\x02\x10\x02\x1a\x00", "\x1a\x02\x10\x02\x1a\x00", `{"items":[{"pieces":2},{}]}`},
		"unknown fields":  {"\x78\x01\x70\x02", "\x70\x02\x78\x01", `{"$base64":"cAJ4AQ=="}`},
		"unknown, nested": {"\x22\x04\x78\x01\x70\x02", "\x22\x04\x70\x02\x78\x01", `{"$base64":"IgRwAngB"}`},
	} {
		key, err := keys.Decode([]byte(c.read))
		got, _ := keys.Encode(nil, key)
		if err != nil || got == nil || string(got) != c.canonical || key.String() != c.json {
			t.Errorf("%s: got %#v, %v, %v", name, got, key, err)
		}
		back, err := serde.JSON[protobuf.Key[*Order]]().Decode([]byte(c.json))
		if err != nil || back != key || protobuf.KeyOf(key.Message()) != key {
			t.Errorf("%s: %v comes back as %v, %v", name, key, back, err)
		}
		older := protobuf.KeySerde[*emptypb.Empty]()
		unknown, _ := older.Decode(got)
		if again, _ := older.Encode(nil, unknown); string(again) != c.canonical {
			t.Errorf("%s: a build without these fields writes %q", name, again)
		}
	}
}

func TestPlainKeepsEmptyMessagesAndUnknownFields(t *testing.T) {
	values := protobuf.Plain[*Order]()
	for _, want := range []string{"", "\x10\x01\x78\x01"} {
		m, err := values.Decode([]byte(want))
		if got, _ := values.Encode(nil, m); err != nil || got == nil || string(got) != want {
			t.Errorf("%q comes back as %#v, %v", want, got, err)
		}
	}
	if got, err := values.Encode([]byte{}, nil); got != nil || err != nil {
		t.Errorf("nil becomes %#v, %v", got, err)
	}
}

func TestPlainRefusesOtherBytes(t *testing.T) {
	for src, want := range map[string]string{"\x00\x00\x00\x00\x01\x00": "protobuf.For", "\x0a\x05x": "read shop.Order"} {
		_, err := protobuf.Plain[*Order]().Decode([]byte(src))
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want %s", src, err, want)
		}
	}
}
