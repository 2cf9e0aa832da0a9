package operator

import (
	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/clocks"
	"github.com/kolkstreams/kolk/internal/engine/current"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/stores"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/state/span"
	"github.com/kolkstreams/kolk/window"
)

// finalResults sends the last value of each window when the window closes. It reads the value from
// the store, so it needs no buffer. The time up to which results have been sent is committed under
// the store's name, as in Kafka Streams. So each window is sent once, even after a restart.
type finalResults[K comparable, A any] struct {
	node *graph.Node
	task *engine.Context
	next engine.Receive[window.Key[K], A]
	sent *int64 // results of all windows closed at this time have been sent; -1 if none have
	due  int64  // no unsent window closes before this time; 0 after the start, when it is unknown
	// inclusive is 1 if the end of a window belongs to the window, which then closes one
	// millisecond later; otherwise 0.
	inclusive int64
	// closing returns the range of state.Timed.At of the windows that are closed at the time at but
	// were still open at after.
	closing func(after, at int64) (from, to int64)
	// end returns the end of the window with a start. It is nil for sessions.
	end func(start int64) int64
	// first returns the end of the first window that is open at a time.
	first func(at int64) (end int64, ok bool)
	finalCursor[K, A]
}

// finalCursor says how far the results of closed windows have been sent.
type finalCursor[K comparable, A any] struct {
	work     *clocks.Item
	bookmark stores.Bookmark
	rows     state.Cursor[K, A]
	upTo     int64 // rows has the windows that are closed at this time; -1 if nothing is selected
	batch    []state.Timed[K, A]
}

func newFinalCursor[K comparable, A any](t *engine.Context, store string, rows state.Cursor[K, A]) finalCursor[K, A] {
	return finalCursor[K, A]{bookmark: t.Stores().Bookmark(store), rows: rows, upTo: -1}
}

func newFinalResults[K comparable, A any](
	t *engine.Context, n *graph.Node, w *WindowAggregate[K, A],
) *finalResults[K, A] {
	f := &finalResults[K, A]{node: n, task: t, next: w.Final, sent: t.Carried().OperatorClock(w.Store), end: w.Spec.End,
		finalCursor: newFinalCursor(t, w.Store, w.Rows.Cursor())}
	if w.Spec.Inclusive() {
		f.inclusive = 1
	}
	rows, spec := w.Rows, w.Spec
	f.closing = func(after, at int64) (from, to int64) {
		if after >= 0 {
			from = spec.Closed(after) + 1
		}
		return from, spec.Closed(at)
	}
	f.first = func(at int64) (int64, bool) {
		start, ok := rows.First(spec.Closed(at) + 1)
		return spec.End(start), ok
	}
	return f
}

// windowUpdated is called when a window has received a value. end is the end of the window.
func (f *finalResults[K, A]) windowUpdated(end int64) { f.due = min(f.due, span.Add(end, f.inclusive)) }

// closedUpTo returns the time up to which windows are closed when stream time, less the grace, is
// at. The result is later than at if results have already been sent up to a later time. That
// happens after a move from Kafka Streams, which commits the time of the results but not its stream
// time. f may be nil.
func (f *finalResults[K, A]) closedUpTo(at int64) int64 {
	if f == nil {
		return at
	}
	return max(at, *f.sent)
}

// register registers the clock of an aggregation. A window closes when that is delay past its end.
// f may be nil.
func (f *finalResults[K, A]) register(time *clocks.Clock, t *engine.Context, n *graph.Node, delay int64) {
	if f == nil {
		t.Clocks().AddItem(clocks.Item{Node: n, Time: time})
		return
	}
	at := func() int64 { return f.closedUpTo(span.Sub(time.Now(), delay)) }
	due, earliest := func() int64 { return f.nextClose(at(), delay) }, t.Clocks().FinalOf(n).Earliest
	f.work = t.Clocks().AddItem(clocks.Item{
		Node: n, Time: time, Due: due, Run: func(r *engine.Rec) { f.sendUpTo(r, at()) },
		Last: func() int64 { return f.lastClose(due(), delay) },
		Hold: func() int64 {
			if *f.bookmark.At >= 0 {
				return *f.bookmark.At
			}
			return holdOfWindows(time, due(), earliest)
		},
	})
}

// holdOfWindows returns the hold of an operator that sends windows when they close. While it has
// any, its clock may be behind its watermark, and it still opens all windows that are open by that
// clock.
func holdOfWindows(time *clocks.Clock, due int64, earliest func(int64) int64) int64 {
	if due == never {
		return never
	}
	return earliest(min(time.Now(), due-1))
}

// nextClose returns the stream time at which the next window closes. at is the time up to which
// windows are closed; delay is as in register.
func (f *finalResults[K, A]) nextClose(at, delay int64) int64 {
	if f.due <= at || f.due == 0 { // 0: not determined since the start
		f.due = never
		if end, ok := f.first(*f.sent); ok { // with a shorter grace, it may have closed already
			f.due = span.Add(end, f.inclusive)
		}
	}
	if f.due == never {
		return never
	}
	return span.Add(f.due, delay)
}

// sendUpTo sends the results of the windows that are closed at a time. at is stream time less the
// grace, and for sessions also less the gap.
func (f *finalResults[K, A]) sendUpTo(r *engine.Rec, at int64) {
	if at < f.due && *f.bookmark.At < 0 || at < 0 {
		return
	}
	f.task.Current().SetNode(f.node)
	before := f.task.Current().SetWeight(1)
	if f.upTo != at {
		f.selectClosed(at)
	}
	f.sendSelected(r)
	f.task.Current().SetWeight(before)
}

// selectClosed selects the windows that are closed at a time, and were not sent.
func (f *finalResults[K, A]) selectClosed(at int64) {
	f.upTo, f.due = at, never
	if end, ok := f.first(at); ok {
		f.due = span.Add(end, f.inclusive)
	}
	f.rows.Select(f.closing(*f.sent, at))
	for range *f.bookmark.Count {
		if next, ok := f.rows.Peek(); !ok || next != *f.bookmark.At {
			break
		}
		f.rows.Skip()
	}
}

// sendSelected sends the selected windows, until the step ends.
func (f *finalResults[K, A]) sendSelected(r *engine.Rec) {
	b, items := f.bookmark, 0
	for next, ok := f.rows.Peek(); ok; next, ok = f.rows.Peek() {
		items++
		f.task.Current().SetWeight(current.ItemWeight(items))
		if next != *b.At {
			*b.At, *b.Count = next, 0
		}
		if f.work.Yield() {
			if f.end != nil {
				next = f.end(next)
			}
			*f.sent = span.Add(next, f.inclusive) - 1
			return
		}
		if e, ok := f.rows.Take(); ok {
			*b.Count++
			f.batch = append(f.batch, e)
		}
		if !f.work.IsShared() { // else a processor downstream could change the results that follow
			f.sendBatch(r)
		}
	}
	*f.sent, *b.At, *b.Count, f.upTo = f.upTo, -1, -1, -1
	f.task.Current().SetWeight(1)
	f.sendBatch(r)
}

func (f *finalResults[K, A]) sendBatch(r *engine.Rec) {
	for i := range f.batch {
		e := &f.batch[i]
		start, end, at := e.From, e.At, e.At
		if f.end != nil {
			start, end, at = e.At, f.end(e.At), e.Written
		}
		previous := r.Keep(at, r.Headers)
		f.next(r, InWindow(e.Key, start, end), e.Value)
		*r = previous
		f.task.Current().SetNode(f.node)
	}
	clear(f.batch)
	f.batch = f.batch[:0]
}

// MapFinal maps the results of closed windows. It leaves out a result for which f returns a nil
// pointer.
func MapFinal[K comparable, V, V2 any](
	t *engine.Context, n *graph.Node, f func(K, V) V2, next engine.Receive[K, V2],
) engine.Receive[K, V] {
	isNull := IsNull[V2]()
	if isNull == nil {
		return MapWithKey(t, n, f, next)
	}
	return MapWithKey(t, n, f, func(r *engine.Rec, k K, v V2) {
		if !isNull(v) {
			next(r, k, v)
		}
	})
}
