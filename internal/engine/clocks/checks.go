package clocks

import (
	"fmt"
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/meta"
)

// A broken invariant would show many steps later, as a wrong or missing result. So in kolk's own
// tests, a task runs these checks. Each returns a description of the problem, or nothing.

// Checker remembers the clocks from one check to the next. The zero value has seen none.
type Checker struct {
	times []int64 // the stream time, and then the clocks by gate
}

// FindClockBack looks for a clock that is earlier than at the last call.
func (c *Checker) FindClockBack(v View) (problem string) {
	gates := v.limits.gates
	for len(c.times) <= len(gates) {
		c.times = append(c.times, -1)
	}
	compare := func(index int, name string, at int64) {
		if before := c.times[index]; at < before {
			problem = fmt.Sprintf("%s has gone back from %d to %d", name, before, at)
		}
		c.times[index] = at
	}
	compare(0, "stream time", v.agenda.streamTime)
	for k, g := range gates {
		if g.time != nil {
			compare(k+1, g.name, g.time.Now())
		}
	}
	return problem
}

// FindStaleLimit looks for a limit that computeLimits would move, although no flag says so.
func (view View) FindStaleLimit() string {
	if view.limits.areStale() || view.limits.staleness.hasOldHolds || view.agenda.steps.isUnfinished {
		return ""
	}
	// A checkpoint has found a store empty, and the next commit ends its hold: see endEmptyHolds.
	isEmptied := func(x *Item) bool { return x.hadEntries && view.agenda.pendingAt(x) == Never }
	if slices.ContainsFunc(view.agenda.of(Expiry), isEmptied) {
		return ""
	}
	for _, g := range view.limits.active {
		at := g.least(func(i int) int64 {
			if view.limits.isInOrder(i) && view.queues.IsDecoded(i) { // a record that waits counts only at its turn
				return max(g.watermarks[i].limit, view.sources.partitionTime(i))
			}
			return view.limits.watermarkOf(g, i)
		}).At
		if at != Never && min(at, g.atMost) > g.limit {
			return fmt.Sprintf("the limit of %s should be %d, but no flag says that it is stale", g.name, at)
		}
	}
	return ""
}

// CompareWithCommit calls compare for each clock, with the time that a new owner would read from
// the metadata of all offsets.
func (view View) CompareWithCommit(all []meta.Meta, compare func(name string, at, committed int64)) {
	lacksTimes := slices.ContainsFunc(all, func(m meta.Meta) bool { return m.Marked().LacksTimes })
	times := view.ClocksIn(all)
	for _, g := range view.limits.gates {
		// Metadata without room for all marks leaves out the clocks of processors and stores.
		isLeftOut := g.time != nil && g.time.ofTask && lacksTimes
		if g.time == nil || isLeftOut {
			continue
		}
		committed, hasNoStore := all[0].Clocks[meta.OperatorClock(g.time.name)]
		if !hasNoStore {
			committed = times[g.name]
		}
		compare(g.name, g.time.Now(), committed)
	}
}
