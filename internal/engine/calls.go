package engine

import (
	"math"
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/meta"
)

// An operator that calls a service in the background takes a record now and sends its result later.
// Commits do not wait: before each one the operator stores the records that are still under way,
// and the offsets say from which event time on results are owed.
//
// State downstream must not notice the delay. So the results then keep the order of their records,
// and the task lets the calls end before it does what would overtake them: following a watermark,
// firing timers of stream time, expiring entries, or taking a record that meets the results.

// Caller is such an operator.
type Caller interface {
	// IsEmpty reports whether all results were sent.
	IsEmpty() bool
	// IsFull reports whether the task must take no more records.
	IsFull() bool
	// CanGoOn reports whether GoOn has something to do. Env.Wake is called when it may become true.
	CanGoOn() bool
	// GoOn starts the calls for stored records, and sends at most one result.
	GoOn()
	// Save stores the records whose results were not sent. It returns the earliest time that
	// Context.OwedSince has given for them, or the largest time if there are none.
	Save() (from int64)
	// Trouble says why calls do not end. problem is empty if nothing is wrong.
	Trouble() (problem, remedy string)
}

// calling is what a task knows of calls, beside its callers.
type calling struct {
	lasting   map[*graph.Node]any
	inputFrom int64 // event time of the present record's input before this record
	lag       int64 // by how much stream time has moved since the record whose result is being sent
}

// caller is a Caller that is registered with a task.
type caller struct {
	Caller
	stateful   []*graph.Node // downstream
	feedsState bool
	rivals     map[*graph.Node]bool // what they send meets the results in state, without passing the node
}

// AddCaller registers an operator. Sub.Build calls it. If feedsState is set, all results must keep
// the order of their records.
func (t *Context) AddCaller(n *graph.Node, c Caller) (feedsState bool) {
	s := t.Sub
	flow := graph.NewFlow(graph.Parents, s)
	x := &caller{Caller: c, rivals: make(map[*graph.Node]bool)}
	stateful := slices.DeleteFunc(flow.Downstream(nil, n)[1:], func(m *graph.Node) bool { return !s.KeepsState(m) })
	for _, from := range s.Nodes {
		isRival := false
		for _, other := range flow.Downstream(func(m *graph.Node) bool { return m == n }, from) {
			isRival = isRival || other != n && slices.ContainsFunc(stateful, func(m *graph.Node) bool {
				return m == other || m.DependsOn(other) || other.DependsOn(m)
			})
		}
		x.rivals[from] = isRival
	}
	x.stateful, x.feedsState = stateful, len(stateful) > 0
	t.agenda.add(CallResults, Item{Node: n, store: n.WrittenStore, calls: x, Due: func() int64 {
		if c.IsEmpty() {
			return Never
		}
		return 0
	}})
	return x.feedsState
}

// Lasting returns what create has returned for a node. Unlike operators, it outlives a Rollback.
func (t *Context) Lasting(n *graph.Node, create func() any) any {
	if t.lasting == nil {
		t.lasting = make(map[*graph.Node]any)
	}
	if t.lasting[n] == nil {
		t.lasting[n] = create()
	}
	return t.lasting[n]
}

// OwedSince returns the event time at which downstream tasks must stay until the result of a record
// is sent. r is nil for the records of the last commit.
func (t *Context) OwedSince(r *Rec) int64 {
	if r == nil {
		return max(*t.Clock(meta.OwedClock), 0) - 1
	}
	if r.Input < 0 {
		return min(t.steps.from, r.Time)
	}
	// Not stream time: in a cycle of topics, the watermark would then hold itself back.
	return min(t.inputFrom, r.Time)
}

// BeginResult is called in Caller.GoOn before a result is sent as the record r. from is what
// OwedSince has returned for it, and streamTime what TimeForTTL has.
func (t *Context) BeginResult(r *Rec, from, streamTime int64) {
	t.lag = max(0, t.streamTime-streamTime)
	t.task().beginStep(from)
	t.doing.set(r)
	t.hasUncommitted, t.inputFrom = true, from
}

// TimeForTTL returns the stream time by which entries count as expired.
func (t *Context) TimeForTTL() int64 { return t.streamTime - t.lag }

// Origin returns the input with this topic, or -1. isSkipped is set if Env.SkipRecords names the
// record.
func (t *Context) Origin(topic string, offset int64) (input int, isSkipped bool) {
	if input = slices.Index(t.inputs, topic); input < 0 {
		return -1, false
	}
	s, ok := t.queues[input].reader.(*skipper)
	return input, ok && slices.Contains(s.offsets, offset)
}

// anyCaller returns the first caller for which f holds, or nil.
func (t *Task) anyCaller(f func(*caller) bool) *caller {
	for _, x := range t.agenda.of(CallResults) {
		if f(x.calls) {
			return x.calls
		}
	}
	return nil
}

// readyCaller returns a caller that can go on, or nil.
func (t *Task) readyCaller() *caller { return t.anyCaller((*caller).CanGoOn) }

func (t *Task) goOn(c *caller) {
	defer func() { t.lag = 0 }()
	c.GoOn()
	t.settle()
}

// heldByCalls reports whether the task may neither take a record nor move its clocks.
func (t *Task) heldByCalls() bool {
	return t.anyCaller(func(c *caller) bool {
		return c.IsFull() || c.feedsState && !c.IsEmpty() && (t.hasWatermarkToFollow() || t.hasRivalTimer(c, t.streamTime))
	}) != nil
}

// hasRivalTimer reports whether a keyed timer that would overtake results is due by a time.
func (t *Task) hasRivalTimer(c *caller, at int64) bool {
	return slices.ContainsFunc(t.agenda.of(KeyedTimers), func(x *Item) bool { return c.rivals[x.Node] && x.Due() <= at })
}

// overtakesCalls reports whether the next record of an input must wait for results.
func (t *Task) overtakesCalls(input int) bool {
	at := min(t.queues[input].time, t.watermarks.limit)
	return t.anyCaller(func(c *caller) bool {
		if !c.feedsState || c.IsEmpty() {
			return false
		}
		// Any result may set a keyed timer that is due before the next one.
		getsTimers := func(x *Item) bool { return slices.Contains(c.stateful, x.Node) }
		return c.rivals[t.Sub.Inputs[input].Node] || t.hasRivalTimer(c, at) ||
			at >= firstDue(t.agenda.span(Expiry, PeriodicTimers)) ||
			at > t.streamTime && slices.ContainsFunc(t.agenda.of(KeyedTimers), getsTimers)
	}) != nil
}

// hasCalls reports whether results of calls have not been sent yet.
func (t *Task) hasCalls() bool { return firstDue(t.agenda.of(CallResults)) != Never }

// CallTroubles visits the operators whose calls do not end.
func (t *Task) CallTroubles(visit func(n *graph.Node, problem, remedy string)) {
	for _, x := range t.agenda.of(CallResults) {
		if problem, remedy := x.calls.Trouble(); problem != "" {
			visit(x.Node, problem, remedy)
		}
	}
}

// saveCalls is the last thing before a commit. It also ends a hold that a former owner has left.
func (t *Task) saveCalls() {
	callers := t.agenda.of(CallResults)
	if len(callers) == 0 && t.clocks[meta.OwedClock] == nil {
		return
	}
	from := int64(math.MaxInt64)
	for _, x := range callers {
		t.context().SetNode(x.Node)
		from = min(from, x.calls.Save())
	}
	if owed := t.context().Clock(meta.OwedClock); from == math.MaxInt64 {
		*owed = -1
	} else {
		*owed = max(from, -1) + 1
	}
}

// owesNothingMore reports whether the last commit holds downstream tasks back for records that the
// task does not have, as after a restore to more partitions.
func (t *Task) owesNothingMore() bool {
	c := t.clocks[meta.OwedClock]
	return c != nil && *c.at >= 0 && !t.hasCalls()
}
