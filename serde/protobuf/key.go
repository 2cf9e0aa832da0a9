package protobuf

import (
	"encoding/json/jsontext"
	"encoding/json/v2"
	"fmt"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	"github.com/kolkstreams/kolk/serde"
)

// Key is a message as the key of a record. Unlike a message, it is immutable and comparable: two
// keys are == if their messages have the same fields, however a producer has encoded them. Unknown
// fields count too, and floats are compared by their bits. The zero Key is the empty message, which
// is not a null key.
//
// A stream uses KeySerde for a Key unless you give it another serde.
//
// The content of an Any or of an unknown field is compared as bytes. A Key inside JSON, as with
// window.JSONKeySerde, also depends on the names of its fields.
type Key[M proto.Message] struct {
	_     keys[M] `kolk:"serde"` // for serde.Builtin
	bytes string  // canonical
}

// KeyOf returns the key with the current content of m. A nil message counts as empty. KeyOf panics
// if a string field has invalid UTF-8. In a function of a topology, that fails the record.
func KeyOf[M proto.Message](m M) Key[M] {
	k, err := keyOf(m)
	if err != nil {
		panic(err)
	}
	return k
}

func keyOf[M proto.Message](m M) (Key[M], error) {
	b, err := canonical(m)
	if err != nil {
		return Key[M]{}, fmt.Errorf("protobuf: make a key of %T: %w", m, err)
	}
	return Key[M]{bytes: string(b)}, nil
}

// Message returns a new message with the content of the key.
func (k Key[M]) Message() M {
	m, err := unmarshal[M]([]byte(k.bytes), proto.UnmarshalOptions{AllowPartial: true})
	if err != nil { // M is not a generated type
		panic(err)
	}
	return m
}

// String returns the key as JSON.
func (k Key[M]) String() string {
	text, _ := k.MarshalJSON()
	return string(text)
}

// rawKey is the JSON with which the commands show bytes.
type rawKey struct {
	Bytes []byte `json:"$base64"`
}

// MarshalJSON returns Protobuf's JSON mapping, with the field names of the .proto file. A key that
// this cannot hold, such as one with unknown fields, is written as {"$base64": its bytes}.
func (k Key[M]) MarshalJSON() ([]byte, error) {
	text, err := protojson.MarshalOptions{UseProtoNames: true, AllowPartial: true}.Marshal(k.Message())
	var back Key[M]
	if err == nil {
		err = back.UnmarshalJSON(text)
	}
	if err != nil || back != k || string(text) == "null" {
		return json.Marshal(rawKey{[]byte(k.bytes)})
	}
	return json.Marshal(jsontext.Value(text)) // protojson varies its spaces from build to build
}

// UnmarshalJSON reads what MarshalJSON writes, and field names in camel case.
func (k *Key[M]) UnmarshalJSON(text []byte) error {
	var raw rawKey
	err := json.Unmarshal(text, &raw, json.RejectUnknownMembers(true))
	if err == nil && raw.Bytes != nil {
		*k, err = keys[M]{}.Decode(raw.Bytes)
		return err
	}
	m := Key[M]{}.Message()
	err = protojson.UnmarshalOptions{AllowPartial: true}.Unmarshal(text, m)
	if err != nil {
		return err
	}
	*k, err = keyOf(m)
	return err
}

// KeySerde returns the serde of keys that are messages, without a schema registry. It reads any
// valid encoding. It writes fields in the order of their numbers, and maps in that of their keys.
// If producers write other bytes, equal keys may be in different partitions: read the topic with
// Topic.Repartitioned. That can happen if the key has a map or a oneof.
func KeySerde[M proto.Message]() serde.Serde[Key[M]] { return keys[M]{} }

type keys[M proto.Message] struct{}

// String is part of the format of stores.
func (keys[M]) String() string { return "protobuf-key" }

// NormalizesBytes marks the serde for shape.Normalizes.
func (keys[M]) NormalizesBytes() {}

func (keys[M]) Encode(dst []byte, k Key[M]) ([]byte, error) {
	return append(notNull(dst), k.bytes...), nil
}

func (keys[M]) Decode(src []byte) (Key[M], error) {
	// Required fields may be missing, or a store could not read the zero Key back.
	m, err := unmarshal[M](src, proto.UnmarshalOptions{AllowPartial: true})
	if err != nil {
		return Key[M]{}, err
	}
	return keyOf(m)
}
