// Package avro has serdes for Avro records, with or without a schema registry.
//
//	type Order struct {
//		ID    string    `avro:"id"`
//		Cents int64     `avro:"cents"`
//		At    time.Time `avro:"at,timestamp-millis"`
//		Note  *string   `avro:"note"` // a union with null
//	}
//
//	reg, err := registry.New("https://registry.example.com")
//	orders := topology.NewTopic("orders", serde.String(), avro.For[Order](reg))
//
// The schema is derived from the Go type, as github.com/twmb/avro describes, or set with
// registry.WithSchema.
//
// A record written with an older or newer schema is read by Avro's rules. Fields are matched by
// name or alias. A field that the writer did not have gets its default. Numbers are widened, for
// example from int to long. Some rules of Avro do not apply to Go types:
//
//   - The names of record, enum and fixed types need not match.
//   - A string holds the symbols of an enum, also new ones.
//   - A decimal may have more or fewer digits, as long as its scale is the same.
//   - A field without an exact match is found in any letter case.
//   - The times and decimals of Kafka Connect and Debezium are converted.
//   - Invalid defaults and aliases in the writer's schema are ignored, as a registry ignores them.
//
// The default of a slice is written as default=[], and that of a map as default={}. A field that
// you remove needs a default for as long as older builds read the data. The unit of a time cannot
// change, so keep it in the tag. A union with null needs a pointer, except that For[string] also
// reads the schema ["null","string"]. Maps are written in random order, so equal values may have
// different bytes.
//
// # Times and decimals
//
// For converts these types of Kafka Connect and Debezium:
//
//   - Date, Timestamp, MicroTimestamp, NanoTimestamp, ZonedTimestamp, IsoDate and IsoTimestamp to a
//     time.Time in UTC
//   - Time, MicroTime, NanoTime, ZonedTime and IsoTime to a time.Duration since midnight in UTC
//   - MicroDuration, NanoDuration and Interval to a time.Duration, with 365.25 days in a year
//   - Year to an integer
//   - decimals to a *big.Rat with a tag such as decimal(10,2), a string, or a type with MarshalText
//     and UnmarshalText. With decimal.handling.mode=double, use a *big.Rat or a float64.
//
// A decimal with too many digits fails, and is never rounded. An integer or string field gets a
// time as it was written, even "infinity". Structured times need a struct.
//
// Stores and repartition topics keep times in the unit of the tag, which is milliseconds by
// default. So where a function's result is stored, Build wants a unit for each time.Duration, such
// as time-micros, and for each time.Time unless all inputs are Avro in milliseconds. Health has a
// notice if an input has finer times than its Go type. With time-millis, a duration above 24.8 days
// fails.
//
// # Unions of records
//
// If each type of a topic has its own schema, use OneOf. If the topic's one schema is a union such
// as ["shop.Created","shop.Deleted"], choose among these:
//
//   - For with a struct that has a pointer field named after each type, of which exactly one is set
//   - For with the one Go type that has the name of a member, such as Deleted
//   - For[any] with registry.WithSchema, which gives each record as a map of its fields
//   - Generic, which gives {"shop.Deleted": {…}}
//
// With the first two, records of other types fail. A union of records within a field needs the type
// any and registry.WithSchema. A map that would also fit an earlier type of its union has the entry
// "@type": "shop.Deleted".
//
// # Values without a Go type
//
// Generic decodes records into maps, in the form that github.com/linkedin/goavro uses. It suits
// programs that already use goavro, and topics whose schema is only known at run time. Its values
// differ from those that For decodes into a field of type any:
//
//   - A value in a union is a map with one key, which is the name of its type. For example, the
//     text "x" is {"string": "x"}. Null is nil.
//   - If the type in a union is a logical type, the key contains its name:
//     {"long.timestamp-millis": time.Time{...}}.
//   - A fixed value is a []byte.
//   - A map in which a key occurs twice is an error. For takes the last value.
//   - A time of day that is too large for a time.Duration overflows without an error. For returns
//     an error.
package avro

import (
	"errors"
	"fmt"
	"reflect"
	"strings"

	"github.com/twmb/avro"
	"github.com/twmb/franz-go/pkg/sr"

	"github.com/kolkstreams/kolk/internal/codec/usertopic"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/serde/registry"
)

// For returns the serde of a Go type whose schemas are in a registry.
func For[T any](reg *registry.Registry, opts ...registry.Option) serde.Serde[T] {
	return registry.Serde(reg, registry.Format[T](typed[T]{}), opts...)
}

// typed implements registry.Format for a Go type.
type typed[T any] struct{ at usertopic.Binding }

func (typed[T]) BoundTo(at usertopic.Binding) registry.Format[T] { return typed[T]{at} }

func (typed[T]) Adapts(own, with registry.Schema) bool { return adapts(own, with) }

func (typed[T]) String() string { return "avro" }

func (typed[T]) Own(given registry.Schema) (registry.Schema, string, error) {
	s, err := own[T](given)
	if err != nil {
		return registry.Schema{}, "", err
	}
	given.Type = sr.TypeAvro
	if given.Text == "" {
		given.Text = s.String()
	}
	return given, fullName(s.Root()), nil
}

// own returns the given schema, or the schema of T if none is given.
func own[T any](given registry.Schema) (*avro.Schema, error) {
	if given.Text != "" {
		return parse(given)
	}
	return derive[T]()
}

// derive returns the schema of a Go type. avro.SchemaFor does not accept some types, such as
// string. For these, derive takes the schema of a struct field with that type.
func derive[T any]() (*avro.Schema, error) {
	type holder struct {
		V T `avro:"v"`
	}
	switch t := reflect.TypeFor[T](); t.Kind() {
	case reflect.Struct:
		if s, err := avro.SchemaFor[T](); err == nil && t != timeType {
			return s, nil
		}
	case reflect.Interface, reflect.Map:
		return nil, fmt.Errorf("%v says nothing of its fields: give a schema with registry.WithSchema, or use Generic", t)
	}
	held, err := schemaFor[holder](avro.WithName("holder"))
	if err != nil {
		return nil, fmt.Errorf("no schema can be made from %v: %w; give one with registry.WithSchema",
			reflect.TypeFor[T](), err)
	}
	node := &held.Root().Fields[0].Type
	if reflect.TypeFor[T]().Kind() == reflect.Pointer {
		node = &node.Branches[1] // take the type next to null, because a nil pointer is Kafka's null
	}
	return node.Schema(anyName)
}

func (f typed[T]) Encoder(own, with registry.Schema) (func([]byte, T) ([]byte, error), error) {
	o, w, err := parseBoth(own, with)
	if err != nil {
		return nil, err
	}
	if f.losesTimes(w) {
		o = w
	}
	if keepsKeys(f.at) && w.Root().Type == "union" && writable(o, w) == nil {
		return f.encoder(o, w)
	}
	encode, err := encodeEvents(o, w, f.encoder)
	if err != nil {
		return nil, err
	}
	if kept, _ := keepingTypes(w); kept != w || f.isBare(w) {
		f.at.NoteKeyChange(usertopic.KeyChange{IsWritten: true})
	}
	if f.isBare(w) {
		encode = encodeBare(encode)
	}
	return encode, nil
}

func (f typed[T]) Decoder(own, writer registry.Schema) (func([]byte) (T, error), error) {
	o, w, err := parseBoth(own, writer)
	if err != nil {
		return nil, err
	}
	if f.losesTimes(w) {
		o = w
	}
	decode, err := decodeEvents(o, w, f.decoder)
	if err == nil && f.isBare(w) {
		f.at.NoteKeyChange(usertopic.KeyChange{MayBeUnchanged: true})
		decode = decodeBare(decode)
	}
	return decode, err
}

// losesTimes reports whether state has the empty record that 96d1b14 derived from time.Time.
func (f typed[T]) losesTimes(s *avro.Schema) bool {
	if !f.at.Owned || f.at.Key || reflect.TypeFor[T]() != timeType || s.Root().Type != "record" {
		return false
	}
	f.at.State.Notice("times", "the schema that kolk 0.2.0 registered has no fields, so every time is read as zero",
		"start with an empty store by store.Version, or give the repartition topic another name")
	return true
}

func (f typed[T]) isBare(s *avro.Schema) bool {
	return f.at.Encoding != usertopic.Legacy && s.Root().Type == "bytes"
}

func (f typed[T]) encoder(own, with *avro.Schema) (encodeFunc[T], error) {
	view, err := viewOf(f.at, reflect.TypeFor[T](), own, with, true)
	if err != nil {
		return nil, err
	}
	s := view.registered
	if own.String() != with.String() {
		if err := writable(view.own, s); err != nil {
			return nil, err
		}
		if f.at.Owned && !f.at.Key && view.changes > 0 { // 598abfd refuses it, so a rollback would fail
			return nil, errors.New("a time or a decimal has another type in the registered schema")
		}
	}
	if goType, err := derive[T](); err == nil { // the schema may have been given by hand
		if _, missing, _ := rename(goType, s, true); len(missing) > 0 {
			return nil, fmt.Errorf("field %s of the schema is not in %v", strings.Join(missing, ", "), reflect.TypeFor[T]())
		}
	}
	m, _ := measureOf(s, view.conversions)
	if !keepsKeys(f.at) {
		s, err = keepingTypes(s)
		if err != nil {
			return nil, err
		}
	}
	converts := len(view.conversions) > 0
	return func(dst []byte, v T) ([]byte, error) {
		out, err := s.AppendEncode(dst, &v)
		if err != nil || !converts {
			return out, err
		}
		w := walks.Get().(*walk)
		defer w.release()
		converted, err := w.convert(m, out[len(dst):])
		return append(out[:len(dst)], converted...), err
	}, nil
}

func (f typed[T]) decoder(own, writer *avro.Schema) (decodeFunc[T], error) {
	view, err := viewOf(f.at, reflect.TypeFor[T](), own, writer, false)
	if err != nil {
		return nil, err
	}
	reader, opts := view.own, []avro.Opt(nil)
	if view.dynamic && !keepsKeys(f.at) {
		if reader, err = namingTypes(reader); err != nil {
			return nil, err
		}
		if reader != view.own {
			f.at.NoteKeyChange(usertopic.KeyChange{})
			opts = append(opts, avro.SkipUnknown()) // a struct has no field for the name
		}
	}
	s, err := resolve(reader, view.registered)
	if err != nil {
		return nil, err
	}
	decode := func(src []byte) (v T, err error) {
		rest, err := s.Decode(src, &v, opts...)
		if err == nil && len(rest) > 0 {
			err = fmt.Errorf("%d bytes are left after the value", len(rest))
		}
		return v, err
	}
	m, empties := measureOf(view.registered, view.conversions)
	if !empties && len(view.conversions) == 0 {
		return decode, nil
	}
	return func(src []byte) (v T, err error) {
		w := walks.Get().(*walk)
		defer w.release()
		if src, err = w.convert(m, src); err != nil {
			return v, err
		}
		return decode(src)
	}, nil
}

func (typed[T]) SameBytes(a, b registry.Schema) bool { return sameBytes(a, b) }

// parse parses a schema, after the schemas that it refers to.
func parse(s registry.Schema) (*avro.Schema, error) {
	var types avro.SchemaCache
	parsed, err := parseInto(s, make(map[string]bool), func(text string) (*avro.Schema, error) {
		if parsed, err := types.Parse(text, anyName); err == nil {
			return parsed, nil
		}
		return types.Parse(edit{each: relax(func(text string) error {
			_, err := avro.Parse(text, anyName)
			return err
		})}.apply(text), anyName)
	})
	if err != nil {
		return nil, fmt.Errorf("%w: %w", usertopic.ErrSchema, err)
	}
	return parsed, nil
}

func parseBoth(own, registered registry.Schema) (o, r *avro.Schema, err error) {
	if r, err = parse(registered); err == nil {
		o, err = parse(own)
	}
	return o, r, err
}

// adapts reports whether Avro's rules alone do not allow to write with a schema.
func adapts(own, with registry.Schema) bool {
	var types avro.SchemaCache
	w, err := parseInto(with, make(map[string]bool), func(text string) (*avro.Schema, error) { return types.Parse(text) })
	if err != nil || own.Text == "" {
		return err != nil
	}
	o, err := parse(own)
	return err != nil || writable(o, w) != nil
}

// parseInto parses a schema, and adds its types to the others. The schemas that it refers to may
// refer to two versions of a type. As in Java, the first one counts.
func parseInto(s registry.Schema, known map[string]bool, add func(string) (*avro.Schema, error)) (*avro.Schema, error) {
	for _, r := range s.References {
		if known[r.Name] {
			continue
		}
		known[r.Name] = true
		if _, err := parseInto(r.Schema, known, add); err != nil {
			return nil, fmt.Errorf("%s: %w", r.Name, err)
		}
	}
	return add(s.Text)
}
