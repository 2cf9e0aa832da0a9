package registry

import (
	"context"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/kolkstreams/kolk/internal/codec/usertopic"
	"github.com/kolkstreams/kolk/serde"
)

// ConfluentEncoding reads and writes a topic only as Confluent's Java serdes do. It matters in the
// few cases in which kolk 0.2.0 differs from them:
//
//   - The Avro schema "bytes" has the bare bytes. 0.2.0 writes their length first.
//   - The indexes of a Protobuf message that is nested after a map count only the messages in the
//     text. 0.2.0 also counts an entry for each map, and so does Confluent's Python client.
//   - An Avro key with a time in another unit than its tag, a decimal as text, or an optional field
//     in another letter case is read correctly, or refused at the start. 0.2.0 misreads it.
//   - An Avro key with a union of similar records is written as the type with its name. 0.2.0
//     writes the first type that fits.
//
// Without this option or LegacyEncoding, both encodings are read, and ambiguous records cause a
// notice or an error. Values are then written as Confluent writes them, but keys keep the legacy
// encoding, and so do values whose bytes are valid in both.
//
// The option can change the bytes of keys, and so their partitions: set it before they are stored.
// Internal topics keep the legacy encoding, except for keys that are repartitioned for a join.
func ConfluentEncoding() Option { return func(s *settings) { s.encoding = usertopic.Confluent } }

// LegacyEncoding reads and writes the cases of ConfluentEncoding only as kolk 0.2.0 does.
func LegacyEncoding() Option { return func(s *settings) { s.encoding = usertopic.Legacy } }

// adaptingFormat is a Format that accepts more schemas than it did in 96d1b14.
type adaptingFormat[T any] interface {
	BoundTo(usertopic.Binding) Format[T]
	// Adapts reports whether 96d1b14 could not write with a schema that Encoder accepts.
	Adapts(own, with Schema) bool
}

// boundTo returns the serde with a format that knows its topic.
func (u unbound[T]) boundTo(at serde.Target, topic *usertopic.Topic) unbound[T] {
	f, ok := u.format.(adaptingFormat[T])
	if !ok {
		return u
	}
	b := usertopic.Binding{Topic: topic, Key: at.Key, Encoding: u.set.encoding}
	if at.Use == serde.Owns {
		b.Topic, b.State, b.Owned = nil, topic, true
		if at.JoinedWith == "" || b.Encoding == usertopic.Either { // joined keys must have equal bytes
			b.Encoding = usertopic.Legacy
		}
	}
	u.format = f.BoundTo(b)
	return u
}

// adapts reports whether a version only counts if no other one fits. So the application goes on
// with the schema id that 96d1b14 chose.
func (b *binder[T]) adapts(ctx context.Context, version sr.SubjectSchema) bool {
	f, ok := b.format.(adaptingFormat[T])
	with, err := b.client.resolve(ctx, version.Schema, 0) // from the cache
	return ok && err == nil && f.Adapts(b.own, with)
}
