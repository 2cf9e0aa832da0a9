//go:build scenarios

package verbs

import "testing"

func TestTheMemoryLimitGivesWayToTheLiveHeap(t *testing.T) {
	for _, c := range []struct{ memory, live, want int64 }{{256, 150, 224}, {256, 500, 641}, {1, 10, 112}} {
		if got := softLimit(c.memory<<20, c.live<<20) >> 20; got != c.want {
			t.Errorf("%+v: got %d MiB", c, got)
		}
	}
}
