package topology

import (
	"context"
	"fmt"
	"reflect"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/operator"
	"github.com/kolkstreams/kolk/internal/state/span"
	"github.com/kolkstreams/kolk/serde"
)

func (t *topicSpec) reading() *graph.Reading {
	return &graph.Reading{Bind: t.bindDecoder, Partition: t.partitionOf(), CheckSerdes: t.checkSerdes,
		IsByValue: t.partition != nil && t.byKey == nil, Tail: span.TailOf(t.key.s)}
}

// bindDecoder implements graph.Reading.Bind.
func (t *topicSpec) bindDecoder(ctx context.Context, topic string, use serde.Use) (graph.Decoder, error) {
	keySerde, err := t.key.typ.Bind(ctx, t.key.s, serde.Target{Topic: topic, Key: true, Use: use})
	if err != nil {
		return nil, err
	}
	valueSerde, err := t.value.typ.Bind(ctx, t.value.s, serde.Target{Topic: topic, Use: use})
	if err != nil {
		return nil, err
	}
	keys, values := t.key.typ.Codec(keySerde), t.value.typ.Codec(valueSerde)
	return func(key, value []byte, header func(string) []byte) (k, v any, err error) {
		k, v = reflect.New(t.key.typ.Of).Interface(), reflect.New(t.value.typ.Of).Interface()
		err = decodeInto(k, keys, key, header)
		if err != nil {
			return nil, nil, fmt.Errorf("decode key: %w", err)
		}
		err = decodeInto(v, values, value, header)
		if err != nil {
			return nil, nil, fmt.Errorf("decode value: %w", err)
		}
		return k, v, nil
	}, nil
}

func decodeInto(p any, c operator.Codec, src []byte, header func(string) []byte) error {
	switch {
	case src == nil:
		if c.SetNull != nil {
			c.SetNull(p)
		}
		return nil
	case c.DecodeWith != nil && header != nil:
		return c.DecodeWith(src, header, p)
	}
	return c.Decode(src, p)
}
