//go:build scenarios

package engine_test

import (
	"math"
	"slices"
	"testing"

	"github.com/kolkstreams/kolk/internal/engine"
)

// ahead returns a task that takes three records past the limit.
func ahead(t *testing.T) *world {
	return newWorld(t, 1, func(w *world) { w.env.AheadRecords = 3 })
}

func (w *world) needsSurvey() bool {
	n, err := w.Needs(w.wall)
	return err == nil && n.Survey.IsUrgent
}

func TestTaskThatIsFarAheadWaits(t *testing.T) {
	w := ahead(t)
	w.Inputs().SetAheadLimit(100)
	// The record of 90 is late. The task is as far ahead as before.
	w.add(0, 0, "k=v@50", "k=v@200", "k=v@90", "k=v@210", "k=v@220", "k=v@230", "k=v@80", "k=v@240")
	w.run()
	if waits := w.Wait(0).Reason == engine.Alignment; w.Inputs().Next(0) != 4 || !waits {
		t.Errorf("the task has taken %d records, want 4; waits: %v", w.Inputs().Next(0), waits)
	}
	w.Inputs().SetAheadLimit(225)
	w.run()
	if w.Inputs().Next(0) != 8 {
		t.Errorf("with a later limit the task has taken %d records, want 8", w.Inputs().Next(0))
	}
}

// Another partition may get old records at any time.
func TestTaskThatWaitsForNobodyStillNeedsNewLimits(t *testing.T) {
	w := ahead(t)
	for round := range 2 {
		w.Inputs().SetAheadLimit(math.MaxInt64)
		for n := range 30 {
			if w.needsSurvey() {
				t.Errorf("round %d: the task needs a new limit after %d records, want 30", round, n)
			}
			w.add(0, w.Inputs().Next(0), "k=v@50")
			w.run()
		}
		if needs, waits := w.needsSurvey(), w.Wait(0).Reason == engine.Alignment; !needs || waits {
			t.Errorf("round %d: after 30 records, the task needs a new limit: %v, and waits: %v", round, needs, waits)
		}
	}
}

// Otherwise the slowest task could wait for itself.
func TestRecordsOfAnAbortedTransactionDoNotCountAsAhead(t *testing.T) {
	w := ahead(t)
	w.Inputs().SetAheadLimit(100)
	for range 3 {
		w.add(0, 0, "k=v@50", "k=v@60", "k=v@70", "k=v@80", "k=v@200", "k=v@210", "k=v@220", "k=v@230")
		w.run()
		if w.Inputs().Next(0) != 7 {
			t.Fatalf("the task has taken %d records, want 7", w.Inputs().Next(0))
		}
		if err := w.Rollback(); err != nil {
			t.Fatal(err)
		}
	}
}

func TestSlowestTaskContinuesAfterItsAllowanceHasShrunk(t *testing.T) {
	const taken = 15_000
	w := ahead(t)
	w.Inputs().SetAheadRecords(400_000)
	w.Inputs().SetAheadLimit(100)
	w.add(0, 0, slices.Repeat([]string{"k=v@200"}, taken)...)
	w.run()
	w.Inputs().SetAheadRecords(10_000)
	w.Inputs().SetAheadLimit(200)
	w.add(0, taken, "k=v@300")
	w.run()
	if w.Inputs().Next(0) != taken+1 {
		t.Errorf("the task has taken %d records, want %d", w.Inputs().Next(0), taken+1)
	}
}
