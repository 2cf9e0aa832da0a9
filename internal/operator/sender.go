package operator

import (
	"encoding/json/v2"
	"errors"
	"fmt"
	"reflect"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/current"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/serde"
)

// Format is a serde without its type, for dead letters. The zero Format means that there is none.
type Format struct {
	name   string
	encode func(any) ([]byte, error)
}

// Format returns the Format of a serde, which may be nil.
func (t *Type) Format(s any) Format {
	if s == nil {
		return Format{}
	}
	return Format{serde.Name(s), func(x any) ([]byte, error) {
		p := reflect.New(t.Of)
		if x != nil && reflect.TypeOf(x).AssignableTo(t.Of) { // x is nil for the zero value of an interface
			p.Elem().Set(reflect.ValueOf(x))
		}
		return t.codec(s).Encode([]byte{}, p.Interface())
	}}
}

// FormatOf is Type.Format with types.
func FormatOf[T any](s serde.Serde[T]) Format { return TypeOf[T]().Format(s) }

var jsonFormat = Format{"json", func(v any) ([]byte, error) { return json.Marshal(v, json.Deterministic(true)) }}

// Sending makes n the current.Sender of the records that it passes to next, unless they are input
// records or have a sender. Nothing is encoded until a dead letter is needed.
func (p *Port) Sending(t *engine.Context, n *graph.Node, key, value Format, next any) any {
	if !t.Drops().SendsDeadLetters() {
		return next
	}
	send, nullKey := p.To(next), false
	s := &current.Sender{Node: n, Encode: func() current.Letter {
		return letter(t, key, value, pointee(p.Key).Interface(), pointee(p.Value).Interface(), nullKey)
	}}
	return p.Receive(func(r *engine.Rec) {
		if r.IsInput() || r.Sender != nil {
			send(r)
			return
		}
		outer := nullKey // see NewPort
		nullKey, r.Sender = r.NullKey, s
		s.Number++
		send(r)
		nullKey, r.Sender = outer, nil
	})
}

// Sending is Port.Sending with types.
func Sending[K comparable, V any](
	t *engine.Context, n *graph.Node, key, value Format, next engine.Receive[K, V],
) engine.Receive[K, V] {
	return NewPort[K, V]().Sending(t, n, key, value, next).(engine.Receive[K, V])
}

// letter encodes a record. An update of a table becomes the new row, or a tombstone.
func letter(t *engine.Context, key, value Format, k, v any, nullKey bool) (l current.Letter) {
	l.KeyFormat, l.ValueFormat = "null", "null"
	if !nullKey {
		l.Key, l.KeyFormat = encodeAnyhow(t, k, key) // JSON would leave out the window of a key
	}
	hasValue := true
	if c, ok := v.(interface{ row() (any, bool) }); ok {
		v, hasValue = c.row()
	}
	if hasValue {
		l.Value, l.ValueFormat = encodeAnyhow(t, v, value, jsonFormat)
	}
	return l
}

func (c Change[V]) row() (any, bool) { return c.New, c.HasNew }

// encodeAnyhow encodes v in the first format that can, or else as text. The record may have failed
// just because its serde cannot encode it.
func encodeAnyhow(t *engine.Context, v any, formats ...Format) (b []byte, format string) {
	for _, f := range formats {
		b, err := f.try(v)
		if err == nil {
			return b, f.name
		}
		if current.IsOutage(err) {
			current.Fatal(fmt.Errorf("encode a dead letter: %w", err))
		}
	}
	return fmt.Appendf([]byte{}, "%+v", v), "text"
}

func (f Format) try(v any) (b []byte, err error) {
	if f.encode == nil {
		return nil, errors.ErrUnsupported
	}
	err = recoverIf(true, func() (err error) { b, err = f.encode(v); return err })
	return b, err
}
