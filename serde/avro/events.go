package avro

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/twmb/avro"

	"github.com/kolkstreams/kolk/internal/codec/fold"
)

type (
	decodeFunc[T any] = func([]byte) (T, error)
	encodeFunc[T any] = func([]byte, T) ([]byte, error)
)

// event is one type of a registered schema that is a union.
type event struct {
	name            string
	own, registered *avro.Schema // nil if the Go type is not for this type
	field           []int        // its index, if the Go type has a pointer for each type
}

// eventsOf returns the types of a union, each with the schemas for the bytes after its index.
func eventsOf(t reflect.Type, own, union *avro.Schema) ([]event, error) {
	o, u := own.Root(), union.Root()
	ours, theirs := types(o), types(u)
	records := recordsOf(theirs, u)
	isOne := slices.ContainsFunc(records, func(r *node) bool { return isCalled(o, r) })
	// A lone record may have any name, unless the Go type only consists of events.
	isLone := len(records) == 1 && (eventField(ours, o, records[0]) == nil || haveCommonField(o, records[0]))
	all := make([]event, len(u.Branches))
	var names []string
	for i := range all {
		r, e := defined(theirs, &u.Branches[i]), &all[i]
		e.name = cmp.Or(fullName(r), r.Type)
		names = append(names, e.name)
		var errs [2]error
		switch f := eventField(ours, o, r); {
		case r.Type == "null" || o.Type == "record" && r.Type != "record":
		case o.Type != "record" || isLone || isCalled(o, r):
			e.own = own
			e.registered, errs[0] = r.Schema(anyName)
		case f != nil && !isOne && deref(t).Kind() == reflect.Struct:
			// A record with one field has the bytes of this field.
			e.field = goField(t, f.Name).Index
			e.own, errs[0] = holding(f.Name, notNull(&f.Type)[0])
			e.registered, errs[1] = holding(f.Name, r)
		}
		if err := cmp.Or(errs[:]...); err != nil {
			return nil, err
		}
	}
	if !slices.ContainsFunc(all, func(e event) bool { return e.own != nil }) {
		return nil, fmt.Errorf("the schema is a union of %.300s: name the Go type like one of them, or give it "+
			"a pointer field with the name of each", strings.Join(names, ", "))
	}
	return all, nil
}

func holding(field string, n *node) (*avro.Schema, error) {
	return (&node{Type: "record", Name: "_", Fields: []avro.SchemaField{{Name: field, Type: *n}}}).Schema(anyName)
}

func recordsOf(types map[string]*node, union *node) (records []*node) {
	for i := range union.Branches {
		if r := defined(types, &union.Branches[i]); r.Type == "record" {
			records = append(records, r)
		}
	}
	return records
}

func isCalled(o, r *node) bool {
	return fold.Equal(shortName(o), shortName(r)) || slices.ContainsFunc(o.Aliases, func(alias string) bool {
		return alias == fullName(r) || alias == shortName(r) || o.Namespace+"."+alias == fullName(r)
	})
}

func haveCommonField(a, b *node) bool {
	return slices.ContainsFunc(a.Fields, func(f avro.SchemaField) bool {
		return slices.ContainsFunc(b.Fields, func(g avro.SchemaField) bool { return fold.Equal(f.Name, g.Name) })
	})
}

// eventField returns the field of o for the record r, if all its fields are optional records.
func eventField(types map[string]*node, o, r *node) (found *avro.SchemaField) {
	for i, f := range o.Fields {
		record := optionalRecord(types, &f.Type)
		if record == nil {
			return nil
		}
		if slices.Contains(record.Aliases, fullName(r)) || found == nil && fold.Equal(f.Name, shortName(r)) {
			found = &o.Fields[i]
		}
	}
	return found
}

// decodeEvents returns decoder(own, writer), or if only writer is a union, a function that chooses
// among the decoders of its types. Types that T is not for are failed records.
func decodeEvents[T any](
	own, writer *avro.Schema, decoder func(own, writer *avro.Schema) (decodeFunc[T], error),
) (decodeFunc[T], error) {
	if writer.Root().Type != "union" || own.Root().Type == "union" {
		return decoder(own, writer)
	}
	t := reflect.TypeFor[T]()
	events, err := eventsOf(t, own, writer)
	if err != nil {
		return nil, err
	}
	decoders := make([]decodeFunc[T], len(events))
	for i, e := range events {
		if e.own != nil {
			if decoders[i], err = decoder(e.own, e.registered); err != nil {
				return nil, fmt.Errorf("%s: %w", e.name, err)
			}
		}
	}
	return func(src []byte) (v T, err error) {
		switch i, n := binary.Varint(src); {
		case n <= 0:
			return v, errShort
		case i < 0 || i >= int64(len(events)):
			return v, fmt.Errorf("a union has no type %d", i)
		case decoders[i] != nil:
			return decoders[i](src[n:])
		case events[i].name == "null" && n == len(src) && t.Kind() == reflect.Pointer:
			return v, nil
		default:
			return v, fmt.Errorf("the record is a %s, which %v cannot hold", events[i].name, t)
		}
	}, nil
}

// encodeEvents is like decodeEvents. The Avro library would write the first record that fits.
func encodeEvents[T any](
	own, with *avro.Schema, encoder func(own, with *avro.Schema) (encodeFunc[T], error),
) (encodeFunc[T], error) {
	if with.Root().Type != "union" || own.Root().Type != "record" {
		return encoder(own, with)
	}
	events, err := eventsOf(reflect.TypeFor[T](), own, with)
	if err != nil {
		return nil, err
	}
	name := fullName(own.Root())
	exact := slices.ContainsFunc(events, func(e event) bool { return e.name == name })
	encoders := make(map[int]encodeFunc[T]) // by the index of the field in the Go type
	for i, e := range events {
		if e.own == nil || exact && e.name != name || len(e.field) > 1 || e.field != nil && encoders[e.field[0]] != nil {
			continue
		}
		encode, err := encoder(e.own, e.registered)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", e.name, err)
		}
		indexed := func(dst []byte, v T) ([]byte, error) { return encode(binary.AppendVarint(dst, int64(i)), v) }
		if e.field == nil {
			return indexed, nil
		}
		encoders[e.field[0]] = indexed
	}
	for _, f := range own.Root().Fields {
		if index := goField(reflect.TypeFor[T](), f.Name).Index; len(index) != 1 || encoders[index[0]] == nil {
			return nil, fmt.Errorf("field %s is no type of the registered union, or is embedded", f.Name)
		}
	}
	return func(dst []byte, v T) ([]byte, error) {
		fields, set, last := reflect.Indirect(reflect.ValueOf(v)), 0, 0
		for i := range encoders {
			if !fields.Field(i).IsZero() {
				set, last = set+1, i
			}
		}
		if set != 1 {
			return dst, fmt.Errorf("a union holds one event, and %d fields of %v are set", set, fields.Type())
		}
		return encoders[last](dst, v)
	}, nil
}

// typeEntry is the entry in the map of a record that names its type.
const typeEntry = "@type"

// rivals calls f for two records of a union if a value of the later one may also fit the earlier.
func rivals(types map[string]*node, n *node, f func(earlier, later *node)) {
	records := recordsOf(types, n)
	for i, later := range records {
		lacks := func(x avro.SchemaField) bool {
			return !x.HasDefault && !slices.ContainsFunc(later.Fields, func(y avro.SchemaField) bool { return x.Name == y.Name })
		}
		for _, earlier := range records[:i] {
			if !slices.ContainsFunc(earlier.Fields, lacks) {
				f(earlier, later)
			}
		}
	}
	for _, part := range partsOf(n) {
		rivals(types, part, f)
	}
}

// namingTypes returns a reader's schema that gives typeEntry to records that would lose their type.
func namingTypes(s *avro.Schema) (*avro.Schema, error) {
	root, named := s.Root(), make(map[*node]bool)
	rivals(types(root), root, func(_, later *node) { named[later] = true })
	if len(named) == 0 {
		return s, nil
	}
	var add func(n *node)
	add = func(n *node) {
		for _, part := range partsOf(n) { // first, because append moves the fields
			add(part)
		}
		if named[n] {
			n.Fields = append(n.Fields,
				avro.SchemaField{Name: typeEntry, Type: node{Type: "string"}, Default: fullName(n), HasDefault: true})
		}
	}
	add(root)
	return root.Schema(anyName)
}

var errOtherType = errors.New("the value is of another type of the union")

// keepingTypes returns a writer's schema whose unions go by typeEntry, or by the name of a struct.
func keepingTypes(s *avro.Schema) (*avro.Schema, error) {
	root, yields := s.Root(), make(map[[2]string]bool)
	rivals(types(root), root, func(earlier, later *node) {
		yields[[2]string{fullName(earlier), shortName(later)}] = shortName(earlier) != shortName(later)
		yields[[2]string{fullName(earlier), fullName(later)}] = true
	})
	if len(yields) == 0 {
		return s, nil
	}
	return root.Schema(anyName, avro.CustomType{AvroType: "record", Encode: func(v any, n *node) (any, error) {
		var name string
		if m, ok := v.(object); ok {
			name, _ = m[typeEntry].(string)
		} else if v != nil {
			name = deref(reflect.TypeOf(v)).Name()
		}
		if yields[[2]string{fullName(n), name}] {
			return nil, errOtherType
		}
		return nil, avro.ErrSkipCustomType
	}})
}

// partsOf returns the types that stand directly within a type.
func partsOf(n *node) []*node {
	parts := []*node{n.Items, n.Values}
	for i := range n.Branches {
		parts = append(parts, &n.Branches[i])
	}
	for i := range n.Fields {
		parts = append(parts, &n.Fields[i].Type)
	}
	return slices.DeleteFunc(parts, func(p *node) bool { return p == nil })
}
