//go:build scenarios

package rank

import (
	"bytes"
	"cmp"
	"math"
	"strings"
	"testing"
)

func checkOrders[S cmp.Ordered](t *testing.T, values ...S) {
	t.Helper()
	for _, sign := range []int{1, -1} {
		var s S
		score := ScoreAt(&s, sign < 0)
		order := func(v S) []byte { s = v; return score.Append(nil) }
		for _, a := range values {
			for _, b := range values {
				// What follows an order must not decide.
				x, y := append(order(a), 0xff), append(order(b), 0)
				if a == b {
					x, y = order(a), order(b)
				}
				if got := bytes.Compare(x, y); got != sign*cmp.Compare(a, b) {
					t.Errorf("%v against %v gives %d, with the sign %d", a, b, got, sign)
				}
			}
			own := order(a)
			order(values[0])
			if score.Set(own); s != a {
				t.Errorf("%v comes back as %v", a, s)
			}
		}
	}
}

func TestOrdersSortAsScoresAndGiveThemBack(t *testing.T) {
	checkOrders(t, math.MinInt64, -1, 0, 1, 256, math.MaxInt64)
	checkOrders[int8](t, -128, 0, 127)
	checkOrders[uint64](t, 0, 1, math.MaxUint64)
	checkOrders(t, math.Inf(-1), -2.5, -5e-324, math.Copysign(0, -1), 0, 5e-324, 1, math.Inf(1))
	checkOrders[float32](t, -1.5, 0, 0.1)
	checkOrders(t, "", "\x00", "\x00\x00", "\x00\x01", "\x01", "a", "a\x00", "ab", "\xff", strings.Repeat("z", MaxScore))
}

func TestImpossibleScoresFail(t *testing.T) {
	nan, long := math.NaN(), strings.Repeat("z", MaxScore+1)
	for want, p := range map[string]any{"NaN": &nan, "1001 bytes": &long} {
		func() {
			defer func() {
				if err, _ := recover().(error); err == nil || !strings.Contains(err.Error(), want) {
					t.Errorf("got %v, want %q", err, want)
				}
			}()
			ScoreAt(p, false).Append(nil)
		}()
	}
}
