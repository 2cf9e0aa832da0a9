package protobuf

import (
	"bytes"
	"errors"
	"fmt"
	"reflect"
	"slices"

	"github.com/twmb/franz-go/pkg/sr"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/dynamicpb"

	"github.com/kolkstreams/kolk/internal/codec/oneof"
	"github.com/kolkstreams/kolk/internal/codec/usertopic"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/serde/registry"
)

// OneOf returns the serde for the values of a topic with several types of messages. T is a struct
// with a field for each generated message, or a pointer to such a struct. Exactly one field is set.
//
//	type Event struct {
//		Order  *shop.Order
//		Return *shop.Return
//	}
//	events := protobuf.OneOf[Event](reg, registry.ByTopicAndRecord())
//
// Each message is read and written as For does it, and a record with another message fails. The
// names and the order of the fields do not matter. Only messages of one .proto file can share a
// subject. registry.WithSchema is not supported. Message indexes are written as in Java. A record
// fails if its indexes name different messages in registry.ConfluentEncoding and LegacyEncoding,
// unless one of these is chosen.
//
// Changelogs and repartition topics have one schema for all of T, which imports the files.
//
// A build cannot read a stored row or a repartitioned record whose type it lacks. So deploy a new
// field to all instances before producers send its type, and keep the field while rows have that
// type. plan and Health have a notice if a stored schema has a type that T lacks. Queries and
// commands show a value as the whole struct. OneOf is not for keys.
func OneOf[T any](r *registry.Registry, opts ...registry.Option) serde.Serde[T] {
	return registry.Serde(r, registry.Format[T](oneOf[T]{}), opts...)
}

// oneOf implements registry.Format. Its own schema is that of the holder.
type oneOf[T any] struct{ at usertopic.Binding }

func (oneOf[T]) BoundTo(at usertopic.Binding) registry.Format[T] { return oneOf[T]{at} }

func (oneOf[T]) String() string                      { return "protobuf" }
func (oneOf[T]) Adapts(_, _ registry.Schema) bool    { return false }
func (oneOf[T]) SameBytes(_, _ registry.Schema) bool { return false } // T is never a key

// messages returns the message of each field.
func (oneOf[T]) messages() (s oneof.Struct[T], all []protoreflect.MessageDescriptor, err error) {
	if s, err = oneof.Of[T](); err == nil {
		all, err = messagesOf(s.Fields())
	}
	return s, all, err
}

func messagesOf(fields []reflect.StructField) (all []protoreflect.MessageDescriptor, _ error) {
	for _, f := range fields {
		m, ok := reflect.New(f.Type.Elem()).Interface().(proto.Message)
		// A struct that embeds a message has its methods.
		isWrapper := slices.ContainsFunc(reflect.VisibleFields(f.Type.Elem()), func(g reflect.StructField) bool {
			return g.Anonymous
		})
		if !ok || isWrapper || f.Type == reflect.TypeFor[*dynamicpb.Message]() {
			return nil, fmt.Errorf("field %s is not a message that protoc-gen-go has generated", f.Name)
		}
		d := m.ProtoReflect().Descriptor()
		if i := slices.Index(all, d); i >= 0 {
			return nil, fmt.Errorf("fields %s and %s are both a %s: keep one", fields[i].Name, f.Name, d.FullName())
		}
		all = append(all, d)
	}
	return all, nil
}

func (f oneOf[T]) Own(given registry.Schema) (own registry.Schema, name string, err error) {
	if given.Text != "" {
		return own, "", errors.New("OneOf takes the schemas from its messages: leave registry.WithSchema out")
	}
	_, messages, err := f.messages()
	if err == nil {
		own, err = holderOf(messages)
	}
	return own, holderName, err
}

// Types implements the registry's oneOfFormat.
func (f oneOf[T]) Types(registry.Schema) (all []registry.Format[T], chosen func(T) (int, error), err error) {
	s, messages, err := f.messages()
	for i, m := range messages {
		all = append(all, &oneType[T]{at: f.at, of: s, field: i, message: m})
	}
	return all, s.Chosen, err
}

// Encoder writes the holder.
func (f oneOf[T]) Encoder(_, with registry.Schema) (func([]byte, T) ([]byte, error), error) {
	s, messages, err := f.messages()
	if err != nil {
		return nil, err
	}
	prefixes, err := holderPrefixes(with, messages)
	if err != nil {
		return nil, err
	}
	sized := deterministic
	sized.UseCachedSize = true
	return func(dst []byte, v T) ([]byte, error) {
		field, err := s.Chosen(v)
		if err != nil {
			return dst, err
		}
		m := s.Get(v, field).(proto.Message)
		dst = protowire.AppendVarint(append(dst, prefixes[field]...), uint64(deterministic.Size(m)))
		return sized.MarshalAppend(dst, m)
	}, nil
}

// Decoder takes a holder, or a file with the messages themselves. A store reads both if its source
// is its changelog.
func (f oneOf[T]) Decoder(_, writer registry.Schema) (func([]byte) (T, error), error) {
	s, messages, err := f.messages()
	if err != nil {
		return nil, err
	}
	file, err := fileOf(writer)
	if err != nil {
		return nil, err
	}
	r, err := newReader(f.at, file, messages)
	if err != nil {
		return nil, err
	}
	return func(src []byte) (null T, _ error) {
		field, src, err := r.cut(src)
		if err != nil {
			return null, err
		}
		v := s.New(field)
		if err := proto.Unmarshal(src, s.Get(v, field).(proto.Message)); err != nil {
			return null, err
		}
		return v, nil
	}, nil
}

// oneType is the registry.Format of the values in which one field is set.
type oneType[T any] struct {
	at      usertopic.Binding
	of      oneof.Struct[T]
	field   int
	message protoreflect.MessageDescriptor
}

func (*oneType[T]) String() string                      { return "protobuf" }
func (*oneType[T]) SameBytes(_, _ registry.Schema) bool { return false }

func (f *oneType[T]) Own(registry.Schema) (registry.Schema, string, error) {
	own, err := schemaOf(f.message.ParentFile())
	return own, string(f.message.FullName()), err
}

func (f *oneType[T]) Encoder(_, with registry.Schema) (func([]byte, T) ([]byte, error), error) {
	prefix, err := prefixIn(f.at, with, f.message)
	if err != nil {
		return nil, err
	}
	return func(dst []byte, v T) ([]byte, error) {
		return deterministic.MarshalAppend(append(dst, prefix...), f.of.Get(v, f.field).(proto.Message))
	}, nil
}

// Decoder is for the check at the start. A schema may lack the message, because the readers of a
// subject get a new message before its writers.
func (f *oneType[T]) Decoder(own, writer registry.Schema) (func([]byte) (T, error), error) {
	if written, err := find(writer, f.message.FullName()); err == nil {
		if err := reads(f.message, written); err != nil {
			return nil, fmt.Errorf("%s: %w", f.message.FullName(), err)
		}
	}
	return oneOf[T]{f.at}.Decoder(own, writer)
}

// reader finds the field of the struct for the records of one schema.
type reader struct {
	encoding usertopic.Encoding
	file     protoreflect.FileDescriptor
	isHolder bool
	wanted   []protoreflect.FullName
	choices  []choice
}

// choice stands for the records that begin with prefix.
type choice struct {
	prefix []byte
	field  int
	err    error // why the records cannot be read
}

func newReader(
	at usertopic.Binding, file protoreflect.FileDescriptor, messages []protoreflect.MessageDescriptor,
) (*reader, error) {
	r := &reader{encoding: at.Encoding, file: file}
	for _, m := range messages {
		r.wanted = append(r.wanted, m.FullName())
	}
	if holder := within(file, holderName); holder != nil {
		return r, r.addHolder(at, holder, messages)
	}
	for i, m := range messages {
		written := within(file, m.FullName())
		if written == nil {
			continue
		}
		err := checkReads(at, m, written)
		if err != nil { // the other messages of the file can still be read
			err = fmt.Errorf("%s: %w", m.FullName(), err)
		}
		if err != nil && at.Owned {
			return nil, err
		}
		r.addIndexes(indexesOf(at, written), i, err)
	}
	if at.Owned && len(r.choices) == 0 { // refuses the start with a store that had another type
		return nil, fmt.Errorf("the schema has none of the messages %v", r.wanted)
	}
	return r, nil
}

func (r *reader) addIndexes(x *indexes, field int, err error) {
	// Python's client counts the entries of maps, and Java's does not. A guess could decode one
	// message as another.
	toPython := messageAt(r.file, x.confluent, true)
	isAmbiguous := r.encoding == usertopic.Unchosen && toPython != "" && toPython != string(x.message.FullName())
	if isFirst(x.confluent) {
		r.choices = append(r.choices, choice{prefix: []byte{0}, field: field, err: err})
	}
	if x.confluent != nil && !isAmbiguous {
		r.choices = append(r.choices, choice{prefix: longForm(x.confluent), field: field, err: err})
	}
	if x.legacy != nil {
		r.choices = append(r.choices, choice{prefix: longForm(x.legacy), field: field, err: err})
	}
}

func (r *reader) addHolder(
	at usertopic.Binding, holder protoreflect.MessageDescriptor, messages []protoreflect.MessageDescriptor,
) error {
	r.isHolder = true
	for f := range heldIn(holder) {
		name := f.Message().FullName()
		c := choice{prefix: holderPrefix(f), field: slices.Index(r.wanted, name)}
		if c.field < 0 {
			c.err = oneof.Lacks(at.State, string(name))
		} else if err := reads(messages[c.field], f.Message()); err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
		r.choices = append(r.choices, c)
	}
	return nil
}

var errNotHeld = errors.New("the record does not hold exactly one message")

// cut returns the field for a record, and the bytes of its message.
func (r *reader) cut(src []byte) (field int, message []byte, _ error) {
	for i := range r.choices {
		c := &r.choices[i]
		rest, ok := bytes.CutPrefix(src, c.prefix)
		if !ok {
			continue
		}
		if !r.isHolder {
			return c.field, rest, c.err
		}
		if message, n := protowire.ConsumeBytes(rest); n == len(rest) {
			return c.field, message, c.err
		}
	}
	if r.isHolder {
		return 0, nil, errNotHeld
	}
	got, _, err := new(sr.ConfluentHeader).DecodeIndex(src, deepest)
	if err != nil {
		return 0, nil, errNoIndexes
	}
	return 0, nil, otherMessage(r.encoding, r.file, got, oneof.NoField, r.wanted...)
}
