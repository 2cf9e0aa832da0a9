package engine

import (
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/meta"
)

// taskTimes has the event times of a task, in ms.
type taskTimes struct {
	streamTime int64  // see StreamTime
	newest     int64  // largest event time that the task has read; -1 before the first record
	nudged     *int64 // see meta.Marks.Nudged
	taskClocks []*taskClock
	processors map[*graph.Node]*taskClock
	limits     limits
	surveys    surveys
	sinks      []sink
	slack      int64 // see findSlack
	formerHold int64 // see Context.FormerHold
	holdsDue   bool  // see meta.Marks
	setsBack   bool  // a processor may have a meta.SetBackTime
	looksAhead bool  // something may have to be done before a record

	// By slot:
	writers     []*OperatorTime // time of the store's operator; nil if unknown
	restored    []restored
	storeClocks []*taskClock // nil for a store that needs none

	readLater  []int // see progress.Plan.IsReadLater
	ending     ending
	overtaking overtaking
	trust      trust
	steps      steps
	backlog    backlog
	lags       lags
	checks     checks
	lastCommit committedTimes // clocks at the last commit
}

// restored is what the event times of the records restored to a store say.
type restored struct {
	time  *OperatorTime // of the operator that writes the store; nil if it has none
	delay int64         // see TakeTimeFrom
}

// committedTimes are the clocks to which Rollback returns.
type committedTimes struct {
	stream     int64
	newest     int64
	watermarks []int64
	steps      stepMark
	trust      trust
}

// openTimes makes the clocks and watermarks that outlive the operators.
func (t *Task) openTimes() {
	plan := t.env.Plan
	t.limits.exist = plan.HasLimits(t.Sub)
	t.noteFormerLimits()
	t.openLags()
	t.surveys.pending = make([][]pending, len(t.sources))
	t.nudged = t.carried.MarkIn(func(x *meta.Marks) *meta.Number { return &x.Nudged })
	for i, in := range t.Sub.Inputs {
		t.sources[i].advances, t.sources[i].otherTime = t.newAdvances(in), -1
		if in.HasUpstream() && !plan.IsOrdered(in) {
			t.addInputGate(i)
		}
	}
	for _, s := range plan.Sinks(t.Sub) {
		t.sinks = append(t.sinks, sink{Sink: s, hold: Never})
	}
	t.addProcessorClocks()
	t.openEnding()
	t.openOvertaking()
}

// TakeTimeFrom says that the records of a store have the event times that an operator has observed.
// Kafka Streams does not commit the operator's time. After Kafka Streams has run, the operator's
// time is taken from the newest record of the store. delay is how far this time must pass the end
// of a window until the window is closed, in ms.
func (t *Context) TakeTimeFrom(store string, o *OperatorTime, delay int64) {
	slot := t.stores.Slot(store)
	t.restored[slot].time, t.restored[slot].delay, t.writers[slot] = o, delay, o
}
