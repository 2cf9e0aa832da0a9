package engine

import "slices"

// offsetEntry is the entry of Meta.Sent that repeats the committed offset, because some tools move
// an offset and keep its metadata. It is no clock: earlier releases would commit a clock again with
// their own offsets, but they drop this entry. No store has a slash in its name.
const offsetEntry = "/offset"

// Moved reports whether another tool has set the offset.
func (c *Committed) Moved() bool {
	was, ok := c.Meta.Sent[offsetEntry]
	return c.Next >= 0 && (!c.Known || ok && !c.Meta.Foreign && was != c.Next)
}

// Gap is a way in which state and offsets do not fit each other. It is also the name of the clock
// that says when a user last accepted such a gap.
type Gap string

// The kinds of gaps.
const (
	GapMoved     Gap = "/moved"     // another tool has set an offset
	GapAbsent    Gap = "/absent"    // an offset was deleted, or has expired
	GapBehind    Gap = "/behind"    // a version of the application without a part has read on
	GapUnread    Gap = "/unread"    // records are left in a former repartition topic
	GapChangelog Gap = "/changelog" // a store has another changelog than before
)

// Accept notes that the task goes on in spite of a gap. now is the wall clock, in ms. The task
// commits at once, so that the next start finds no gap even if no record has come. Call Accept,
// and the two methods below, after Start.
func (t *Task) Accept(g Gap, now int64) {
	*t.Clock(string(g)) = now
	t.clocks[string(g)].committed = now
	t.CommitFirst()
}

// Accepted returns when a gap was last accepted, in ms; -1 if never.
func (t *Task) Accepted(g Gap) int64 {
	if c := t.clocks[string(g)]; c != nil {
		return *c.at
	}
	return -1
}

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
