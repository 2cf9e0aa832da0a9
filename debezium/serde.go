package debezium

import (
	"bytes"
	"context"
	"encoding/json/jsontext"
	"errors"
	"fmt"
	"reflect"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/kolkstreams/kolk/internal/codec/cdc"
	"github.com/kolkstreams/kolk/internal/codec/usertopic"
	"github.com/kolkstreams/kolk/internal/codec/wire"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/serde/registry"
)

// events is the serde of the keys or the values of a Debezium topic.
type events[T any] struct {
	isAvro bool
	reg    *registry.Registry

	reader *cdc.Reader // set by Bind, like the rest
	avro   serde.Serde[T]
	isKey  bool
}

// fromTest begins what Encode writes. Neither JSON nor a schema id begins so.
const fromTest = "kolk:"

func (events[T]) String() string { return "debezium" }

func (events[T]) Encode(dst []byte, v T) ([]byte, error) {
	return serde.JSON[T]().Encode(append(dst, fromTest...), v)
}

func (e events[T]) Decode(src []byte) (T, error) {
	return e.DecodeWith(src, func(string) []byte { return nil })
}

// DecodeWith implements serde.Headed.
func (e events[T]) DecodeWith(src []byte, header func(string) []byte) (v T, err error) {
	if text, ok := bytes.CutPrefix(src, []byte(fromTest)); ok {
		if v, err := serde.JSON[T]().Decode(text); err == nil || !e.isKey { // a key of text may begin so too
			return v, err
		}
	}
	// Keys and values each have their own converter. Neither JSON nor text begins with a zero.
	switch {
	case e.isAvro && (len(src) > 0 && src[0] == 0 || e.hasSchemaHeader(header)):
		if v, err = serde.DecodeWith(e.avro, src, header); errors.Is(err, registry.ErrNotFramed) {
			err = fmt.Errorf("%w: only Avro, JSON and keys of text are read; for Apicurio's converter, set "+
				"as-confluent=true, use-id=contentId and headers.enabled=false", err)
		}
	case e.isKey && e.hasSchemaHeader(header) && !jsontext.Value(src).IsValid():
		err = errors.New("the key is no JSON, and a header names its schema: read Avro with debezium.Avro")
	default:
		err = wire.OrGlue(src, e.reader.JSON(src, &v))
	}
	return v, err
}

// hasSchemaHeader reports whether the bytes may be bare Avro, which can look like JSON or text.
func (e events[T]) hasSchemaHeader(header func(string) []byte) bool {
	if e.isKey {
		return header(serde.KeySchemaHeader) != nil ||
			header("apicurio.key.globalId") != nil || header("apicurio.key.contentId") != nil
	}
	return header(serde.ValueSchemaHeader) != nil ||
		header("apicurio.value.globalId") != nil || header("apicurio.value.contentId") != nil
}

// Bind implements serde.Binder.
func (e events[T]) Bind(ctx context.Context, at serde.Target) (_ serde.Serde[T], err error) {
	if at.Use != serde.Reads && at.Use != serde.Unsaid {
		return nil, fmt.Errorf("topic %s: Debezium's events cannot be written or stored as they are: "+
			"read them with debezium.Rows or debezium.Changes, and without Repartitioned", at.Topic)
	}
	if e.isAvro && e.reg == nil {
		return nil, fmt.Errorf("topic %s: the registry is nil: give debezium.Avro one from registry.New", at.Topic)
	}
	e.reader, err = cdc.NewReader(reflect.TypeFor[T](), at.Key, usertopic.New(ctx, at.Topic, at.Key).Notice)
	if err != nil {
		return nil, fmt.Errorf("topic %s: %w", at.Topic, err)
	}
	if e.isKey = at.Key; e.isAvro {
		at.Use = serde.Reads
		e.avro, err = serde.Bind(ctx, registry.Serde[T](e.reg, avroFormat[T]{}), at)
	}
	return e, err
}

// values is Nullable, so that the source passes tombstones on.
type values[Row any] struct{ events[Change[Row]] }

func (values[Row]) Null() Change[Row]         { return Change[Row]{} }
func (values[Row]) IsNull(c Change[Row]) bool { return c.Op == "" }

// CapturesRows makes a stream that is joined with the rows wait until they are repartitioned.
func (values[Row]) CapturesRows() {}

// IsSnapshot takes a *Change. An ordered topology loads such rows first.
func (values[Row]) IsSnapshot(change any) bool { return change.(*Change[Row]).Op == Snapshot }

// Bind implements serde.Binder.
func (v values[Row]) Bind(ctx context.Context, at serde.Target) (serde.Serde[Change[Row]], error) {
	bound, err := v.events.Bind(ctx, at)
	if err != nil {
		return nil, err
	}
	return values[Row]{bound.(events[Change[Row]])}, nil
}

// avroFormat is a registry.Format that only decodes.
type avroFormat[T any] struct{ topic *usertopic.Topic }

func (avroFormat[T]) String() string                      { return "debezium" }
func (avroFormat[T]) SameBytes(_, _ registry.Schema) bool { return false }

func (avroFormat[T]) ForUserTopic(t *usertopic.Topic) registry.Format[T] { return avroFormat[T]{t} }

func (avroFormat[T]) Own(registry.Schema) (registry.Schema, string, error) {
	return registry.Schema{Type: sr.TypeAvro, Text: "none"}, "", nil
}

func (avroFormat[T]) Encoder(_, _ registry.Schema) (func([]byte, T) ([]byte, error), error) {
	return nil, errors.ErrUnsupported
}

func (f avroFormat[T]) Decoder(_, writer registry.Schema) (func([]byte) (T, error), error) {
	reader, err := cdc.NewReader(reflect.TypeFor[T](), f.topic.Key, f.topic.Notice)
	if err != nil {
		return nil, err
	}
	read, err := reader.Avro(appendTexts(nil, writer)...)
	return func(src []byte) (v T, err error) {
		err = read(src, &v)
		return v, err
	}, err
}

// appendTexts appends a schema after those that it refers to.
func appendTexts(texts []string, s registry.Schema) []string {
	for _, r := range s.References {
		texts = appendTexts(texts, r.Schema)
	}
	return append(texts, s.Text)
}
