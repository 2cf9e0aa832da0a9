package engine

import "github.com/kolkstreams/kolk/internal/engine/meta"

// KeepTime stores a time of the wall clock, in ms, in a clock of the metadata of the offsets. It
// asks for a commit, and a rollback does not undo it. Call it after Start, between records.
func (t *Task) KeepTime(key meta.Clock, at int64) {
	c := t.clock(key)
	*c.at, c.committed = at, at
	t.hasUncommitted = true
}

// KeptTime returns the time that this or an earlier owner of the task has given to KeepTime, or -1.
func (t *Task) KeptTime(key meta.Clock) int64 {
	if c := t.clocks[key]; c != nil {
		return *c.at
	}
	return -1
}
