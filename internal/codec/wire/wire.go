// Package wire reads the fields of binary formats from bytes that may be damaged.
package wire

import "encoding/binary"

// Reader reads fields in order. After the first field that does not fit, IsBad is set and all
// further fields are zero. So a caller needs to check only in loops, and at the end.
type Reader struct {
	Rest  []byte // what is not read yet
	IsBad bool
}

// Require marks the bytes as bad unless ok. It reports whether all is well so far.
func (r *Reader) Require(ok bool) bool {
	if !ok {
		r.Rest, r.IsBad = nil, true
	}
	return !r.IsBad
}

// Bytes returns the next n bytes, without a copy; nil if they are missing.
func (r *Reader) Bytes(n int64) (b []byte) {
	if r.Require(n >= 0 && n <= int64(len(r.Rest))) {
		b, r.Rest = r.Rest[:n:n], r.Rest[n:]
	}
	return b
}

// Fixed is Bytes for a number of a fixed size. If the bytes are missing, it returns zeros.
func (r *Reader) Fixed(n int64) []byte {
	if b := r.Bytes(n); b != nil {
		return b
	}
	return make([]byte, n)
}

// Byte reads a byte.
func (r *Reader) Byte() byte { return r.Fixed(1)[0] }

// Uint16 reads two bytes, the highest first.
func (r *Reader) Uint16() uint16 { return binary.BigEndian.Uint16(r.Fixed(2)) }

// Int32 reads four bytes, the highest first.
func (r *Reader) Int32() int32 { return int32(binary.BigEndian.Uint32(r.Fixed(4))) }

// Int64 reads eight bytes, the highest first.
func (r *Reader) Int64() int64 { return int64(binary.BigEndian.Uint64(r.Fixed(8))) }

// Uvarint reads what binary.AppendUvarint writes.
func (r *Reader) Uvarint() uint64 {
	v, n := binary.Uvarint(r.Rest)
	if r.Require(n > 0) {
		r.Rest = r.Rest[n:]
	}
	return v
}

// Varint reads what binary.AppendVarint writes.
func (r *Reader) Varint() int64 {
	v := r.Uvarint()
	return int64(v>>1) ^ -int64(v&1)
}

// Counted reads bytes that are preceded by their number, as a Uvarint.
func (r *Reader) Counted() []byte { return r.Bytes(r.Count()) }

// Count reads a Uvarint that counts bytes, or entries of at least one byte. A number larger than
// the rest is bad: damage must not cause a nearly endless loop.
func (r *Reader) Count() int64 {
	if n := r.Uvarint(); r.Require(n <= uint64(len(r.Rest))) {
		return int64(n)
	}
	return 0
}
