package topology

import (
	"fmt"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/operator"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/state/span"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/window"
)

// Sliced is a grouped stream with hopping windows that share their work. The starts and ends of the
// windows cut time into slices. A record is added to one slice, however many windows it is in. When
// a window closes, its slices are merged.
//
// The final results and the late records are those of Windowed, with one exception: slices are
// merged in the order of time, so a record that comes out of order is not added last. There are no
// updates.
type Sliced[K comparable, V any] struct {
	g     *grouped[K, V]
	spans *spans
}

// Sliced is Windowed for hopping windows with a small advance, if only their final results are
// needed. Count, Reduce and Aggregate all work with HotKeys, which also helps a Regroup of the many
// results. Build rejects sliding and calendar windows.
//
// The store has slices instead of windows. So App.Run refuses to start if a store with state
// changes from Windowed to Sliced or back, or gets another advance.
//
// The slices of one window should fit into an eighth of kolk.Config.Memory, at about 250 bytes for
// a key and 100 for a slice, plus the aggregates. Otherwise windows close much more slowly, and the
// log warns of it. Then raise Memory, or use Windowed.
func (g Grouped[K, V]) Sliced[S windows](w S) Sliced[K, V] {
	if g.g == nil {
		return Sliced[K, V]{}
	}
	x := g.g.s.at.b.windows(window.Spec(w))
	x.isSliced = true
	return Sliced[K, V]{g.g, x}
}

// Count counts the records of each key and window.
func (s Sliced[K, V]) Count(name string, opts ...StateOption) SlicedTable[K, int64] {
	return aggregateSlices(s.g, s.spans, opCount, name, codec[int64]{s: serde.Int64()}, opts, true,
		counting[K, V], func(_ K, earlier, later int64) int64 { return operator.Increase(earlier, later) }, &merging[V]{})
}

// Reduce combines the values of each key and window. f also merges slices, so it must be
// associative: f(f(a, b), c) must equal f(a, f(b, c)).
func (s Sliced[K, V]) Reduce(name string, f func(sum, v V) V, opts ...StateOption) SlicedTable[K, V] {
	return aggregateSlices(s.g, s.spans, opReduce, name, valueCodec(s.g), opts, f != nil,
		reducing[K](f), func(_ K, earlier, later V) V { return f(earlier, later) }, &merging[V]{f})
}

// Aggregate folds the values of each key and slice into an A, which begins as the zero A. merge
// returns the aggregate of the records of two others; see Grouped.AggregateWithMerge, also for
// HotKeys.
//
// If merge fails when a window closes, no record is to blame. Under Skip and DeadLetter the failure
// is logged and counted, and that key has no result in that window.
func (s Sliced[K, V]) Aggregate[A any](
	name string, state serde.Serde[A], add func(K, V, A) A, merge func(k K, earlier, later A) A, opts ...StateOption,
) SlicedTable[K, A] {
	given := add != nil && merge != nil
	if !hasPartials(s.g, s.spans) {
		return aggregateSlices(s.g, s.spans, opAggregate, name, codec[A]{s: state}, opts, given,
			fixed(operator.Fold[K, V, A]{Add: add}), merge, nil)
	}
	parts, to := s.g.partials(name, state, add, s.spans.w)
	t := aggregateSlices(parts, s.spans, opAggregate, name, codec[A]{s: state}, opts, given,
		fixed(merges(merge)), merge, nil)
	to(t.table.t.info)
	return t
}

// SlicedTable is an aggregation in Sliced windows. The zero SlicedTable is not part of any
// topology.
type SlicedTable[K comparable, V any] struct{ table WindowTable[K, V] }

// Final sends one result per key and window, when the window closes: see WindowTable.Final.
func (t SlicedTable[K, V]) Final() WindowStream[K, V] { return t.table.Final() }

// Store returns the handle to query the slices, each as a short window of its own. To get the
// present value of a window, fetch the slices that start in it, and merge them. The command state
// and savepoints show slices too. A slice that you correct counts in the windows that are still
// open.
func (t SlicedTable[K, V]) Store() store.WindowHandle[K, V] { return t.table.Store() }

// aggregateSlices is aggregateWindows for a store with slices.
func aggregateSlices[K comparable, V, A any](
	g *grouped[K, V], x *spans, what *op, name string, value codec[A], opts []StateOption, given bool,
	fold folds[K, V, A], merge func(k K, earlier, later A) A, m *merging[V],
) SlicedTable[K, A] {
	if g == nil {
		return SlicedTable[K, A]{}
	}
	t, s := addWindowTable(x, what, name, value, opts, given, g, m)
	n, rows, final := t.at.node, t.kept.rows.storeRef, t.result()
	checkSliced(n, x.w)
	type forgetting struct{ *node }
	t.info.sendEdit = func(w *wiring, _ state.Edit) { w.built[forgetting{n}].(func())() }
	s.at.attach(n, func(w *wiring) engine.Receive[K, V] {
		slices, err := operator.Store[state.Windows[K, A]](w.task, name)
		key, _ := t.key.find(n.b)
		value, _ := t.value.find(n.b)
		how := operator.Slices[K, A]{Store: t.info.rows.decl, Key: bind(w, key, rows, true),
			Value: bind(w, value, rows, false), Merge: merge}
		if w.fail(err); w.err != nil {
			return nil
		}
		output := operator.WindowOutput[K, A]{Store: name, Next: t.at.receive(w), Final: final.receive(w)}
		windows := operator.NewWindowAggregate(w.task, n.run,
			operator.WindowAggregate[K, A]{WindowOutput: output, Rows: slices, Spec: x.w})
		receive, forget := operator.AggregateSlices(windows, n.run, fold(w.records(s.at.node)), how)
		w.built[forgetting{n}] = forget
		return receive
	})
	return SlicedTable[K, A]{WindowTable[K, A]{t}}
}

// checkSliced reports windows that have no slices.
func checkSliced(n *node, w span.Windows) {
	if w.Kind() == span.Sliding || w.Kind() == span.Dated {
		n.fault(fmt.Sprintf("Sliced is for hopping windows, but these are %s", w), "use Windowed")
	}
}

// declareSlices turns the declaration of a store of windows into that of their slices.
func declareSlices(d *state.Decl, w span.Windows) {
	d.Key = "sliced(" + w.Shape() + ")" + d.Key // in front, because the hash of a format ends at a space
	d.Ends, d.WindowEnds, d.Own = w.SliceEnd, w.End, true
}
