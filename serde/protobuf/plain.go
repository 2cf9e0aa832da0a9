package protobuf

import (
	"fmt"

	"google.golang.org/protobuf/proto"

	"github.com/kolkstreams/kolk/internal/codec/wire"
	"github.com/kolkstreams/kolk/serde"
)

// Plain returns the serde of a generated message without a schema registry: a record has only the
// bytes of the message. M is a pointer type, such as *shop.Order. For keys, use KeySerde.
//
// A nil message is Kafka's null. An empty message has zero bytes, and is not a tombstone. Unknown
// fields are kept. Nothing checks that producers write the same type of message.
//
// The web UI, the HTTP API and the commands show and take Protobuf's JSON mapping, which leaves out
// unknown fields; an export of rows keeps them. What JSON cannot hold, such as an Any of an unknown
// type, is shown as {"$base64": its bytes}.
func Plain[M proto.Message]() serde.Serde[M] { return plain[M]{} }

type plain[M proto.Message] struct{}

// String is part of the format of stores.
func (plain[M]) String() string { return "plain-protobuf" }

func (plain[M]) Encode(dst []byte, m M) ([]byte, error) {
	if serde.IsNil(m) {
		return nil, nil
	}
	return deterministic.MarshalAppend(notNull(dst), m)
}

func (plain[M]) Decode(src []byte) (M, error) { return unmarshal[M](src, proto.UnmarshalOptions{}) }

// notNull keeps an empty message from becoming null.
func notNull(dst []byte) []byte {
	if dst == nil {
		return []byte{}
	}
	return dst
}

func unmarshal[M proto.Message](src []byte, options proto.UnmarshalOptions) (null M, _ error) {
	descriptor, err := format[M]{}.message()
	if err != nil {
		return null, err
	}
	m := null.ProtoReflect().Type().New().Interface().(M)
	err = options.Unmarshal(src, m)
	switch {
	case err == nil:
		return m, nil
	case len(src) > 5 && src[0] == 0: // no field has the number 0
		return null, fmt.Errorf("protobuf: read %s: the bytes seem to begin with a schema id; "+
			"read values of a schema registry with protobuf.For", descriptor.FullName())
	}
	return null, fmt.Errorf("protobuf: read %s: %w", descriptor.FullName(), wire.OrGlue(src, err))
}
