package engine

import (
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/meta"
)

// An operator that calls a service in the background takes a record now and sends its result later.
// Commits do not wait: before each one the operator stores the records that are still under way.
//
// State downstream must not notice the delay. So the results then keep the order of their records,
// and the oldest one is a hold. Timers and expiry behind the calls follow the results, and not the
// task. What meets the results by another way waits until the calls have ended.

// Caller is such an operator.
type Caller interface {
	// IsEmpty reports whether all results were sent.
	IsEmpty() bool
	// HasKey reports whether a result that was not sent may follow from an input record with a key.
	HasKey(key []byte) bool
	// IsFull reports whether the task must take no more records.
	IsFull() bool
	// CanGoOn reports whether GoOn has something to do. Env.Wake is called when it may become true.
	CanGoOn() bool
	// GoOn starts the calls for stored records, and sends at most one result.
	GoOn()
	// Save stores the records whose results were not sent.
	Save()
	// Since returns the Context.CallTime at which the oldest of these records came, or Never.
	Since() int64
	// Hold returns the watermark at which it came, or Never.
	Hold() int64
	// FirstOffset returns an offset of an input that none of these records is before, or Never.
	// Input -1 stands for those that are of no input.
	FirstOffset(input int) int64
	// IsStuck reports whether calls wait for the end of an outage, or no more can begin.
	IsStuck() bool
	// Trouble says why calls do not end. problem is empty if nothing is wrong.
	Trouble() (problem, remedy string)
}

// KeptCalls are the blocking calls of a node. One that would outlast its transaction aborts its
// record and goes on, so that the record finds its result the next time.
type KeptCalls interface {
	// IsBusy reports whether such a call is under way. Env.Wake is called when it ends.
	IsBusy() bool
	// Committed is called after each commit. isBusy says that any node of the task is busy.
	Committed(isBusy bool)
}

// AddKeptCalls is called after AddCaller, for a node whose calls block.
func (t *Context) AddKeptCalls(n *graph.Node, kept KeptCalls) {
	for _, x := range t.agenda.of(CallResults) {
		if x.Node == n {
			x.calls.kept = kept
		}
	}
}

// waitsForKeptCall reports whether a kept call is under way. The task does nothing meanwhile: a
// timer or a step could make another call, which would abort the work of all tasks again.
func (t *Task) waitsForKeptCall() bool {
	return t.anyCaller(func(c *caller) bool { return c.kept != nil && c.kept.IsBusy() }) != nil
}

// commitKeptCalls is called after each commit.
func (t *Task) commitKeptCalls() {
	isBusy := t.waitsForKeptCall()
	for _, x := range t.agenda.of(CallResults) {
		if x.calls.kept != nil {
			x.calls.kept.Committed(isBusy)
		}
	}
}

// calling is what a task knows of calls, beside its callers.
type calling struct {
	lasting   map[*graph.Node]any
	sentSince int64       // the CallTime of the record whose result is being sent
	timerOf   *graph.Node // while inTimer is set
	// drains is set while a nudge waits for calls. New ones could keep it waiting for ever.
	drains bool
	// isRecordBlocked is set if the next record waited for calls when the task last looked.
	isRecordBlocked bool
	fullCaller      *caller // the one that had no room then, or nil
	// How many records the task had taken at the last run of timers on the wall clock, and at the
	// last nudge.
	processedAtWall, processedAtNudge int64
}

// caller is a Caller that is registered with a task.
type caller struct {
	Caller
	kept       KeptCalls     // nil unless the calls block
	stateful   []*graph.Node // downstream
	feedsState bool
	behind     []*graph.Node        // all nodes downstream
	sentFrom   []int64              // by input: the first offset of the results since the last commit
	committed  *int64               // Hold at the last commit
	gate       *gate                // has the watermark of its input
	rivals     map[*graph.Node]bool // what they send meets the results in state, without passing the node
	// keyRivals are the nodes whose records meet only the results of their own keys, in a topic.
	keyRivals []*graph.Node
}

// AddCaller registers an operator. Sub.Build calls it. If feedsState is set, all results must keep
// the order of their records. watermark has that of the node's input, as it was before the present
// record.
func (t *Context) AddCaller(n *graph.Node, c Caller) (feedsState bool, watermark *int64) {
	s := t.Sub
	flow := graph.NewFlow(graph.Parents, s)
	x := &caller{Caller: c, rivals: make(map[*graph.Node]bool)}
	x.behind, x.sentFrom = flow.Downstream(nil, n)[1:], slices.Repeat([]int64{Never}, len(t.sources))
	stateful := slices.DeleteFunc(slices.Clone(x.behind), func(m *graph.Node) bool { return !s.KeepsState(m) })
	sinks, isByKey := s.SharedSinks(n)
	if isByKey { // waiting for the calls of all keys would let only one run at a time
		x.keyRivals = flow.Upstream(func(m *graph.Node) bool { return m == n }, sinks...)
	} else {
		stateful = append(stateful, sinks...)
	}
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
	x.committed = t.carried.Mark(meta.NodeHold.Of(n.Name))
	x.gate = t.task().gateNamed("calls/"+n.Name, n)
	if x.gate.HasLimit = x.feedsState; !x.feedsState {
		return false, &t.streamTime
	}
	t.Hold(n, c.Hold)
	return true, &x.gate.limit
}

// bindCallers is called when all items are registered.
func (t *Task) bindCallers() {
	for _, g := range t.limits.gates {
		g.callers, g.awaited = nil, nil
		for _, y := range t.agenda.of(CallResults) {
			isBehind := func(n *graph.Node) bool { return n == y.Node || slices.Contains(n.Upstream(), y.Node) }
			if !slices.ContainsFunc(g.Inputs, isBehind) {
				continue
			}
			if g.KeepsOrder {
				g.callers = append(g.callers, y.calls)
			}
			// A timer may take the clock of its store past the limit.
			if g.KeepsOrder || slices.ContainsFunc(t.storeClocks, func(c *taskClock) bool { return c != nil && c.gate == g }) {
				g.awaited = append(g.awaited, y.calls)
			}
		}
	}
	for _, x := range t.agenda.onStream() {
		x.follows = nil
		for _, y := range t.agenda.of(CallResults) {
			isBehind := slices.ContainsFunc(y.calls.stateful, func(n *graph.Node) bool {
				return n == x.Node || x.kind == Expiry && n.WrittenStore == x.store // any input of a cogroup
			})
			if isBehind && x.kind == PeriodicTimers && x.Time.gate.KeepsOrder ||
				!isBehind && y.calls.rivals[x.Node] && !t.isSilent(x) {
				x.follows = append(x.follows, y.calls)
			}
		}
		x.Time.gate.awaited = append(x.Time.gate.awaited, x.follows...)
	}
}

// waitsForCalls reports whether an item would overtake results. A periodic timer behind a call
// comes after the result of the record that has made it due.
func (x *Item) waitsForCalls() bool {
	for _, c := range x.follows {
		if !c.IsEmpty() {
			return true
		}
	}
	return false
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

// StoredHold returns the Hold that the last commit has for a node's stored records.
func (t *Context) StoredHold(n *graph.Node) int64 {
	if t.formerHold != Never { // 598abfd has made that commit
		return t.formerHold
	}
	return *t.carried.Mark(meta.NodeHold.Of(n.Name))
}

// CallTime returns the time of a clock without a limit, as it would be for the present record if
// all calls blocked. In a task without such a clock behind calls, it is the stream time.
func (t *Context) CallTime() int64 {
	_, isResult := t.current.Result()
	switch at := max(t.streamTime, t.newest); {
	case len(t.limits.behindCalls) == 0:
		return t.streamTime
	case isResult:
		return t.sentSince
	case t.inTimer != 0: // its clock may be behind other calls
		return t.StreamTime(t.timerOf)
	case t.current.Rec().Input < 0: // so may that of a delete
		return min(at, t.current.Rec().Time)
	default:
		return at
	}
}

// leastSince returns the least Since of some callers, or Never.
func leastSince(callers []*caller) int64 {
	at := int64(Never)
	for _, c := range callers {
		at = min(at, c.Since())
	}
	return at
}

// BeginResult is called in Caller.GoOn before a result is sent as the current record. since is the
// CallTime of its record, and arrival the ArrivalTime.
func (t *Context) BeginResult(since, arrival int64) {
	t.sentSince = since
	t.task().beginStep()
	t.current.BeginResult(arrival)
	t.hasUncommitted = true
}

// Origin returns the input with this topic, or -1. isSkipped is set if Env.SkipRecords names the
// record.
func (t *Context) Origin(topic string, offset int64) (input int, isSkipped bool) {
	if input = slices.Index(t.inputs, topic); input < 0 {
		return -1, false
	}
	s, ok := t.sources[input].reader.(*skipper)
	return input, ok && slices.Contains(s.offsets, offset)
}

// CallOrigins returns, by input, the first offset from which a record at a node may follow, if it
// is of no input: a timer has sent it, or an operator at a commit.
func (t *Context) CallOrigins(n *graph.Node) []int64 {
	all := t.queues.CommittedOffsets()
	if i := t.current.LastInput(); i >= 0 && !t.inTimer.IsOnWall() { // a commit may lie between it and its steps
		all[i] = min(all[i], max(t.queues.Next(i)-1, 0))
	}
	for _, x := range t.agenda.of(CallResults) {
		for i := 0; i < len(x.calls.sentFrom) && slices.Contains(x.calls.behind, n); i++ {
			all[i] = min(all[i], x.calls.sentFrom[i])
		}
	}
	return all
}

// NoteResult is called before a node sends the result of a call, for each input from which that may
// follow. input is -1 if that is not known.
func (t *Context) NoteResult(n *graph.Node, input int, offset int64) {
	for _, x := range t.agenda.of(CallResults) {
		for i := 0; x.Node == n && i < len(x.calls.sentFrom); i++ {
			if input < 0 {
				x.calls.sentFrom[i] = 0
			} else if i == input {
				x.calls.sentFrom[i] = min(x.calls.sentFrom[i], offset)
			}
		}
	}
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
	c.GoOn()
	t.current.EndResult()
	t.settle()
	t.limits.isStale = t.limits.followsHolds || len(t.limits.behindCalls) > 0 || c.feedsState && c.IsEmpty()
	t.surveys.mayNudge = t.surveys.mayNudge || c.IsEmpty() // a nudge may have waited for the calls
}

// overtakesCalls reports whether the next record of an input must wait for results: it meets them,
// or something that waits for them comes before it.
func (t *Task) overtakesCalls(input int) bool {
	for _, x := range t.agenda.onStream() {
		for _, c := range x.follows {
			reach := x.Time.reach(t.queues.HeadTime(input).At)
			if x.kind == PeriodicTimers {
				reach = max(x.Time.Now(), t.streamTime)
			}
			if !c.IsEmpty() && x.Due() <= max(reach, x.Time.nudged) {
				return true
			}
		}
	}
	from := t.Sub.Inputs[input].Node
	if t.overtakesOwnKey(from, t.queues.Head(input).Key) {
		return true
	}
	// A newer record moves the clocks itself. And nudges that begin calls take turns with records.
	drains := t.drains && t.queues.HeadTime(input).At <= t.newest && t.processedAtNudge != t.processed &&
		t.anyCaller(func(c *caller) bool { return c.feedsState && !c.IsEmpty() && c.IsStuck() }) == nil
	return t.anyCaller(func(c *caller) bool { return (c.rivals[from] || drains && c.feedsState) && !c.IsEmpty() }) != nil
}

// overtakesOwnKey reports whether the next record of a source could reach a topic before the result
// for an earlier record of its key.
func (t *Task) overtakesOwnKey(source *graph.Node, key []byte) bool {
	isAhead := func(c *caller) bool { return slices.Contains(c.keyRivals, source) && c.HasKey(key) }
	return key != nil && t.anyCaller(isAhead) != nil
}

// canDrain reports whether calls that feed state are under way, and may end soon.
func (c *caller) canDrain() bool { return c.feedsState && !c.IsEmpty() && !c.IsStuck() }

// wallYields reports whether timers on the wall clock must leave the next turn to a record that
// waits for calls. The timers could begin new calls for ever.
func (t *Task) wallYields() bool {
	return t.isRecordBlocked && t.processedAtWall == t.processed && t.anyCaller(func(c *caller) bool {
		blocks := c.canDrain() || c.feedsState && !t.hasCalls() || c == t.fullCaller && !c.IsStuck()
		return blocks && t.hasWallTimerBefore(c.gate.node)
	}) != nil
}

// hasWallTimerBefore reports whether a node upstream of n has a pending timer on the wall clock.
func (t *Task) hasWallTimerBefore(n *graph.Node) bool {
	before := n.Upstream()
	isPeriodic := func(tm *Timer) bool { return tm.kind.IsOnWall() && !tm.stopped && slices.Contains(before, tm.node) }
	isKeyed := func(x *Item) bool { return slices.Contains(before, x.Node) && x.Due() != Never }
	return slices.ContainsFunc(t.timers, isPeriodic) || slices.ContainsFunc(t.agenda.onWall(), isKeyed)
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

// saveCalls is called before each commit.
func (t *Task) saveCalls() {
	for _, x := range t.agenda.of(CallResults) {
		t.current.SetNode(x.Node)
		x.calls.Save()
		for i := range x.calls.sentFrom {
			x.calls.sentFrom[i] = Never
		}
		if *x.calls.committed = x.calls.Hold(); x.calls.IsEmpty() {
			*x.calls.committed = -1
		}
	}
}
