package engine

import (
	"testing"

	"github.com/kolkstreams/kolk/internal/engine/progress"
)

func TestBacklogEndsAtTheFirstEndsUnlessRecordsAreLost(t *testing.T) {
	for name, c := range map[string]struct {
		surveys [][]int64
		want    bool
	}{
		"no survey":     {nil, false},
		"one is unread": {[][]int64{{5, 6}}, false},
		"later records": {[][]int64{{5, 5}, {9, 9}}, true},
		"lost records":  {[][]int64{{5, 9}, {5, 4}}, true},
	} {
		b := backlog{barrier: progress.NewBarrier()}
		for _, ends := range c.surveys {
			b.noteEnds(ends)
		}
		if got := b.isRead(func(int) int64 { return 5 }); got != c.want {
			t.Errorf("%s: read is %v", name, got)
		}
	}
}
