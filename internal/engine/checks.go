package engine

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/meta"
)

// A broken invariant would show many steps later, as a wrong or missing result. So tasks check
// their clocks if invariants.Enabled is set. A failed check panics, because a driver would take an
// error for a reason to roll back and try again.

// checks is what the checks remember.
type checks struct {
	times []int64 // the stream time, and then the clocks by gate, at the last check
	// offered is the last result of Task.Offsets, until the task does more. committed is that of the
	// last commit; nil if this task has made none.
	offered, committed []InputOffset
}

// checkProcess ends each call of Process. After a record or a step, it only compares clocks.
func (t *Task) checkProcess(now int64, did bool) error {
	t.require(t.findClockBack())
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

// findClockBack looks for a clock that is earlier than at the last call.
func (t *Task) findClockBack() (problem string) {
	times := &t.checks.times
	for len(*times) <= len(t.limits.gates) {
		*times = append(*times, -1)
	}
	compare := func(index int, name string, at int64) {
		if before := (*times)[index]; at < before {
			problem = fmt.Sprintf("%s has gone back from %d to %d", name, before, at)
		}
		(*times)[index] = at
	}
	compare(0, "stream time", t.streamTime)
	for k, g := range t.limits.gates {
		if g.time != nil {
			compare(k+1, g.name, g.time.Now())
		}
	}
	return problem
}

// findFaultAtRest is called when Process has done nothing. Holds read stores, which may fail.
func (t *Task) findFaultAtRest(now int64) (problem string, err error) {
	defer t.recoverError("process", &err)
	t.globals.Pin()
	return cmp.Or(t.findMissingReason(now), t.findStaleLimit()), nil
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

// findStaleLimit looks for a limit that computeLimits would move, although no flag says so.
func (t *Task) findStaleLimit() string {
	m := &t.limits
	if m.isStale || m.hasOldHolds || t.steps.isUnfinished {
		return ""
	}
	// A checkpoint has found a store empty, and the next commit ends its hold: see endEmptyHolds.
	if slices.ContainsFunc(t.agenda.of(Expiry), func(x *Item) bool { return x.hadEntries && t.pendingAt(x) == Never }) {
		return ""
	}
	for _, g := range m.active {
		at := g.least(func(i int) int64 {
			if t.isInOrder(i) && t.queues.IsDecoded(i) { // a record that waits counts only at its turn
				return max(g.lent[i].limit, t.queues.PartitionTime(i))
			}
			return t.watermarkOf(g, i)
		}).At
		if at != Never && min(at, g.most) > g.limit {
			return fmt.Sprintf("the limit of %s should be %d, but no flag says that it is stale", g.name, at)
		}
	}
	return ""
}

// checkRollback is deferred by Rollback. It compares the clocks with those that a new owner would
// read from the committed offsets.
func (t *Task) checkRollback(err *error) {
	t.checks.times, t.checks.offered = nil, nil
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
	lacksTimes := slices.ContainsFunc(all, func(m meta.Meta) bool { return m.Marked().LacksTimes })
	clocks := t.ClocksIn(all)
	for _, g := range t.limits.gates {
		if g.time == nil || g.time.ofTask && lacksTimes {
			continue
		}
		committed, hasNoStore := all[0].Clocks[meta.OperatorClock(g.time.name)]
		if !hasNoStore {
			committed = clocks[g.name]
		}
		compare(g.name, g.time.Now(), committed)
	}
}
