package text

import (
	"bytes"
	"encoding/json/jsontext"
	"encoding/json/v2"
	"errors"
	"io"
	"reflect"
	"slices"
	"strings"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protopath"
	"google.golang.org/protobuf/reflect/protorange"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/kolkstreams/kolk/internal/codec/oneof"
	"github.com/kolkstreams/kolk/internal/engine/current"
	"github.com/kolkstreams/kolk/internal/state/spelling"
)

func marshalMessage(enc *jsontext.Encoder, m proto.Message) error {
	out, err := protojson.MarshalOptions{UseProtoNames: true, EmitDefaultValues: true}.Marshal(m)
	if err != nil {
		return err
	}
	return enc.WriteValue(out)
}

func unmarshalMessage(dec *jsontext.Decoder, m proto.Message) error {
	src, err := dec.ReadValue()
	if err != nil {
		return err
	}
	return protojson.Unmarshal(src, m)
}

// marshalMessageOrRaw writes the bytes of a message that JSON cannot hold, such as an Any of an
// unknown type. An error would fail the query for all other rows too.
func marshalMessageOrRaw(enc *jsontext.Encoder, m proto.Message) error {
	if marshalMessage(enc, m) == nil {
		return nil
	}
	encoded, err := proto.MarshalOptions{Deterministic: true, AllowPartial: true}.Marshal(m)
	if err != nil {
		return err
	}
	return enc.WriteValue(spelling.Raw(encoded))
}

var (
	messageOptions = json.WithMarshalers(json.MarshalToFunc(marshalMessageOrRaw))
	structOptions  = json.WithMarshalers(json.JoinMarshalers(
		json.MarshalToFunc(spelling.MarshalNonFinite[float32]), json.MarshalToFunc(spelling.MarshalNonFinite[float64])))
)

// QueryOptions returns the options with which the HTTP API writes the values of a serde. Messages
// of a schema registry stay Go structs there, because clients rely on that.
func QueryOptions(serdeName string) json.Options {
	switch {
	case strings.Contains(serdeName, "plain-protobuf"):
		return messageOptions
	case strings.Contains(serdeName, "protobuf"):
		return structOptions
	}
	return json.JoinOptions()
}

// Loses reports whether Parse would not get the Protobuf messages in src back from shown, which is
// their JSON.
func (c *Codec) Loses(src []byte, shown jsontext.Value) bool {
	isProtobuf := strings.Contains(c.format, "protobuf") || c.goType.Implements(reflect.TypeFor[proto.Message]())
	if src == nil || !isProtobuf || bytes.Equal(shown, spelling.Raw(src)) {
		return false
	}
	// The JSON of a google.protobuf.Value can look like Raw, or like a delete.
	if _, looksRaw, _ := spelling.ParseRaw(shown); looksRaw || string(shown) == "null" {
		return true
	}
	v, err := c.Decode(src)
	return err == nil && hasUnknownFields(v)
}

// parseWith is Parse, except that it takes the value in whole if shown is still the JSON of whole.
// So an edit of shown wins, but not another order of members or spelling of numbers.
func (c *Codec) parseWith(shown jsontext.Value, whole []byte) ([]byte, error) {
	if whole == nil {
		return c.Parse(shown)
	}
	isShown, err := c.shows(shown, whole)
	if err != nil { // Parse may succeed, and would lose a part of the value
		return nil, err
	}
	if !isShown {
		return c.Parse(shown)
	}
	v, err := c.Decode(whole)
	if err != nil {
		return nil, err
	}
	return c.Encode(v) // whole may have the schema id of another topic
}

// shows reports whether shown is the JSON of whole. Its only error is an outage.
func (c *Codec) shows(shown jsontext.Value, whole []byte) (bool, error) {
	was, err := c.JSON(whole)
	if current.IsOutage(err) {
		return false, err
	}
	return err == nil && isSameJSON(was, shown), nil
}

// IgnoresBytes reports whether a row has Bytes that Record does not use.
func (s *Store) IgnoresBytes(r Row) (bool, error) {
	if r.Bytes == nil {
		return false, nil
	}
	isShown, err := s.Value.shows(r.Value, r.Bytes)
	return !isShown, err
}

func isSameJSON(a, b jsontext.Value) bool {
	a, b = a.Clone(), b.Clone()
	errA, errB := a.Canonicalize(), b.Canonicalize()
	return errA == nil && errB == nil && bytes.Equal(a, b)
}

var errUnknownFields = errors.New("the message has unknown fields")

// hasUnknownFields reports whether a message in v has fields that protojson silently leaves out.
// The JSON encoder only serves to find the messages behind pointers and in slices.
func hasUnknownFields(v any) bool {
	return errors.Is(json.MarshalWrite(io.Discard, v, findUnknownFields), errUnknownFields)
}

var findUnknownFields = json.WithMarshalers(json.MarshalToFunc(func(enc *jsontext.Encoder, m proto.Message) error {
	err := protorange.Range(m.ProtoReflect(), func(path protopath.Values) error { // also opens each Any
		if nested, ok := path.Index(-1).Value.Interface().(protoreflect.Message); ok && len(nested.GetUnknown()) > 0 {
			return errUnknownFields
		}
		return nil
	})
	if err != nil {
		return err
	}
	return enc.WriteToken(jsontext.Null)
}))

// Equal is reflect.DeepEqual, except that it compares Protobuf messages, also in a slice or in the
// struct of protobuf.OneOf, by their content. Their hidden fields change when they are encoded or
// decoded.
func Equal(a, b any) bool {
	if reflect.DeepEqual(a, b) {
		return true
	}
	if reflect.TypeOf(a) != reflect.TypeOf(b) {
		return false
	}
	if m, ok := a.(proto.Message); ok {
		// A struct that embeds a message has other fields too.
		isGenerated := reflect.TypeOf(m.ProtoReflect().Interface()) == reflect.TypeOf(a)
		return isGenerated && proto.Equal(m, b.(proto.Message))
	}
	x, y := reflect.ValueOf(a), reflect.ValueOf(b)
	if isOneOf(x.Type()) {
		return equalFields(reflect.Indirect(x), reflect.Indirect(y))
	}
	if x.Kind() != reflect.Slice || x.Len() != y.Len() || x.IsNil() != y.IsNil() {
		return false
	}
	for i := range x.Len() {
		if !Equal(x.Index(i).Interface(), y.Index(i).Interface()) {
			return false
		}
	}
	return true
}

// isOneOf reports whether a type fits protobuf.OneOf.
func isOneOf(t reflect.Type) bool {
	fields, err := oneof.FieldsOf(t)
	return err == nil && !slices.ContainsFunc(fields, func(f reflect.StructField) bool {
		return !f.Type.Implements(reflect.TypeFor[proto.Message]())
	})
}

func equalFields(x, y reflect.Value) bool {
	if !x.IsValid() || !y.IsValid() { // one is a nil pointer
		return false
	}
	for i := range x.NumField() {
		a, b := x.Field(i), y.Field(i)
		if a.IsNil() != b.IsNil() || !Equal(a.Interface(), b.Interface()) {
			return false
		}
	}
	return true
}
