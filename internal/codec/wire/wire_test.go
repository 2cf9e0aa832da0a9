package wire

import (
	"bytes"
	"encoding/binary"
	"math"
	"slices"
	"testing"
)

// Wherever the bytes are cut, the fields before the cut are read, and all others are zero.
func TestFieldsOfCutBytes(t *testing.T) {
	be := binary.BigEndian
	fields := [][]byte{{7}, be.AppendUint32(nil, math.MaxUint32), be.AppendUint64(nil, 1<<40),
		binary.AppendUvarint(nil, 300),
		binary.AppendVarint(nil, math.MinInt64), []byte("abc"), {1}}
	values := []int64{7, -1, 1 << 40, 300, math.MinInt64, 3, 1}
	all := slices.Concat(fields...)
	for size := range len(all) + 1 {
		r := Reader{Rest: all[:size]}
		got := []int64{int64(r.Byte()), int64(r.Int32()), r.Int64(), int64(r.Uvarint()), r.Varint(),
			int64(len(r.Bytes(3))), int64(r.Byte())}
		want, end := make([]int64, len(values)), 0
		for i, f := range fields {
			if end += len(f); end <= size {
				want[i] = values[i]
			}
		}
		if !slices.Equal(got, want) || r.IsBad != (size < len(all)) || len(r.Rest) > 0 {
			t.Errorf("%d bytes give %v and %+v, want %v", size, got, r, want)
		}
	}
}

func TestImpossibleFields(t *testing.T) {
	negative, long := Reader{Rest: []byte{1}}, Reader{Rest: bytes.Repeat([]byte{0xff}, 20)}
	if negative.Bytes(-1) != nil || !negative.IsBad || long.Uvarint() != 0 || !long.IsBad {
		t.Errorf("a negative size gives %+v, and too long a number %+v", negative, long)
	}
	if r := (Reader{Rest: []byte{}}); r.Bytes(0) == nil {
		t.Error("an empty field is null")
	}
}
