package clocks

import (
	"iter"
	"math"
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/current"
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
	Time *Clock
	// Due returns the time at which the item next has something to send or to end, or Never. An
	// operator that never holds anything back leaves Due and Run nil.
	Due func() int64
	// Last returns when the last result that waits now is due, or -1. The end of the input advances
	// that far. It is called only after a commit, and is nil if nothing can wait.
	Last func() int64
	// Run does what is due at Time, until Yield says to stop.
	Run func(r *current.Rec)
	// Hold is as for Operators.Hold. If the node has final results, it concerns only those.
	Hold func() int64
	// Newest returns the time of the newest record that the operator has held since it was built, or
	// -1. Only an InOrder sets it: see release.go.
	Newest func() int64
	// ClosesWindows is set if the item sends the windows of an aggregation upstream, once.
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
	release            release
	upstream           []*Item     // the operators upstream
	holder             *graph.Node // whose output Hold concerns
	hasClockDownstream bool
	hadEntries         bool             // see noteEntries
	awaitedCalls       []*inflight.Call // see waitsForCalls
	nextStep           int64            // periodic timers cause no earlier step: see stepOf
	// runs counts the runs of a periodic item since the last record: see agenda.keepsTimes.
	runs int
}

// itemList has the items of a task, sorted by kind.
type itemList struct {
	items []*Item
	start [kinds + 1]int // index of the first item of each kind
}

// of returns the items of a kind.
func (a *itemList) of(k Kind) []*Item { return a.span(k, k) }

func (a *itemList) span(first, last Kind) []*Item { return a.items[a.start[first]:a.start[last+1]] }

// onStream and onWall return the items that go by all records of the task, and by the wall clock.
func (a *itemList) onStream() []*Item { return a.span(KeyedTimers, PeriodicTimers) }
func (a *itemList) onWall() []*Item   { return a.span(PeriodicWallTimers, KeyedWallTimers) }

func (a *itemList) add(k Kind, x Item) *Item {
	x.kind = k
	if x.Due == nil {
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
