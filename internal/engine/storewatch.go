package engine

import (
	"reflect"
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/clocks"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/progress"
	"github.com/kolkstreams/kolk/internal/engine/witness"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/state/collection"
	stored "github.com/kolkstreams/kolk/internal/state/rows"
	"github.com/kolkstreams/kolk/internal/state/span"
)

// storeWatch fills the sample of one node from the accesses to a store. It is a rows.Watcher.
type storeWatch struct {
	*progress.Exposure
	samples  *Samples
	table    *stored.Table
	timers   *collection.Timers // nil unless the rows are timers
	next     *storeWatch        // of another node, for the same store
	sample   *witness.Sample
	barrier  *progress.Barrier // nil unless suspect reads wait for it
	loadedBy int64             // rows up to this time may belong to the first load of the table
}

// Before implements rows.Watcher.
func (w *storeWatch) Before(name []byte, reads bool) (isWatched bool) {
	for ; w != nil; w = w.next {
		k, isNew := w.sample.Find(name)
		if k == nil {
			continue
		}
		isWatched = true
		if isNew {
			k.Begin(w.row(name))
		}
		now := w.samples.current
		if !reads || now.Node() != w.Node || !k.TakesRead(now.Rec().Time) || !w.hasPlace(w.Reads) {
			continue
		}
		if a := w.access(name); !w.JudgesDeadlines || a.IsOverdue(a.Time) {
			k.Read(a)
		}
	}
	return isWatched
}

// Wrote implements rows.Watcher.
func (w *storeWatch) Wrote(name []byte) {
	for t := w.samples; w != nil; w = w.next {
		k, _ := w.sample.Find(name)
		switch {
		case k == nil:
		case t.clocks.View().Timer() == clocks.KeyedTimers:
			k.Miss(t.current.Rec().Time)
		case !slices.Contains(w.Writers, t.current.Node()) || !w.hasPlace(w.Writes):
			k.Miss(-1)
		case k.TakesWrite():
			k.Write(w.access(name))
		default:
			k.Miss(t.current.Rec().Time)
		}
	}
}

// hasPlace reports whether the time of the present record tells its earliest place in the log.
// inputs are those upstream of it.
func (w *storeWatch) hasPlace(inputs []*graph.Input) bool {
	t := w.samples
	switch {
	case t.current.IsInitializing() || t.clocks.View().IsFuture(t.current.Rec().Time):
		return false
	case t.current.Rec().Kept:
		return true
	case t.current.Rec().Input < 0:
		return false
	}
	// With TimedBy, a tombstone has its timestamp, which is of another clock.
	return t.current.Rec().RawValue != nil || !slices.ContainsFunc(inputs, hasOwnTime)
}

func hasOwnTime(in *graph.Input) bool { return in.HasOwnTime }

func (w *storeWatch) access(name []byte) witness.Access {
	row, _ := w.row(name)
	a := witness.Access{Record: w.samples.current.Processed(), Time: w.samples.current.Rec().Time, Row: row}
	if w.samples.current.Rec().Kept { // it is not the record that the task has taken
		a.Record = -1
	}
	return a
}

// row returns what the store has under a name, and the time of its last write.
func (w *storeWatch) row(name []byte) (row witness.Row, at int64) {
	row.Value, at, row.Exists = w.table.Inspect(name, !w.JudgesDeadlines)
	switch {
	case !row.Exists:
	case w.timers != nil:
		row.Deadline, _, _ = w.timers.When(name)
	case w.Store.TTL > 0:
		row.Deadline = span.Add(at, w.Store.TTL)
	default:
		row.Deadline = witness.Never
	}
	return row, at
}

// floor returns a time that no write so far is later than.
func (w *storeWatch) floor() int64 {
	at := w.loadedBy
	for i, in := range w.samples.sub.Inputs {
		if hasSource(w.Writes, in) {
			at = max(at, w.samples.queues.PartitionTime(i))
		}
	}
	return at
}

// mayLoad reports whether the log may have the next rows before all records, whatever their times.
func (w *storeWatch) mayLoad() bool {
	for _, in := range slices.Concat(w.Reads, w.Writes) {
		own := slices.IndexFunc(w.samples.sub.Inputs, func(x *graph.Input) bool { return x.Node == in.Node })
		hasEnded := own >= 0 && w.samples.queues.HasLoaded(own)
		if in.Load != graph.LoadsNothing && !hasEnded {
			return true
		}
	}
	// Ordered would load such a table first by itself, so it is no remedy for reads of the load.
	hasLoadTimes := func(in *graph.Input) bool { return in.IsCaptured || !in.HasUpstream() && !in.HasOwnTime }
	isFirstStart := w.floor() == 0
	return !w.JudgesDeadlines && isFirstStart && slices.ContainsFunc(w.Reads, hasOwnTime) &&
		slices.ContainsFunc(w.Writes, hasLoadTimes)
}

// clock returns the time up to which the deadlines of the store have passed.
func (w *storeWatch) clock() int64 {
	if w.timers != nil {
		return (*clocks.Operators)(w.samples.clocks).StreamTime(w.Node)
	}
	return (*clocks.Operators)(w.samples.clocks).StoreTime(w.samples.stores.Slot(w.Store.Name))
}

// showsAtNode reports whether the node has got something else, and not only the store has had it.
func (w *storeWatch) showsAtNode(x witness.Witness) (shows bool) {
	view := w.samples.views[w.Node]
	switch {
	case w.JudgesDeadlines || w.Node.IsProcessor:
		return true
	case view == nil:
		return false
	}
	// The user's functions may fail for a row that they have never got. That must not stop the task.
	defer func() {
		p := recover()
		if _, isBroken := p.(state.Broken); isBroken {
			panic(p)
		}
	}()
	key, err := w.Store.DecodeKey(x.Name)
	if err != nil {
		return false
	}
	var got, right any
	var hasGot, hasRight bool
	w.table.Suppose(x.Got.Value, func() { got, hasGot = view(key) })
	w.table.Suppose(x.Right.Value, func() { right, hasRight = view(key) })
	if !hasGot || !hasRight { // a join that waits for its row may get the same one in the end
		return hasGot != hasRight && !w.Node.GetsUpdates
	}
	return !reflect.DeepEqual(got, right)
}
