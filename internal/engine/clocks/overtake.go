package clocks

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
// records of "web". Once its watermark is at 12:00, it needs no limit again. See
// TestPauseAtOffsetsMakesNoRecordLate.
//
// Commits have the mark Overtaken meanwhile, for the next owner, the tasks downstream, and replays.
// A release that does not know it goes on from the committed clocks, without limits. See
// TestStoppedTaskGoesOnWithoutItsMark.

// overtaking says whether a task's clocks have such limits.
type overtaking struct {
	from *int64 // see meta.Marks.Overtaken; -1 if they have none
	// isPossible is set while a Stop lets records overtake others.
	isPossible bool
	isUnheard  bool  // Stop.IsUnheard
	replayed   int64 // Goal.Overtaken, or Never
	// until has the limits that show that the overtaken records are done; nil until the first
	// survey after the Stop.
	until map[*gate]int64
	// isOver is set while the clocks catch up with what they have received. If the mark went before
	// that, a crash between two steps would leave results unsent until the next record.
	isOver bool
}

func (lim *limits) openOvertaking() {
	lim.overtaking = overtaking{replayed: Never,
		from: lim.carried.MarkIn(func(x *meta.Marks) *meta.Number { return &x.Overtaken })}
}

func (o *overtaking) hasBegun() bool { return *o.from >= 0 }

// limitsAll reports whether all clocks follow their watermarks.
func (o *overtaking) limitsAll() bool { return o.hasBegun() && !o.isOver }

// forgetEnd is called when further records may have been overtaken.
func (o *overtaking) forgetEnd() { o.until, o.isOver = nil, false }

// allowOvertaking is called for each Stop.
func (lim *limits) allowOvertaking(s *Stop) {
	o, replayed := &lim.overtaking, s.Goal.Overtaken
	o.isUnheard = s.IsUnheard
	o.replayed, o.isPossible = replayed.Or(Never), replayed.IsSet || lim.queues.MayBeOvertaken()
	if !o.isPossible {
		return
	}
	wasOver := o.isOver
	o.forgetEnd()
	if wasOver { // the limits have ended, and the new Stop needs them again
		lim.bindLimits()
	}
}

// awaitsCuts reports whether the head of an input must wait for a survey, which shows whether it
// has overtaken records upstream. A sorted record has such a survey by its permit.
func (lim *limits) awaitsCuts(input int) bool {
	in := lim.sub.Inputs[input]
	reliesOnOrder := in.HasUpstream() && !in.IsSorted && lim.sources.inputs[input].isOrdered
	return reliesOnOrder && lim.queues.IsUnsurveyed(input)
}

func (lim *limits) awaitsCutsOfAny() bool {
	for i := range lim.sub.Inputs {
		if lim.awaitsCuts(i) {
			return true
		}
	}
	return false
}

func (lim *limits) leastCut() int64 { return min(lim.queues.LeastCut(), lim.overtaking.replayed) }

// overtakesFirst reports whether the head of an input would be the first record to overtake others.
func (lim *limits) overtakesFirst(input int) bool {
	o := &lim.overtaking
	return o.isPossible && !o.hasBegun() && lim.queues.HeadPlace(input).Time > lim.leastCut()
}

// awaitsStopDownstream reports whether the head of an input must wait for the end of
// Stop.IsUnheard. It would take along the clocks of a task downstream that does not know of the
// pause. See TestNoRecordOvertakesWhileAStopIsUnheard.
func (lim *limits) awaitsStopDownstream(input int) bool {
	return lim.overtaking.isUnheard && lim.overtakesFirst(input)
}

// limitClocksFor is called before the head of an input is taken, and reports whether it has done a
// step.
func (lim *limits) limitClocksFor(input int) bool {
	if lim.overtakesFirst(input) {
		lim.beginOvertaking()
		return true
	}
	if !lim.overtaking.limitsAll() {
		return false
	}
	lim.lowerCut()
	return lim.followUpToCut(input)
}

// lowerCut lets the mark follow a cut that shows later, but has an earlier time: that of a second
// writer, or of a source with a backlog. Records after it would count as watermarks otherwise.
func (lim *limits) lowerCut() {
	o := &lim.overtaking
	if !o.isPossible || lim.halt.isFrozen { // a frozen task must have nothing to commit
		return
	}
	if from := max(lim.leastCut(), 0); from < *o.from {
		*o.from = from
		lim.requestCommit()
	}
}

// joinOvertaking is called after each survey, and reports whether it has given the clocks limits
// because a task upstream has the mark. That task's records may come only after the pause, as when
// calls hold them. See TestStopHoldsClocksDownstreamBeforeAnyRecordComes.
func (lim *limits) joinOvertaking() bool {
	if lim.overtaking.hasBegun() {
		lim.lowerCut()
		return false
	}
	// A frozen task must have nothing to commit, and the mark would need a commit.
	if lim.halt.isFrozen || lim.queues.UpstreamCut() == Never {
		return false
	}
	lim.beginOvertaking()
	return true
}

// followUpToCut takes the head of an input as its watermark, if that input comes from upstream and
// has not passed the cut. Clocks would lag behind those of a replay otherwise. It reports whether a
// watermark has moved, which is a step.
func (lim *limits) followUpToCut(input int) (hasMoved bool) {
	at := max(lim.queues.PartitionTime(input), lim.queues.HeadTime(input).At)
	if !lim.sub.Inputs[input].HasUpstream() || !lim.sources.inputs[input].isOrdered || at > *lim.overtaking.from {
		return false
	}
	for _, g := range lim.gates {
		if own := &g.watermarks[input].limit; *own < at {
			*own, hasMoved = at, true
			lim.setStale(true)
		}
	}
	return hasMoved
}

// beginOvertaking gives the clocks limits.
func (lim *limits) beginOvertaking() {
	cut := lim.leastCut()
	lim.forgetReceived()
	lim.addInputGates()
	for _, g := range lim.gates {
		for i, in := range lim.sub.Inputs {
			// Up to here all was in order. Without these watermarks, the clocks would wait for a
			// survey.
			switch own := &g.watermarks[i].limit; {
			case in.HasUpstream() && lim.sources.inputs[i].isOrdered:
				*own = max(*own, lim.queues.PartitionTime(i))
			case !in.HasUpstream() && !g.HasLimit:
				*own = max(*own, cut)
			}
		}
	}
	*lim.overtaking.from = max(cut, 0)
	lim.bindLimits()
	lim.agenda.noteLimited()
	// At-least-once, tasks downstream could see the record before the mark. So could a standby.
	lim.requestCommit()
}

// addInputGates gives a watermark to the internal inputs that had no need for one. The task commits
// it for those downstream.
func (lim *limits) addInputGates() {
	for i, in := range lim.sub.Inputs {
		if in.HasUpstream() && lim.gateOfInput(i) == nil {
			lim.addInputGate(i)
			lim.connectClocks()
			clear(lim.surveys.pending) // they have no watermark for the gate
		}
	}
}

// isInOrder reports whether the time of an input's partition is a watermark. That of a topic from
// upstream is none while records overtake others: the overtaken records have yet to come.
func (lim *limits) isInOrder(input int) bool {
	return lim.sources.inputs[input].isOrdered && !(lim.overtaking.limitsAll() && lim.sub.Inputs[input].HasUpstream())
}

// bindOvertaken lets the operators of a task without other limits keep what they have received
// apart from their clocks, for as long as that may differ.
func (lim *limits) bindOvertaken() {
	if lim.hasPlannedLimits {
		return
	}
	for _, o := range lim.agenda.times {
		if lim.overtaking.hasBegun() {
			o.limitBy(&lim.gateOf(o).limit, lim.carried.OperatorClock(o.store+meta.ReceivedSuffix))
		} else {
			o.limitBy(nil, nil)
		}
	}
}

// forgetReceived removes the times of bindOvertaken. A release that has taken the task over, or one
// with other limits, may have left them. Clocks would leap there.
func (lim *limits) forgetReceived() {
	for i := 0; !lim.hasPlannedLimits && i < len(lim.agenda.times); i++ {
		*lim.carried.OperatorClock(lim.agenda.times[i].store + meta.ReceivedSuffix) = -1
	}
}

// needsOfOvertaking asks while a task upstream may begin to overtake, and until the overtaken
// records are done.
func (lim *limits) needsOfOvertaking(n *Needs) {
	n.Survey.IsUrgent = n.Survey.IsUrgent || lim.awaitsCutsOfAny()
	mayJoin := lim.queues.MayBeOvertaken() && !lim.overtaking.hasBegun()
	if mayJoin && slices.ContainsFunc(lim.sub.Inputs, (*graph.Input).HasUpstream) {
		n.Survey.At = min(n.Survey.At, lim.surveys.asked[0]+surveyForDownstream) // so the pause waits for a survey
	}
	if o := &lim.overtaking; o.limitsAll() && !o.isPossible {
		n.Survey.IsUrgent = n.Survey.IsUrgent || o.until == nil
		n.Survey.At = min(n.Survey.At, lim.surveys.asked[0]+surveyForDownstream)
	}
}

// answerOvertaking reports whether the limits can end. The first survey after the Stop says how far
// the sources have run. What they send from then on is in order again.
func (lim *limits) answerOvertaking(q *Question, s *progress.Survey) bool {
	o := &lim.overtaking
	// A question from before addInputGates has no times for the new gates.
	if !o.limitsAll() || o.isPossible || !s.HasOffsets || len(q.times) < len(lim.gates) {
		return false
	}
	if o.until == nil {
		o.until = make(map[*gate]int64)
		for _, g := range lim.active {
			if g.isOvertaken {
				newest, _ := lim.newestOf(g, g.Lenders(false), q, s)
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
func (lim *limits) endOvertaking() bool {
	switch o := &lim.overtaking; {
	case o.isOver:
		o.forgetEnd()
		*o.from = -1
		lim.noteChange()
		lim.forgetReceived()
	case o.hasCaughtUp():
		o.isOver = true
	default:
		return false
	}
	lim.bindLimits()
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
