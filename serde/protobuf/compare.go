package protobuf

import (
	"fmt"
	"strings"

	"google.golang.org/protobuf/reflect/protoreflect"
)

// reads checks that reader can decode the messages of writer. Fields that only one of them has do
// not matter.
func reads(reader, writer protoreflect.MessageDescriptor) error {
	return comparison{}.messages(reader, writer, "")
}

// holds checks that a schema describes the messages of a Go type. The schema must have every field
// of the Go type, with the same name and number.
func holds(schema, goType protoreflect.MessageDescriptor) error {
	return comparison{all: true}.messages(schema, goType, "")
}

// comparison compares two messages, and the messages in their fields.
type comparison struct {
	all  bool // the reader must have every field of the writer, with the same name
	seen map[pair]bool
}

type pair struct{ reader, writer protoreflect.FullName }

func (c comparison) messages(reader, writer protoreflect.MessageDescriptor, path string) error {
	if reader.IsPlaceholder() || writer.IsPlaceholder() {
		return nil // the type is from a file that only the registry has
	}
	if c.seen == nil {
		c.seen = map[pair]bool{}
	}
	at := pair{reader.FullName(), writer.FullName()}
	if c.seen[at] {
		return nil
	}
	c.seen[at] = true
	for i := range writer.Fields().Len() {
		w := writer.Fields().Get(i)
		r := reader.Fields().ByNumber(w.Number())
		switch {
		case r != nil && (!c.all || r.Name() == w.Name()):
			if err := c.fields(r, w, path+string(w.Name())); err != nil {
				return err
			}
		case c.all:
			return fmt.Errorf("field %q, number %d, is not in the schema", path+string(w.Name()), w.Number())
		}
	}
	return c.together(reader, writer, path)
}

// together checks the rules that concern more than the type of one field: required fields, and
// fields of a oneof.
func (c comparison) together(reader, writer protoreflect.MessageDescriptor, path string) error {
	alone := map[protoreflect.FullName]protoreflect.FieldDescriptor{} // the writer's field, by the reader's oneof
	for i := range reader.Fields().Len() {
		r := reader.Fields().Get(i)
		w := writer.Fields().ByNumber(r.Number())
		if r.Cardinality() == protoreflect.Required && (w == nil || w.Cardinality() != protoreflect.Required) {
			return fmt.Errorf("field %q, number %d, is required, but need not be written", path+string(r.Name()), r.Number())
		}
		if w == nil || r.ContainingOneof() == nil || r.ContainingOneof().IsSynthetic() {
			continue
		}
		choice := r.ContainingOneof().FullName()
		if other := alone[choice]; other != nil &&
			(w.ContainingOneof() == nil || w.ContainingOneof() != other.ContainingOneof()) {
			return fmt.Errorf("fields %q and %q can be written together, but only one of them can be read",
				path+string(other.Name()), path+string(w.Name()))
		}
		alone[choice] = w
	}
	return nil
}

func (c comparison) fields(r, w protoreflect.FieldDescriptor, path string) error {
	if r.Kind() == 0 || w.Kind() == 0 {
		return nil // the type is from a file that only the registry has
	}
	isCut := w.Cardinality() == protoreflect.Repeated && r.Cardinality() != protoreflect.Repeated
	if isCut || r.Kind() != w.Kind() && !widens[w.Kind()][r.Kind()] {
		return fmt.Errorf("field %q, number %d, is written as %s, and cannot be read as %s", path, w.Number(), describe(w),
			describe(r))
	}
	if isMessage(r) {
		return c.messages(r.Message(), w.Message(), path+".")
	}
	return nil
}

func isMessage(f protoreflect.FieldDescriptor) bool { return f.Message() != nil }

// describe returns the type of a field as a .proto file names it.
func describe(f protoreflect.FieldDescriptor) string {
	s := f.Kind().String()
	switch {
	case f.IsMap():
		return "map"
	case f.Message() != nil:
		s = string(f.Message().FullName())
	case f.Enum() != nil:
		s = string(f.Enum().FullName())
	}
	if f.IsList() {
		return "repeated " + s
	}
	return s
}

type kinds map[protoreflect.Kind]bool

// widens has, for the kind of a written field, the other kinds that decode the same value from its
// bytes.
var widens = map[protoreflect.Kind]kinds{
	protoreflect.BoolKind: {
		protoreflect.Int32Kind: true, protoreflect.Int64Kind: true, protoreflect.Uint32Kind: true,
		protoreflect.Uint64Kind: true,
	},
	protoreflect.EnumKind:   {protoreflect.Int32Kind: true, protoreflect.Int64Kind: true},
	protoreflect.Int32Kind:  {protoreflect.Int64Kind: true, protoreflect.EnumKind: true},
	protoreflect.Uint32Kind: {protoreflect.Uint64Kind: true, protoreflect.Int64Kind: true},
	protoreflect.Sint32Kind: {protoreflect.Sint64Kind: true},
	protoreflect.StringKind: {protoreflect.BytesKind: true},
	protoreflect.BytesKind:  {protoreflect.StringKind: true}, // bytes that are not UTF-8 fail when they are decoded
}

// sameBytes reports whether every value has the same bytes in both messages.
func sameBytes(a, b protoreflect.MessageDescriptor) bool { return alike(a, b, map[pair]bool{}) }

func alike(a, b protoreflect.MessageDescriptor, seen map[pair]bool) bool {
	at := pair{a.FullName(), b.FullName()}
	if seen[at] {
		return true
	}
	seen[at] = true
	if a.Fields().Len() != b.Fields().Len() {
		return false
	}
	for i := range a.Fields().Len() {
		f := a.Fields().Get(i)
		g := b.Fields().ByNumber(f.Number())
		if g == nil || f.Kind() != g.Kind() || f.Cardinality() != g.Cardinality() || f.IsPacked() != g.IsPacked() ||
			f.HasPresence() != g.HasPresence() {
			return false
		}
		if isMessage(f) && !alike(f.Message(), g.Message(), seen) {
			return false
		}
	}
	return true
}

// unread describes a message whose data the reader would miss without an error, or returns "".
func unread(reader, writer protoreflect.MessageDescriptor, seen map[pair]bool) string {
	at := pair{reader.FullName(), writer.FullName()}
	if seen[at] || reader.Fields().Len() == 0 || writer.Fields().Len() == 0 {
		return ""
	}
	seen[at] = true
	common := false
	for i := range writer.Fields().Len() {
		w := writer.Fields().Get(i)
		for j := range reader.Fields().Len() {
			r := reader.Fields().Get(j)
			isNamesake := r.Name() == w.Name() ||
				strings.EqualFold(string(r.Name()), string(w.Name())) && reader.Fields().ByName(w.Name()) == nil
			if isNamesake && r.Number() != w.Number() {
				return fmt.Sprintf("field %s has the number %d, and %d in the Go type", w.FullName(), w.Number(), r.Number())
			}
		}
		r := reader.Fields().ByNumber(w.Number())
		if common = common || r != nil; r != nil && isMessage(r) && isMessage(w) {
			if problem := unread(r.Message(), w.Message(), seen); problem != "" {
				return problem
			}
		}
	}
	if common {
		return ""
	}
	return fmt.Sprintf("no field of %s is read: it has %.300s, and the Go type has %.300s",
		writer.FullName(), fieldList(writer), fieldList(reader))
}

func fieldList(m protoreflect.MessageDescriptor) string {
	var all []string
	for i := range m.Fields().Len() {
		all = append(all, fmt.Sprintf("%s = %d", m.Fields().Get(i).Name(), m.Fields().Get(i).Number()))
	}
	return strings.Join(all, ", ")
}
