package clocks

import "github.com/kolkstreams/kolk/internal/engine/meta"

// BeforeStart takes the metadata of an input's committed offset before the queues and carried.Facts
// do. It returns the trusted time of the partition.
func (cs *Clocks) BeforeStart(input int, m *meta.Meta) (trusted int64) {
	cs.agenda.startTimes(input, m, cs.sources.committedTime(m))
	return cs.sources.startTrust(input, m)
}

// Start takes that metadata after them. hasBegun says that the task has run already.
func (cs *Clocks) Start(input int, m *meta.Meta, hasBegun bool) {
	cs.agenda.startClocks(input, m, hasBegun)
	cs.limits.readMarks(input, m)
	cs.places.noteOtherOrder(input, m)
	cs.agenda.readSteps(input, m)
	cs.limits.bindLimits()
	cs.agenda.expireByClocks()
	cs.MarkCommitted()
	cs.agenda.resumeTimers()
	cs.agenda.resumeExpiry()
}

// IsSwitched reports whether an offset is from before ordering was added or removed.
func (cs *Clocks) IsSwitched(input int, m *meta.Meta) bool { return cs.places.isSwitched(input, m) }

// Follow makes the stores of a standby expire entries by the offsets that carried.Past has now.
func (cs *Clocks) Follow() { cs.agenda.followOwner() }

// mostFlushSteps is how many steps may follow from what operators send at a commit, before the
// commit continues without the rest.
const mostFlushSteps = 64

// Prepare calls the functions with which operators send what they hold until a commit. That ends
// their holds, and what is due then belongs to the same commit.
func (cs *Clocks) Prepare(senders []func()) {
	if cs.stores.HasShorterRetention() {
		cs.agenda.runDue()
	}
	for left := mostFlushSteps; ; {
		for _, send := range senders {
			cs.current.BeginTimer(max(cs.agenda.streamTime, 0))
			send()
		}
		// Beside a kept call, a step could make another one, and abort the work of all tasks again.
		if len(senders) == 0 || !cs.limits.followsHolds || cs.calls.IsBlocked() {
			return
		}
		before := left
		for ; left > 0 && !cs.agenda.steps.isUnfinished; left-- {
			cs.limits.computeLimits()
			hasStepped := cs.limits.advance(-1)
			if !hasStepped {
				break
			}
		}
		cs.limits.staleIf(left == 0)
		if left == before { // otherwise the steps may have given the operators more to hold
			return
		}
	}
}

// NoteHolds is the last thing before Save. Other tasks go by the holds that it finds.
func (cs *Clocks) NoteHolds() { cs.limits.noteHolds() }

// Save adds the times to the metadata of an input's offset. marks has those of other parts. They
// are left out with all marks if the rest of the metadata implies them.
func (cs *Clocks) Save(input int, m *meta.Meta, marks *meta.Marks) {
	// Without it, the next owner would take the time of a tombstone for the stream time.
	if cs.agenda.streamTime != cs.agenda.newest || m.PartitionTime > cs.agenda.newest {
		m.Times.Stream = meta.Some(cs.agenda.streamTime)
	}
	cs.limits.writeMarks(input, m, marks)
	hadMarks := m.Marks != nil
	cs.queues.Save(input, m)
	if m.Marks != nil && !hadMarks { // marks without this flag would say that the task has no timers
		m.Marks.HasTimers = cs.agenda.hasTimers(nil)
	}
	cs.sources.addTrust(input, m)
}

// SaveStep adds to that metadata that the task is between two steps, if it is. The size of the
// metadata is measured without it.
func (cs *Clocks) SaveStep(input int, m *meta.Meta) { cs.agenda.writeSteps(input, m) }

// HasUncommitted reports whether a clock has moved, or a timer has fired, since the last commit.
func (cs *Clocks) HasUncommitted() bool { return cs.hasUncommitted }

// MarkCommitted makes the present times those to which Rollback returns, and all numbers of
// carried.Facts with them. It is all that a commit without records needs.
func (cs *Clocks) MarkCommitted() {
	cs.sources.commitTrust()
	cs.limits.commitLimits()
	cs.agenda.commitTimes()
	cs.carried.CommitNumbers()
}

// Committed is called after each other commit.
func (cs *Clocks) Committed() {
	cs.MarkCommitted()
	cs.agenda.forgetFormerHold()
	cs.endTransaction()
}

// Rollback returns to the last commit. The operators must be built again.
func (cs *Clocks) Rollback() {
	cs.sources.rollbackTrust()
	cs.agenda.rollbackTimes()
	cs.limits.resetLimits()
	cs.endTransaction()
}
