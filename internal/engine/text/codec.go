package text

import (
	"bytes"
	"context"
	"encoding/json/jsontext"
	"encoding/json/v2"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/kolkstreams/kolk/internal/codec/lenient"
	"github.com/kolkstreams/kolk/internal/codec/shape"
	"github.com/kolkstreams/kolk/internal/codec/usertopic"
	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/current"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/state/spelling"
	"github.com/kolkstreams/kolk/serde"
)

// Codec converts the keys or the values of one topic or store. A nil slice is Kafka's null.
type Codec struct {
	ctx       context.Context
	serde     any
	at        serde.Target
	goType    reflect.Type
	format    string // the serde's name, without "optional"
	opts      json.Options
	lenient   *lenient.Reader // replaces serde.JSON, which only generic code can bind
	isUntyped bool            // see encodeUntyped

	reader, writer atomic.Pointer[binding]
}

// binding has the methods of a bound serde, or the error of Bind.
type binding struct {
	decode, decodeWith, encode reflect.Value
	err                        error
	at                         time.Time
}

const (
	bindWithin = 30 * time.Second
	bindAgain  = 5 * time.Second // so that a scan does not ask a broken registry for each row
	// decodeTries lets a slow registry answer: a serde waits a second for a new schema.
	decodeTries = 10
)

// NewCodec returns the Codec of a serde.Serde of any type. A nil serde stands for raw bytes.
func NewCodec(ctx context.Context, s any, at serde.Target) *Codec {
	if s == nil {
		s = serde.Bytes()
	}
	c := &Codec{ctx: ctx, serde: s, at: at, format: serde.Name(s)}
	c.goType = reflect.ValueOf(s).MethodByName("Decode").Type().Out(0)
	if inner, ok := strings.CutPrefix(c.format, "optional("); ok {
		c.format = strings.TrimSuffix(inner, ")")
	}
	c.isUntyped = spelling.IsAvro(c.format) && slices.ContainsFunc(shape.Of(c.goType).Nodes, func(n shape.Node) bool {
		return n.Go != nil && n.Go.Kind() == reflect.Interface
	})
	if c.opts = optionsFor(c.format); at.Use != serde.Owns {
		c.readLeniently()
	}
	return c
}

func (c *Codec) readLeniently() {
	_, isOurs := c.serde.(shape.Serde)
	if isOurs && c.format == "json" && !reflect.ValueOf(c.serde).MethodByName("Bind").IsValid() {
		c.lenient = lenient.NewReader(c.goType, usertopic.New(c.ctx, c.at.Topic, c.at.Key), nil, nil)
	}
}

// Name returns the name of the serde.
func (c *Codec) Name() string { return serde.Name(c.serde) }

// Use returns the use of the topic for which the codec binds its serde.
func (c *Codec) Use() serde.Use { return c.at.Use }

// Type returns the Go type of the serde's values.
func (c *Codec) Type() reflect.Type { return c.goType }

// bound binds the serde. For an input it takes two, because one that is bound for reading cannot
// encode.
func (c *Codec) bound(cache *atomic.Pointer[binding]) *binding {
	if b := cache.Load(); b != nil && (b.err == nil || time.Since(b.at) < bindAgain) {
		return b
	}
	at, s, b := c.at, reflect.ValueOf(c.serde), new(binding)
	if cache == &c.writer && at.Use == serde.Reads {
		at.Use = serde.Unsaid
	}
	bind := s.MethodByName("Bind")
	if bind.IsValid() && bind.Type().NumIn() == 2 && bind.Type().In(1) == reflect.TypeOf(at) {
		ctx, cancel := context.WithTimeout(c.ctx, bindWithin)
		defer cancel()
		s, b.err = call(bind, reflect.ValueOf(ctx), reflect.ValueOf(at))
		s = s.Elem()
	}
	if b.at = time.Now(); b.err != nil {
		b.err = &state.Unbound{Topic: at.Topic, Key: at.Key, Err: b.err}
	} else {
		b.decode, b.decodeWith, b.encode = s.MethodByName("Decode"), s.MethodByName("DecodeWith"), s.MethodByName("Encode")
	}
	cache.Store(b)
	return b
}

func call(f reflect.Value, args ...reflect.Value) (reflect.Value, error) {
	out := f.Call(args)
	err, _ := out[1].Interface().(error)
	return out[0], err
}

func catch(who string, err *error) {
	if p := recover(); p != nil {
		*err = fmt.Errorf("%s panicked: %v", who, p)
	}
}

func (c *Codec) wrap(doing string, err error) error {
	switch {
	case err == nil:
		return nil
	case c.at.Key:
		return fmt.Errorf("%s the key as %v: %w", doing, c.goType, err)
	}
	return fmt.Errorf("%s the value as %v: %w", doing, c.goType, err)
}

// decode returns the zero value for null.
func (c *Codec) decode(src []byte, headers []engine.Header) (v reflect.Value, err error) {
	defer catch("the serde", &err)
	switch {
	case src == nil:
		return reflect.Zero(c.goType), nil
	case c.lenient != nil:
		v = reflect.New(c.goType)
		return v.Elem(), c.lenient.Decode(src, v.Interface())
	}
	b := c.bound(&c.reader)
	if b.err != nil {
		return v, b.err
	}
	f, args := b.decode, []reflect.Value{reflect.ValueOf(src)}
	if len(headers) > 0 && b.decodeWith.IsValid() {
		f, args = b.decodeWith, append(args, reflect.ValueOf(func(name string) []byte {
			for _, h := range slices.Backward(headers) {
				if h.Key == name {
					return h.Value
				}
			}
			return nil
		}))
	}
	for range decodeTries {
		if v, err = call(f, args...); err == nil || !current.IsOutage(err) || c.ctx.Err() != nil {
			break
		}
	}
	return v, err
}

// Decode returns the Go value of the bytes, or nil for null.
func (c *Codec) Decode(src []byte, headers ...engine.Header) (any, error) {
	v, err := c.decode(src, headers)
	if src == nil || err != nil {
		return nil, c.wrap("decode", err)
	}
	return v.Interface(), nil
}

// Encode returns the bytes of a Go value, or null for nil.
func (c *Codec) Encode(v any) (_ []byte, err error) {
	if v == nil {
		return nil, nil
	}
	defer func() { err = c.wrap("encode", err) }()
	defer catch("the serde", &err)
	if !reflect.TypeOf(v).AssignableTo(c.goType) {
		return nil, fmt.Errorf("it has the type %T", v)
	}
	b := c.bound(&c.writer)
	if b.err != nil {
		return nil, b.err
	}
	out, err := call(b.encode, reflect.ValueOf([]byte{}), reflect.ValueOf(v))
	return out.Bytes(), err
}

// isText reports whether the bytes are shown as they are.
func (c *Codec) isText() bool {
	return c.format == "string" || c.format == "bytes" || c.format == "uuid"
}

// JSON returns the bytes as compact JSON. Equal values have equal texts. A value that JSON cannot
// hold, such as invalid UTF-8, is Raw. So is the result after an error.
func (c *Codec) JSON(src []byte, headers ...engine.Header) (jsontext.Value, error) {
	switch {
	case src == nil:
		return jsontext.Value("null"), nil
	case c.isText():
		if out, err := jsontext.AppendQuote(make([]byte, 0, len(src)+2), src); err == nil {
			return out, nil
		}
		return spelling.Raw(src), nil
	case c.format == "int64" && c.serde == any(serde.Int64()) && len(src) == 8: // counts are most of all state
		n, _ := serde.Int64().Decode(src)
		return strconv.AppendInt(nil, n, 10), nil
	}
	v, err := c.Decode(src, headers...)
	if err != nil {
		return spelling.Raw(src), err
	}
	if out, err := c.marshal(v); err == nil {
		return out, nil
	}
	return spelling.Raw(src), nil
}

func (c *Codec) marshal(v any) (_ jsontext.Value, err error) {
	defer catch("its marshaler", &err)
	return json.Marshal(v, c.opts)
}

// Marshal returns a Go value in the form that JSON gives its bytes.
func (c *Codec) Marshal(v any) (jsontext.Value, error) {
	if out, err := c.marshal(v); err == nil && !c.isText() {
		return out, nil
	}
	b, err := c.Encode(v)
	if err != nil {
		return nil, err
	}
	return c.JSON(b)
}

// Parse is the reverse of JSON. It refuses unknown members, which are mostly typing errors. Only a
// JSON input topic takes whatever the application would read from a producer.
func (c *Codec) Parse(src []byte) ([]byte, error) {
	src = bytes.TrimSpace(src)
	if raw, ok, err := spelling.ParseRaw(src); ok || string(src) == "null" {
		return raw, c.wrap("read", err)
	}
	if c.isText() {
		var s string
		if json.Unmarshal(src, &s) != nil {
			return nil, c.wrap("read", fmt.Errorf("%.60q is no JSON string: put it in double quotes", src))
		}
		return c.encodeText(s)
	}
	v, err := c.unmarshal(src)
	if c.at.Use == serde.Reads && (c.format == "json" || c.format == "debezium" && err != nil) {
		switch read, readErr := c.Decode(src); {
		case readErr == nil && c.at.Key: // its spelling must not choose the partition
			return c.Encode(read)
		case readErr == nil:
			return bytes.Clone(src), nil
		case err != nil && c.format == "json":
			return nil, readErr
		}
	}
	if err != nil {
		return nil, c.wrap("read", err)
	}
	if c.isUntyped {
		return c.encodeUntyped(v)
	}
	return c.Encode(v)
}

func (c *Codec) encodeText(s string) ([]byte, error) {
	v, err := c.Decode([]byte(s))
	if err != nil {
		return nil, err
	}
	return c.Encode(v)
}

func (c *Codec) unmarshal(src []byte) (_ any, err error) {
	defer catch("its unmarshaler", &err)
	return spelling.Unmarshal(src, c.goType, c.opts)
}

// ParseText reads an argument of a command, or a cell of a table. As in the HTTP API, a string is
// written as it is, and other types as JSON. Raw is understood for all types.
func (c *Codec) ParseText(s string) ([]byte, error) {
	src := []byte(s)
	if raw, ok, err := spelling.ParseRaw(src); ok {
		return raw, c.wrap("read", err)
	}
	switch {
	case c.isText():
		return c.encodeText(s)
	case c.goType.Kind() == reflect.String:
		return c.Encode(reflect.ValueOf(s).Convert(c.goType).Interface())
	case s == "":
		return nil, c.wrap("read", errors.New("it is empty"))
	}
	out, err := c.Parse(src)
	if err != nil { // a type may be a string in JSON, such as a time
		if quoted, bad := jsontext.AppendQuote(nil, s); bad == nil {
			if out, err := c.Parse(quoted); err == nil {
				return out, nil
			}
		}
	}
	return out, err
}
