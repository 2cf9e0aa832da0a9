package avro

import (
	"cmp"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/twmb/avro"
	"github.com/twmb/franz-go/pkg/sr"

	"github.com/kolkstreams/kolk/internal/codec/fold"
	"github.com/kolkstreams/kolk/internal/codec/oneof"
	"github.com/kolkstreams/kolk/internal/codec/usertopic"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/serde/registry"
)

// OneOf returns the serde for the values of a topic with several types of records, each with its
// own schema and subject. T is a struct with a pointer field for each type, or a pointer to such a
// struct. Exactly one field is set.
//
//	type Event struct {
//		Created *Created `avro:",type-alias=shop.Created"`
//		Deleted *Deleted `avro:",type-alias=shop.Deleted"`
//	}
//	events := avro.OneOf[Event](reg, registry.ByTopicAndRecord())
//
// The first type-alias is the full name of the type, and so a part of its subject. Further ones are
// only read. A field without any reads the type of its name in every namespace, and writes it
// without one. A record of another type fails. registry.WithSchema takes a JSON array with the
// schema of each type.
//
// Changelogs and repartition topics have one schema for all of T, as with For. Their records are
// also read by the name of their type, not by that of the field.
//
// Pass registry.ByTopicAndRecord if the topic's other clients have TopicRecordNameStrategy, and
// registry.ByRecord for RecordNameStrategy. Each type is checked and registered as if it were the
// only one, so an output needs the schemas of all fields. To ignore a type of an input, give it an
// empty struct and filter it out. Each field with a type-alias needs a Go type of its own, such as
// `type Updated Order`. Only a pointer to the struct has tombstones.
//
// A build cannot read a stored row or a repartitioned record whose type it lacks. So deploy a new
// field to all instances before producers send its type, and keep the field while rows have that
// type. plan and Health have a notice if a stored schema has a type that T lacks. Queries and
// commands show a value as the whole struct. OneOf is not for keys.
func OneOf[T any](reg *registry.Registry, opts ...registry.Option) serde.Serde[T] {
	return registry.Serde(reg, registry.Format[T](oneOf[T]{}), opts...)
}

// oneOf implements registry.Format. Its own schema is the holder: a record with an optional field
// for each type, in the order of T.
type oneOf[T any] struct{ typed[T] }

func (oneOf[T]) BoundTo(at usertopic.Binding) registry.Format[T] { return oneOf[T]{typed[T]{at}} }

func (f oneOf[T]) Own(given registry.Schema) (own registry.Schema, name string, err error) {
	s, err := oneof.Of[T]()
	if err == nil {
		err = checkTags(s.Fields())
	}
	if err == nil && given.Text == "" {
		err = checkGoTypes(s.Fields())
	}
	if err == nil && given.Text != "" {
		given, err = holderOf(s.Fields(), given)
	}
	if err == nil {
		own, name, err = f.typed.Own(given)
	}
	if err == nil {
		_, err = membersOf(s.Fields(), own)
	}
	return own, name, err
}

// Types implements the registry's oneOfFormat.
func (f oneOf[T]) Types(own registry.Schema) (all []registry.Format[T], chosen func(T) (int, error), err error) {
	s, members, err := f.members(own)
	for _, m := range members {
		all = append(all, oneType[T]{f.typed, m})
	}
	return all, s.Chosen, err
}

func (oneOf[T]) members(own registry.Schema) (s oneof.Struct[T], all []*member, err error) {
	if s, err = oneof.Of[T](); err == nil {
		all, err = membersOf(s.Fields(), own)
	}
	return s, all, err
}

func (f oneOf[T]) Encoder(own, with registry.Schema) (func([]byte, T) ([]byte, error), error) {
	s, err := oneof.Of[T]()
	if err != nil {
		return nil, err
	}
	o, w, err := parseBoth(own, with)
	if err == nil {
		err = checkSameTypes(slotsOf(o.Root()), slotsOf(w.Root()))
	}
	if err != nil {
		return nil, err
	}
	encode, err := f.typed.Encoder(own, with)
	return func(dst []byte, v T) ([]byte, error) {
		if _, err := s.Chosen(v); err != nil {
			return dst, err
		}
		return encode(dst, v)
	}, err
}

// Decoder takes a holder, or the schema of one type. A store reads both if its source is its
// changelog.
func (f oneOf[T]) Decoder(own, writer registry.Schema) (func([]byte) (T, error), error) {
	_, members, err := f.members(own)
	if err != nil {
		return nil, err
	}
	o, w, err := parseBoth(own, writer)
	if err != nil {
		return nil, err
	}
	r := w.Root()
	slots := slotsOf(r)
	isHolder := slices.ContainsFunc(slots, func(x slot) bool { return x.readBy(members) != nil })
	switch m := memberFor(members, fullName(r)); {
	case isHolder && fullName(r) == fullName(o.Root()): // first, because T may have the name of a field
	case m != nil && r.Type == "record":
		return oneType[T]{f.typed, m}.Decoder(own, writer)
	case r.Type == "union":
		return nil, oneof.ErrUnion
	case f.at.Owned && !isHolder && len(slots) > 0:
		return nil, oneof.NoField(slots[0].names[0])
	case !isHolder || !f.at.Owned: // in its own topics, T may have had another name
		return nil, oneof.NoField(cmp.Or(fullName(r), r.Type))
	}
	return f.holderDecoder(members, slots)
}

// oneType is the registry.Format of the values in which one field is set.
type oneType[T any] struct {
	format typed[T]
	member *member
}

func (f oneType[T]) String() string                    { return f.format.String() }
func (oneType[T]) SameBytes(a, b registry.Schema) bool { return sameBytes(a, b) }

func (f oneType[T]) Own(registry.Schema) (registry.Schema, string, error) { return f.member.schema() }

func (f oneType[T]) Encoder(_, with registry.Schema) (func([]byte, T) ([]byte, error), error) {
	o, w, err := f.member.held(with)
	if err != nil {
		return nil, err
	}
	return f.format.encoder(o, w)
}

func (f oneType[T]) Decoder(_, writer registry.Schema) (func([]byte) (T, error), error) {
	o, w, err := f.member.held(writer)
	if err != nil {
		return nil, err
	}
	return f.format.decoder(o, w)
}

// member is a field of a struct of OneOf.
type member struct {
	field   string   // its name in Avro
	aliases []string // the full names of its type, from the tag
	name    string   // the full name that it is written with
	record  *node
}

func newMember(f reflect.StructField) *member {
	tag := strings.Split(f.Tag.Get("avro"), ",")
	m := &member{field: cmp.Or(tag[0], f.Name)}
	inList := false // of the form type-alias=[a,b]
	for _, option := range tag[1:] {
		if alias, ok := strings.CutPrefix(option, "type-alias="); ok || inList {
			inList = (inList || strings.HasPrefix(alias, "[")) && !strings.HasSuffix(alias, "]")
			m.aliases = append(m.aliases, strings.Trim(alias, "[]"))
		}
	}
	return m
}

// checkTags returns an error if a type-alias stands where a tag has the name of the field.
func checkTags(fields []reflect.StructField) error {
	for _, f := range fields {
		if tag := f.Tag.Get("avro"); strings.HasPrefix(tag, "type-alias=") {
			return fmt.Errorf("the tag of field %s lacks a comma: write `avro:%q`", f.Name, ","+tag)
		}
	}
	return nil
}

// checkGoTypes returns an error if a field with a type-alias shares its Go type. A derived schema
// has one record for each Go type, so the alias would name the type of both fields.
func checkGoTypes(fields []reflect.StructField) error {
	for i, f := range fields {
		for _, earlier := range fields[:i] {
			hasAlias := len(newMember(earlier).aliases) > 0 || len(newMember(f).aliases) > 0
			if hasAlias && earlier.Type == f.Type {
				return fmt.Errorf("fields %s and %s have the same Go type, and a type-alias needs its own: "+
					"declare one for %[2]s, as in `type Updated Order`", earlier.Name, f.Name)
			}
		}
	}
	return nil
}

// membersOf pairs the fields of a struct with the records in its holder.
func membersOf(fields []reflect.StructField, holder registry.Schema) (all []*member, err error) {
	parsed, err := parse(holder)
	if err != nil {
		return nil, err
	}
	slots := slotsOf(parsed.Root())
	for i, f := range fields {
		m := newMember(f)
		if len(slots) != len(fields) || slots[i].field != m.field {
			return nil, errors.New("a field is no record in Avro: OneOf needs a record for each field")
		}
		m.name, m.record = slots[i].names[0], slots[i].record
		all = append(all, m)
	}
	for i, x := range slots {
		if x.readBy(all) != all[i] { // its rows would come back in another field, or not at all
			return nil, fmt.Errorf("field %s shares the type %s with another field: give it its own type-alias",
				fields[i].Name, x.names[0])
		}
	}
	return all, nil
}

// holderOf returns the holder for the schemas of WithSchema.
func holderOf(fields []reflect.StructField, given registry.Schema) (registry.Schema, error) {
	parsed, err := parse(given)
	if err != nil {
		return given, err
	}
	union := parsed.Root()
	records, holder := recordsOf(types(union), union), node{Type: "record", Name: givenHolder}
	for _, f := range fields {
		m := newMember(f)
		i := slices.IndexFunc(records, func(r *node) bool { return m.isFor(fullName(r)) })
		if i < 0 {
			return given, fmt.Errorf("the given schema has no record for field %s: give a JSON array with the "+
				"schema of each type", f.Name)
		}
		holder.Fields = append(holder.Fields, avro.SchemaField{Name: m.field, HasDefault: true,
			Type: node{Type: "union", Branches: []node{{Type: "null"}, *records[i]}}})
	}
	s, err := holder.Schema(anyName)
	if err != nil {
		return given, err
	}
	return registry.Schema{Text: s.String()}, nil
}

// optionalRecord returns the record of a union with null, or nil if n is another type.
func optionalRecord(types map[string]*node, n *node) *node {
	if records := recordsOf(types, n); len(records) == 1 && len(notNull(n)) == 1 {
		return records[0]
	}
	return nil
}

// memberFor returns the member that reads a type, or nil. A full name wins over a short one.
func memberFor(all []*member, name string) (found *member) {
	for _, m := range all {
		if m.isFor(name) && (found == nil || len(m.aliases) > 0) {
			found = m
		}
	}
	return found
}

func (m *member) isFor(name string) bool {
	if len(m.aliases) > 0 {
		return slices.Contains(m.aliases, name)
	}
	return isShortFor(m.field, name)
}

func isShortFor(short, full string) bool {
	return fold.Equal(short, full[strings.LastIndexByte(full, '.')+1:])
}

// schema returns the schema of the member's type alone, and its full name.
func (m *member) schema() (registry.Schema, string, error) {
	s, err := m.record.Schema(anyName)
	if err != nil {
		return registry.Schema{}, "", err
	}
	text, was, name := s.String(), fullName(m.record), m.name
	if name != was {
		dot := strings.LastIndexByte(name, '.')
		short := name[dot+1:]
		text = edit{
			name: func(other string) string {
				if other == was { // also where the type refers to itself
					return short
				}
				return other
			},
			each: func(n object) {
				if n["name"] == short {
					delete(n, "aliases")
					n["namespace"] = name[:max(0, dot)] // the types within inherit it
				}
			},
		}.apply(text)
	}
	return registry.Schema{Type: sr.TypeAvro, Text: text}, name, nil
}

// held returns the member's record and a registered one, each as the only field of a record. Such a
// record has the bytes of its field, and fits the struct.
func (m *member) held(registered registry.Schema) (o, r *avro.Schema, err error) {
	if r, err = parse(registered); err != nil {
		return nil, nil, err
	}
	return m.heldWith(r.Root())
}

func (m *member) heldWith(registered *node) (o, r *avro.Schema, err error) {
	o, errOwn := holding(m.field, m.record)
	r, err = holding(m.field, registered)
	return o, r, errors.Join(errOwn, err)
}
