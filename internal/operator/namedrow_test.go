//go:build scenarios

package operator

import (
	"math"
	"reflect"
	"testing"

	"github.com/kolkstreams/kolk/serde"
)

// splitNamedRow, which Decode calls, is that of release 0.4.0.
func TestMarkOfACorrectionKeepsTheRow(t *testing.T) {
	s := NamedRows(serde.String())
	for _, start := range []int64{0, 127, 128, math.MaxInt64} {
		for _, want := range []NamedRow[string]{{}, {IsCorrection: true}, {Has: true, Value: "v", IsCorrection: true}} {
			want.Key, want.Start = []byte{0}, start
			b, _ := s.Encode(nil, want)
			if got, err := s.Decode(b); err != nil || !reflect.DeepEqual(got, want) {
				t.Errorf("%+v becomes %+v, %v", want, got, err)
			}
		}
	}
}
