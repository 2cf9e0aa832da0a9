// Package formats is the part of package everystate whose stores and repartition topics have the
// formats of a schema registry. It is also compiled against the latest release.
package formats

import (
	"context"

	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/serde/avro"
	"github.com/kolkstreams/kolk/serde/jsonschema"
	"github.com/kolkstreams/kolk/serde/protobuf"
	"github.com/kolkstreams/kolk/serde/registry"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
)

// The formats of Add and of AddOneOf. A result's key is "format", one of these, and an event's key.
var (
	Names      = []string{"plain", "avro-record", "json-schema", "avro-bytes", "protobuf"}
	OneOfNames = []string{"avro-one-of", "protobuf-one-of"}
)

type note struct {
	Text string `avro:"text" json:"text"`
}

// Add concatenates the events of each key once for each format. The keys and values of a
// repartition topic and of a store have this format.
func Add(b *topology.Builder, app string, reg *registry.Registry) {
	events := b.Stream(topology.NewTopic(app+".events", serde.String(), serde.String()))
	add := func(name string, s serde.Serde[string]) {
		events.WithKey(s).WithValue(s).GroupBy(func(k, _ string) string { return k }).
			Reduce("format-"+name, store.FiniteKeys(1000), func(a, b string) string { return a + b }).Stream().
			SelectKey(func(k, _ string) string { return "format " + name + " " + k }).
			To(topology.NewTopic(app+".out", serde.String(), serde.String()))
	}
	toNote, ofNote := func(s string) note { return note{s} }, func(n note) string { return n.Text }
	add("plain", serde.String())
	add("avro-record", &texts[note]{avro.For[note](reg), toNote, ofNote})
	add("json-schema", &texts[note]{jsonschema.For[note](reg), toNote, ofNote})
	add("avro-bytes", &texts[[]byte]{avro.For[[]byte](reg),
		func(s string) []byte { return []byte(s) }, func(b []byte) string { return string(b) }})
	add("protobuf", &texts[*line]{protobuf.For[*line](reg), newLine,
		func(l *line) string { return l.m.Get(lineType.Fields().Get(0)).String() }})
}

// texts encodes strings as values of T. Slices and messages cannot be keys by themselves.
type texts[T any] struct {
	inner serde.Serde[T]
	to    func(string) T
	of    func(T) string
}

func (s *texts[T]) String() string                              { return serde.Name(s.inner) }
func (s *texts[T]) Encode(dst []byte, v string) ([]byte, error) { return s.inner.Encode(dst, s.to(v)) }

func (s *texts[T]) Decode(src []byte) (string, error) {
	v, err := s.inner.Decode(src)
	if err != nil {
		return "", err
	}
	return s.of(v), nil
}

func (s *texts[T]) Bind(ctx context.Context, at serde.Target) (serde.Serde[string], error) {
	inner, err := serde.Bind(ctx, s.inner, at)
	return &texts[T]{inner, s.to, s.of}, err
}

// A text of odd length has one type, and a text of even length the other.
type (
	avroEvent struct {
		Odd  *note
		Even *remark
	}
	remark struct {
		Words string `avro:"words"`
	}
	protobufEvent struct {
		Odd  *wrapperspb.StringValue
		Even *wrapperspb.BytesValue
	}
)

// AddOneOf is Add for the values of OneOf. RepartitionAs places their keys, so a build that
// chooses other partitions loses the beginnings of the concatenations.
func AddOneOf(b *topology.Builder, app string, reg *registry.Registry) {
	events := b.Stream(topology.NewTopic(app+".events", serde.String(), serde.String()))
	add := func(name string, s serde.Serde[string], p topology.Partitioner) {
		events.WithValue(s).RepartitionAs("format-"+name, p).GroupByKey().
			Reduce("format-"+name, store.FiniteKeys(1000), func(a, b string) string { return a + b }).Stream().
			SelectKey(func(k, _ string) string { return "format " + name + " " + k }).
			To(topology.NewTopic(app+".out", serde.String(), serde.String()))
	}
	add("avro-one-of", &texts[avroEvent]{avro.OneOf[avroEvent](reg), newAvroEvent, avroEvent.text}, topology.Librdkafka)
	add("protobuf-one-of",
		&texts[protobufEvent]{protobuf.OneOf[protobufEvent](reg), newProtobufEvent, protobufEvent.text}, topology.Sarama)
}

func newAvroEvent(text string) avroEvent {
	if len(text)%2 == 1 {
		return avroEvent{Odd: &note{text}}
	}
	return avroEvent{Even: &remark{text}}
}

func (e avroEvent) text() string {
	if e.Odd != nil {
		return e.Odd.Text
	}
	return e.Even.Words
}

func newProtobufEvent(text string) protobufEvent {
	if len(text)%2 == 1 {
		return protobufEvent{Odd: wrapperspb.String(text)}
	}
	return protobufEvent{Even: wrapperspb.Bytes([]byte(text))}
}

func (e protobufEvent) text() string {
	if e.Odd != nil {
		return e.Odd.Value
	}
	return string(e.Even.Value)
}
