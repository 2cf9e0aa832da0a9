package engine

import (
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/meta"
)

// Each operator keeps its own clock, as in Kafka Streams: the largest event time that has reached
// it. Timers and stores with a TTL have a clock each too, which goes by all records of the task.
// A clock judges lateness, fires and forgets, and never goes back.
//
// A limit keeps a clock from going too far (limit.go), and a nudge moves one that stands still
// (nudge.go). Outside of a record, clocks move in steps (advance.go).

// OperatorTime is a clock. It is committed with the offsets, so it survives restarts and moves.
type OperatorTime struct {
	name, store string // for meta.OperatorClock; empty if ofTask
	now         *int64
	// received is the largest event time of the clock's records. It is the same variable as now for an
	// operator of a task without limits, and limit is nil then.
	received, limit *int64
	// doneUpTo is the time up to which everything that was due has been done. An operator's store
	// expires entries by this time, because the operator still needs them for results that are due
	// later.
	doneUpTo int64
	nudged   int64 // the clock goes at least this far
	gate     *gate
	ofTask   bool // it goes by all records of the task
}

// Time returns the clock of the operator that writes a store. suffix is one of meta.ClockSuffixes.
// The operator must pass it to AddItem.
func (t *Context) Time(store, suffix string) *OperatorTime {
	name := store + suffix
	o := &OperatorTime{name: name, store: store, now: t.carried.OperatorClock(name), nudged: -1}
	if o.received = o.now; t.limits.exist {
		o.received = t.carried.OperatorClock(store + meta.ReceivedSuffix)
		*o.received = max(*o.received, *o.now)
	}
	o.doneUpTo = *o.now
	t.times = append(t.times, o)
	if slot := t.stores.Slot(store); slot >= 0 {
		t.writers[slot] = o
	}
	return o
}

// Now returns the time of the clock in ms; -1 before the first record.
func (o *OperatorTime) Now() int64 { return *o.now }

// Received returns the largest event time of the operator's records, in ms; -1 before the first
// record.
func (o *OperatorTime) Received() int64 { return *o.received }

// Observe takes the event time of a record into account, and reports whether the clock has moved.
func (o *OperatorTime) Observe(at int64) bool {
	if at <= *o.now {
		return false
	}
	o.noteLag(at)
	if o.limit != nil {
		*o.received = max(*o.received, at)
		if at = min(at, *o.limit); at <= *o.now {
			return false
		}
	}
	o.doneUpTo, *o.now = *o.now, at
	return true
}

// noteLag is called before the clock receives a record.
func (o *OperatorTime) noteLag(at int64) {
	if at > *o.received {
		o.gate.lag.noteNewest(at)
	}
}

// reach returns how far the clock may go. next is the time of the record that the task is about to
// take, or -1.
func (o *OperatorTime) reach(next int64) int64 {
	at := *o.received
	if o.ofTask {
		at = max(at, next)
	}
	if o.limit != nil {
		at = min(at, *o.limit)
	}
	if o.nudged > *o.now {
		at = max(at, min(o.nudged, o.gate.nudgeStop()))
	}
	return max(at, *o.now)
}

// moveTo moves the clock without a record, and reports whether that was forward.
func (o *OperatorTime) moveTo(at int64) bool {
	if at <= *o.now {
		return false
	}
	if o.doneUpTo, *o.now = *o.now, at; !o.ofTask {
		*o.received = max(*o.received, at)
	}
	return true
}

// taskClock is the clock of a processor or a store. It outlives the operators.
type taskClock struct {
	OperatorTime
	// due is when its first periodic timer is due, or the next look for expired entries. owed is that
	// time as the last commit has noted it, if it had come.
	due     int64
	owed    *int64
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
	if *c.owed < 0 {
		return c.Now()
	}
	return *c.owed - 1
}

func (t *Task) addTaskClock(name string, g *gate) *taskClock {
	owed := t.carried.Mark(meta.DueTime.Of(name))
	now := t.carried.MarkLike(meta.ClockTime.Of(name), &t.streamTime)
	c := &taskClock{due: Never, owed: owed, OperatorTime: OperatorTime{
		now: now, received: &t.newest, limit: &g.limit, nudged: -1, gate: g, ofTask: true}}
	g.time, t.taskClocks = &c.OperatorTime, append(t.taskClocks, c)
	return c
}

// addProcessorClocks is called once, before the operators are built.
func (t *Task) addProcessorClocks() {
	t.processors = make(map[*graph.Node]*taskClock)
	for _, n := range t.Sub.Nodes {
		if n.IsProcessor {
			c := t.addTaskClock("/"+n.Name, t.addGate("/"+n.Name, n, n.Stores, t.env.Plan.OfProcessor(t.Sub, n)))
			c.sent, c.setBack = t.carried.Mark(meta.SentTime.Of(n.Name)), t.carried.Mark(meta.SetBackTime.Of(n.Name))
			c.latest, t.processors[n] = t.carried.Mark(meta.LatestTime.Of(n.Name)), c
		}
	}
}

// storeClock returns the clock by which a store without an operator's clock forgets.
func (t *Task) storeClock(slot int) *taskClock {
	if t.storeClocks[slot] == nil {
		name := t.Sub.Stores[slot].Name
		g := t.addGate(name, t.writerOf(name), []string{name}, t.env.Plan.OfStore(t.Sub, name))
		t.storeClocks[slot] = t.addTaskClock(name, g)
	}
	return t.storeClocks[slot]
}

// StreamTime returns the clock of a processor, in ms; -1 before the first record. For other nodes,
// it is Task.StreamTime.
func (t *Context) StreamTime(n *graph.Node) int64 {
	if n != nil && n.IsProcessor && t.processors[n] != nil {
		return t.processors[n].Now()
	}
	return t.streamTime
}

// StreamTime returns the largest event time that the task has read, or the least limit of its
// clocks if that is earlier, in ms. It is -1 before the first record.
func (t *Task) StreamTime() int64 { return t.streamTime }

// ExpiryTime returns the event time for the delete of an entry that has expired in a store: that of
// the store's clock, or of the record that has found the entry if that is later.
func (t *Context) ExpiryTime(store string) int64 {
	at := max(t.task().timeOfStore(t.stores.Slot(store)), 0)
	if t.current.Rec().Input >= 0 {
		return max(at, t.current.Rec().Time)
	}
	return at
}

func (t *Task) timeOfStore(slot int) int64 {
	if c := t.storeClocks[slot]; c != nil {
		return *c.now
	}
	return t.context().StreamTime(t.current.Node())
}

// NoteForward is called when a processor sends a record with a time. A time that it has chosen
// counts as one that the task has read. One of a timer does not: it follows from a clock.
func (t *Context) NoteForward(n *graph.Node, at int64) {
	isEarlier := at < t.current.Rec().Time && (!t.inTimer.IsOnWall() || at < t.StreamTime(n))
	if isEarlier {
		t.NoteTime(at)
	}
	isWatched := len(t.sinks) > 0 || t.limits.exist // a clock behind it may be nudged
	if at <= t.newest && !isEarlier && !t.setsBack && !isWatched {
		return
	}
	c := t.processors[n]
	if c == nil {
		return
	}
	if isEarlier || *c.setBack >= 0 {
		*c.setBack, t.setsBack = max(*c.setBack, *c.latest, at), true
	} else if isWatched {
		*c.latest = max(*c.latest, at)
	}
	if at > t.newest && t.inTimer != KeyedTimers && t.inTimer != PeriodicTimers {
		*c.sent = max(*c.sent, at)
	}
}

// settle lets stores expire entries up to the present clocks: everything that was due by then has
// been done.
func (t *Task) settle() {
	if !t.expiresByOperator() {
		return
	}
	for _, o := range t.times {
		o.doneUpTo = *o.now
	}
	for _, slot := range t.readLater {
		c := t.storeClocks[slot]
		c.forgets = min(c.Now(), t.writers[slot].Now())
	}
}

// expiresByOperator reports whether stores expire entries by the clocks of their operators.
// Otherwise they go by the largest time written, which the store knows.
//
// A limit can hold the operators back, also one that only the version before a deploy had. And
// at-least-once, a task may die after it has written its changes and before it has committed. Then
// its store has later times than the next task, which processes the records again.
func (t *Task) expiresByOperator() bool {
	return t.limits.exist || t.limits.existed || t.env.KeepsAborted || t.order != nil
}

// noteFormerLimits looks for a clock that was committed behind its records.
func (t *Task) noteFormerLimits() {
	t.limits.existed = t.limits.existed || t.carried.Past().WasHeldBack()
}

// expireByClocks makes each store expire entries by the clock of the operator that writes the
// store.
func (t *Task) expireByClocks() {
	if !t.expiresByOperator() {
		return
	}
	t.readLater = nil
	for slot := range t.Sub.Stores {
		e := t.stores.Expiry(slot)
		switch o, c := t.writers[slot], t.storeClocks[slot]; {
		case o != nil && c != nil && t.Sub.Stores[slot].HasRetention():
			e.SetClock(&c.forgets)
			t.readLater = append(t.readLater, slot)
		case o != nil:
			e.SetClock(&o.doneUpTo)
		case c != nil:
			e.SetClock(c.now)
		default:
			e.SetClock(&t.streamTime)
		}
	}
	t.settle()
}

// expireByCommittedTime makes stores expire entries by the committed clocks while they are
// restored.
func (t *Task) expireByCommittedTime() {
	if !t.expiresByOperator() {
		return
	}
	for slot := range t.Sub.Stores {
		t.expireByCommit(slot)
	}
}

// expireByCommit makes one store expire entries by the committed clocks.
func (t *Task) expireByCommit(slot int) {
	operator := ""
	if o := t.writers[slot]; o != nil {
		operator = o.name
	}
	at, ofStore, isKnown := t.carried.Past().ExpiryTimes(slot, operator)
	if t.storeClocks[slot] != nil && t.Sub.Stores[slot].HasRetention() {
		at = min(at, ofStore) // others read the store, and go by its own clock
	}
	if !isKnown {
		at = t.carried.Past().Watermark() // without one, entries expire by the largest time written
	}
	t.stores.Expiry(slot).SetClock(&at)
	t.stores.Expiry(slot).SetCommittedTime(at)
}

// keepExpired is called with what an offset lists for a store, or nil. If the retention is longer
// now, entries that had expired before must not come back.
func (t *Task) keepExpired(slot int, previous *meta.Part) {
	e := t.stores.Expiry(slot)
	if !e.MayRevive(previous) {
		return
	}
	if t.expiresByOperator() {
		t.expireByCommit(slot) // the Start of another input has set a clock that knows nothing yet
	}
	e.KeepExpired(previous)
}
