package engine

import (
	"cmp"
	"iter"
	"math"
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/carried"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/inflight"
)

// The agenda lists all that a task must do without a further record. A feature registers an Item,
// and so reaches everything that asks what is due: the steps towards a watermark, a nudge, a
// pause, a cut-over, and the summary of dev.
//
// The items are sorted by Kind, and operators from upstream to downstream. Work that is due at the
// same time is done in this order. For example, a record moves stream time to 12:00. The window
// that ends then sends its result, a keyed timer of 12:00 fires, entries expire, and a periodic
// timer comes last. So the keyed timer still finds the entries, and the periodic one does not.

// Kind is a kind of work.
type Kind uint8

// The kinds, in the order of the agenda.
const (
	HeldResults    Kind = iota // of an operator, by its clock
	CallResults                // of calls in the background; package inflight has them, so no Item does
	KeyedTimers                // of a processor, by its clock
	Expiry                     // of the entries of a store with a TTL
	PeriodicTimers             // of a processor: all that Every has started
	PeriodicWallTimers
	KeyedWallTimers
	kinds
)

// IsOnWall reports whether the work goes by the wall clock.
func (k Kind) IsOnWall() bool { return k >= PeriodicWallTimers }

// Never is the due time of an item that has nothing to do.
const Never = math.MaxInt64

// Item is an entry of the agenda. Operators set the exported fields.
type Item struct {
	Node *graph.Node // nil for periodic timers of the wall clock, which have their own
	// Time is the clock by which the work is due; nil for the wall clock.
	Time *OperatorTime
	// Due returns the time at which the item next has something to send or to end, or Never. An
	// operator that never holds anything back leaves Due and Run nil.
	Due func() int64
	// Last returns when the last result that waits now is due, or -1. The end of the input advances
	// that far. It is called only after a commit, and is nil if nothing can wait.
	Last func() int64
	// Run does what is due at Time, until Yield says to stop.
	Run func(r *Rec)
	// Hold is as for Context.Hold. If the node has final results, it concerns only those.
	Hold func() int64
	// ClosesWindows is set if the item sends the windows of an aggregation before it, once.
	ClosesWindows bool
	// CanFlush is set if the item holds updates of a table, which may leave early: see IsFlushed.
	CanFlush bool
	// Waits is for how long the item holds something back, in ms, if Node.Waits does not tell.
	Waits int64
	// SideWaits is Waits for each side of a join; 0 for one that sends no unmatched records.
	SideWaits [2]int64
	// Overdue is Waiting for a side of a join that keeps unmatched records past their wait.
	Overdue func(side int) iter.Seq[[]byte]
	// Waiting yields a name for each record or timer that the item held at the last commit. An item
	// sets it if two versions with equal clocks and waits can still hold different ones.
	Waiting iter.Seq[[]byte]

	kind  Kind
	store string       // that has the timers or the entries
	fire  func() error // calls and removes the first keyed timer
	stepping
	upstream       []*Item     // the operators upstream
	holder         *graph.Node // whose output Hold concerns
	hasClockBehind bool
	hadEntries     bool             // see noteEntries
	follows        []*inflight.Call // see waitsForCalls
	nextStep       int64            // periodic timers cause no step before: one that replaces itself is always due
	// runs counts those of a periodic item since the last record: see Task.keepsTimes.
	runs int
}

// agenda has the items of a task. Each Rollback builds it again.
type agenda struct {
	items []*Item
	start [kinds + 1]int // index of the first item of each kind
}

// of returns the items of a kind.
func (a *agenda) of(k Kind) []*Item { return a.span(k, k) }

func (a *agenda) span(first, last Kind) []*Item { return a.items[a.start[first]:a.start[last+1]] }

// onStream and onWall return the items that go by all records of the task, and by the wall clock.
func (a *agenda) onStream() []*Item { return a.span(KeyedTimers, PeriodicTimers) }
func (a *agenda) onWall() []*Item   { return a.span(PeriodicWallTimers, KeyedWallTimers) }

func (a *agenda) add(k Kind, x Item) *Item {
	if x.kind = k; x.Due == nil {
		x.Due = func() int64 { return Never }
	}
	a.items = slices.Insert(a.items, a.start[k+1], &x)
	for later := k + 1; later <= kinds; later++ {
		a.start[later]++
	}
	return &x
}

// firstDue returns when the first of some items is due; Never if none has anything to do.
func firstDue(items []*Item) int64 {
	due := int64(Never)
	for _, x := range items {
		due = min(due, x.Due())
	}
	return due
}

// AddItem registers an operator with a clock of its own. Sub.Build calls it.
func (t *Context) AddItem(x Item) *Item {
	if x.Run != nil {
		x.stepping = stepping{task: t.task(), isApart: t.Sub.IsApart(x.Node), isShared: t.isShared(x.Time)}
	}
	var stores []string
	if slot, _ := carried.StoreOf(t.Sub, x.Time.name); slot >= 0 {
		stores = []string{t.Sub.Stores[slot].Name}
	}
	g := t.task().gateNamed(x.Time.name, x.Node, stores...)
	if x.Time.gate, g.time = g, x.Time; t.limits.exist {
		x.Time.limit = &g.limit
	}
	item := t.agenda.add(HeldResults, x)
	if x.Hold != nil {
		t.task().addHold(item, cmp.Or(t.FinalOf(x.Node), x.Node))
	}
	return item
}

// FinalOf returns the node that sends the final results of an aggregation, or nil.
func (t *Context) FinalOf(n *graph.Node) *graph.Node {
	for _, m := range t.Sub.Nodes {
		if m.Sends == graph.Finals && slices.Contains(m.Parents, n) {
			return m
		}
	}
	return nil
}

func (t *Task) addHold(x *Item, n *graph.Node) {
	x.holder, x.hasClockBehind = n, x.Time.gate.HasClockBehind()
	t.context().Hold(n, x.Hold)
}

// sortOperators puts each operator after all operators upstream of it.
func (t *Task) sortOperators() {
	items := t.agenda.of(HeldResults)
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
func (t *Task) runItems(items []*Item, wall int64) {
	s := &t.steps
	s.now = wall
	for i, x := range items {
		if s.isUnfinished || s.timers == nil && (x.Due() > t.clockOf(x) || x.waitsForCalls()) {
			continue
		}
		// The earlier kinds need no position: their stores say what is left.
		if x.Run(t.current.Rec()); s.isUnfinished && x.kind >= PeriodicTimers {
			s.rest = items[i:]
		}
	}
}

// clockOf returns the time by which runItems runs an item.
func (t *Task) clockOf(x *Item) int64 {
	if x.kind == KeyedWallTimers {
		return min(t.steps.now, t.latestWallTimer())
	}
	if x.Time == nil {
		return t.steps.now
	}
	return x.Time.Now()
}

// runStreamItems does what the clocks of processors and stores have made due.
func (t *Task) runStreamItems() { t.runItems(t.agenda.onStream(), 0) }

// pendingAt returns when an item is due if something waits in it, and Never otherwise.
func (t *Task) pendingAt(x *Item) int64 {
	switch {
	case x.kind == HeldResults && x.Time.Received() < 0,
		x.kind == Expiry && t.stores.Named(x.store).Stats().Entries == 0,
		x.kind == PeriodicTimers && max(t.newest, x.Time.Now()) < 0:
		return Never
	case x.kind == PeriodicTimers: // a timer that has not fired yet is due at any time
		return max(x.Due(), x.Time.Now())
	}
	return x.Due()
}

// isSilent reports whether an item's work has no results.
func (t *Task) isSilent(x *Item) bool { return x.kind == Expiry && !t.stores.HasOnExpired(x.store) }

// Pending is work of a node that has results.
type Pending struct {
	Node *graph.Node
	Kind Kind
	Due  int64 // ms, by the clock of the kind; Never if nothing waits now
}

// Agenda returns all work with results that the task has or may get. After an error, the task must
// be rolled back or closed.
func (t *Task) Agenda() (all []Pending, err error) {
	defer t.recoverError("process", &err)
	t.globals.Pin()
	add := func(items []*Item) {
		for _, x := range items {
			if x.Node != nil && !t.isSilent(x) && x.kind != PeriodicTimers {
				all = append(all, Pending{x.Node, x.kind, t.pendingAt(x)})
			}
		}
	}
	add(t.agenda.of(HeldResults))
	for _, c := range t.calls.All() {
		due := int64(0) // as soon as a call ends
		if c.IsEmpty() {
			due = Never
		}
		all = append(all, Pending{c.Node(), CallResults, due})
	}
	add(t.agenda.span(KeyedTimers, KeyedWallTimers))
	for _, tm := range t.timers {
		switch {
		case tm.stopped:
		case tm.kind.IsOnWall():
			all = append(all, Pending{tm.node, tm.kind, tm.due})
		case tm.item.Time.Now() >= 0: // a timer that has not fired yet is due at any time
			all = append(all, Pending{tm.node, tm.kind, max(tm.due, tm.item.Time.Now())})
		}
	}
	// A replay fires no such timer. It must also learn of one that a later record has stopped.
	for _, n := range t.Sub.Nodes {
		isListed := func(p Pending) bool { return p.Node == n && p.Kind == PeriodicWallTimers }
		if c := t.processors[n]; c != nil && c.hasUsedWall && !slices.ContainsFunc(all, isListed) {
			all = append(all, Pending{n, PeriodicWallTimers, Never})
		}
	}
	return all, nil
}

// AwaitingTime returns the part of Agenda that waits for a later event time. It is empty between
// two steps: only then may an operator have to search its store again for each answer.
func (t *Task) AwaitingTime() ([]Pending, error) {
	if t.failed != nil || !t.hasBegun || t.steps.isUnfinished {
		return nil, nil
	}
	all, err := t.Agenda()
	return slices.DeleteFunc(all, func(p Pending) bool {
		return p.Due == Never || p.Kind == CallResults || p.Kind.IsOnWall()
	}), err
}
