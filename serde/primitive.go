package serde

import (
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"math"

	"github.com/kolkstreams/kolk/internal/codec/deep"
)

func wrongSize(what string, want, got int) error {
	return fmt.Errorf("serde: %s wants %d bytes, got %d", what, want, got)
}

// String returns a serde for text, which is stored as UTF-8. Invalid UTF-8 is stored unchanged.
func String() Serde[string] { return text[string]{} }

// StringOf returns the serde of String for a named string type, such as CustomerID.
func StringOf[T ~string]() Serde[T] { return text[T]{} }

type text[T ~string] struct{ deep.Lossless }

func (text[T]) String() string                         { return "string" }
func (text[T]) Encode(dst []byte, v T) ([]byte, error) { return append(nonNil(dst), v...), nil }
func (text[T]) Decode(src []byte) (T, error)           { return T(src), nil }

// nonNil makes sure that the empty text is not encoded as a nil slice, which would mean null.
func nonNil(dst []byte) []byte {
	if dst == nil {
		return []byte{}
	}
	return dst
}

// Bytes returns a serde that stores bytes unchanged. Decode returns a copy. A nil slice is encoded
// as null.
func Bytes() Serde[[]byte] { return raw{} }

type raw struct{}

func (raw) String() string { return "bytes" }

func (raw) Encode(dst []byte, v []byte) ([]byte, error) {
	if v == nil {
		return nil, nil
	}
	return append(nonNil(dst), v...), nil
}

// Decode does not append, which takes a slower path through the allocator.
func (raw) Decode(src []byte) ([]byte, error) {
	v := make([]byte, len(src))
	copy(v, src)
	return v, nil
}

// Int64 returns a serde with eight bytes, big-endian, like Java's LongSerde.
func Int64() Serde[int64] { return int64s[int64]{} }

// Int64Of returns the serde of Int64 for a named integer type.
func Int64Of[T ~int64]() Serde[T] { return int64s[T]{} }

type int64s[T ~int64] struct{ deep.Lossless }

func (int64s[T]) String() string { return "int64" }
func (int64s[T]) Encode(dst []byte, v T) ([]byte, error) {
	return binary.BigEndian.AppendUint64(dst, uint64(v)), nil
}
func (int64s[T]) Decode(src []byte) (T, error) {
	if len(src) != 8 {
		return 0, wrongSize("int64", 8, len(src))
	}
	return T(binary.BigEndian.Uint64(src)), nil
}

// Int32 returns a serde with four bytes, big-endian, like Java's IntegerSerde.
func Int32() Serde[int32] { return int32s{} }

type int32s struct{ deep.Lossless }

func (int32s) String() string { return "int32" }
func (int32s) Encode(dst []byte, v int32) ([]byte, error) {
	return binary.BigEndian.AppendUint32(dst, uint32(v)), nil
}
func (int32s) Decode(src []byte) (int32, error) {
	if len(src) != 4 {
		return 0, wrongSize("int32", 4, len(src))
	}
	return int32(binary.BigEndian.Uint32(src)), nil
}

// Int16 returns a serde with two bytes, big-endian, like Java's ShortSerde.
func Int16() Serde[int16] { return int16s{} }

type int16s struct{ deep.Lossless }

func (int16s) String() string { return "int16" }
func (int16s) Encode(dst []byte, v int16) ([]byte, error) {
	return binary.BigEndian.AppendUint16(dst, uint16(v)), nil
}
func (int16s) Decode(src []byte) (int16, error) {
	if len(src) != 2 {
		return 0, wrongSize("int16", 2, len(src))
	}
	return int16(binary.BigEndian.Uint16(src)), nil
}

// Float64 returns a serde with the eight bytes of IEEE 754, big-endian, like Java's DoubleSerde.
func Float64() Serde[float64] { return float64s{} }

type float64s struct{ deep.Lossless }

func (float64s) String() string { return "float64" }
func (float64s) Encode(dst []byte, v float64) ([]byte, error) {
	return binary.BigEndian.AppendUint64(dst, math.Float64bits(v)), nil
}
func (float64s) Decode(src []byte) (float64, error) {
	if len(src) != 8 {
		return 0, wrongSize("float64", 8, len(src))
	}
	return math.Float64frombits(binary.BigEndian.Uint64(src)), nil
}

// Float32 returns a serde with the four bytes of IEEE 754, big-endian, like Java's FloatSerde.
func Float32() Serde[float32] { return float32s{} }

type float32s struct{ deep.Lossless }

func (float32s) String() string { return "float32" }
func (float32s) Encode(dst []byte, v float32) ([]byte, error) {
	return binary.BigEndian.AppendUint32(dst, math.Float32bits(v)), nil
}
func (float32s) Decode(src []byte) (float32, error) {
	if len(src) != 4 {
		return 0, wrongSize("float32", 4, len(src))
	}
	return math.Float32frombits(binary.BigEndian.Uint32(src)), nil
}

// Bool returns a serde with one byte: 1 for true, 0 for false.
func Bool() Serde[bool] { return bools{} }

type bools struct{ deep.Lossless }

func (bools) String() string { return "bool" }
func (bools) Encode(dst []byte, v bool) ([]byte, error) {
	if v {
		return append(dst, 1), nil
	}
	return append(dst, 0), nil
}
func (bools) Decode(src []byte) (bool, error) {
	if len(src) != 1 {
		return false, wrongSize("bool", 1, len(src))
	}
	if src[0] > 1 {
		return false, fmt.Errorf("serde: bool wants 0 or 1, got %d", src[0])
	}
	return src[0] == 1, nil
}

// UUID returns a serde with the 36 characters of the text form, like Java's UUIDSerde.
func UUID() Serde[[16]byte] { return uuids{} }

type uuids struct{ deep.Lossless }

func (uuids) String() string { return "uuid" }

func (uuids) Encode(dst []byte, v [16]byte) ([]byte, error) {
	dst = hex.AppendEncode(dst, v[:4])
	for at := 4; at < 10; at += 2 {
		dst = hex.AppendEncode(append(dst, '-'), v[at:at+2])
	}
	return hex.AppendEncode(append(dst, '-'), v[10:]), nil
}

func (uuids) Decode(src []byte) (v [16]byte, err error) {
	if len(src) != 36 {
		return v, wrongSize("uuid", 36, len(src))
	}
	if src[8] != '-' || src[13] != '-' || src[18] != '-' || src[23] != '-' {
		return v, fmt.Errorf("serde: uuid %q has no hyphens at 8, 13, 18 and 23", src)
	}
	var plain [32]byte
	n := copy(plain[:], src[:8])
	n += copy(plain[n:], src[9:13])
	n += copy(plain[n:], src[14:18])
	n += copy(plain[n:], src[19:23])
	copy(plain[n:], src[24:])
	if _, err = hex.Decode(v[:], plain[:]); err != nil {
		return v, fmt.Errorf("serde: uuid %q: %w", src, err)
	}
	return v, nil
}

// None returns a serde for keys or values that the application does not use. It encodes null, and
// Decode ignores the bytes.
func None() Serde[struct{}] { return none{} }

type none struct{}

func (none) String() string                          { return "none" }
func (none) Encode([]byte, struct{}) ([]byte, error) { return nil, nil }
func (none) Decode([]byte) (struct{}, error)         { return struct{}{}, nil }

// None is Nullable, so that sources do not drop records with a null value.
func (none) Null() struct{}       { return struct{}{} }
func (none) IsNull(struct{}) bool { return false }
