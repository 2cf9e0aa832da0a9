package avro

import (
	"encoding"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/kolkstreams/kolk/internal/codec/shape"
)

// These methods implement shape.Derived, by which Build refuses a store that would change values.

func (typed[T]) GoType() reflect.Type { return reflect.TypeFor[T]() }

func (typed[T]) Forgets(hasFineTimes bool) shape.Forgotten {
	if isCut(elementOf(reflect.TypeFor[T]()), hasFineTimes) {
		return withoutTag("the value")
	}
	for _, f := range fieldsIn(reflect.TypeFor[T](), make(map[reflect.Type]bool)) {
		if lost := f.forgotten(hasFineTimes); lost.Problem != "" {
			return lost
		}
	}
	return shape.Forgotten{}
}

func (typed[T]) HasFineTimes() bool {
	return slices.ContainsFunc(fieldsIn(reflect.TypeFor[T](), make(map[reflect.Type]bool)), func(f structField) bool {
		return strings.HasSuffix(f.unit(), "-micros") || strings.HasSuffix(f.unit(), "-nanos")
	})
}

// structField is a field of the struct in.
type structField struct {
	reflect.StructField
	in reflect.Type
}

// fieldsIn returns the fields of all structs in a value, except those that are meant to be left
// out.
func fieldsIn(t reflect.Type, seen map[reflect.Type]bool) (all []structField) {
	t = elementOf(t)
	writesItself := reflect.PointerTo(t).Implements(reflect.TypeFor[encoding.TextMarshaler]())
	if t.Kind() != reflect.Struct || writesItself || seen[t] {
		return nil
	}
	seen[t] = true
	for f := range t.Fields() {
		if f.Name == "_" || f.Tag.Get("avro") == "-" {
			continue
		}
		all = append(append(all, structField{f, t}), fieldsIn(f.Type, seen)...)
	}
	return all
}

// elementOf returns the type that is inside of pointers, slices, arrays and maps.
func elementOf(t reflect.Type) reflect.Type {
	containers := []reflect.Kind{reflect.Pointer, reflect.Slice, reflect.Array, reflect.Map}
	for i := 0; i < 8 && slices.Contains(containers, t.Kind()); i++ { // a type may contain itself
		t = t.Elem()
	}
	return t
}

// unit returns the logical type of time in the tag, or "".
func (f structField) unit() string {
	for _, option := range strings.Split(f.Tag.Get("avro"), ",")[1:] {
		if _, isTime := avroTimes[unit(option)]; isTime {
			return option
		}
	}
	return ""
}

func (f structField) forgotten(hasFineTimes bool) shape.Forgotten {
	field := fmt.Sprintf("the field %s of %v", f.Name, f.in)
	switch t := deref(f.Type); {
	case !f.IsExported() && (!f.Anonymous || t.Kind() != reflect.Struct):
		return shape.Forgotten{Problem: field + " is not exported",
			Remedy: `export it with a default in its tag, or tag it avro:"-" if it is meant to be forgotten; ` +
				"both keep the state"}
	case f.unit() != "" || !isCut(elementOf(t), hasFineTimes):
		return shape.Forgotten{}
	case t == durationType:
		return withoutUnit(field, "time")
	case t == timeType:
		return withoutUnit(field, "timestamp")
	}
	return withoutTag(field)
}

// isCut reports whether the default unit is too coarse for a type.
func isCut(t reflect.Type, hasFineTimes bool) bool {
	return t == durationType || t == timeType && hasFineTimes
}

const noUnit = " has no unit of time, so Avro cuts it to milliseconds"

func withoutUnit(field, logicalType string) shape.Forgotten {
	return shape.Forgotten{Problem: field + noUnit,
		Remedy: fmt.Sprintf("if those are enough, add %[1]s-millis to its tag, which keeps the state; otherwise add "+
			"%[1]s-micros, and give a store that has rows a new store.Version", logicalType)}
}

// withoutTag is for times that are no field of their own.
func withoutTag(what string) shape.Forgotten {
	return shape.Forgotten{Problem: what + noUnit,
		Remedy: "give the schema with registry.WithSchema, which keeps the state if it is the registered one; or put " +
			"each time into a struct with a tag, and give a store that has rows a new store.Version"}
}
