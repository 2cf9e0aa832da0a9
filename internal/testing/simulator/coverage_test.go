package simulator_test

import (
	"slices"
	"testing"

	"github.com/kolkstreams/kolk/internal/testing/simulator"
)

func TestMovesThatNeverTakeEffectAreFound(t *testing.T) {
	var c simulator.Coverage
	h := simulator.Draw(1)
	c.Add(h, simulator.Result{Commands: []string{"pause exits with 0", "rare exits with 1"},
		Hits: map[string]bool{"cut": true}})
	for range 20 {
		c.Add(h, simulator.Result{Commands: []string{"pause exits with 1", "resume exits with 2"},
			Hits: map[string]bool{"cut": false, "abort": false}})
	}
	if idle := c.Idle(); !slices.Equal(idle, []string{"abort", "resume"}) {
		t.Errorf("idle: %q", idle)
	}
}
