package engine

import (
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/engine/progress"
)

// A commit tells other tasks what this one holds, and the next owner how far its clocks are: see
// meta.Marks. For release 598abfd it also has the least limit as the stream time, and on each input
// the oldest hold behind it.

// sink is a sink whose topic has a watermark.
type sink struct {
	*progress.Sink
	binding
	hold, committed int64 // at the last Prepare, and at the last commit
}

// writeMarkedClocks adds the marks, unless their absence implies them.
func (t *Task) writeMarkedClocks(x *meta.Marks) {
	t.carried.SaveMarks(x)
	for n, c := range t.processors {
		share := func(kind meta.MarkKind, at int64, isNeeded bool) {
			if isNeeded {
				x.Set(kind.Of(n.Name), at)
			} else {
				x.Delete(kind.Of(n.Name))
			}
		}
		share(meta.SentTime, *c.sent, *c.sent > t.newest)
		share(meta.SetBackTime, *c.setBack, *c.setBack >= 0)
		share(meta.LatestTime, *c.latest, *c.latest >= 0 && *c.setBack < 0)
	}
}

// noteHolds is the last thing before a commit. It reports whether a hold has changed.
func (t *Task) noteHolds() (hasChanged bool) {
	for i := range t.sinks {
		s := &t.sinks[i]
		hold := s.least(func(int) int64 { return Never }).At
		s.hold, hasChanged = hold, hasChanged || !s.Hold.IsZero() && hold != s.committed
	}
	t.noteEntries()
	for _, c := range t.taskClocks {
		if *c.owed = -1; c.due <= c.Now() {
			*c.owed = c.due
		}
	}
	t.holdsDue = !t.env.Plan.HadWatermark(t.Sub) &&
		slices.ContainsFunc(t.agenda.of(HeldResults), func(x *Item) bool {
			return x.Time.Now() < x.Time.Received() && x.Due() <= x.Time.Received()
		})
	return hasChanged
}

// PresentOffsets is Offsets without a Prepare, for a driver whose tasks read what the others have
// not committed. It returns nil if the task may hold records until its commit: no hold tells of
// those.
func (t *Task) PresentOffsets() (all []InputOffset, err error) {
	waitsForCommit := func(n *graph.Node) bool { return n.Holds == graph.UntilCommit }
	if t.failed != nil || slices.ContainsFunc(t.Sub.Nodes, waitsForCommit) {
		return nil, t.failed
	}
	defer t.recoverError("process", &err)
	t.globals.Pin()
	t.noteHolds()
	return t.Offsets(), nil
}

// writeMarks adds the marks to the metadata of an input, unless the rest implies them.
func (t *Task) writeMarks(input int, m *meta.Meta) {
	in := t.Sub.Inputs[input]
	x := &meta.Marks{HasCalls: t.calls.AreInFlight(), HasTimers: t.hasTimers(nil), HoldsDue: t.holdsDue,
		HasLimits: t.limits.exist && !t.env.Plan.HadWatermark(t.Sub)}
	t.writeMarkedClocks(x)
	t.writeSourceMarks(input, x)
	t.sources[input].shareLag(x)
	t.lags.trimMarks(x)
	owed := int64(Never)
	if x.HasCalls {
		// This is on all inputs, because 0.3.0 takes the latest for the stored calls.
		owed = min(max(t.streamTime, 0), t.calls.Hold())
		if first := t.calls.FirstOrigin(input); first != Never {
			x.FirstCall = meta.Some(first)
		}
	}
	for _, s := range t.sinks {
		if !slices.Contains(s.Inputs, in.Node) || in.IsMatch() { // the task may go on without a match for a while
			continue
		}
		if at := t.committableWatermark(input); in.HasUpstream() && at != m.StreamTime() {
			x.Watermark = meta.Some(at)
		}
		if before, ok := x.Get(s.Hold).Get(); !s.Hold.IsZero() && (!ok || s.hold < before) {
			x.Set(s.Hold, s.hold)
			owed = min(owed, s.hold)
		}
	}
	if owed != Never && !in.IsMatch() {
		m.Times.Owed = meta.Some(max(owed, -1) + 1)
	}
	if x.HasNumbers() || x.HasCalls || x.HasLimits || t.streamTime > t.newest ||
		in.HasUpstream() && len(t.processors) > 0 && !x.HasTimers {
		m.Marks = x
	}
}

// committableWatermark returns the watermark of an internal input; -1 for a source.
func (t *Task) committableWatermark(input int) int64 {
	if !t.Sub.Inputs[input].HasUpstream() {
		return -1
	}
	if !t.isInOrder(input) {
		return t.gateOfInput(input).lent[input].limit
	}
	return t.queues.PartitionTime(input)
}

// readMarks takes over what writeMarks has added, or what stands for it in the offset of an earlier
// release.
func (t *Task) readMarks(input int, m *meta.Meta) {
	t.readSourceMarks(input, m)
	t.lags.readMarks(m)
	t.carried.StartMarks(m.Marked())
	if t.overtaking.hasBegun() {
		t.addInputGates()
	}
	for _, c := range t.taskClocks {
		if c.latest != nil && *c.latest > meta.LatestAllowed(t.env.Wall(), t.env.MaxAhead) {
			*c.latest = -1
		}
		t.setsBack = t.setsBack || c.setBack != nil && *c.setBack >= 0
		*c.now = max(*c.now, m.TimeOf(c.gate.name))
	}
	if !m.HasMarks() {
		// The task's stream time may be that of another input's offset, and nudged past all records. If
		// it counted as read, commits would leave it out, and the next owner's clocks would go back.
		t.newest, t.formerHold = max(t.newest, m.ResumedTime()), min(t.formerHold, m.FormerHold())
	}
	in := t.Sub.Inputs[input]
	for i := range t.sinks {
		isCommitted := m.PartitionTime >= 0 || len(m.Inputs) > 0 // a partition without records has an offset too
		if s := &t.sinks[i]; slices.Contains(s.Inputs, in.Node) && !in.IsMatch() && isCommitted {
			at := m.Marks.Get(s.Hold).Or(-1)
			s.hold = min(s.hold, at) // until Begin has looked, -1 stands in for one that was not committed
		}
	}
	for _, g := range t.limits.gates {
		if in.HasUpstream() && !t.isInOrder(input) { // else the stream time may be that of another input
			g.lent[input].limit = m.Watermark()
			if !t.env.Plan.HadWatermark(t.Sub) {
				g.lent[input].limit = m.OwnWatermark()
			}
		}
		if g.time != nil {
			g.anchor = g.time.Now()
			if m.IdlesFromClocks() {
				*g.idleFrom = g.anchor
			}
		}
	}
}
