package clocks

import (
	"iter"

	"github.com/kolkstreams/kolk/internal/engine/carried"
	"github.com/kolkstreams/kolk/internal/engine/current"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/inflight"
	"github.com/kolkstreams/kolk/internal/engine/input"
	"github.com/kolkstreams/kolk/internal/engine/order"
)

// Operators is Clocks as the operators of a task see it. The two have the same memory and different
// methods, so an operator cannot commit, and a driver cannot add a timer.
type Operators Clocks

// Time returns the clock of the operator that writes a store. suffix is one of meta.ClockSuffixes.
// The operator must pass it to AddItem.
func (op *Operators) Time(store, suffix string) *Clock { return op.agenda.newClock(store, suffix) }

// AddItem registers an operator with a clock of its own. Sub.Build calls it.
func (op *Operators) AddItem(x Item) *Item {
	var stores []string
	if slot, _ := carried.StoreOf(op.sub, x.Time.name); slot >= 0 {
		stores = []string{op.sub.Stores[slot].Name}
	}
	g := op.limits.gateNamed(x.Time.name, x.Node, stores...)
	g.attach(x.Time)
	return op.agenda.addItem(x, g.link(), &g.limit)
}

// FinalOf returns the node that sends the final results of an aggregation, or nil.
func (op *Operators) FinalOf(n *graph.Node) *graph.Node { return finalOf(op.sub, n) }

// TakeTimeFrom says that the records of a store have the event times that an operator has observed.
// Kafka Streams does not commit the operator's time. After Kafka Streams has run, the operator's
// time is taken from the newest record of the store. delay is how far this time must pass the end
// of a window until the window is closed, in ms.
func (op *Operators) TakeTimeFrom(store string, o *Clock, delay int64) {
	op.agenda.takeTimeFrom(op.stores.Slot(store), o, delay)
}

// StreamTime returns the clock of a processor, in ms; -1 before the first record. For other nodes,
// it is Clocks.StreamTime.
func (op *Operators) StreamTime(n *graph.Node) int64 { return op.agenda.timeAt(n) }

// StoreTime returns the time by which the entries of a store expire now.
func (op *Operators) StoreTime(slot int) int64 { return op.agenda.timeOfStore(slot) }

// WriteTime returns the event time for a write to a store: that of the current record, or stream
// time in a timer.
func (op *Operators) WriteTime() int64 {
	if op.current.Rec().Input < 0 {
		return max(op.agenda.timeAt(op.current.Node()), 0)
	}
	return op.current.Rec().Time
}

// ExpiredBy returns the time by which a record finds that the TTL of a row is over. A
// record that user code has given an earlier time keeps its place. The clock of the table is then
// somewhere before that place, and timing would decide what the record finds.
func (op *Operators) ExpiredBy(r *current.Rec) int64 {
	isInItsPlace := op.isOrdered && r.Input >= 0 && !r.Kept
	if !isInItsPlace || *op.places.hasSetBack <= 0 {
		return r.Time
	}
	return max(r.Time, op.places.stamper.Time())
}

// HasRead reports whether the task has taken a record of at least some time. After a tombstone
// under TimedBy, that may be later than Clock.Received.
func (op *Operators) HasRead(at int64) bool { return op.agenda.hasRead(at) }

// LatePlace returns the place of the present record if it may be late by that place, or else 0.
// Drop records only by Rec.LatePlace: this one also has those that were delayed by design.
func (op *Operators) LatePlace() int64 {
	if !op.isOrdered {
		return 0
	}
	return op.places.latePlace(op.current.Rec().Time)
}

// NoteTime is called before user code at a node gives the present record a time.
func (op *Operators) NoteTime(n *graph.Node, at int64) {
	op.agenda.noteChosen(n, at)
	op.agenda.noteShift(n, at)
	if op.isOrdered && at < op.current.Rec().Time {
		op.places.noteSetBack()
	}
}

// NoteForward is called when a processor sends a record with a time.
func (op *Operators) NoteForward(n *graph.Node, at int64) {
	op.agenda.noteChosen(n, at)
	op.agenda.noteShift(n, at)
	isEarlier := at < op.current.Rec().Time
	if op.agenda.inTimer.IsOnWall() { // the record's time is the wall clock, which is later than most events
		isEarlier = isEarlier && at < op.agenda.timeAt(n)
	}
	if isEarlier && op.isOrdered {
		op.places.noteSetBack()
	}
	isWatched := len(op.limits.sinks) > 0 || op.hasPlannedLimits
	op.agenda.noteForward(n, at, isEarlier, isWatched)
}

// Send notes the event time of a record that the task sends to a topic, and returns its headers.
// With ordering, a sorted topic gets the record's place in one more. They are valid until the next
// call. notBefore is the place of a current.Deferral, or 0.
func (op *Operators) Send(topic string, at, notBefore int64, headers []input.Header) []input.Header {
	op.limits.lags.noteSent(topic, at)
	op.sources.noteSent(topic, at)
	if !op.isOrdered {
		return headers
	}
	return op.places.stamped(topic, at, notBefore, headers)
}

// ExpiryTime returns the event time for the delete of an entry that has expired in a store: that of
// the store's clock, or of the record that has found the entry if that is later.
func (op *Operators) ExpiryTime(store string) int64 {
	at := max(op.agenda.timeOfStore(op.stores.Slot(store)), 0)
	if op.current.Rec().Input >= 0 {
		return max(at, op.current.Rec().Time)
	}
	return at
}

// Every calls f at intervals of every ms; every must be at least 1. A timer of stream time is first
// due as soon as stream time is known, and then at the multiples of every since 1970. A timer of
// the wall clock is first due after one interval. If several times have passed at once, f is called
// only once.
//
// An operator may start a timer of stream time when it begins, when stream time is already known
// from a commit. This timer is first due at the next multiple. So a restart or a rollback causes no
// additional calls.
func (op *Operators) Every(every int64, kind Kind, n *graph.Node, f func(now int64) error) (*Timer, error) {
	return op.agenda.every(every, kind, n, f)
}

// AddKeyedTimers registers the timers of a store, until the operators are built again. kind is
// KeyedTimers or KeyedWallTimers. due has the time of the first timer, or Never. fire calls that
// timer's function, and removes the timer even if it fails. The result is false if the store is
// registered already. all is for Item.Waiting.
func (op *Operators) AddKeyedTimers(
	n *graph.Node, kind Kind, store string, due *int64, fire func() error, all iter.Seq[[]byte],
) bool {
	return op.agenda.addKeyedTimers(n, kind, store, due, fire, all)
}

// AddCaller registers an operator that calls a service in the background. Sub.Build calls it.
// watermark has that of the node's input, as it was before the present record.
func (op *Operators) AddCaller(n *graph.Node, c inflight.Caller) (call *inflight.Call, watermark *int64) {
	call = op.calls.Add(n, c)
	g := op.limits.gateNamed("calls/"+n.Name, n)
	g.setLimited(call.FeedsState())
	if !call.FeedsState() {
		return call, &op.agenda.streamTime
	}
	op.agenda.hold(n, c.Hold)
	return call, &g.limit
}

// StoredHold returns the Hold that the last commit has for the stored records of an operator.
func (op *Operators) StoredHold(c *inflight.Call) int64 {
	if op.agenda.formerHold != Never { // 0.3.0 has made that commit
		return op.agenda.formerHold
	}
	return c.CommittedHold()
}

// CallTime returns the time of a clock without a limit, as it would be for the present record if
// all calls blocked. In a task without such a clock downstream of calls, it is the stream time.
// In one log, it is then at least the watermark of the record: see followStoredCalls.
func (op *Operators) CallTime(watermark int64) int64 {
	since, isResult := op.calls.ResultSince()
	switch at := max(op.agenda.streamTime, op.agenda.newest); {
	case len(op.limits.afterCalls) == 0 && op.isOrdered:
		return max(op.agenda.streamTime, watermark)
	case len(op.limits.afterCalls) == 0:
		return op.agenda.streamTime
	case isResult:
		// With the task's time, timers downstream of a second call would overtake its results
		// (TestTimersWaitForResultsOfTwoCallsInARow).
		return since
	case op.agenda.inTimer != 0:
		// The timer's clock may be downstream of other calls, and so be earlier than the task's. The
		// record's time would hold clocks back too far (TestResultOfATimerComesAtTheTimeOfItsClock).
		return op.agenda.timeAt(op.agenda.timerOf)
	case op.current.Rec().Input < 0: // the clock of a delete may be downstream of other calls too
		return min(at, op.current.Rec().Time)
	default:
		return at
	}
}

// BeginResult begins the step in which a result is sent: see inflight.Calls.BeginResult.
func (op *Operators) BeginResult(since, arrival int64) {
	op.agenda.beginStep()
	op.calls.BeginResult(since, arrival)
}

// CallOrigins returns inflight.Calls.Origins for a record that a timer or a commit sends now.
func (op *Operators) CallOrigins(n *graph.Node) []int64 {
	return op.calls.Origins(n, op.agenda.inTimer.IsOnWall())
}

// Hold registers a function that returns the event time of the oldest thing that a node has yet to
// send, or Never. It must follow from the node's state alone, and is called only between records.
func (op *Operators) Hold(n *graph.Node, oldest func() int64) { op.agenda.hold(n, oldest) }

// Returns returns the function that a node calls with the time of each record that it sends back.
// Sub.Build calls it.
func (op *Operators) Returns(n *graph.Node) func(at int64) { return op.limits.addReturns(n) }

// AwaitTimers makes the end of the input wait for the timers of stream time that AddKeyedTimers has
// just registered. latest returns the time of the last timer up to a limit, or -1. The store must
// call the result for each timer that is set.
func (op *Operators) AwaitTimers(latest func(limit int64) int64) (noteSet func(at int64)) {
	return op.goals.awaitTimers(latest)
}

// HorizonOfLog returns the earliest time whose entries a late record may find in a store, if its
// operator's clock shows now. A store expires by its own entries, which depend on the other keys of
// the task. Without ordering, a record finds all that the store still has.
func (op *Operators) HorizonOfLog(store string, now int64) int64 {
	if !op.isOrdered {
		return order.Beginning
	}
	return op.stores.Expiry(op.stores.Slot(store)).Horizon(now)
}
