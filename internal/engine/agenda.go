package engine

import (
	"cmp"
	"math"
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/graph"
)

// The agenda lists all that a task must do without a further record. A feature registers an Item,
// and so reaches everything that asks what is due: the steps towards a watermark, CloseIdle, a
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
	HeldResults    Kind = iota // of an operator, by its own stream time
	CallResults                // of calls in the background; they are due when the call ends
	KeyedTimers                // by the task's stream time, as the next two
	Expiry                     // of the entries of a store with a TTL
	PeriodicTimers             // all that Every has started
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
	Node *graph.Node // nil for periodic timers, which have their own
	// Time is the stream time by which the work is due; nil for calls and the wall clock. It is -1
	// before the operator's first record. Until then CloseIdle does not move it.
	Time *OperatorTime
	// Due returns the time at which the item next has something to send or to end, or Never. An
	// operator that never holds anything back leaves Due and Run nil.
	Due func() int64
	// Run does what is due at Time, until Yield says to stop.
	Run func(r *Rec)

	kind  Kind
	store string       // that has the timers, the entries or the calls
	fire  func() error // calls and removes the first keyed timer
	calls *caller
	stepping
	upstream   []*Item // the operators upstream
	passed     int64   // how many ms of the idle time have already moved its clock
	wasBlocked bool    // an operator upstream held something back when CloseIdle began
	nextExpiry int64   // when to look for expired entries
}

// agenda has the items of a task. Each Rollback builds it again.
type agenda struct {
	items []*Item
	start [kinds + 1]int // index of the first item of each kind
}

// of returns the items of a kind.
func (a *agenda) of(k Kind) []*Item { return a.span(k, k) }

func (a *agenda) span(first, last Kind) []*Item { return a.items[a.start[first]:a.start[last+1]] }

// onStream and onWall return the items that go by the task's stream time, and by the wall clock.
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

// first returns the item that is due first, and when; nil and Never if none has anything to do.
func first(items []*Item) (next *Item, due int64) {
	due = Never
	for _, x := range items {
		if at := x.Due(); at < due {
			next, due = x, at
		}
	}
	return next, due
}

func firstDue(items []*Item) int64 {
	_, due := first(items)
	return due
}

// AddItem registers an operator with a stream time of its own. Sub.Build calls it.
func (t *Context) AddItem(x Item) *Item {
	if x.Run != nil {
		x.stepping = stepping{task: t.task(), isApart: t.Sub.IsApart(x.Node), isShared: t.isShared(x.Time)}
	}
	return t.agenda.add(HeldResults, x)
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

// runItems runs those of some items that are due at a time, until the step ends. They must go by
// the same clock of the task.
func (t *Task) runItems(items []*Item, now int64) {
	s := &t.steps
	for i, x := range items {
		if s.isUnfinished || s.timers == nil && x.Due() > now {
			continue
		}
		s.now = now
		// The earlier kinds need no position: their stores say what is left.
		if x.Run(&t.rec); s.isUnfinished && x.kind >= PeriodicTimers {
			s.rest = items[i:]
		}
	}
}

// runStreamItems does what the task's stream time has made due.
func (t *Task) runStreamItems() {
	t.runItems(t.agenda.onStream(), t.streamTime)
	if s := &t.steps; !s.isUnfinished {
		s.done, s.fired = t.streamTime, 0
	}
}

// pendingAt returns when an item is due if something waits in it, and Never otherwise.
func (t *Task) pendingAt(x *Item) int64 {
	if x.kind == HeldResults && x.Time.Now() < 0 || x.kind == Expiry && t.StoreNamed(x.store).Stats().Entries == 0 {
		return Never
	}
	return x.Due()
}

// isSilent reports whether an item's work has no results.
func (t *Task) isSilent(x *Item) bool { return x.kind == Expiry && t.expired[t.byName[x.store]] == nil }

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
	t.pin()
	for _, x := range t.agenda.items {
		if x.Node != nil && !t.isSilent(x) {
			all = append(all, Pending{x.Node, x.kind, t.pendingAt(x)})
		}
	}
	for _, tm := range t.timers {
		switch {
		case tm.stopped:
		case tm.kind.IsOnWall():
			all = append(all, Pending{tm.node, tm.kind, tm.due})
		case t.streamTime >= 0: // a timer that has not fired yet is due at any time
			all = append(all, Pending{tm.node, tm.kind, max(tm.due, t.streamTime)})
		}
	}
	return all, nil
}
