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

func TestVerbsThatWriteAndNeverSucceedAreFound(t *testing.T) {
	var c simulator.Coverage
	c.Add(simulator.Draw(1), simulator.Result{Commands: []string{"pause exits with 0", "dlq replay exits with 1"}})
	unused := c.Unused()
	for verb, want := range map[string]bool{"pause": false, "status": false, "dlq replay": true, "reset": true} {
		if slices.Contains(unused, verb) != want {
			t.Errorf("%s: the unused verbs are %q", verb, unused)
		}
	}
}
