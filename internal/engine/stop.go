package engine

import (
	"cmp"

	"github.com/kolkstreams/kolk/internal/engine/input"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/engine/progress"
	"github.com/kolkstreams/kolk/internal/state/span"
)

// Stop says where a task stops, and how far its clocks go there. Pauses, replays and the end of the
// input all use it. An input that stops before its end holds clocks back, as an unread one does:
// see overtake.go. Only a Goal takes them further. The zero Stop lets the task run.
type Stop struct {
	Stage Stage
	// Offsets has, by input, the first offset that is not taken. Nil means NoLimit for all.
	Offsets []int64
	Cut     Cut
	// IsUnheard says that a task downstream may not have this Stop yet. No record overtakes another
	// meanwhile, since it would take the clocks of that task along.
	IsUnheard bool
	// Stopped says, by input, that no record is taken. Later records of other inputs wait behind its
	// next one, so the order is the same as without a pause. It may be nil.
	Stopped []bool
	// Levels lets the stopped sources of an Ordered topology go on to the latest place that any of
	// them has taken. The sorted topics can then drain without passing the frontier.
	Levels bool
	// KeepsWaits says that no record and no clock goes on before its wait for MaxIdle is over,
	// although the task rests. The records that still wait stay in their topic.
	KeepsWaits bool
	// AwaitsAll says that the pause lasts until the waits for MaxIdle are over.
	AwaitsAll bool
	Clocks    Goal
	// Flushes makes operators send the updates of tables that they hold back.
	Flushes bool
}

// Stage says what a task still does.
type Stage uint8

// The stages.
const (
	Running Stage = iota
	Resting       // wall timers and nudges stop, and their time does not count afterwards
	Frozen        // it does nothing, and has nothing to commit; commit before
)

// Cut says what may lie behind the offsets of a Stop.
type Cut uint8

// The cuts.
const (
	Complete Cut = iota // a command has chosen the offsets, and leaves no earlier record unread
	AtEnds              // a user has asked for the ends of one moment, which a slow producer may follow
	Anywhere            // a user has named offsets
)

// Goal takes clocks elsewhere than their input does. Its times go by the name of a store, or by the
// names of ClocksIn. The task needs surveys for a goal.
type Goal struct {
	// AtLeast nudges clocks at once to the times that another run of the same input has reached.
	// Sources at their ends or offsets then hold nothing back. Holds and records in flight still do.
	AtLeast map[string]int64
	// AtMost keeps watermarks from moving clocks past some times.
	AtMost map[string]int64
	// Round says that the input has ended, and which round the task is in. With IsPaced, the task
	// advances only when the driver calls StepToGoal.
	Round   *progress.Round
	IsPaced bool
	// Overtaken is meta.Marks.Overtaken of the other run. Later records move no clock past AtMost.
	Overtaken meta.Number
}

// NoLimit is the offset of an input that does not stop.
const NoLimit = input.NoLimit

// halt is what a task keeps of a Stop, beside its queues and gates.
type halt struct {
	Rests, Flushes, IsFrozen bool
	restSince                int64 // wall clock, ms
}

// StopAt replaces the last Stop. Records past an offset are dropped from the queues, so mustFetch
// says that an input has to be fetched again from its Position. StopAt raises an offset of s that
// lies before records that are done. After an error, the task must be rolled back or closed.
func (t *Task) StopAt(s Stop) (mustFetch bool, err error) {
	rests, isFrozen := s.Stage >= Resting, s.Stage == Frozen
	mustFetch, err = t.queues.SetHalt(input.Halt{Limits: s.Offsets, Stopped: s.Stopped, CutsLog: s.Cut != Complete,
		CutsAnywhere: s.Cut == Anywhere, Levels: s.Levels, KeepsWaits: s.KeepsWaits, AwaitsAll: s.AwaitsAll,
		Rests: rests, IsFrozen: isFrozen})
	t.failOn(err)
	if now := t.env.Wall(); !t.halt.Rests {
		t.halt.restSince = now
	} else if !rests {
		t.postpone(max(0, now-t.halt.restSince))
		t.awaitBacklog()
	}
	t.halt.Rests, t.halt.Flushes, t.halt.IsFrozen = rests, s.Flushes, isFrozen
	t.allowOvertaking(&s)
	t.setGoal(s.Clocks)
	roundErr := t.setRound(s.Clocks.Round, s.Clocks.IsPaced)
	return mustFetch, cmp.Or(err, roundErr)
}

// setGoal gives each gate its times.
func (t *Task) setGoal(to Goal) {
	for _, g := range t.limits.gates {
		if goal := g.find(to.AtLeast, -1); goal != g.goal {
			g.goal = goal
			for i := range g.lent {
				g.lent[i].nudge, t.surveys.pending[i] = -1, nil
			}
		}
		if most := g.find(to.AtMost, Never); most != g.most {
			g.most = most
			t.limits.isStale = t.limits.isStale || len(t.limits.active) > 0
		}
	}
}

// postpone makes all that goes by the wall clock due later, by some ms.
func (t *Task) postpone(by int64) {
	for _, tm := range t.timers {
		if tm.kind.IsOnWall() {
			tm.due = span.Add(tm.due, by)
		}
	}
	t.queues.Postpone(by)
	for _, g := range t.limits.gates {
		g.movedAt += by
	}
}

// peek looks for the cut of one input, and reports whether there was one to look at.
func (t *Task) peek() bool {
	i := t.queues.NextToPeek()
	if i < 0 {
		return false
	}
	for r := t.queues.Unpeeked(i); r != nil; r = t.queues.Unpeeked(i) {
		t.peekAt(i, r)
	}
	t.queues.EndPeek(i)
	t.limits.isStale = t.limits.isStale || t.overtaking.limitsAll() // the cut is a watermark
	return true
}

// IsFlushed reports whether the item must send all that it holds.
func (w *Item) IsFlushed() bool { return w.CanFlush && w.task.halt.Flushes }

func (t *Task) nextToFlush() *Item {
	for _, x := range t.agenda.of(HeldResults) {
		if x.IsFlushed() && x.Hold() != Never {
			return x
		}
	}
	return nil
}

// flush does one step for Stop.Flushes, and reports whether there was one.
func (t *Task) flush() bool {
	x := t.nextToFlush()
	if x != nil {
		t.beginStep()
		t.current.BeginTimer(max(x.Time.Now(), 0))
		t.hasUncommitted = true
		x.run()
	}
	return x != nil
}
