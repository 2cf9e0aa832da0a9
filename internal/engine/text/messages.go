package text

import (
	"encoding/json/jsontext"
	"encoding/json/v2"
	"reflect"
	"strings"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
)

func marshalMessage(enc *jsontext.Encoder, m proto.Message) error {
	out, err := protojson.MarshalOptions{UseProtoNames: true, EmitDefaultValues: true}.Marshal(m)
	if err != nil {
		return err
	}
	return enc.WriteValue(out)
}

var messageOptions = json.WithMarshalers(json.MarshalToFunc(marshalMessage))

// QueryOptions returns the options with which the HTTP API writes the values of a serde. Messages
// of a schema registry stay Go structs there, because clients rely on that.
func QueryOptions(serdeName string) json.Options {
	if strings.Contains(serdeName, "plain-protobuf") {
		return messageOptions
	}
	return json.JoinOptions()
}

// Equal is reflect.DeepEqual, except that it compares Protobuf messages, also in a slice, by their
// content. Their hidden fields change when they are encoded or decoded.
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
