//go:build scenarios

package simulator_test

import (
	"slices"
	"testing"
	"time"

	"github.com/kolkstreams/kolk/internal/testing/simulator"
)

func needsKill(h *simulator.History) bool {
	return h.Settings.OnDisk && slices.ContainsFunc(h.Moves, func(m simulator.Move) bool { return m.Kind == "kill" })
}

func TestShrinkKeepsOnlyWhatTheFailureNeeds(t *testing.T) {
	h := simulator.Draw(1)
	for !needsKill(h) || len(h.Moves) < 4 {
		h = simulator.Draw(h.Seed + 1)
	}
	for _, every := range []int{1, 2} { // a race fails only now and then
		runs := 0
		small, r := simulator.Shrink(h, simulator.Result{Failure: "n1 first"}, time.Hour,
			func(h *simulator.History) (r simulator.Result) {
				if runs++; needsKill(h) && runs%every == 0 {
					r.Failure = "n1 " + h.Name
				} else if len(h.Moves) == 0 {
					r.Failure = "n2 has another fault"
				}
				return r
			})
		if len(small.Moves) != 1 || small.Settings != (simulator.Settings{OnDisk: true}) ||
			r.Failure != "n1 "+small.Name {
			t.Errorf("if one of %d runs fails, %s remains with failure %q:\n%v", every, small.Name, r.Failure, small)
		}
		for range small.Case.Smaller() {
			t.Fatalf("the case could be smaller:\n%v", small)
		}
		if again, err := simulator.Named(small.Name); err != nil || again.String() != small.String() {
			t.Errorf("the name %s gives %v and\n%v\nwant\n%v", small.Name, err, again, small)
		}
	}
}

func TestShrinkDoesNotTakeAHangForAnotherFailure(t *testing.T) {
	h, first := simulator.Draw(1), simulator.Result{Failure: "the application is still busy"}
	hangs := func(*simulator.History) simulator.Result { return simulator.Result{Failure: hang} }
	if small, r := simulator.Shrink(h, first, time.Hour, hangs); small != h || r.Failure != first.Failure {
		t.Errorf("got %s with failure %q", small.Name, r.Failure)
	}
}

func TestShrinkWithoutTimeRunsNothing(t *testing.T) {
	h := simulator.Draw(1)
	if small, r := simulator.Shrink(h, simulator.Result{Failure: "first"}, 0, nil); small != h || r.Failure != "first" {
		t.Errorf("got %s with failure %q", small.Name, r.Failure)
	}
}

func TestWrongNamesAreRefused(t *testing.T) {
	for _, name := range []string{"", "x", "1.", "1.99999"} {
		if _, err := simulator.Named(name); err == nil {
			t.Errorf("%q names a history", name)
		}
	}
}
