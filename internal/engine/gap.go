package engine

import (
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/meta"
)

// Accept notes that the task goes on in spite of a gap. now is the wall clock, in ms. The task
// commits at once, so that the next start finds no gap even if no record has come. Call Accept,
// DoubtInput and DoubtStore, after Start.
func (t *Task) Accept(g meta.Gap, now int64) { t.accept(g.Clock(), now) }

// AcceptRemoved is Accept for an input that the topology no longer has, by meta.NameHash.
func (t *Task) AcceptRemoved(input uint32, now int64) { t.accept(meta.RemovedClock(input), now) }

func (t *Task) accept(key meta.Clock, now int64) {
	c := t.clock(key)
	*c.at, c.committed = now, now
	t.CommitFirst()
}

// Accepted returns when a gap was last accepted, in ms; -1 if never.
func (t *Task) Accepted(g meta.Gap) int64 { return t.KeptTime(g.Clock()) }

// DoubtInput says that records of an input from before now, in ms, may be missing or doubled in all
// that the input feeds: see Since.
func (t *Task) DoubtInput(input int, now int64) {
	f := &t.inputParts[input]
	for k := range f.since {
		f.since[k] = max(f.since[k], now, t.newest)
	}
}

// DoubtStore says that a store lacks the records that the task has read so far: see Since.
func (t *Task) DoubtStore(slot int) {
	for i := range t.inputParts {
		f := &t.inputParts[i]
		if k := slices.Index(f.parts, slot); k >= 0 {
			f.since[k] = max(f.since[k], t.newest)
		}
	}
}
