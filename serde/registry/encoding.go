package registry

import (
	"context"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/kolkstreams/kolk/internal/codec/usertopic"
	"github.com/kolkstreams/kolk/serde"
)

// ConfluentEncoding reads and writes a topic only as Confluent's Java serdes do. It matters where
// kolk 0.2.0 differs from them: for the Avro schema "bytes", for a Protobuf message that is
// nested after a map, and for Avro keys that 0.2.0 misread. It can change the bytes of such keys,
// and so their partitions. Without this option or LegacyEncoding, both encodings are read, and
// ambiguous records cause a notice or an error. See docs/formats.md.
//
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
