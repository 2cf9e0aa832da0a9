package topologytest

import (
	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/clocks"
)

// Entries returns how many entries all stores have together.
func (d *Driver) Entries() (n int64) {
	for _, t := range d.tasks {
		for _, s := range t.Stores().All() {
			n += s.Stats().Entries
		}
	}
	return n
}

// NeverWait starts the tasks again. From now on, no task waits for others that are far behind.
func (d *Driver) NeverWait() {
	d.speeds.ahead = 0
	d.openAll(true)
}

// CatchUpAt is CatchUp with the same speed for all tasks.
func (d *Driver) CatchUpAt(speed int) {
	d.t.Helper()
	d.catchUp(func() int { return speed })
}

// InSteps lets yield say where the steps of tasks end.
func InSteps(yield func(items int, isResumed bool) bool) Option {
	return option(func(o *options) { o.yield = yield })
}

// InBackground makes calls run beside their tasks, as in an application.
func InBackground() Option { return option(func(o *options) { o.wake = func() {} }) }

// CatchUpWithCalls is CatchUp for a driver with InBackground. wait lets time pass between two turns.
func (d *Driver) CatchUpWithCalls(wait func()) {
	d.t.Helper()
	for hasCalls := true; hasCalls && !d.failed; {
		d.catchUp(func() int { return 1 << d.speeds.IntN(8) })
		wait()
		hasCalls = false
		for _, t := range d.tasks {
			all, _ := engine.Inspect(t.Task.Task, clocks.View.Agenda)
			for _, p := range all {
				hasCalls = hasCalls || p.Kind == clocks.CallResults && p.Due != engine.Never
			}
		}
	}
}
