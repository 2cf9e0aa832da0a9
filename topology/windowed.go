package topology

import (
	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/operator"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/state/span"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/window"
)

// Windowed is a grouped stream with windows, ready to be aggregated. Each record is added to all
// windows that contain its event time and are still open. For each window that has closed, the
// record is dropped and counted as "late". Stream time decides which windows have closed: the
// largest event time that has reached this aggregation in its partition.
//
// Records with a null key are dropped and counted. A null value is added like any other value,
// except that sliding windows drop it.
//
// Rankings are functions, not methods: see [WindowTop] and [WindowLast].
type Windowed[K comparable, V any] struct {
	g     *grouped[K, V]
	spans *spans
}

// Windowed groups the records of each key by window. Count, Reduce and Aggregate then keep one
// aggregate per key and window. For a top-N, pass the result to the function [WindowTop].
func (g Grouped[K, V]) Windowed[S windows](w S) Windowed[K, V] {
	if g.g == nil {
		return Windowed[K, V]{}
	}
	return Windowed[K, V]{g.g, g.g.s.at.b.windows(window.Spec(w))}
}

// Count counts the records of each key and window.
func (w Windowed[K, V]) Count(name string, opts ...StateOption) WindowTable[K, int64] {
	return aggregateWindows(w.spans, opCount, name, codec[int64]{s: serde.Int64()}, opts, true, w.g,
		counting[K, V], feedWindows, &merging[V]{})
}

// Reduce combines the values of each key and window. The first value is taken as it is.
func (w Windowed[K, V]) Reduce(name string, f func(sum, v V) V, opts ...StateOption) WindowTable[K, V] {
	return aggregateWindows(w.spans, opReduce, name, valueCodec(w.g), opts, f != nil, w.g,
		reducing[K](f), feedWindows, &merging[V]{f})
}

// Aggregate folds the values of each key and window into an A. It starts with the zero A. See
// Grouped.Aggregate for what add may do.
func (w Windowed[K, V]) Aggregate[A any](
	name string, state serde.Serde[A], add func(K, V, A) A, opts ...StateOption,
) WindowTable[K, A] {
	return aggregateWindows(w.spans, opAggregate, name, codec[A]{s: state}, opts, add != nil, w.g,
		fixed(operator.Fold[K, V, A]{Add: add}), feedWindows, nil)
}

// AggregateFrom is Aggregate, but starts with the result of start.
func (w Windowed[K, V]) AggregateFrom[A any](
	name string, state serde.Serde[A], start func() A, add func(K, V, A) A, opts ...StateOption,
) WindowTable[K, A] {
	return aggregateWindows(w.spans, opAggregate, name, codec[A]{s: state}, opts,
		start != nil && add != nil, w.g, fixed(operator.Fold[K, V, A]{Start: start, Add: add}), feedWindows, nil)
}

// folds returns the functions of an aggregation for a task. records is that of wiring.records.
type folds[K comparable, V, A any] func(records *int64) operator.Fold[K, V, A]

func fixed[K comparable, V, A any](f operator.Fold[K, V, A]) folds[K, V, A] {
	return func(*int64) operator.Fold[K, V, A] { return f }
}

func counting[K comparable, V any](records *int64) operator.Fold[K, V, int64] {
	return operator.Fold[K, V, int64]{Add: func(_ K, _ V, n int64) int64 { return operator.Increase(n, *records) }}
}

func reducing[K comparable, V any](f func(sum, v V) V) folds[K, V, V] {
	return fixed(operator.Fold[K, V, V]{First: func(v V) V { return v }, Add: func(_ K, v, sum V) V { return f(sum, v) }})
}

// Sessions is a grouped stream with sessions, ready to be aggregated. A record joins all sessions
// that are at most a gap away from it, and merges them into one. If there is none, it starts a new
// session. If the resulting session has already closed, the record is dropped and counted as
// "late". No record changes a closed session. Records with a null key are dropped and counted.
//
// With MaxLength the sessions near a record may be too long together. Then the record first joins
// the session that contains its event time. Otherwise it joins the earliest session that does not
// become too long. If there is none, it starts a new session.
//
// With NewUnordered and downstream of a repartition topic, the order in which partitions are read
// decides where MaxLength cuts a session.
//
// If sessions send their updates downstream, final results there can wait for one gap longer.
// Sessions that are read only with Final or UntilWindowCloses add no such wait.
type Sessions[K comparable, V any] struct {
	g     *grouped[K, V]
	spans *spans
}

// Sessions groups the records of each key by session. Count, Reduce and Aggregate then keep one
// aggregate per key and session.
func (g Grouped[K, V]) Sessions[S sessions](w S) Sessions[K, V] {
	if g.g == nil {
		return Sessions[K, V]{}
	}
	return Sessions[K, V]{g.g, g.g.s.at.b.sessions(window.SessionSpec(w))}
}

// Count counts the records of each session.
func (s Sessions[K, V]) Count(name string, opts ...StateOption) WindowTable[K, int64] {
	return aggregateWindows(s.spans, opCount, name, codec[int64]{s: serde.Int64()}, opts, true, s.g,
		counting[K, V], feedSessions[V](func(_ K, earlier, later int64) int64 { return earlier + later }), nil)
}

// Reduce combines the values of each session. The first value is taken as it is. When a record
// merges sessions, f combines their results too.
func (s Sessions[K, V]) Reduce(name string, f func(sum, v V) V, opts ...StateOption) WindowTable[K, V] {
	return aggregateWindows(s.spans, opReduce, name, valueCodec(s.g), opts, f != nil, s.g,
		reducing[K](f), feedSessions[V](func(_ K, earlier, later V) V { return f(earlier, later) }), nil)
}

// Aggregate folds the values of each session into an A. When a record merges two sessions, merge
// combines their aggregates; earlier belongs to the earlier session.
//
// As in Kafka Streams, each record builds the aggregate of its session again. It starts with the
// zero A, merges it with the aggregate of each session that the record joins, and then adds the
// value:
//
//	add(k, v, merge(k, zero, session))
//
// So merge must return later if earlier is the zero A. See Grouped.Aggregate for what add and merge
// may do with the aggregates that they get.
func (s Sessions[K, V]) Aggregate[A any](
	name string, state serde.Serde[A], add func(K, V, A) A, merge func(k K, earlier, later A) A, opts ...StateOption,
) WindowTable[K, A] {
	return aggregateWindows(s.spans, opAggregate, name, codec[A]{s: state}, opts,
		add != nil && merge != nil, s.g, fixed(operator.Fold[K, V, A]{Add: add}), feedSessions[V](merge), nil)
}

// aggregateWindows adds the node and the table of an aggregation in windows or sessions. m is for
// HotKeys.
func aggregateWindows[K comparable, V, A any](
	x *spans, what *op, name string, value codec[A], opts []StateOption, given bool, g *grouped[K, V],
	fold folds[K, V, A], feed feeder[K, V, A], m *merging[V],
) WindowTable[K, A] {
	if g == nil {
		return WindowTable[K, A]{}
	}
	t, s := addWindowTable(x, what, name, value, opts, given, g, m)
	s.at.attach(t.at.node, func(w *wiring) engine.Receive[K, V] {
		return feed(t, w, t.at.node, fold(w.records(s.at.node)))
	})
	return WindowTable[K, A]{t}
}

// addWindowTable is aggregateWindows without the operator. It also returns the stream that feeds
// it.
func addWindowTable[K comparable, V, A any](
	x *spans, what *op, name string, value codec[A], opts []StateOption, given bool, g *grouped[K, V], m *merging[V],
) (*windowTable[K, A], *stream[K, V]) {
	b := g.s.at.b
	o := gather(b, opts)
	nodeName := b.number(what, o)
	rows := declareWindows[K, A](b, name, x, o)
	if x.w.Kind() == span.Sliding {
		m = nil
	}
	s := combined(g, name, rows.decl, m, func() operator.Life { return operator.Life{Windows: x.w} })
	out := add[window.Key[K], operator.Change[A]](b, nodeName, o, s.at.node)
	out.node.needs(given)
	out.node.aggregates(g.o)
	x.check(out.node)
	if value.from == nil {
		value.from = out.node
	}
	rows.setOwner(out.node, s.key, value)
	out.copartitioned = append(out.copartitioned, []*node{s.at.node})
	return windowTableOf(out, s.key, value, rows), s
}

// feeder returns the operator of one stream that feeds an aggregation. Errors of the stream's
// functions are reported at n. Callers choose it, so that windows do not compile sessions.
type feeder[K comparable, V, A any] = func(
	t *windowTable[K, A], w *wiring, n *node, fold operator.Fold[K, V, A],
) engine.Receive[K, V]

func feedWindows[K comparable, V, A any](
	t *windowTable[K, A], w *wiring, n *node, fold operator.Fold[K, V, A],
) engine.Receive[K, V] {
	if windows := runningWindows(t, w); windows != nil {
		return operator.AggregateWindows(windows, n.run, fold)
	}
	return nil
}

//go:noinline
func feedSessions[V any, K comparable, A any](merge func(k K, earlier, later A) A) feeder[K, V, A] {
	return func(t *windowTable[K, A], w *wiring, n *node, fold operator.Fold[K, V, A]) engine.Receive[K, V] {
		if sessions := runningSessions(t, w); sessions != nil {
			return operator.AggregateSessions(sessions, n.run, operator.SessionFold[K, V, A]{Fold: fold, Merge: merge})
		}
		return nil
	}
}

// runningWindows returns the aggregation of a task, which all streams that feed it share. It
// returns nil after an error, which it keeps in w.
func runningWindows[K comparable, A any](t *windowTable[K, A], w *wiring) *operator.WindowAggregate[K, A] {
	if previous, ok := w.built[t].(*operator.WindowAggregate[K, A]); ok {
		return previous
	}
	output := windowOutput(t, w)
	rows, err := operator.Store[state.Windows[K, A]](w.task, output.Store)
	if w.fail(err); err != nil {
		return nil
	}
	x := operator.NewWindowAggregate(w.task, t.at.run,
		operator.WindowAggregate[K, A]{WindowOutput: output, Rows: rows, Spec: t.spans.w})
	w.built[t] = x
	return x
}

// runningSessions is runningWindows for sessions.
func runningSessions[K comparable, A any](t *windowTable[K, A], w *wiring) *operator.SessionAggregate[K, A] {
	if previous, ok := w.built[t].(*operator.SessionAggregate[K, A]); ok {
		return previous
	}
	output := windowOutput(t, w)
	rows, err := operator.Store[state.Sessions[K, A]](w.task, output.Store)
	if w.fail(err); err != nil {
		return nil
	}
	s := operator.NewSessionAggregate(w.task, t.at.run, operator.SessionAggregate[K, A]{
		WindowOutput: output, Rows: rows, Spec: t.spans.s, Passing: passingOf[window.Key[K], A](w, t.info)})
	w.built[t] = s
	return s
}

func windowOutput[K comparable, A any](t *windowTable[K, A], w *wiring) operator.WindowOutput[K, A] {
	next := t.at.receive(w)
	var final engine.Receive[window.Key[K], A]
	if t.kept.final != nil {
		final = t.kept.final.receive(w)
	}
	return operator.WindowOutput[K, A]{Store: t.kept.rows.decl.Name, Old: t.info.sendsOld, Next: next, Final: final}
}
