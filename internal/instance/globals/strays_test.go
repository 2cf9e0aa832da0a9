//go:build scenarios

package globals

import "testing"

func TestFullListsOfStraysCostASecondPassOnlyWithCause(t *testing.T) {
	for name, c := range map[string]struct {
		home []uint64
		want int
	}{
		"one custom partitioner": {[]uint64{3, 4}, 0},
		"a key in both":          {[]uint64{2, 3}, 2},
		"a few rows from Send":   {[]uint64{7}, 1},
	} {
		s := strays{home: c.home, away: []uint64{1, 2}, most: 2}
		s.fit.Add([]byte("k"), 0, 2)
		s.fit.Add([]byte("k"), 1, 2) // no hash fits both
		keys := make(map[uint64]bool)
		s.addTo(keys)
		if len(keys) != c.want {
			t.Errorf("%s: %d keys are compared, want %d", name, len(keys), c.want)
		}
	}
}
