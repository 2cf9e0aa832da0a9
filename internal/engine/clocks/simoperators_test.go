package clocks

import (
	"cmp"
	"maps"
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/current"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/inflight"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/testing/sketch"
)

// simState stands in for the stores of a task. It is committed and rolled back with the offsets.
type simState struct {
	taken   []int                // by input: how many records
	waiting map[string][]simWork // by node, in the order in which it must run
	lastRun map[string]int64     // by node: the due time of the work that has run last
}

// simWork is what a record leaves in an operator.
type simWork struct {
	at, due     int64
	since, hold int64 // of a call: see inflight.Caller
}

func (st simState) clone() simState {
	c := simState{slices.Clone(st.taken), make(map[string][]simWork), make(map[string]int64)}
	for name, all := range st.waiting {
		c.waiting[name] = slices.Clone(all)
	}
	maps.Copy(c.lastRun, st.lastRun)
	return c
}

// simEvery is the interval of periodic timers, in ms.
const simEvery = 100

// simOperator is a node of a simulation. It checks its own work when that runs. The kinds are:
//
//	hold     sends each record once its clock is sketch.Waits past it
//	process  sends the time of a keyed timer, which it sets that far after each record
//	timer    passes records on, and sends the time of a periodic timer
//	ttl      passes records on, and sends a delete when one has expired
//	call     sends each record once the test has let its call end
//
// Other nodes only pass records on.
type simOperator struct {
	inflight.Caller // for the methods that the clocks do not call

	s         *simulation
	op        *Operators
	node      *graph.Node
	kind      string
	clock     *Clock // nil if it has none
	item      *Item  // of a hold
	timerDue  int64  // of the first keyed timer
	watermark *int64 // before a call
}

func newSimOperator(s *simulation, n *graph.Node) *simOperator {
	o := &simOperator{s: s, op: (*Operators)(&s.clocks), node: n, kind: sketch.Kind(n)}
	if n.IsProcessor {
		o.clock = &s.clocks.agenda.processors[n].Clock
	}
	switch o.kind {
	case "hold":
		o.clock = o.op.Time(n.Name, ":time")
		o.item = o.op.AddItem(Item{Node: n, Time: o.clock, Due: o.due, Hold: o.Hold, Run: o.release})
	case "process":
		o.timerDue = o.due()
		o.op.AddKeyedTimers(n, KeyedTimers, n.Name, &o.timerDue, o.fireKeyed, nil)
	case "ttl":
		o.clock = &s.clocks.agenda.storeClocks[s.stores.Slot(n.Name)].Clock
		s.stores.OnExpired(n.Name, func([]byte) {}) // so that the clocks expect deletes
	case "call":
		_, o.watermark = o.op.AddCaller(n, o)
	}
	return o
}

func (o *simOperator) begin() {
	if o.kind == "timer" {
		_, err := o.op.Every(simEvery, PeriodicTimers, o.node, o.firePeriodic)
		o.s.must(err)
	}
}

// send passes a record to the children of a node.
func (s *simulation) send(from *graph.Node, at int64) {
	for _, o := range s.operators {
		if slices.Contains(o.node.Parents, from) {
			o.receive(at)
		}
	}
}

func (o *simOperator) receive(at int64) {
	if o.clock != nil && at < o.clock.Now() {
		o.s.fail("a record of %d is late for %s", at, o.node.Name)
	}
	switch o.kind {
	case "hold":
		o.clock.Observe(at)
		o.item.Finish()
		o.push(simWork{at: at, due: at + sketch.Waits})
		o.release(nil)
	case "process":
		o.push(simWork{at: at, due: at + sketch.Waits})
	case "ttl":
		o.push(simWork{at: at, due: at + sketch.Life})
		o.s.send(o.node, at)
	case "call":
		w := simWork{at: at, due: at, since: o.op.CallTime(*o.watermark), hold: *o.watermark}
		o.s.state.waiting[o.node.Name] = append(o.waiting(), w)
	default:
		o.s.send(o.node, at)
	}
}

func (o *simOperator) waiting() []simWork { return o.s.state.waiting[o.node.Name] }

func (o *simOperator) first() simWork {
	if o.IsEmpty() {
		return simWork{Never, Never, Never, Never}
	}
	return o.waiting()[0]
}

func (o *simOperator) due() int64 { return o.first().due }

func (o *simOperator) push(w simWork) {
	all := append(o.waiting(), w)
	slices.SortFunc(all, func(a, b simWork) int { return cmp.Compare(a.due, b.due) })
	o.s.state.waiting[o.node.Name], o.timerDue = all, all[0].due
}

func (o *simOperator) pop() simWork {
	w := o.first()
	o.s.state.waiting[o.node.Name] = o.waiting()[1:]
	o.timerDue = o.due()
	return w
}

// runFirst removes the first work, which must be due, and no earlier than the work before it.
func (o *simOperator) runFirst() simWork {
	name, due := o.node.Name, o.due()
	if last := o.s.state.lastRun[name]; due > o.clock.Now() || due < last {
		o.s.fail("%s runs its work of %d at %d, after that of %d", name, due, o.clock.Now(), last)
	}
	o.s.note(name, due)
	o.s.state.lastRun[name] = due
	return o.pop()
}

func (o *simOperator) release(*current.Rec) {
	for o.due() <= o.clock.Now() && !o.item.Yield() {
		o.s.send(o.node, o.runFirst().at)
	}
}

func (o *simOperator) fireKeyed() error {
	w := o.runFirst()
	o.s.require(o.clock.Now() == w.due, "the clock of %s has jumped over its timer of %d", o.node.Name, w.due)
	o.forward(w.due)
	return nil
}

// firePeriodic must be called once for an interval, also if the task moves between two steps.
func (o *simOperator) firePeriodic(now int64) error {
	name, due := o.node.Name, now-now%simEvery
	o.s.require(due > o.s.state.lastRun[name], "%s fires again for %d", name, due)
	o.s.note(name, now)
	o.s.state.lastRun[name] = due
	o.forward(now)
	return nil
}

func (o *simOperator) forward(at int64) {
	o.op.NoteForward(o.node, at)
	o.s.send(o.node, at)
}

// nextRun returns when the operator must next do something, by its clock.
func (o *simOperator) nextRun() int64 {
	switch {
	case o.kind == "timer":
		return o.s.state.lastRun[o.node.Name] + simEvery
	case o.kind == "ttl" && !o.IsEmpty(): // a store looks for expired entries only now and then
		return nextMultiple(o.due()-1, sketch.Life/8)
	}
	return o.due()
}

func (o *simOperator) checkNothingIsDue() {
	mayWait := o.kind != "hold" && o.s.calls.AreInFlight() // timers and expiry must not overtake results
	if o.clock != nil && !mayWait && o.nextRun() <= o.clock.Now() {
		o.s.fail("%s has not run its work of %d", o.node.Name, o.nextRun())
	}
}

// Hold returns the earliest time that the operator may yet send without a record, or Never.
func (o *simOperator) Hold() int64 {
	switch {
	case o.kind == "hold":
		return o.first().at
	case o.kind == "call":
		return o.first().hold
	case o.kind == "timer" && o.clock.Now() < 0:
		return 0
	case o.kind == "ttl" && !o.IsEmpty():
		return o.s.clocks.agenda.storeClocks[o.s.stores.Slot(o.node.Name)].due
	}
	return o.nextRun()
}

func (o *simOperator) GoOn() {
	w := o.pop()
	o.s.note(o.node.Name, w.at)
	o.s.mayEnd--
	o.op.BeginResult(w.since, w.since)
	o.s.send(o.node, w.at)
}

func (o *simOperator) CanGoOn() bool         { return o.s.mayEnd > 0 && !o.IsEmpty() }
func (o *simOperator) Since() int64          { return o.first().since }
func (o *simOperator) IsEmpty() bool         { return len(o.waiting()) == 0 }
func (o *simOperator) IsFull() bool          { return len(o.waiting()) >= 4 }
func (o *simOperator) HasKey([]byte) bool    { return !o.IsEmpty() }
func (o *simOperator) IsStuck() bool         { return false }
func (o *simOperator) FirstOffset(int) int64 { return Never }
func (o *simOperator) Save()                 {}

// simStore is the store of the operator with its name. Its entries are that operator's work.
type simStore struct {
	state.Live // for the methods that the clocks do not call

	s    *simulation
	name string
}

func (st simStore) Stats() state.Stats {
	return state.Stats{Entries: int64(len(st.s.state.waiting[st.name]))}
}

func (st simStore) Expire(now int64, _ int) (hasMore bool) {
	o := st.s.operators[slices.Index(st.s.sub.Nodes, sketch.Node(st.name, st.s.sub))]
	if o.due() <= now {
		o.runFirst()
		st.s.send(o.node, o.op.ExpiryTime(st.name))
	}
	return o.due() <= now
}
