package main

// Builds against earlier releases leave this file out: they have no serdes of a schema registry.

import (
	"context"
	"flag"
	"log"

	"google.golang.org/protobuf/encoding/prototext"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/runtime/protoiface"
	"google.golang.org/protobuf/types/descriptorpb"
	"google.golang.org/protobuf/types/dynamicpb"

	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/serde/avro"
	"github.com/kolkstreams/kolk/serde/jsonschema"
	"github.com/kolkstreams/kolk/serde/protobuf"
	"github.com/kolkstreams/kolk/serde/registry"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
)

var registryURL = flag.String("registry", "", "add state in the formats of the schema registry at this URL")

func init() { additions = append(additions, addFormats) }

type note struct {
	Text string `avro:"text" json:"text"`
}

// addFormats concatenates the events of each key once for each format. The keys and values of a
// repartition topic and of a store have this format.
func addFormats(b *topology.Builder, app string) {
	if *registryURL == "" {
		return
	}
	reg, err := registry.New(*registryURL)
	if err != nil {
		log.Fatal(err)
	}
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

// lineType is a nested message after a map. Its index depends on whether the map's entry counts.
var lineType = func() protoreflect.MessageDescriptor {
	var p descriptorpb.FileDescriptorProto
	const text = "label: LABEL_OPTIONAL type: TYPE_STRING"
	if err := prototext.Unmarshal([]byte(`name: "order.proto" package: "shop" syntax: "proto3" message_type {
		name: "Order"
		field { name: "tags" number: 1 label: LABEL_REPEATED type: TYPE_MESSAGE type_name: ".shop.Order.TagsEntry" }
		nested_type { name: "TagsEntry" options { map_entry: true }
			field { name: "key" number: 1 `+text+` } field { name: "value" number: 2 `+text+` } }
		nested_type { name: "Line" field { name: "sku" number: 1 `+text+` } }
		nested_type { name: "Note" field { name: "text" number: 1 `+text+` } }
	}`), &p); err != nil {
		log.Fatal(err)
	}
	file, err := protodesc.NewFile(&p, nil)
	if err != nil {
		log.Fatal(err)
	}
	return file.Messages().Get(0).Messages().ByName("Line")
}()

// line stands in for a generated message.
type line struct{ m *dynamicpb.Message }

func newLine(sku string) *line {
	l := &line{dynamicpb.NewMessage(lineType)}
	l.m.Set(lineType.Fields().Get(0), protoreflect.ValueOfString(sku))
	return l
}

func (l *line) ProtoReflect() protoreflect.Message {
	if l == nil {
		l = newLine("")
	}
	return reflected{l.m, l}
}

type reflected struct {
	protoreflect.Message
	of *line
}

func (r reflected) Interface() protoreflect.ProtoMessage { return r.of }
func (r reflected) Type() protoreflect.MessageType       { return reflectedType{r.Message.Type()} }
func (r reflected) ProtoMethods() *protoiface.Methods    { return nil }

type reflectedType struct{ protoreflect.MessageType }

func (reflectedType) New() protoreflect.Message { return newLine("").ProtoReflect() }
