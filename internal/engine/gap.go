package engine

import "github.com/kolkstreams/kolk/internal/engine/meta"

// Accept notes that the task continues in spite of a gap, which a clock names: see meta.Gap.Clock
// and meta.RemovedClock. now is the wall clock, in ms. The task commits at once, so that the next
// start finds no gap even if no record has come. Call Accept, DoubtInput and DoubtStore after
// Start.
func (t *Task) Accept(gap meta.Clock, now int64) {
	t.carried.SetTime(gap, now)
	t.CommitFirst()
}

// DoubtInput says that the records of an input may be missing or doubled in all that the input
// feeds: those from before now, in ms, and all that the task has read.
func (t *Task) DoubtInput(input int, now int64) {
	t.carried.DoubtInput(input, max(now, t.clocks.View().Newest()))
}

// DoubtStore says that a store lacks the records that the task has read so far.
func (t *Task) DoubtStore(slot int) { t.carried.DoubtStore(slot, t.clocks.View().Newest()) }
