package engine

import (
	"cmp"
	"fmt"

	"github.com/kolkstreams/kolk/internal/engine/clocks"
	"github.com/kolkstreams/kolk/internal/engine/meta"
)

// A broken invariant would show many steps later, as a wrong or missing result. So tasks check
// their clocks if invariants.Enabled is set. A failed check panics, because a driver would take an
// error for a reason to roll back and try again.

// checks is what the checks remember.
type checks struct {
	clocks clocks.Checker
	// offered is the last result of Task.Offsets, until the task does more. committed is that of the
	// last commit; nil if this task has made none.
	offered, committed []InputOffset
}

// checkProcess ends each call of Process. After a record or a step, it only compares clocks.
func (t *Task) checkProcess(now int64, did bool) error {
	t.require(t.checks.clocks.FindClockBack(t.clocks.View()))
	if did {
		t.checks.offered = nil
		return nil
	}
	problem, err := t.findFaultAtRest(now)
	t.require(problem)
	return err
}

// require panics unless the problem is empty.
func (t *Task) require(problem string) {
	if problem != "" {
		table, _ := t.ClockTable() // the problem matters more than a store that cannot be read
		panic(fmt.Sprintf("task %s breaks an invariant: %s\n%s", t.ID, problem, table))
	}
}

// findFaultAtRest is called when Process has done nothing. Holds read stores, which may fail.
func (t *Task) findFaultAtRest(now int64) (problem string, err error) {
	defer t.recoverError("process", &err)
	t.globals.Pin()
	return cmp.Or(t.findMissingReason(now), t.clocks.View().FindStaleLimit()), nil
}

// findMissingReason compares Wait with Process. If they disagree, a driver spins.
func (t *Task) findMissingReason(now int64) string {
	if t.env.Wake != nil && len(t.calls.All()) > 0 {
		return "" // a call may have ended on another goroutine since
	}
	if w := t.Wait(now); w.Reason == NoReason || w.Reason == DueFirst {
		return "Process has done nothing, but Wait gives no reason"
	}
	return ""
}

// checkRollback is deferred by Rollback. It compares the clocks with those that a new owner would
// read from the committed offsets.
func (t *Task) checkRollback(err *error) {
	t.checks.clocks, t.checks.offered = clocks.Checker{}, nil
	if *err != nil || t.checks.committed == nil {
		return
	}
	compare := func(name string, at, committed int64) {
		if at != committed {
			t.require(fmt.Sprintf("%s is %d after Rollback, but the last commit has %d", name, at, committed))
		}
	}
	var all []meta.Meta
	for _, o := range t.checks.committed {
		m, err := meta.DecodeMeta(o.Metadata)
		if err != nil {
			t.require(err.Error())
		}
		compare("the time of "+t.inputs[o.Input], t.queues.PartitionTime(o.Input), m.PartitionTime)
		all = append(all, m)
	}
	t.clocks.View().CompareWithCommit(all, compare)
}
