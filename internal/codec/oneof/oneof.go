// Package oneof reads and sets the structs of avro.OneOf and protobuf.OneOf. Such a struct has a
// pointer for each type of records, and exactly one of them is set.
//
// Of accepts no other field, so the struct has the memory of an array of pointers. Access by
// reflection would move each value to the heap.
package oneof

import (
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"unsafe"

	"github.com/kolkstreams/kolk/internal/codec/usertopic"
)

// Struct describes T, which is such a struct or a pointer to one.
type Struct[T any] struct {
	fields    []reflect.StructField
	isPointer bool
}

// Of returns the Struct of T, or an error that says why T is none.
func Of[T any]() (Struct[T], error) {
	t := reflect.TypeFor[T]()
	fields, err := FieldsOf(t)
	return Struct[T]{fields, t.Kind() == reflect.Pointer}, err
}

// FieldsOf returns the fields of such a struct, or of a pointer to one.
func FieldsOf(t reflect.Type) ([]reflect.StructField, error) {
	const remedy = "OneOf needs a struct with an exported pointer field for each type of records, and no other field"
	if t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	if t.Kind() != reflect.Struct || t.NumField() == 0 {
		return nil, fmt.Errorf("%v has no fields: %s", t, remedy)
	}
	for f := range t.Fields() {
		isRecord := f.Type.Kind() == reflect.Pointer && f.Type.Elem().Kind() == reflect.Struct
		if !isRecord || !f.IsExported() || f.Anonymous {
			return nil, fmt.Errorf("field %s of %v does not fit: %s", f.Name, t, remedy)
		}
	}
	return slices.Collect(t.Fields()), nil
}

// Fields returns the fields. Other methods identify a field by its index here.
func (s Struct[T]) Fields() []reflect.StructField { return s.fields }

func (s Struct[T]) pointers(v *T) []unsafe.Pointer {
	first := unsafe.Pointer(v)
	if s.isPointer {
		first = *(*unsafe.Pointer)(first)
	}
	return unsafe.Slice((*unsafe.Pointer)(first), len(s.fields))
}

// Chosen returns the field that is set, or an error unless there is exactly one. v must not be nil.
func (s Struct[T]) Chosen(v T) (field int, err error) {
	set := 0
	for i, p := range s.pointers(&v) {
		if p != nil {
			set, field = set+1, i
		}
	}
	if set != 1 {
		return 0, s.notOne(v)
	}
	return field, nil
}

// notOne returns the error for a value in which no field is set, or several.
func (s Struct[T]) notOne(v T) error {
	var names []string
	for i, p := range s.pointers(&v) {
		if p != nil {
			names = append(names, s.fields[i].Name)
		}
	}
	if len(names) == 0 {
		return fmt.Errorf("no field of %v is set: set exactly one", reflect.TypeFor[T]())
	}
	return fmt.Errorf("fields %s of %v are set: set exactly one", strings.Join(names, " and "), reflect.TypeFor[T]())
}

// Get returns a field of v.
func (s Struct[T]) Get(v T, field int) any {
	return reflect.NewAt(s.fields[field].Type.Elem(), s.pointers(&v)[field]).Interface()
}

// New returns a value in which a field points to an empty record.
func (s Struct[T]) New(field int) (v T) {
	if s.isPointer {
		*(*unsafe.Pointer)(unsafe.Pointer(&v)) = reflect.New(reflect.TypeFor[T]().Elem()).UnsafePointer()
	}
	s.pointers(&v)[field] = reflect.New(s.fields[field].Type.Elem()).UnsafePointer()
	return v
}

// Lacks returns the error for a record of an application's own topic that has a type for which the
// struct has no field. It also gives a notice. The start is not refused, because that would end the
// older instances of a rolling deploy that adds a type, and forbid its rollback.
func Lacks(topic *usertopic.Topic, name string) error {
	topic.Notice("type "+name, "another build may have written a "+name+", which this build cannot read",
		"keep the field of a type for as long as rows or unread records have that type")
	return NoField(name)
}

// ErrUnion is the error for a topic that has all its types in one Avro schema.
var ErrUnion = errors.New("the schema is a union of types, and OneOf needs a schema for each type: " +
	"use avro.For with the same struct")

// NoField returns the error for a record of a type that the struct does not have.
func NoField(name string) error {
	return fmt.Errorf("the record is a %s, for which there is no field: add one to the struct of OneOf", name)
}
