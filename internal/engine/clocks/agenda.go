package clocks

import (
	"cmp"
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/meta"
)

// agenda answers what is due, and when a step ends. It owns the clocks, the items that go by them,
// and the timers. Its times are event times in ms.
type agenda struct {
	*host
	sources *sources
	registered

	streamTime  int64  // see Clocks.StreamTime
	newest      int64  // the largest sources.headTime that the task has taken; -1 before the first record
	oldestTaken int64  // see View.OldestTaken
	most        int64  // see limitOperators; Never between records
	nudged      *int64 // see meta.Marks.Nudged
	leastLimit  *int64 // the least limit of all clocks, which the stream time does not pass

	shifts shifts

	upstreams  upstreams
	taskClocks []*taskClock
	processors map[*graph.Node]*taskClock
	// By slot:
	writers     []*Clock // the clock of the store's operator; nil if unknown
	restored    []restored
	storeClocks []*taskClock // nil for a store that needs none

	readLater []int // see progress.Plan.IsReadLater
	// wasLimited is set if a limit held a clock back at a commit that the task was restored by.
	wasLimited bool
	formerHold int64 // the hold that a commit of 0.3.0 has for all calls; Never after a later one
	setsBack   bool  // a processor may have a meta.SetBackTime
	// hasSortedRecords is set if an InOrder has received records that only a step can release.
	hasSortedRecords bool

	steps     steps
	backlog   backlog
	committed committedTimes
}

// registered is what the operators have registered. Each rollback builds them again.
type registered struct {
	itemList
	times     []*Clock
	holds     map[*graph.Node][]func() int64
	timers    []*Timer
	lastTimer int64 // number of the timer that was started last

	inTimer Kind        // of the timer whose function runs; else 0
	timerOf *graph.Node // while inTimer is set
}

// restored is what the event times of the records restored to a store say.
type restored struct {
	time  *Clock // of the operator that writes the store; nil if it has none
	delay int64  // see TakeTimeFrom
}

// committedTimes are the times to which a rollback returns.
type committedTimes struct {
	stream, newest int64
	steps          stepMark
}

func (ag *agenda) open(h *host, s *sources, leastLimit *int64) {
	stores := len(h.sub.Stores)
	*ag = agenda{host: h, sources: s, streamTime: -1, newest: -1, leastLimit: leastLimit, formerHold: Never,
		most: Never, upstreams: newUpstreams(h.sub), shifts: newShifts(),
		processors: make(map[*graph.Node]*taskClock), writers: make([]*Clock, stores),
		restored: make([]restored, stores), storeClocks: make([]*taskClock, stores),
		steps:  steps{stepMark: stepMark{input: -1}},
		nudged: h.carried.MarkIn(func(x *meta.Marks) *meta.Number { return &x.Nudged })}
	ag.noteFormerLimits()
}

// forgetOperators leaves only the items that belong to no operator.
func (ag *agenda) forgetOperators() {
	ag.registered = registered{holds: make(map[*graph.Node][]func() int64)}
	ag.addPeriodicTimers()
	ag.addExpiry()
}

// takeTimeFrom is Operators.TakeTimeFrom.
func (ag *agenda) takeTimeFrom(slot int, o *Clock, delay int64) {
	ag.restored[slot], ag.writers[slot] = restored{o, delay}, o
}

// noteNudge notes that a clock may go to a time without a record.
func (ag *agenda) noteNudge(at int64) { *ag.nudged = max(*ag.nudged, at) }

// addItem adds the item of an operator. limit is that of its clock's gate.
func (ag *agenda) addItem(x Item, to link, limit *int64) *Item {
	if x.Run != nil {
		x.stepping = stepping{agenda: ag, isApart: ag.sub.IsApart(x.Node), isShared: ag.isShared(x.Time)}
	}
	x.Time.link = to
	if ag.hasPlannedLimits {
		x.Time.limit = limit
	}
	item := ag.add(HeldResults, x)
	if x.Hold != nil {
		ag.addHold(item, cmp.Or(finalOf(ag.sub, x.Node), x.Node))
	}
	return item
}

// finalOf returns the node that sends the final results of an aggregation, or nil.
func finalOf(sub *graph.Sub, n *graph.Node) *graph.Node {
	for _, m := range sub.Nodes {
		if m.Sends == graph.Finals && slices.Contains(m.Parents, n) {
			return m
		}
	}
	return nil
}

// addHold makes the Hold of an item a hold of a node's output.
func (ag *agenda) addHold(x *Item, n *graph.Node) {
	x.holder, x.hasClockDownstream = n, x.Time.link.plan.HasClockBehind()
	ag.hold(n, x.Hold)
}

func (ag *agenda) hold(n *graph.Node, oldest func() int64) { ag.holds[n] = append(ag.holds[n], oldest) }

// sortOperators puts each operator after all operators upstream of it.
func (ag *agenda) sortOperators() {
	items := ag.of(HeldResults)
	upstream := make(map[*Item][]*graph.Node, len(items))
	for _, x := range items {
		upstream[x] = x.Node.Upstream()
	}
	slices.SortStableFunc(items, func(a, b *Item) int { return cmp.Compare(len(upstream[a]), len(upstream[b])) })
	for _, x := range items {
		for _, other := range items {
			if other.Node != x.Node && slices.Contains(upstream[x], other.Node) {
				x.upstream = append(x.upstream, other)
			}
		}
	}
}

// runItems runs those of some items that are due, until the step ends. wall is the time for items
// of the wall clock.
func (ag *agenda) runItems(items []*Item, wall int64) {
	s := &ag.steps
	s.now = wall
	for i, x := range items {
		if s.isUnfinished {
			continue
		}
		// If a step has ended among periodic timers, firePeriodic must finish its list in any case.
		if s.timers == nil {
			isEarly := x.Due() > ag.clockOf(x)
			if isEarly || x.waitsForCalls() {
				continue
			}
		}
		// The earlier kinds need no position: their stores say what is left.
		x.Run(ag.current.Rec())
		if s.isUnfinished && x.kind >= PeriodicTimers {
			s.rest = items[i:]
		}
	}
}

// clockOf returns the time by which runItems runs an item.
func (ag *agenda) clockOf(x *Item) int64 {
	if x.kind == KeyedWallTimers {
		// Else a time-out would fire before the unread record that cancels it: see downtime.go.
		return min(ag.steps.now, ag.latestWallTimer())
	}
	if x.Time == nil {
		return ag.steps.now
	}
	return x.Time.Now()
}

// runStreamItems does what the clocks of processors and stores have made due.
func (ag *agenda) runStreamItems() { ag.runItems(ag.onStream(), 0) }

// pendingAt returns when an item is due if something waits in it, and Never otherwise.
func (ag *agenda) pendingAt(x *Item) int64 {
	switch {
	case x.kind == HeldResults && x.Time.Received() < 0,
		// An empty store has a next look too. As a hold, that would stop the clocks downstream.
		x.kind == Expiry && ag.stores.Named(x.store).Stats().Entries == 0,
		x.kind == PeriodicTimers && max(ag.newest, x.Time.Now()) < 0:
		return Never
	case x.kind == PeriodicTimers: // a timer that has not fired yet is due at any time
		return max(x.Due(), x.Time.Now())
	}
	return x.Due()
}

// isSilent reports whether an item's work has no results.
func (ag *agenda) isSilent(x *Item) bool { return x.kind == Expiry && !ag.stores.HasOnExpired(x.store) }
