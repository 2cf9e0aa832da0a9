package clocks

import (
	"math"
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/carried"
	"github.com/kolkstreams/kolk/internal/engine/current"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/input"
	"github.com/kolkstreams/kolk/internal/engine/meta"
)

// One move of stream time can close millions of windows. So what is due is done in steps, and a
// commit can come between two of them. Before each result, expired entry or timer, Config.Yield
// says whether the step ends. The task then takes no record and moves no clock until the rest is
// done, in the order of the agenda.
//
// A commit between two steps notes in the metadata of the offsets what the next owner needs to go
// on. Buffers and expiry delete what is done, so their stores say what is left. Final results stay
// in their store: see stores.Bookmark.
// The notes are in meta.Step.
//
// Within a record, an operator yields only if the graph shows that this changes no result. The rest
// of the record is then processed first.
//
// Steps apply to Final, Suppress, Throttle, InOrder, WaitFor, JoinTableWithin, Sequence, unmatched
// records of joins, store.TTL and timers. They change no key, value or time, nor the order within a
// topic. Watermarks downstream wait for the last step. After a crash or an abort, the next owner
// resumes without a further record, but the remaining results lack the headers of the record that
// made them due. Entries on disk expire in time order only within pages of about 25,000.
//
// This work is never divided, and must fit into the transaction timeout:
//
//   - One call of a function or timer, because a task cannot resume in the middle of a call.
//   - Final of a store that a processor opens: see Item.IsShared.
//   - The work of further operators once the metadata is full: see hasRoom. It has room for about
//     25 unfinished operators, or fewer with very many stores.
//   - Unmatched records of joins under at-least-once, which has no transactions.
//
// This work is divided if a watermark, a nudge or CloseIdle makes it due, but not if a record does:
//
//   - Results that meet another branch of the same input, in a merge, join, store or topic. The
//     record's other results would overtake them.
//   - Unmatched records of a join, if the record has a partner. The pair comes after them.
//   - Results of a Sequence that ends with ThenNot, if one has the record's key. The record would
//     change that result.
//   - Rows of a buffer, if the record then updates one of them, or overfills the buffer.
//   - Records in JoinTableWithin, if stream and table have a source in common, or the table delays
//     its updates. The same record could still change their rows.
//   - Unmatched records with UnmatchedLate. They are sent at the same points as in Kafka Streams.

// steps says how far a task has come with what is due.
type steps struct {
	stepMark
	items     int  // calls of Config.Yield in this step
	isResumed bool // the step goes on with what an earlier one has left
	isFirst   bool // the next item is the first of such a step, which must get something done
	// direct is the operator that the task itself has called: no record is half processed.
	direct    *Item
	finishing bool // see Item.Finish
	// rest are the items from the one on in which a step has ended, if that is one of periodic timers
	// or of the wall clock. now is the time of the wall clock, and timers are the periodic timers
	// that the first has yet to look at.
	rest   []*Item
	now    int64
	timers []*Timer
	// room is how many more operators may yield in this step. It holds if isMeasured: see hasRoom.
	room       int
	isMeasured bool
}

// stepMark is what a commit keeps of steps.
type stepMark struct {
	isUnfinished bool
	fired        int64 // periodic timers up to this number have fired at the present time of their clocks
	input        int   // of the record that has made the work due; -1 if there is none
	offset       int64
	origin       input.Origin // of that record; it is not committed
}

// writeSteps adds to the metadata of an input that the task is between two steps, if it is.
func (ag *agenda) writeSteps(input int, m *meta.Meta) {
	s := &ag.steps
	// The task may run without a match of a pattern for a while, so only the anchor tells of a step.
	if !s.isUnfinished || ag.sub.Inputs[input].IsMatch() {
		return
	}
	done := ag.streamTime
	for _, p := range ag.taskClocks {
		if *p.overdue >= 0 {
			done = min(done, *p.overdue-1)
		}
	}
	from := min(m.FormerHold(), done) // 0.3.0 takes the input to be there
	m.Times.Stream = meta.Some(done)
	m.Step = meta.Step{From: meta.Some(from), Done: meta.Some(done), Time: meta.Some(ag.streamTime),
		Fired: meta.Some(s.fired)}
	if input == s.input {
		m.Step.Offset = meta.Some(s.offset)
	}
}

// readSteps takes over what writeSteps has added.
func (ag *agenda) readSteps(input int, m *meta.Meta) {
	s := &ag.steps
	if !s.isUnfinished { // else this would forget the step that another input has told of
		s.stepMark = stepMark{input: -1}
	}
	if m.IsUnfinished() {
		s.isUnfinished, s.fired = true, m.Step.Fired.Or(0)
		for _, p := range ag.taskClocks {
			if !m.HasDueTimes() {
				// Only Step.Done says what is left. Else overdue timers would count as fired.
				*p.overdue = m.Step.Done.Value + 1
			}
		}
		if offset, ok := m.Step.Offset.Get(); ok {
			s.input, s.offset = input, offset
		}
		ag.yieldAll()
	}
}

// yieldAll makes new operators look for what their predecessors have left.
func (ag *agenda) yieldAll() {
	for _, w := range ag.of(HeldResults) {
		if ag.steps.isUnfinished && w.Run != nil && w.Time.Now() >= 0 {
			w.hasYielded = true
			w.rec = current.Rec{Time: w.Time.Now(), Input: ag.steps.input, Offset: ag.steps.offset,
				Origin: ag.steps.origin, Kept: true}
		}
	}
}

// beginStep is called before time moves on.
func (ag *agenda) beginStep() {
	s := &ag.steps
	s.items, s.input, s.isMeasured = 0, -1, false
}

// inOneStep runs a correction. Nothing yields meanwhile, because it must be in one transaction.
func (ag *agenda) inOneStep(change func() error) error {
	ag.beginStep()
	ag.noteChange()
	ag.steps.finishing = true
	defer func() { ag.steps.finishing = false }()
	return change()
}

// hasRoom reports whether the metadata of the offsets can take another bookmark. Brokers would
// refuse the commit otherwise, so work for which there is no room is not divided.
func (ag *agenda) hasRoom() bool {
	s := &ag.steps
	if !s.isMeasured {
		s.room, s.isMeasured = math.MaxInt, true
		for i := range ag.sub.Inputs {
			s.room = min(s.room, ag.env.RoomForBookmarks(i))
		}
	}
	return s.room > 0
}

// yield reports whether the step ends before the next item.
func (ag *agenda) yield() bool {
	s := &ag.steps
	switch {
	case s.isUnfinished:
	case s.isFirst: // else the work would never end if Config.Yield always says to stop
		s.isFirst = false
	default:
		s.items++
		s.isUnfinished = ag.env.Yield(s.items, s.isResumed) && ag.hasRoom()
		ag.noteChangeIf(s.isUnfinished)
	}
	return s.isUnfinished
}

// resume takes the next step, and reports whether it has come to the timers, which are last.
func (ag *agenda) resume() (hasReachedTimers bool) {
	s := &ag.steps
	s.isUnfinished, s.items, s.isResumed, s.isFirst, s.isMeasured = false, 0, true, true, false
	ag.noteChange()
	defer func() { s.isResumed, s.isFirst = false, false }()
	ag.current.SetWeight(1)
	for w := ag.nextYielded(); w != nil; w = ag.nextYielded() {
		ag.current.Resume(&w.rec)
		w.run()
		if s.isUnfinished {
			return false
		}
	}
	if rest := s.rest; rest != nil {
		s.rest = nil
		ag.runItems(rest, s.now)
	} else {
		ag.runStreamItems()
	}
	ag.settle()
	return true
}

// nextYielded returns the operator that goes on first; nil if none has yielded. One that has
// yielded downstream of another has not ended its work on the last result of that one.
func (ag *agenda) nextYielded() *Item {
	operators := ag.of(HeldResults)
	for _, w := range operators {
		if w.hasYielded && !slices.ContainsFunc(operators, func(downstream *Item) bool {
			return downstream.hasYielded && slices.Contains(downstream.upstream, w)
		}) {
			return w
		}
	}
	return nil
}

// stepping is what an Item knows of steps.
type stepping struct {
	agenda     *agenda
	hasYielded bool
	rec        current.Rec // the context in which the work became due
	isApart    bool        // see graph.Sub.IsApart
	isShared   bool        // see IsShared
}

// isShared reports whether a processor may open the store to which an operator's time belongs.
func (ag *agenda) isShared(o *Clock) bool {
	slot, _ := carried.StoreOf(ag.sub, o.name)
	opens := func(n *graph.Node) bool { return slices.Contains(n.Stores, ag.sub.Stores[slot].Name) }
	return slot >= 0 && slices.ContainsFunc(ag.sub.Nodes, opens)
}

// run does what is due, outside of a record.
func (w *Item) run() {
	s := &w.agenda.steps
	w.hasYielded, s.direct = false, w
	w.Run(w.agenda.current.Rec())
	s.direct = nil
}

// Yield reports whether the operator must return before its next item. The task calls Run for the
// rest. Until then the operator can still get what follows from the present record, or from a
// commit. It must call Finish before it does anything that has to come after the rest.
func (w *Item) Yield() bool {
	ag := w.agenda
	s := &ag.steps
	// The rest of a half processed record would overtake the results that are left, and meet them.
	wouldReorder := !w.isApart && s.direct != w
	if s.finishing || w.isShared || wouldReorder || !ag.yield() {
		return false
	}
	if !w.hasYielded {
		// The step has ended, but each further operator that yields needs room of its own. Brokers
		// would refuse the commit (TestStepsOfManyStoresFitIntoTheMetadata).
		if !ag.hasRoom() {
			return false
		}
		s.room--
		w.hasYielded, w.rec = true, *ag.current.Rec()
		w.rec.Headers = slices.Clone(ag.current.Rec().Headers)
		if ag.current.Rec().Input >= 0 {
			s.input, s.offset, s.origin = w.rec.Input, w.rec.Offset, w.rec.Origin
		}
	}
	return true
}

// HasYielded reports whether the operator has left work for a later step.
func (w *Item) HasYielded() bool { return w.hasYielded }

// IsShared reports whether a processor may open the operator's store. It could change what is left
// to do, so the operator never yields.
func (w *Item) IsShared() bool { return w.isShared }

// Finish does at once all that the operator has left for later steps.
func (w *Item) Finish() {
	if !w.hasYielded {
		return
	}
	ag := w.agenda
	rec := ag.current.Rec()
	before, node, finishing := *rec, ag.current.Node(), ag.steps.finishing
	*rec, ag.steps.finishing, w.hasYielded = w.rec, true, false
	w.Run(rec)
	*rec, ag.steps.finishing = before, finishing
	ag.current.SetNode(node)
}
