package engine

import (
	"github.com/kolkstreams/kolk/internal/engine/clocks"
	"github.com/kolkstreams/kolk/internal/engine/input"
)

// Stop says where a task stops, and how far its clocks go there. Pauses, replays and the end of the
// input all use it. An input that stops before its end holds clocks back, as an unread one does:
// see package clocks. Only a Goal takes them further. The zero Stop lets the task run.
type Stop struct {
	Stage Stage
	// Offsets has, by input, the first offset that is not taken. Nil means NoLimit for all. They
	// count as the ends of the inputs, so they must leave no earlier record unread.
	Offsets []int64
	// Stopped says, by input, that no record is taken. Later records of other inputs wait behind its
	// next one, so the order is the same as without a pause. It may be nil.
	Stopped []bool
	// Until, unless it is nil, is the time of the last place that is taken of the topics that sort a
	// source. Offsets then need only leave no record up to this time unread.
	Until *int64
	// Levels lets the stopped sources of an ordered topology go on to the latest place that any of
	// them has taken. The sorted topics can then drain without passing the frontier.
	Levels bool
	// KeepsWaits says that no record and no clock goes on before its wait for MaxIdle is over,
	// although the task rests. The records that still wait stay in their topic.
	KeepsWaits bool
	// AwaitsAll says that the pause lasts until the waits for MaxIdle are over.
	AwaitsAll bool
	Clocks    clocks.Goal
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

// NoLimit is the offset of an input that does not stop.
const NoLimit = input.NoLimit

// StopAt replaces the last Stop. Records past an offset are dropped from the queues, so mustFetch
// says that an input has to be fetched again from its Position. StopAt raises an offset of s that
// lies before records that are done. After an error, the task must be rolled back or closed.
func (t *Task) StopAt(s Stop) (mustFetch bool, err error) {
	rests, isFrozen := s.Stage >= Resting, s.Stage == Frozen
	mustFetch, err = t.queues.SetHalt(input.Halt{Limits: s.Offsets, Stopped: s.Stopped, Until: s.Until,
		Levels: s.Levels, KeepsWaits: s.KeepsWaits, AwaitsAll: s.AwaitsAll, Rests: rests, IsFrozen: isFrozen})
	t.failOn(err)
	t.isFrozen = isFrozen
	t.clocks.StopAt(clocks.Stop{Rests: rests, Flushes: s.Flushes, Goal: s.Clocks})
	if s.Clocks.Round != nil && t.failed == nil && t.hasBegun { // otherwise Begin does it
		err = t.guarded(t.clocks.BeginRound)
	}
	return mustFetch, err
}

// StepToGoal lets Process advance to the next time at which something is due. It is for a driver
// whose plan has no races, and which must therefore keep the results of its tasks in order itself.
func (t *Task) StepToGoal() error { return t.guarded(t.clocks.StepToGoal) }
