package element

import (
	"bytes"
	"fmt"
	"math"
	"slices"
	"testing"
)

// Changelogs have these bytes.
func TestLayout(t *testing.T) {
	name := append(Prefix(nil, []byte("k")), 'e')
	got := fmt.Sprintf("%x %x %x", name, Header(nil, []byte("k")), append(Index(nil, 1, 5), name...))
	if want := "00016b65 fb00016b fd800000000000000500016b65"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestCutFindsTheKey(t *testing.T) {
	for _, key := range [][]byte{{}, {0xff, 0xff}, bytes.Repeat([]byte{0xfb}, 64_000)} {
		for _, el := range [][]byte{{}, {0xff}, []byte("element")} {
			name := append(Prefix(nil, key), el...)
			for i, n := range [][]byte{name, append(Header(nil, key), el...), append(Index(nil, Queues-1, -3), name...)} {
				k, e, ok := Cut(n)
				if !ok || !bytes.Equal(k, key) || !bytes.Equal(e, el) {
					t.Errorf("%.20x: got %.20x, %x, %v", n, k, e, ok)
				}
				if IsAuxiliary(n) != (i > 0) || (bytes.Compare(n, End()) < 0) != (i == 0) {
					t.Errorf("%.20x is on the wrong side of End", n)
				}
			}
			if bytes.Compare(name, After(Prefix(nil, key))) >= 0 {
				t.Errorf("%.20x is outside the range of its key", name)
			}
		}
	}
	for _, name := range []string{"", "\x00", "\x00\x02k", "\xfb", "\xfc\x00\x00", "\xfc12345678"} {
		if _, _, ok := Cut([]byte(name)); ok {
			t.Errorf("%q was taken apart", name)
		}
	}
}

func TestIndexIsInTheOrderOfTime(t *testing.T) {
	var names [][]byte
	for _, at := range []int64{math.MinInt64, -1, 0, 255, 256, math.MaxInt64} {
		names = append(names, Index(nil, 0, at))
		if got, _, ok := CutIndex(names[len(names)-1]); !ok || got != at {
			t.Errorf("got %d, want %d", got, at)
		}
	}
	if !slices.IsSortedFunc(append(names, Index(nil, 1, math.MinInt64)), bytes.Compare) {
		t.Errorf("not sorted: %x", names)
	}
}
