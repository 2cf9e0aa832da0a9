//go:build scenarios

package overview

import (
	"slices"
	"testing"
	"time"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/clocks"
	"github.com/kolkstreams/kolk/internal/engine/graph"
)

func TestPendingWorkCountsEachTaskWithoutLagOnce(t *testing.T) {
	a, b := &graph.Node{Name: "a"}, &graph.Node{Name: "b"}
	task := func(lag int64, agenda ...clocks.Pending) Task { return Task{Lag: lag, Pending: PendingOf(agenda)} }
	got := pendingIn([]Task{
		task(0, clocks.Pending{Node: b, Kind: clocks.KeyedTimers, Due: 9},
			clocks.Pending{Node: b, Kind: clocks.PeriodicTimers, Due: 8}, clocks.Pending{Node: a, Due: engine.Never}),
		task(0, clocks.Pending{Node: b, Kind: clocks.KeyedTimers, Due: 7}, clocks.Pending{Node: a, Due: engine.Never - 1}),
		task(1, clocks.Pending{Node: a, Due: 1}),
		{LagUnknown: true, Pending: PendingOf([]clocks.Pending{{Node: a, Due: 1}})},
		{}, // of an earlier release
	})
	want := []Pending{
		{"a", "results", time.Date(9999, 12, 31, 0, 0, 0, 0, time.UTC), 1},
		{"b", "stream-timers", time.UnixMilli(7).UTC(), 2},
	}
	if !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
