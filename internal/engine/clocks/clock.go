package clocks

import (
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/inflight"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/engine/progress"
	"github.com/kolkstreams/kolk/internal/state/span"
)

// Each operator keeps its own clock, as in Kafka Streams: the largest event time that has reached
// it. Timers and stores with a TTL have a clock each too, which goes by all records of the task.
// A clock judges lateness, fires and forgets, and never goes back.
//
// A limit keeps a clock from going too far (limit.go), and a nudge moves one that is stalled
// (nudge.go). Outside of a record, clocks move in steps (advance.go).

// Clock is a clock. It is committed with the offsets, so it survives restarts and moves.
type Clock struct {
	name, store string // for meta.OperatorClock; empty if ofTask
	now         *int64
	// received is the largest event time of the clock's records. It is the same variable as now for an
	// operator of a task without limits, and limit is nil then.
	received, limit *int64
	agenda          *agenda // nil if ofTask
	// doneUpTo is the time up to which everything that was due has been done. An operator's store
	// expires entries by this time, because the operator still needs them for results that are due
	// later.
	doneUpTo int64
	nudged   int64 // the clock goes at least this far
	// The records up to waitedUpTo may leave an InOrder, which holds them for wait: see release.go.
	waitedUpTo, wait int64
	link             link
	ofTask           bool // it goes by all records of the task
}

// link is what a clock knows of its gate. The limits own the values that it points to.
type link struct {
	gate    int // its index
	name    string
	node    *graph.Node
	plan    *progress.Clock
	lag     *clockLag
	awaited *[]*inflight.Call // the calls that a nudge of the clock waits for
}

// newClock returns the clock of the operator that writes a store.
func (ag *agenda) newClock(store, suffix string) *Clock {
	name := store + suffix
	o := &Clock{name: name, store: store, now: ag.carried.OperatorClock(name), agenda: ag, nudged: -1,
		waitedUpTo: -1}
	o.received, o.doneUpTo = o.now, *o.now
	if ag.hasPlannedLimits {
		o.received = ag.carried.OperatorClock(store + meta.ReceivedSuffix)
		*o.received = max(*o.received, *o.now)
	}
	ag.times = append(ag.times, o)
	if slot := ag.stores.Slot(store); slot >= 0 {
		ag.writers[slot] = o
	}
	return o
}

// allow lets the clock go at least to a time, although no record has come. The next step moves it.
func (o *Clock) allow(at int64) { o.nudged = max(o.nudged, at) }

// noteWaited lets the clock go as far as the records up to a time need. The next step moves it.
func (o *Clock) noteWaited(upTo, wait int64) { o.waitedUpTo, o.wait = upTo, wait }

// nudgeStop returns how far a nudged clock may go for now. The nudge itself may have begun calls.
func (o *Clock) nudgeStop() int64 { return inflight.LeastSince(*o.link.awaited) }

// Now returns the time of the clock in ms; -1 before the first record.
func (o *Clock) Now() int64 { return *o.now }

// Received returns the largest event time of the operator's records, in ms; -1 before the first
// record.
func (o *Clock) Received() int64 { return *o.received }

// Observe takes the event time of a record into account, and reports whether the clock has moved.
// tombstone.go has the exception.
func (o *Clock) Observe(at int64) bool {
	at = o.believedTime(at)
	if at <= *o.now {
		return false
	}
	o.noteLag(at)
	if o.limit != nil {
		*o.received = max(*o.received, at)
		at = min(at, *o.limit)
		if at <= *o.now {
			return false
		}
	}
	o.doneUpTo, *o.now = *o.now, at
	return true
}

// noteLag is called before the clock receives a record.
func (o *Clock) noteLag(at int64) {
	if at > *o.received {
		o.link.lag.noteNewest(at)
	}
}

// reach returns how far the clock may go. next is the time of the record that the task is about to
// take, or -1.
func (o *Clock) reach(next int64) int64 {
	at := *o.received
	if o.ofTask {
		at = max(at, next)
	}
	if o.limit != nil {
		at = min(at, *o.limit)
	}
	at = max(at, o.released())
	if o.nudged > *o.now {
		// A nudged timer may have begun a call. Without the stop, the clock would pass its result
		// (TestStoreWithALimitWaitsForACallThatTheNudgeBegins).
		at = max(at, min(o.nudged, o.nudgeStop()))
	}
	return max(at, *o.now)
}

// released returns how far the clock may go for the records that have waited, or -1.
func (o *Clock) released() int64 {
	waited := o.waitedUpTo
	if o.limit != nil { // an operator upstream may hold records that are earlier than those that have waited
		waited = min(waited, *o.limit)
	}
	if waited < 0 {
		return -1
	}
	return span.Add(waited, o.wait)
}

// withoutRecords returns how far the clock will go although no record has come that far.
func (o *Clock) withoutRecords() int64 { return max(o.nudged, o.released()) }

// moveTo moves the clock without a record, and reports whether that was forward.
func (o *Clock) moveTo(at int64) bool {
	if at <= *o.now {
		return false
	}
	o.doneUpTo, *o.now = *o.now, at
	if !o.ofTask { // else received is agenda.newest, and a nudge would count as a record of the task
		*o.received = max(*o.received, at)
	}
	return true
}

// taskClock is the clock of a processor or a store. It outlives the operators.
type taskClock struct {
	Clock
	// due is when its first periodic timer is due, or the next look for expired entries. overdue is
	// that time as the last commit has noted it, if it had come.
	due     int64
	overdue *int64
	sent    *int64 // the latest time that a processor has given to a record
	setBack *int64 // see meta.SetBackTime
	latest  *int64 // see meta.LatestTime
	// For a store of an operator that others read: the earlier of this clock and the operator's.
	forgets int64
	// hasUsedWall is set once a processor has started a periodic timer of the wall clock.
	hasUsedWall bool
}

// lastDone returns the time up to which periodic work had been done at the last commit.
func (c *taskClock) lastDone() int64 {
	if *c.overdue < 0 {
		return c.Now()
	}
	return *c.overdue - 1
}

// addTaskClock adds a clock that goes by all records of the task.
func (ag *agenda) addTaskClock(to link, limit *int64) *taskClock {
	overdue := ag.carried.Mark(meta.DueTime.Of(to.name))
	now := ag.carried.MarkLike(meta.ClockTime.Of(to.name), &ag.streamTime)
	c := &taskClock{due: Never, overdue: overdue, Clock: Clock{
		now: now, received: &ag.newest, limit: limit, nudged: -1, waitedUpTo: -1, link: to, ofTask: true}}
	ag.taskClocks = append(ag.taskClocks, c)
	return c
}

// addProcessorClock is called once for each processor, before the operators are built.
func (ag *agenda) addProcessorClock(n *graph.Node, to link, limit *int64) *Clock {
	c := ag.addTaskClock(to, limit)
	c.sent, c.setBack = ag.carried.Mark(meta.SentTime.Of(n.Name)), ag.carried.Mark(meta.SetBackTime.Of(n.Name))
	c.latest = ag.carried.Mark(meta.LatestTime.Of(n.Name))
	ag.processors[n] = c
	return &c.Clock
}

// addStoreClock adds the clock by which a store forgets, if its operator's clock cannot serve.
func (ag *agenda) addStoreClock(slot int, to link, limit *int64) *Clock {
	ag.storeClocks[slot] = ag.addTaskClock(to, limit)
	return &ag.storeClocks[slot].Clock
}

// timeAt returns the clock of a processor, in ms; -1 before the first record. For other nodes,
// it is the stream time of the task.
func (ag *agenda) timeAt(n *graph.Node) int64 {
	if n != nil && n.IsProcessor && ag.processors[n] != nil {
		return ag.processors[n].Now()
	}
	return ag.streamTime
}

// timeOfStore returns the time by which the entries of a store expire now.
func (ag *agenda) timeOfStore(slot int) int64 {
	if c := ag.storeClocks[slot]; c != nil {
		return *c.now
	}
	return ag.timeAt(ag.current.Node())
}

// noteForward takes the time of a record that a processor sends. isWatched says that a clock
// downstream may be nudged, which must know how far the processor has come.
func (ag *agenda) noteForward(n *graph.Node, at int64, isEarlier, isWatched bool) {
	if at <= ag.newest && !isEarlier && !ag.setsBack && !isWatched {
		return
	}
	c := ag.processors[n]
	// A tombstone must not raise the ceiling of nudges (TestTombstoneLetsNoNudgePassAProcessor).
	if c == nil || ag.followsFromTombstone(n, at) {
		return
	}
	if isEarlier || *c.setBack >= 0 {
		// A nudge past this time would make the next records of the processor late
		// (TestNudgeDoesNotPassAProcessorThatSetsTimesBack).
		*c.setBack, ag.setsBack = max(*c.setBack, *c.latest, at), true
	} else if isWatched {
		// Without this, the first time that is set back would lower the ceiling to that time.
		*c.latest = max(*c.latest, at)
	}
	// A time that the processor has chosen counts as one that the task has read. That of a timer does
	// not: it follows from a clock.
	if at > ag.newest && ag.inTimer != KeyedTimers && ag.inTimer != PeriodicTimers && !ag.passesOn(at) {
		*c.sent = max(*c.sent, at)
	}
}

// noteOldest takes the event time of a record into account for View.OldestTaken.
func (ag *agenda) noteOldest(at int64) { ag.oldestTaken = min(ag.oldestTaken, at) }

// take moves the stream time and the task's clocks to the event time of a record.
func (ag *agenda) take(at int64) {
	if at <= ag.newest {
		return
	}
	ag.newest = at
	ag.streamTime = max(ag.streamTime, min(at, *ag.leastLimit))
	for _, c := range ag.taskClocks {
		*c.now = max(*c.now, min(at, *c.limit))
	}
}
