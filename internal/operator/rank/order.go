package rank

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"reflect"
)

// An order is bytes that sort as members are ranked: the best first.

// MaxScore is the length in bytes of the longest string that can be a score.
const MaxScore = 1000

const sign = 1 << 63

var errNaN = errors.New("the score is NaN, which has no place in an order; filter such records out")

// Score converts between a variable of an ordered type and orders.
type Score struct {
	v            reflect.Value
	isDescending bool
}

// ScoreAt returns the Score for the variable that p points to.
func ScoreAt(p any, isDescending bool) Score { return Score{reflect.ValueOf(p).Elem(), isDescending} }

// Append appends the order of the variable. No order is the beginning of another one. Append panics
// if the value cannot be a score, so that the record fails.
func (s Score) Append(dst []byte) []byte {
	from := len(dst)
	switch v := s.v; {
	case v.CanInt():
		dst = binary.BigEndian.AppendUint64(dst, uint64(v.Int())^sign)
	case v.CanUint():
		dst = binary.BigEndian.AppendUint64(dst, v.Uint())
	case v.CanFloat():
		dst = binary.BigEndian.AppendUint64(dst, floatOrder(v.Float()))
	default:
		dst = appendText(dst, v.String())
	}
	if s.isDescending {
		invert(dst[from:])
	}
	return dst
}

// Set sets the variable to the value that has an order.
func (s Score) Set(order []byte) {
	if s.isDescending {
		order = bytes.Clone(order)
		invert(order)
	}
	if s.v.Kind() == reflect.String {
		s.v.SetString(string(bytes.ReplaceAll(order[:len(order)-2], []byte{0, 1}, []byte{0})))
		return
	}
	switch v, n := s.v, binary.BigEndian.Uint64(order); {
	case v.CanInt():
		v.SetInt(int64(n ^ sign))
	case v.CanUint():
		v.SetUint(n)
	case n&sign != 0:
		v.SetFloat(math.Float64frombits(n ^ sign))
	default:
		v.SetFloat(math.Float64frombits(^n))
	}
}

func floatOrder(f float64) uint64 {
	switch {
	case math.IsNaN(f):
		panic(errNaN)
	case f < 0:
		return ^math.Float64bits(f)
	}
	return math.Float64bits(f) | sign // the same for 0 and -0
}

// appendText writes a zero byte as 0 1, and ends with 0 0.
func appendText(dst []byte, s string) []byte {
	if len(s) > MaxScore {
		panic(fmt.Errorf("the score is a string of %d bytes, at most %d are possible; return its beginning",
			len(s), MaxScore))
	}
	for i := range len(s) {
		if dst = append(dst, s[i]); s[i] == 0 {
			dst = append(dst, 1)
		}
	}
	return append(dst, 0, 0)
}

func invert(b []byte) {
	for i := range b {
		b[i] = ^b[i]
	}
}

// Earliest appends the order in which the earliest event time is the best.
func Earliest(dst []byte, at int64) []byte {
	return binary.BigEndian.AppendUint64(dst, uint64(at)^sign)
}

// WithoutTime returns what Earliest or Latest has appended to.
func WithoutTime(order []byte) []byte { return order[:max(0, len(order)-8)] }

// Latest appends the order in which the latest event time is the best.
func Latest(dst []byte, at int64) []byte { return Earliest(dst, ^at) }
