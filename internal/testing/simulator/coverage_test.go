//go:build scenarios

package simulator_test

import (
	"slices"
	"strings"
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

func TestFloorOfFoundFlawsAllowsForChance(t *testing.T) {
	const flawed = "reconcile of results that do not depend on order, with a flaw,"
	for _, c := range []struct{ all, least int }{{8, 4}, {75, 48}, {1000, 719}} {
		for found := c.least - 1; found <= c.least; found++ {
			var coverage simulator.Coverage
			for i, h := 0, simulator.Draw(1); i < c.all; i++ {
				notes := []string{flawed}
				if i < found {
					notes = append(notes, flawed+" says different")
				}
				coverage.Add(h, simulator.Result{Commands: notes})
			}
			if err := coverage.Undecided(); (err == nil) != (found == c.least) {
				t.Errorf("%d of %d flaws are found: %v", found, c.all, err)
			}
		}
	}
}

func TestKindsOfDoubtAreCountedByHistory(t *testing.T) {
	var c simulator.Coverage
	c.Add(simulator.Draw(1), simulator.Result{Commands: []string{"doubt restored", "doubt restored"}})
	if got := c.String(); !strings.Contains(got, " 1 restored\n") || !strings.Contains(got, " 0 corrected\n") {
		t.Error(got)
	}
}

func TestLaterSeedsSupplyMissingPairs(t *testing.T) {
	var missing []string
	for _, seed := range []uint64{7, 12} {
		pair := simulator.Draw(seed).Case.Pairs()[0]
		missing = append(missing, pair[0]+" > "+pair[1])
	}
	names := simulator.SeedsWith(missing, 5)
	for _, name := range names {
		h, err := simulator.Named(name)
		if err != nil {
			t.Fatal(err)
		}
		for _, pair := range h.Case.Pairs() {
			missing = slices.DeleteFunc(missing, func(m string) bool { return m == pair[0]+" > "+pair[1] })
		}
	}
	if len(missing) > 0 || len(names) > 2 {
		t.Errorf("the histories %v lack the pairs %v, or one is needless", names, missing)
	}
}
