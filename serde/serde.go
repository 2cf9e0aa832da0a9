// Package serde encodes Go values as the keys and values of Kafka records, and decodes them.
//
// A source decodes each record once. A sink, a repartition topic and a changelog encode each record
// once. Between them, an application works with Go values.
//
// The serdes in this package write the same bytes as those of Kafka Streams, with integers in
// big-endian order. So Java applications can use the same topics.
//
//	orders := topology.NewTopic("orders", serde.String(), serde.JSON[Order]())
//
// For a type with an encoding of its own, two functions are enough:
//
//	serde.Func(
//		func(dst []byte, p Point) ([]byte, error) {
//			return binary.BigEndian.AppendUint32(dst, p.Packed()), nil
//		},
//		func(src []byte) (Point, error) { return Unpack(src) },
//	)
//
// # Other formats
//
// The packages below this one have serdes for a schema registry:
//
//   - serde/avro for Avro records, also without a registry
//   - serde/protobuf for Protobuf messages, also without a registry
//   - serde/jsonschema for JSON values with a JSON Schema
//   - serde/registry for the registry itself, and for formats of your own
//
// # Equality
//
// Two serdes are equal if the same constructor returned them for equal arguments. Func, JSONWith,
// Removed and Converted are exceptions: each call returns a different serde, so keep the result in
// a variable. Topologies compare serdes where two streams are merged, and where a topic is used
// twice.
package serde

import (
	"context"
	"fmt"
	"reflect"
)

// Serde encodes and decodes values of one type. It must be safe for use by many goroutines. For
// keys it must be deterministic, so equal keys must have equal bytes: the bytes decide the
// partition, and rows are found by them.
type Serde[T any] interface {
	// Encode appends the bytes of v to dst and returns the extended slice, like append. A nil slice
	// without an error stands for Kafka's null. If T is a pointer type, Encode must return null for
	// the nil pointer (see IsNil), because storing a nil pointer deletes the entry of a store.
	Encode(dst []byte, v T) ([]byte, error)
	// Decode returns the value in src. It must not change or keep src, which is reused after the
	// call. It is never called for null, but it is called for a value of zero bytes.
	Decode(src []byte) (T, error)
}

// Binder is implemented by serdes that must know their topic before the first record, such as those
// of a schema registry. An application calls Bind for each topic when a task opens. Bind may use
// the network until ctx ends. If Bind returns an Outage, the application tries again. Any other
// error ends the application.
type Binder[T any] interface {
	Serde[T]
	Bind(ctx context.Context, at Target) (Serde[T], error)
}

// Outage is the error of a serde that cannot work at the moment, because a server does not answer.
// Bind, Encode and Decode may return it. The application then tries again until the server answers,
// and reports the error in Health. A record is never skipped or sent to a dead letter topic because
// of an Outage.
//
// A function such as that of TryMapValues may return an Outage too, to wait for its service. The
// worker then aborts its transaction, and the task retries with a backoff of up to 10 seconds.
// Other tasks and queries continue.
type Outage struct{ Err error }

// Error returns the text of the cause.
func (o *Outage) Error() string { return o.Err.Error() }

// Unwrap returns the cause.
func (o *Outage) Unwrap() error { return o.Err }

// Bind returns the serde bound to its topic if s is a Binder or from JSON, and s itself if not.
func Bind[T any](ctx context.Context, s Serde[T], at Target) (Serde[T], error) {
	// Neither jsons nor Binder is named here: their methods would be compiled for every T.
	switch s := s.(type) {
	case interface {
		bindTo(context.Context, Target) any
	}:
		return s.bindTo(ctx, at).(Serde[T]), nil
	case interface {
		Bind(context.Context, Target) (Serde[T], error)
	}:
		return s.Bind(ctx, at)
	}
	return s, nil
}

// Target is the topic that a Binder is bound to.
type Target struct {
	// Topic is the full name of the topic. For state it is the changelog that belongs to the
	// store's name. This is so even if the store restores from its source topic and has no
	// changelog.
	Topic string
	Key   bool // for record keys
	Use   Use
	// JoinedWith is set for the keys of a repartition topic that is joined with a topic of other
	// applications. It is the name of that topic. Equal keys must have equal bytes in both topics,
	// because the bytes decide the partition.
	JoinedWith string
}

// Use says what an application does with a topic.
type Use uint8

// The uses of a topic.
const (
	Unsaid Use = iota // not known: a program without a topology reads or writes the topic
	Reads             // a source
	Writes            // a sink
	Copies            // a global table, which keeps the bytes of the topic's records in its rows
	Owns              // the changelog of a store, or a repartition topic: no other application uses it
)

// Nullable is implemented by serdes that have a Go value for Kafka's null. Optional makes any serde
// Nullable. If the value serde of a source is not Nullable, no function of a stream sees the
// records with a null value: see topology.Builder.Stream.
type Nullable[T any] interface {
	Serde[T]
	// Null returns the Go value for null.
	Null() T
	// IsNull reports whether v stands for null.
	IsNull(v T) bool
}

// IsNil reports whether v is a nil pointer. It returns false for nil slices, maps and functions.
func IsNil[T any](v T) bool {
	var null T
	return reflect.TypeFor[T]().Kind() == reflect.Pointer && any(v) == any(null)
}

// Same reports whether two serdes are equal, as the package documentation defines it. It never
// panics: serdes that Go cannot compare are different.
func Same(a, b any) (same bool) {
	defer func() {
		if recover() != nil {
			same = false // a type that holds functions or slices is not comparable
		}
	}()
	return a == b
}

// Name returns a short description of a serde, such as "string" or "list(int64)". It is used in
// fingerprints and error messages. The description is the String method's result if the serde has
// one, and the name of its Go type if not.
func Name(s any) string {
	if n, ok := s.(fmt.Stringer); ok {
		return n.String()
	}
	return fmt.Sprintf("%T", s)
}

// Headed is implemented by serdes that also read record headers, because some producers name the
// schema there. For records with headers, sources and Topic.Decode call DecodeWith instead of
// Decode.
type Headed[T any] interface {
	Serde[T]
	// DecodeWith is like Decode. The function header returns the last header with a name, or nil.
	DecodeWith(src []byte, header func(name string) []byte) (T, error)
}

// DecodeWith decodes a value of a record with headers. If s is not Headed, it ignores the headers.
func DecodeWith[T any](s Serde[T], src []byte, header func(name string) []byte) (T, error) {
	if h, ok := s.(Headed[T]); ok {
		return h.DecodeWith(src, header)
	}
	return s.Decode(src)
}
