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

// mark is Context.Clock for a number that is committed in meta.Marks.
func (t *Task) mark(name string) *int64 {
	at := t.context().Clock("/" + name)
	t.clocks["/"+name].mark = name
	return at
}

// noteHolds is the last thing before a commit. It reports whether a hold has changed.
func (t *Task) noteHolds() (hasChanged bool) {
	for i := range t.sinks {
		s := &t.sinks[i]
		hold := s.least(func(int) int64 { return Never }).At
		s.hold, hasChanged = hold, hasChanged || s.Name != "" && hold != s.committed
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
	t.pin()
	t.noteHolds()
	return t.Offsets(), nil
}

// writeMarks adds the marks to the metadata of an input, unless the rest implies them.
func (t *Task) writeMarks(input int, m *meta.Meta) {
	in := t.Sub.Inputs[input]
	x := &meta.Marks{HasCalls: t.hasCalls(), HasTimers: t.hasTimers(nil), HoldsDue: t.holdsDue,
		HasLimits: t.limits.exist && !t.env.Plan.HadWatermark(t.Sub)}
	for _, c := range t.clocks {
		isClock := slices.ContainsFunc(t.taskClocks, func(o *taskClock) bool { return o.now == c.at })
		if c.mark != "" && (isClock && *c.at != t.streamTime || !isClock && *c.at != -1) {
			x.Set(c.mark, *c.at)
		}
	}
	for n, c := range t.processors {
		share := func(name string, at int64, isNeeded bool) {
			if delete(x.Times, meta.NameHash(name+n.Name)); isNeeded {
				x.Share(name+n.Name, at)
			}
		}
		share(meta.SentBy, *c.sent, *c.sent > t.newest)
		share(meta.SetBackBy, *c.setBack, *c.setBack >= 0)
		share(meta.LatestOf, *c.latest, *c.latest >= 0 && *c.setBack < 0)
	}
	t.writeSourceMarks(input, x)
	t.queues[input].shareLag(x)
	t.lags.trimMarks(x)
	owed := int64(Never)
	if x.HasCalls {
		owed = max(t.streamTime, 0)
		for _, c := range t.agenda.of(CallResults) {
			owed = min(owed, c.calls.Hold()) // on all inputs: 598abfd takes the latest for the stored calls
		}
		if first := t.firstCall(input); first != Never {
			x.Share(meta.CallsMark, first)
		}
	}
	for _, s := range t.sinks {
		if !slices.Contains(s.Inputs, in.Node) || in.IsMatch() { // the task may go on without a match for a while
			continue
		}
		if at := t.committableWatermark(input); in.HasUpstream() && at != m.StreamTime() {
			x.Share(meta.WatermarkMark, at)
		}
		if before, ok := x.Shared[meta.NameHash(s.Name)]; s.Name != "" && (!ok || s.hold < before) {
			x.Share(s.Name, s.hold)
			owed = min(owed, s.hold)
		}
	}
	if owed != Never && !in.IsMatch() {
		m.Clocks[meta.OwedClock] = max(owed, -1) + 1
	}
	if len(x.Times)+len(x.Shared) > 0 || x.HasCalls || x.HasLimits || t.streamTime > t.newest ||
		in.HasUpstream() && len(t.processors) > 0 && !x.HasTimers {
		m.Marks = x
	}
}

// committableWatermark returns the watermark of an internal input; -1 for a source.
func (t *Task) committableWatermark(input int) int64 {
	if !t.Sub.Inputs[input].HasUpstream() {
		return -1
	}
	if i := slices.IndexFunc(t.limits.gates, func(g *gate) bool { return g.input == input }); i >= 0 {
		return t.limits.gates[i].lent[input].limit
	}
	return t.queues[input].partitionTime
}

// readMarks takes over what writeMarks has added, or what stands for it in the offset of an earlier
// release.
func (t *Task) readMarks(input int, m *meta.Meta) {
	t.readSourceMarks(input, m)
	t.lags.readMarks(m)
	for _, c := range t.clocks {
		if at, ok := m.Marks.Time(c.mark); ok && c.mark != "" {
			*c.at = max(*c.at, at)
		}
	}
	for _, c := range t.taskClocks {
		if c.latest != nil && *c.latest > meta.LatestAllowed(t.env.Wall(), t.env.MaxAhead) {
			*c.latest = -1
		}
		t.setsBack = t.setsBack || c.setBack != nil && *c.setBack >= 0
		*c.now = max(*c.now, committedClock(m, c.name))
	}
	if m.Marks == nil {
		t.newest, t.formerHold = max(t.newest, t.streamTime), min(t.formerHold, m.FormerHold())
	}
	in := t.Sub.Inputs[input]
	for i := range t.sinks {
		isCommitted := m.PartitionTime >= 0 || len(m.Inputs) > 0 // a partition without records has an offset too
		if s := &t.sinks[i]; slices.Contains(s.Inputs, in.Node) && !in.IsMatch() && isCommitted {
			at, _ := m.Marks.Time(s.Name)
			s.hold = min(s.hold, at) // until Begin has looked, -1 stands in for one that was not committed
		}
	}
	for _, g := range t.limits.gates {
		if in.HasUpstream() && !t.queues[input].isOrdered { // else the stream time may be that of another input
			if g.lent[input].limit = m.Watermark(); m.Marks == nil && !t.env.Plan.HadWatermark(t.Sub) {
				g.lent[input].limit = min(m.Watermark(), m.PartitionTime) // so may that of 598abfd
			}
		}
		if g.time != nil {
			if g.anchor = g.time.Now(); m.Marks == nil && m.IdleTime() >= 0 { // 598abfd goes on from there too
				*g.idleFrom = g.anchor
			}
		}
	}
}

// committedClock returns the time that an offset has for the clock of a processor or a store.
func committedClock(m *meta.Meta, name string) int64 {
	if at, ok := m.Marks.Time(name); ok {
		return at
	}
	return committedStreamTime(m)
}

func committedStreamTime(m *meta.Meta) int64 {
	at := m.StreamTime()
	if m.IsUnfinished() {
		at = max(at, m.Clocks[meta.StepTime])
	}
	if idle, ok := m.Clocks[meta.IdleClock]; ok && m.Marks == nil {
		at = max(at, idle)
	}
	return at
}
