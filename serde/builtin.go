package serde

import "reflect"

// Builtin returns the serde that a stream uses for T if none is given. There is one for string,
// []byte, int64, int32, int16, float64, float32, bool, [16]byte (UUID), struct{} and protobuf.Key.
// For other types ok is false.
func Builtin[T any]() (s Serde[T], ok bool) {
	for _, known := range builtins {
		if s, ok = known.(Serde[T]); ok {
			return s, true
		}
	}
	s, ok = declaredIn(reflect.TypeFor[T]()).(Serde[T])
	return s, ok
}

// declaredIn returns the serde that a struct has as its first field, or nil. That is for generic
// types, which builtins cannot list.
func declaredIn(t reflect.Type) any {
	if t.Kind() != reflect.Struct || t.NumField() == 0 || t.Field(0).Tag.Get("kolk") != "serde" {
		return nil
	}
	return reflect.Zero(t.Field(0).Type).Interface()
}

var builtins = []any{String(), Int64(), Bytes(), Int32(), Int16(), Float64(), Float32(), Bool(), UUID(), None()}
