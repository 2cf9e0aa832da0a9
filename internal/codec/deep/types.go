package deep

import (
	"reflect"
	"time"
)

// parts says what the values of a type have in their own memory.
type parts uint8

const (
	hasRefs parts = 1 << iota // also interfaces, channels and functions
	hasStrings
	hasFloats
	hasTimes
)

var timeType = reflect.TypeFor[time.Time]()

func partsOf(t reflect.Type) (has parts) {
	switch t.Kind() {
	case reflect.Pointer, reflect.Slice, reflect.Map, reflect.Interface, reflect.Chan, reflect.Func,
		reflect.UnsafePointer:
		return hasRefs
	case reflect.String:
		return hasStrings
	case reflect.Float32, reflect.Float64, reflect.Complex64, reflect.Complex128:
		return hasFloats
	case reflect.Array:
		return partsOf(t.Elem())
	case reflect.Struct:
		if t.ConvertibleTo(timeType) {
			return hasTimes
		}
		for i := range t.NumField() {
			has |= partsOf(t.Field(i).Type)
		}
	}
	return has
}

// IsShareable reports whether nothing that is done to a copy of a value can change the value. A
// time is shareable: nobody changes a time zone.
func IsShareable(t reflect.Type) bool { return partsOf(t)&hasRefs == 0 }

// HasFixedSize reports whether all values of a type need the same memory.
func HasFixedSize(t reflect.Type) bool { return partsOf(t)&(hasRefs|hasStrings) == 0 }

// IsPointerFree reports whether a type consists of numbers and booleans.
func IsPointerFree(t reflect.Type) bool { return partsOf(t)&^hasFloats == 0 }

// IsExact reports whether a type consists of integers, booleans and strings. So == compares the
// content of two values.
func IsExact(t reflect.Type) bool { return partsOf(t)&^hasStrings == 0 }

// Lossless marks a serde that embeds it: its values have no references, it refuses none, and each
// comes back bit for bit. A user's serde cannot have the mark, even if it embeds such a serde.
type Lossless struct{}

// IsLossless has a parameter that only this module can name.
func (Lossless) IsLossless(Lossless) {}
