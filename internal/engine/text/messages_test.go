//go:build scenarios

package text

import (
	"bytes"
	"encoding/json/v2"
	"math"
	"testing"

	"google.golang.org/protobuf/types/known/anypb"
	"google.golang.org/protobuf/types/known/structpb"
	"google.golang.org/protobuf/types/known/typepb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/serde/protobuf"
)

func TestBytesAreOnlyNeededIfJSONWouldChangeTheMessage(t *testing.T) {
	const anyOfField = "\x0a\x17x/google.protobuf.Field"
	enums, values, anys := protobuf.Plain[*typepb.EnumValue](), protobuf.Plain[*structpb.Value](), protobuf.Plain[*anypb.Any]()
	for name, c := range map[string]struct {
		serde any
		src   string
		loses bool
	}{
		"known fields":            {enums, "\x0a\x01x", false},
		"fields in another order": {enums, "\x10\x03\x0a\x01x", false},
		"Any that is shown raw":   {anys, "\x0a\x06x/Paid", false},
		"null of another serde":   {serde.JSON[any](), "null", false},
		"unknown field":           {enums, "\x0a\x01x\x78\x07", true},
		"unknown field in a list": {enums, "\x1a\x02\x78\x07", true},
		"behind a pointer":        {serde.Optional(enums), "\x78\x07", true},
		"unknown field in an Any": {anys, anyOfField + "\x12\x02\x78\x07", true},
		"Value that is null":      {values, "\x08\x00", true},
		"Value that looks raw":    {values, "\x2a\x0f\x0a\x0d\x0a\x07$base64\x12\x02\x1a\x00", true},
	} {
		codec, src := NewCodec(t.Context(), c.serde, serde.Target{}), []byte(c.src)
		shown, err := codec.JSON(src)
		if err != nil || codec.Loses(src, shown) != c.loses {
			t.Errorf("%s: JSON returns %s, %v, and Loses %t", name, shown, err, !c.loses)
		}
		if got, err := codec.parseWith(shown, src); c.loses && !bytes.Equal(got, src) {
			t.Errorf("%s: got %q, %v; want %q", name, got, err, src)
		}
	}
}

func TestEditOfAValueWinsOverItsBytes(t *testing.T) {
	const whole = "\x0a\x01x\x10\x03\x78\x07"
	codec := NewCodec(t.Context(), protobuf.Plain[*typepb.EnumValue](), serde.Target{})
	for _, c := range []struct{ shown, whole, want string }{
		{`{ "options": [], "number": 3.0, "name": "\u0078" }`, whole, whole},
		{`{"name":"y","number":3,"options":[]}`, whole, "\x0a\x01y\x10\x03"},
		{`null`, whole, ""},
		{`{"name":"y"}`, "\xff", "\x0a\x01y"}, // the bytes of another serde
	} {
		if got, err := codec.parseWith([]byte(c.shown), []byte(c.whole)); err != nil || string(got) != c.want {
			t.Errorf("%s: got %q, %v; want %q", c.shown, got, err, c.want)
		}
	}
}

func TestQueriesShowEveryNumberOfARegistrysMessage(t *testing.T) {
	messages := []any{wrapperspb.Double(1.5), wrapperspb.Double(math.NaN()), wrapperspb.Float(float32(math.Inf(-1)))}
	got, err := json.Marshal(messages, QueryOptions("protobuf"))
	if want := `[{"value":1.5},{"value":"NaN"},{"value":"-Infinity"}]`; string(got) != want {
		t.Errorf("got %s, %v; want %s", got, err, want)
	}
}
