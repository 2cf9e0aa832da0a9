//go:build scenarios

package simulator_test

import (
	"strings"
	"testing"

	"github.com/kolkstreams/kolk/internal/testing/simulator"
	"github.com/kolkstreams/kolk/internal/testing/tier"
)

func TestRepairWithoutItsRestoreFails(t *testing.T) {
	// In the first, later results show the old state. In the second, no input follows, so only a store does.
	for name, want := range tier.Pick(nil, map[string]string{"44+bugs": "missing: out-", "50+bugs": "missing: store"}) {
		h, err := simulator.Named(name)
		if err != nil {
			t.Fatal(err)
		}
		h.Incident.GivesUp = true
		if r := simulator.Simulate(t, h); !strings.Contains(r.Failure, want) {
			t.Errorf("history %s ends with %q, want a failure with %q", name, r.Failure, want)
		}
	}
}

// In about every other run, the pause begins when a join has moved its clock to a record that still
// waits. The recomputation then holds unmatched records that the application has sent.
func TestRepairRepeatsNoUnmatchedRecord(t *testing.T) {
	for range tier.Pick(0, 3) {
		h, err := simulator.Named("260106000075+bugs")
		if err != nil {
			t.Fatal(err)
		}
		if r := simulator.Simulate(t, h); r.Failure != "" {
			t.Error(r.Failure)
		}
	}
}
