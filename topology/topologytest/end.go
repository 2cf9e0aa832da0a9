package topologytest

import (
	"time"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/clocks"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/local"
	"github.com/kolkstreams/kolk/internal/engine/progress"
)

// ending is the state of End and AdvanceEventTime.
type ending struct {
	round *progress.Round // nil between their calls
	// input numbers the calls of End. One that follows another without a change keeps the number.
	input int64
	last  endedAt
}

// endedAt has what can give End new work.
type endedAt struct {
	sends int
	wall  int64
}

// End says that the input has ended. It reads all records that were sent, and then advances event
// time in all partitions until every window has closed, every held record is released, and every
// keyed timer of stream time has fired. Each of these results comes once, in the order of time.
//
// Event time goes no further than that. Rows expire and periodic timers fire on the way, but they
// do not extend it. Neither does a timer that a timer of the same processor sets meanwhile. So a
// window that only they have opened may stay open. The wall clock does not move.
//
// End commits, even with ManualCommit. The test may send more records afterwards. Those of closed
// windows are late.
func (d *Driver) End() {
	d.t.Helper()
	defer d.change()()
	d.release()
	if now := (endedAt{d.sends, d.wall}); now != d.ending.last {
		d.ending.last = now
		d.ending.input++
	}
	for round := progress.FirstRound(d.ending.input); d.runRound(round); {
		next, isDone, err := round.Next(d.remains())
		if d.failed || !d.check(err) || isDone {
			break
		}
		round = next
	}
	d.setRound(nil)
}

// AdvanceEventTime reads all records that were sent, and then advances event time in all partitions
// to a time, without a record. All that is due by then happens in order: windows close, timers of
// stream time fire, and rows expire. Event time never goes back, and the wall clock does not move.
//
// It commits, even with ManualCommit. The next Send has at least this time.
func (d *Driver) AdvanceEventTime(to time.Time) {
	d.t.Helper()
	defer d.change()()
	d.release()
	if d.failed {
		return
	}
	if to.Before(time.UnixMilli(0)) || !to.Before(time.UnixMilli(engine.Never)) {
		d.fail("topologytest: AdvanceEventTime(%v): no record can have this time; use Driver.At, or call End", to)
		return
	}
	for _, round := range d.group.Surveyor.Plan.RoundsTo(to.UnixMilli()) {
		d.runRound(round)
	}
	d.setRound(nil)
	d.next = max(d.next, to.UnixMilli())
}

func (d *Driver) setRound(r *progress.Round) {
	d.t.Helper()
	d.ending.round, d.group.Limit = r, nil
	if r != nil {
		d.group.Limit = d.limitAtEnd
	}
	for _, t := range d.tasks {
		if d.failed || !d.check(d.passRound(t)) {
			return
		}
	}
}

// limitAtEnd ends the sources as the pause of an application does. Without it, the records of an
// ordered topology would wait for slow producers, by a wall clock that stands still.
func (d *Driver) limitAtEnd(p local.Partition) int64 {
	if graph.IsInternalName(Application, p.Topic) {
		return engine.NoLimit
	}
	return d.group.End(p)
}

// passRound tells a task the present round.
func (d *Driver) passRound(t *task) error {
	stop := engine.Stop{Clocks: clocks.Goal{Round: d.ending.round, IsPaced: d.speeds == nil}}
	if d.ending.round != nil {
		stop.Stage = engine.Resting
	}
	_, err := t.StopAt(stop)
	return err
}

// runRound runs the tasks until they are at rest, and reports whether the driver may go on.
func (d *Driver) runRound(r progress.Round) bool {
	d.t.Helper()
	d.setRound(&r)
	if d.speeds != nil {
		d.CatchUp()
		return !d.failed
	}
	for hasMoved := true; hasMoved; {
		d.commit(true)
		hasMoved = false
		for d.stepEarliest() {
			hasMoved = true
		}
	}
	return !d.failed
}

// stepEarliest advances the task whose next result is the earliest, and reports whether there was
// one. Without RandomSpeeds, a window downstream of timers has no watermark. If one task fired all
// its timers at once, those of the other tasks would be late there.
func (d *Driver) stepEarliest() bool {
	d.t.Helper()
	if d.failed {
		return false
	}
	var earliest *task
	least := int64(engine.Never)
	for _, t := range d.tasks {
		at, err := engine.Inspect(t.Task.Task, clocks.View.NextStepToGoal)
		if !d.check(err) {
			return false
		}
		if at < least {
			earliest, least = t, at
		}
	}
	return earliest != nil && d.check(earliest.StepToGoal()) && d.run()
}

func (d *Driver) remains() (all []progress.Remains) {
	d.t.Helper()
	for _, t := range d.tasks {
		r, err := t.Remains()
		if !d.check(err) {
			return nil
		}
		all = append(all, r)
	}
	return all
}
