//go:build scenarios

package engine_test

import (
	"fmt"
	"testing"

	"github.com/kolkstreams/kolk/internal/engine/meta"
)

// These tests are about offsets that an earlier release has committed, or reads after a rollback.

// That release takes the latest of these clocks for the calls that it finds in the store.
func TestEachInputOwesTheCallsUnderWay(t *testing.T) {
	r := newRig(t, "s > window; a > call > @s, b > map")
	r.take(100, 200)
	r.commit()
	for i := range r.committed {
		if owed, ok := r.metaOf(i).Times.Owed.Get(); !ok || owed-1 != 100 {
			t.Errorf("input %d owes from %d on, want 100", i, owed-1)
		}
	}
}

// Else all tasks behind it would go by the clocks for that release, which in a cycle wait for ever.
func TestNewOwnerCommitsTheHoldOfAPartitionWithoutRecords(t *testing.T) {
	r := newRig(t, "s > window; a > hold > @s")
	m := r.metaOf(0)
	m.Marks = nil
	r.committed[0].Metadata = m.Encode()
	if r.reopen(); !r.HasUncommitted() {
		t.Error("nothing to commit")
	}
}

func TestCommitSaysThatTheTaskHasLimits(t *testing.T) {
	r := newRig(t, "a > hold > window")
	r.commit()
	if m := r.metaOf(0).Marks; m == nil || !m.HasLimits {
		t.Errorf("marks %+v, want HasLimits", m)
	}
}

func TestIdleTimeGoesOnFromTheClockOfAnEarlierOwner(t *testing.T) {
	for _, isFormer := range []bool{false, true} {
		r := newRig(t, "a > hold > !out", closeIdle(5))
		r.add(0, 500, 520)
		r.pass(10)
		r.expect("before the move", "!out 500")
		if r.commit(); isFormer {
			m := r.metaOf(0)
			m.Marks = nil
			m.SetClock(meta.IdleClock(), 530)
			r.committed[0].Metadata = m.Encode()
		}
		r.reopen()
		r.pass(19)
		r.expect("a millisecond early", "")
		r.pass(1)
		r.expect(fmt.Sprint("20 ms after the clock; 598abfd: ", isFormer), "!out 520")
	}
}
