package clocks

import (
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/engine/progress"
)

// A commit tells other tasks what this one holds, and the next owner how far its clocks are: see
// meta.Marks. Outside the marks, it also has the least limit as the stream time, and on each input
// the oldest hold downstream of it.

// sink is a sink whose topic has a watermark.
type sink struct {
	*progress.Sink
	binding
	hold, committed int64 // at the last Prepare, and at the last commit
}

// writeMarkedClocks adds the marks, unless their absence implies them.
func (ag *agenda) writeMarkedClocks(x *meta.Marks) {
	ag.carried.SaveMarks(x)
	for n, c := range ag.processors {
		share := func(kind meta.MarkKind, at int64, isNeeded bool) {
			if isNeeded {
				x.Set(kind.Of(n.Name), at)
			} else {
				x.Delete(kind.Of(n.Name))
			}
		}
		share(meta.SentTime, *c.sent, *c.sent > ag.newest)
		share(meta.SetBackTime, *c.setBack, *c.setBack >= 0)
		share(meta.LatestTime, *c.latest, *c.latest >= 0 && *c.setBack < 0)
	}
}

// noteHolds is the last thing before a commit. It reports whether a hold has changed.
func (lim *limits) noteHolds() (hasChanged bool) {
	for i := range lim.sinks {
		s := &lim.sinks[i]
		s.hold = s.least(func(int) int64 { return Never }).At
		if !hasChanged {
			hasChanged = !s.Hold.IsZero() && s.hold != s.committed
		}
	}
	hasEnded := lim.agenda.noteEntries()
	lim.staleIf(hasEnded && len(lim.active) > 0) // the task's own clocks may have waited for it
	lim.agenda.noteDue()
	return hasChanged
}

// noteDue notes for a commit what has become due and is not done.
func (ag *agenda) noteDue() {
	for _, c := range ag.taskClocks {
		*c.overdue = -1
		if c.due <= c.Now() {
			*c.overdue = c.due
		}
	}
}

// commitTimes makes the present times those to which a rollback returns.
func (ag *agenda) commitTimes() {
	ag.committed = committedTimes{stream: ag.streamTime, newest: ag.newest, steps: ag.steps.stepMark}
	ag.oldestTaken = Never
	ag.commitStoreTimes()
}

// forgetFormerHold is called when the task has committed the holds of its calls itself.
func (ag *agenda) forgetFormerHold() { ag.formerHold = Never }

// rollbackTimes returns to the last commit. The clocks themselves are numbers of carried.Facts.
func (ag *agenda) rollbackTimes() {
	ag.streamTime, ag.newest = ag.committed.stream, ag.committed.newest
	ag.steps, ag.most = steps{stepMark: ag.committed.steps}, Never
	for _, c := range ag.taskClocks {
		c.nudged = -1
	}
}

// commitLimits makes the present watermarks those to which a rollback returns.
func (lim *limits) commitLimits() {
	lim.committed = lim.committed[:0]
	for i := range lim.sub.Inputs {
		lim.committed = append(lim.committed, lim.committableWatermark(i))
	}
	for i := range lim.sinks {
		lim.sinks[i].committed = lim.sinks[i].hold
	}
}

// writeMarks adds the marks to the metadata of an input, unless the rest implies them.
func (lim *limits) writeMarks(input int, m *meta.Meta, x *meta.Marks) {
	in := lim.sub.Inputs[input]
	x.HasCalls, x.HasTimers = lim.calls.AreInFlight(), lim.agenda.hasTimers(nil)
	x.HasLimits = lim.hasPlannedLimits && !lim.env.Plan.HasWatermark(lim.sub)
	lim.agenda.writeMarkedClocks(x)
	lim.sources.writeSourceMarks(input, x)
	lim.lags.trimMarks(x)
	oldestUnsent := int64(Never)
	if x.HasCalls {
		// This is on all inputs, because 0.3.0 takes the latest for the stored calls. Their results
		// would be late after a return to that release (TestEachInputOwesTheCallsUnderWay).
		oldestUnsent = min(max(lim.agenda.streamTime, 0), lim.calls.Hold())
		if first := lim.calls.FirstOrigin(input); first != Never {
			x.FirstCall = meta.Some(first)
		}
	}
	for _, s := range lim.sinks {
		if !slices.Contains(s.Inputs, in.Node) || in.IsMatch() { // the task may go on without a match for a while
			continue
		}
		if at := lim.committableWatermark(input); in.HasUpstream() && at != m.StreamTime() {
			x.Watermark = meta.Some(at)
		}
		other, hasOther := x.Get(s.Hold).Get() // the sinks of one topic share a mark
		isOldest := !hasOther || s.hold < other
		if !s.Hold.IsZero() && isOldest {
			x.Set(s.Hold, s.hold)
			oldestUnsent = min(oldestUnsent, s.hold)
		}
	}
	if oldestUnsent != Never && !in.IsMatch() {
		m.Times.Owed = meta.Some(max(oldestUnsent, -1) + 1)
	}
	isNeeded := x.HasNumbers() || x.HasCalls || x.HasLimits || lim.agenda.streamTime > lim.agenda.newest
	if !isNeeded {
		// Without marks, other tasks assume that the processors have timers: see
		// meta.Meta.MayHaveTimers.
		isNeeded = in.HasUpstream() && len(lim.agenda.processors) > 0 && !x.HasTimers
	}
	if isNeeded {
		m.Marks = x
	}
}

// committableWatermark returns the watermark of an internal input; -1 for a source.
func (lim *limits) committableWatermark(input int) int64 {
	if !lim.sub.Inputs[input].HasUpstream() {
		return -1
	}
	if !lim.isInOrder(input) {
		return lim.gateOfInput(input).watermarks[input].limit
	}
	return lim.sources.partitionTime(input)
}

// readMarks takes over what writeMarks has added, or what stands for it in the offset of an earlier
// release.
func (lim *limits) readMarks(input int, m *meta.Meta) {
	lim.sources.readSourceMarks(input, m)
	lim.lags.readMarks(m)
	lim.carried.StartMarks(m.Marked())
	lim.agenda.readTaskClocks(m)
	in := lim.sub.Inputs[input]
	for i := range lim.sinks {
		// A partition without records has an offset too. If it never committed its hold, a cycle
		// would wait for ever (TestNewOwnerCommitsTheHoldOfAPartitionWithoutRecords).
		isCommitted := m.PartitionTime >= 0 || len(m.Inputs) > 0
		if s := &lim.sinks[i]; slices.Contains(s.Inputs, in.Node) && !in.IsMatch() && isCommitted {
			at := m.Marks.Get(s.Hold).Or(-1)
			s.hold = min(s.hold, at) // until Begin has looked, -1 stands in for one that was not committed
		}
	}
	for _, g := range lim.gates {
		// For an input that is in order, the committed stream time may be that of another input. As
		// its watermark, that time would let nudges go too far.
		if in.HasUpstream() && !lim.isInOrder(input) {
			g.watermarks[input].limit = m.Watermark()
			if !lim.env.Plan.HasWatermark(lim.sub) {
				// The same holds for an offset of 0.3.0, where that release had no watermark.
				g.watermarks[input].limit = m.OwnWatermark()
			}
		}
		if g.time != nil {
			g.noteStart(g.time.Now())
			if m.IdlesFromClocks() {
				*g.idleFrom = g.time.Now()
			}
		}
	}
}
