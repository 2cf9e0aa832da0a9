package engine

import (
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/engine/progress"
)

// Most clocks need no limit, because a task takes its records in the order of time. A user's pause
// can break that order: one input stops at its offset, and the records of another overtake its next
// ones. From the first such record on, all clocks of the task follow their watermarks, so the
// stopped input holds them back as an unread one does. So do the clocks of the tasks downstream.
//
// Example: "web" stops before a record of 9:05, and "app" runs on to 12:00. The clock of their
// window stays at 9:05, and notes that it has received 12:00. After the pause it follows the
// records of "web". Once its watermark is at 12:00, it needs no limit again.
//
// Commits have the mark Overtaken meanwhile, for the next owner, the tasks downstream, and replays.
// A release that does not know it goes on from the committed clocks, without limits.

// overtaking says whether a task's clocks have such limits.
type overtaking struct {
	from *int64 // see meta.Marks.Overtaken; -1 if they have none
	// isPossible is set while a Stop lets records overtake others.
	isPossible bool
	isUnheard  bool  // Stop.IsUnheard
	replayed   int64 // Goal.Overtaken, or Never
	// until has the limits that show that the overtaken records are done; nil until the first survey
	// after the Stop.
	until map[*gate]int64
	// isOver is set while the clocks catch up with what they have received. If the mark went before
	// that, a crash between two steps would leave results unsent until the next record.
	isOver bool
}

func (t *Task) openOvertaking() {
	t.overtaking = overtaking{replayed: Never,
		from: t.carried.MarkIn(func(x *meta.Marks) *meta.Number { return &x.Overtaken })}
}

func (o *overtaking) hasBegun() bool { return *o.from >= 0 }

// limitsAll reports whether all clocks follow their watermarks.
func (o *overtaking) limitsAll() bool { return o.hasBegun() && !o.isOver }

// forgetEnd is called when further records may have been overtaken.
func (o *overtaking) forgetEnd() { o.until, o.isOver = nil, false }

// allowOvertaking is called for each Stop.
func (t *Task) allowOvertaking(s *Stop) {
	o, replayed := &t.overtaking, s.Clocks.Overtaken
	o.isUnheard = s.IsUnheard
	o.replayed, o.isPossible = replayed.Or(Never), replayed.IsSet || t.queues.MayBeOvertaken()
	if !o.isPossible {
		return
	}
	wasOver := o.isOver
	o.forgetEnd()
	if wasOver {
		t.bindLimits()
	}
}

// awaitsCuts reports whether the head of an input must wait for a survey, which shows whether it
// has overtaken records upstream. A sorted record has such a survey by its permit.
func (t *Task) awaitsCuts(input int) bool {
	in := t.Sub.Inputs[input]
	reliesOnOrder := in.HasUpstream() && !in.IsSorted && t.sources[input].isOrdered
	return reliesOnOrder && t.queues.IsUnsurveyed(input)
}

func (t *Task) awaitsCutsOfAny() bool {
	for i := range t.sources {
		if t.awaitsCuts(i) {
			return true
		}
	}
	return false
}

func (t *Task) leastCut() int64 { return min(t.queues.LeastCut(), t.overtaking.replayed) }

// overtakesFirst reports whether the head of an input would be the first record to overtake others.
func (t *Task) overtakesFirst(input int) bool {
	o := &t.overtaking
	return o.isPossible && !o.hasBegun() && t.queues.HeadPlace(input).Time > t.leastCut()
}

// awaitsHearing reports whether the head of an input must wait for the end of Stop.IsUnheard.
func (t *Task) awaitsHearing(input int) bool {
	return t.overtaking.isUnheard && t.overtakesFirst(input)
}

// limitClocksFor is called before the head of an input is taken, and reports whether it has done a
// step.
func (t *Task) limitClocksFor(input int) bool {
	if t.overtakesFirst(input) {
		t.beginOvertaking()
		return true
	}
	if !t.overtaking.limitsAll() {
		return false
	}
	t.lowerCut()
	return t.followUpToCut(input)
}

// lowerCut lets the mark follow a cut that shows later, but has an earlier time: that of a second
// writer, or of a source with a backlog. Records after it would count as watermarks otherwise.
func (t *Task) lowerCut() {
	o := &t.overtaking
	if !o.isPossible || t.halt.IsFrozen {
		return
	}
	if from := max(t.leastCut(), 0); from < *o.from {
		*o.from, t.hasUncommitted, t.commitRequested = from, true, true
	}
}

// joinOvertaking is called after each survey, and reports whether it has given the clocks limits
// because a task upstream has the mark. That task's records may come only after the pause, as when
// calls hold them.
func (t *Task) joinOvertaking() bool {
	if t.overtaking.hasBegun() {
		t.lowerCut()
		return false
	}
	if t.halt.IsFrozen || t.queues.UpstreamCut() == Never {
		return false
	}
	t.beginOvertaking()
	return true
}

// followUpToCut takes the head of an input as its watermark, if that input comes from upstream and
// has not passed the cut. Clocks would lag behind those of a replay otherwise. It reports whether a
// watermark has moved, which is a step.
func (t *Task) followUpToCut(input int) (hasMoved bool) {
	at := max(t.queues.PartitionTime(input), t.queues.HeadTime(input).At)
	if !t.Sub.Inputs[input].HasUpstream() || !t.sources[input].isOrdered || at > *t.overtaking.from {
		return false
	}
	for _, g := range t.limits.gates {
		if own := &g.lent[input].limit; *own < at {
			*own, hasMoved, t.limits.isStale = at, true, true
		}
	}
	return hasMoved
}

// beginOvertaking gives the clocks limits.
func (t *Task) beginOvertaking() {
	cut := t.leastCut()
	t.forgetReceived()
	t.addInputGates()
	for _, g := range t.limits.gates {
		for i, in := range t.Sub.Inputs {
			// Up to here all was in order. Without these watermarks, the clocks would wait for a survey.
			switch own := &g.lent[i].limit; {
			case in.HasUpstream() && t.sources[i].isOrdered:
				*own = max(*own, t.queues.PartitionTime(i))
			case !in.HasUpstream() && !g.HasLimit:
				*own = max(*own, cut)
			}
		}
	}
	*t.overtaking.from = max(cut, 0)
	t.limits.existed = true
	t.bindLimits()
	t.expireByClocks()
	// At-least-once, tasks downstream could see the record before the mark. So could a standby.
	t.hasUncommitted, t.commitRequested = true, true
}

// addInputGates gives a watermark to the internal inputs that had no need for one. The task commits
// it for those downstream.
func (t *Task) addInputGates() {
	for i, in := range t.Sub.Inputs {
		if in.HasUpstream() && t.gateOfInput(i) == nil {
			t.addInputGate(i)
			t.connectClocks()
			clear(t.surveys.pending) // they have no watermark for the gate
		}
	}
}

// isInOrder reports whether the time of an input's partition is a watermark.
func (t *Task) isInOrder(input int) bool {
	return t.sources[input].isOrdered && !(t.overtaking.limitsAll() && t.Sub.Inputs[input].HasUpstream())
}

// bindOvertaken lets the operators of a task without other limits keep what they have received
// apart from their clocks, for as long as that may differ.
func (t *Task) bindOvertaken() {
	if t.limits.exist {
		return
	}
	for _, o := range t.times {
		o.received, o.limit = o.now, nil
		if t.overtaking.hasBegun() {
			o.received, o.limit = t.carried.OperatorClock(o.store+meta.ReceivedSuffix), &o.gate.limit
			*o.received = max(*o.received, *o.now)
		}
	}
}

// forgetReceived removes the times of bindOvertaken. A release that has taken the task over, or one
// with other limits, may have left them. Clocks would leap there.
func (t *Task) forgetReceived() {
	for i := 0; !t.limits.exist && i < len(t.times); i++ {
		*t.carried.OperatorClock(t.times[i].store + meta.ReceivedSuffix) = -1
	}
}

// needsOfOvertaking asks while a task upstream may begin to overtake, and until the overtaken
// records are done.
func (t *Task) needsOfOvertaking(n *Needs) {
	n.Survey.IsUrgent = n.Survey.IsUrgent || t.awaitsCutsOfAny()
	mayJoin := t.queues.MayBeOvertaken() && !t.overtaking.hasBegun()
	if mayJoin && slices.ContainsFunc(t.Sub.Inputs, (*graph.Input).HasUpstream) {
		n.Survey.At = min(n.Survey.At, t.surveys.asked[0]+askRelay) // so the pause waits for a survey
	}
	if o := &t.overtaking; o.limitsAll() && !o.isPossible {
		n.Survey.IsUrgent = n.Survey.IsUrgent || o.until == nil
		n.Survey.At = min(n.Survey.At, t.surveys.asked[0]+askRelay)
	}
}

// answerOvertaking reports whether the limits can end. The first survey after the Stop says how far
// the sources have run. What they send from then on is in order again.
func (t *Task) answerOvertaking(q *Question, s *progress.Survey) bool {
	o := &t.overtaking
	if !o.limitsAll() || o.isPossible || !s.HasOffsets || len(q.times) < len(t.limits.gates) {
		return false
	}
	if o.until == nil {
		o.until = make(map[*gate]int64)
		for _, g := range t.limits.active {
			if g.isOvertaken {
				newest, _ := t.newestOf(g, g.Lenders(false), q, s)
				o.until[g] = newest.own
			}
		}
	}
	return o.hasCaughtUp()
}

func (o *overtaking) hasCaughtUp() bool {
	for g, at := range o.until {
		if g.limit < at {
			return false
		}
	}
	return o.until != nil
}

// endOvertaking is called when nothing is due. It first ends the limits, and at the next call
// removes the mark. It reports whether it has done either.
func (t *Task) endOvertaking() bool {
	switch o := &t.overtaking; {
	case o.isOver:
		o.forgetEnd()
		*o.from, t.hasUncommitted = -1, true
		t.forgetReceived()
	case o.hasCaughtUp():
		o.isOver = true
	default:
		return false
	}
	t.bindLimits()
	return true
}

// OvertakenIn returns Goal.Overtaken for the committed offsets of a task's inputs.
func OvertakenIn(committed []meta.Meta) meta.Number {
	i := slices.IndexFunc(committed, func(m meta.Meta) bool { return m.Marked().Overtaken.IsSet })
	if i < 0 {
		return meta.Number{}
	}
	return committed[i].Marks.Overtaken
}
