package clocks

import (
	"testing"

	"github.com/kolkstreams/kolk/internal/engine/input"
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

func TestInterruptedWaitReleasesTheTimersOfItsStart(t *testing.T) {
	var b backlog
	expect := func(next, nextInPause, want int64) {
		t.Helper()
		got := b.latest(func(int) int64 { return next }, func(int) int64 { return nextInPause })
		if got != want {
			t.Errorf("timers may fire up to %d, want %d", got, want)
		}
	}
	b.begin(progress.NewBarrier(), 100)
	b.noteEnds([]int64{5})
	b.begin(progress.NewBarrier(), 200)
	b.noteEnds([]int64{9})
	expect(4, 4, 0)
	expect(5, 5, 100)
	if !b.finish() {
		t.Fatal("no wait follows for the second interruption")
	}
	b.begin(progress.NewBarrier(), 300)
	b.noteEnds([]int64{9})
	expect(8, 8, 100)
	expect(8, input.NoLimit, 300)
	expect(9, 9, Never)
}
