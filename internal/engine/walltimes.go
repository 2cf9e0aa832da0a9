package engine

// KeepTime stores a time of the wall clock, in ms, under a name in the metadata of the offsets. It
// asks for a commit, and a rollback does not undo it. Call it after Start, between records.
func (t *Task) KeepTime(name string, at int64) {
	*t.context().Clock(name) = at
	t.clocks[name].committed = at
	t.hasUncommitted = true
}

// KeptTime returns the time that this or an earlier owner of the task has given to KeepTime, or -1.
func (t *Task) KeptTime(name string) int64 {
	if c := t.clocks[name]; c != nil {
		return *c.at
	}
	return -1
}
