package main

// Builds against earlier releases leave this file out.

import (
	"flag"
	"log"

	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/serde/avro"
	"github.com/kolkstreams/kolk/serde/protobuf"
	"github.com/kolkstreams/kolk/serde/registry"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
)

var withOneOf = flag.Bool("one-of", false, "with -registry, also add state whose values have several types")

func init() { additions = append(additions, addOneOf) }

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

// addOneOf is addFormats for the values of OneOf. RepartitionAs places their keys, so a build that
// chooses other partitions loses the beginnings of the concatenations.
func addOneOf(b *topology.Builder, app string) {
	if !*withOneOf {
		return
	}
	reg, err := registry.New(*registryURL)
	if err != nil {
		log.Fatal(err)
	}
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
