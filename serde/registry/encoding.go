package registry

import (
	"cmp"
	"context"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/kolkstreams/kolk/internal/codec/usertopic"
	"github.com/kolkstreams/kolk/serde"
)

// ConfluentEncoding says that a topic has the encoding of Confluent's Java serdes. That is the
// default, so you need it only if an error asks for it: see LegacyEncoding.
func ConfluentEncoding() Option { return func(s *settings) { s.encoding = usertopic.Confluent } }

// LegacyEncoding reads and writes a topic as kolk 0.2.0 did, and as kolk did with keys up to 0.7.0.
// It differs from Confluent's Java serdes in a few cases:
//
//   - The Avro schema "bytes" has the length before the bytes.
//   - The indexes of a Protobuf message that is nested after a map also count an entry for each
//     map, as those of Confluent's Python client do.
//   - An Avro key with a time in another unit than its tag, a decimal as text, or an optional field
//     in another letter case is misread.
//   - An Avro key with a union of similar records is written as the first type that fits, whatever
//     its name.
//
// The encoding decides the values and partitions of keys, so do not change it once they are stored.
// An application that has stored such keys with 0.7.0 or earlier does not start without a choice.
// Internal topics always have the legacy encoding, except for keys that are repartitioned for a
// join.
func LegacyEncoding() Option { return func(s *settings) { s.encoding = usertopic.Legacy } }

// adaptingFormat is a Format that accepts more schemas than it did in 96d1b14.
type adaptingFormat[T any] interface {
	BoundTo(usertopic.Binding) Format[T]
	// Adapts reports whether 96d1b14 could not write with a schema that Encoder accepts.
	Adapts(own, with Schema) bool
}

// boundTo returns the serde with a format that knows its topic.
func (u unbound[T]) boundTo(at serde.Target, topic *usertopic.Topic, changes *usertopic.KeyChanges) unbound[T] {
	f, ok := u.format.(adaptingFormat[T])
	if !ok {
		return u
	}
	b := usertopic.Binding{Topic: topic, Key: at.Key, Encoding: u.set.encoding}
	if at.Use == serde.Owns {
		b.Topic, b.State, b.Owned = nil, topic, true
		if at.JoinedWith == "" { // joined keys must have equal bytes
			b.Encoding = usertopic.Legacy
		}
	}
	if at.Key && b.Encoding == usertopic.Unchosen {
		b.Changes, b.KeysOf = changes, cmp.Or(at.JoinedWith, at.Topic)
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
