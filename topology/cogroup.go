package topology

import (
	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/operator"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/window"
)

// Cogroup starts an aggregate that is built from several grouped streams. Call And for each further
// stream, then Aggregate:
//
//	clicks.GroupByKey().Cogroup(addClick).
//		And(orders.GroupByKey(), addOrder).
//		Aggregate("activity", serde.JSON[Activity](), store.FiniteKeys(100_000))
func (g Grouped[K, V]) Cogroup[A any](add func(K, V, A) A) Cogrouped[K, A] {
	return Cogrouped[K, A]{}.And(g, add)
}

// Cogrouped is an aggregate that is built from several grouped streams. All of them must have the
// same number of partitions. If the keys of more than one stream were changed, each of these needs
// its own repartition topic: name the topics with Shared.
type Cogrouped[K comparable, A any] struct{ c *cogrouped[K, A] }

type cogrouped[K comparable, A any] struct {
	b     *Builder
	feeds []feed[K, A]
	zero  bool // one of the groupings is not part of any topology
}

// feed is one stream of a cogroup, without the type of its values.
type feed[K comparable, A any] struct {
	given    bool
	grouping settings
	// join returns the stream, partitioned by its key. If it needs a repartition topic, the topic
	// belongs to the store rows.
	join func(name string, rows *state.Decl) joined[K, A]
}

// joined is one stream of a cogroup, partitioned by its key.
type joined[K comparable, A any] struct {
	at  *node
	key codec[K]
	// attach connects the stream to an aggregation without windows, attachWindows to one with
	// windows.
	attach        func(n *typedNode[K, operator.Change[A]], t *table[K, A], first bool)
	attachWindows func(n *node, t *windowTable[K, A], merge func(k K, earlier, later A) A)
}

// And adds another stream, with its own function that adds a value to the aggregate.
func (c Cogrouped[K, A]) And[V any](g Grouped[K, V], add func(K, V, A) A) Cogrouped[K, A] {
	out := &cogrouped[K, A]{}
	if c.c != nil {
		out.b, out.zero = c.c.b, c.c.zero
		out.feeds = append(out.feeds, c.c.feeds...)
	}
	switch {
	case g.g == nil && c.c != nil:
		out.zero = true
		return Cogrouped[K, A]{out}
	case g.g == nil:
		return Cogrouped[K, A]{}
	case out.b == nil:
		out.b = g.g.s.at.b
	}
	fold := operator.Fold[K, V, A]{Add: add}
	out.feeds = append(out.feeds, feed[K, A]{given: add != nil, grouping: g.g.o, join: func(
		name string, rows *state.Decl,
	) joined[K, A] {
		s := g.g.at(name, rows, nil)
		return joined[K, A]{at: s.at.node, key: s.key,
			attach: func(n *typedNode[K, operator.Change[A]], t *table[K, A], first bool) {
				s.at.attach(n.node, func(w *wiring) engine.Receive[K, V] {
					rows, next := t.open(w), n.receive(w)
					if rows == nil {
						return nil
					}
					if first {
						operator.Expiry(w.task, n.run, t.kept.rows.decl.Name, rows, t.info.sendsOld, next)
					}
					return operator.Aggregate(w.task, n.run, rows, fold, t.info.sendsOld, next)
				})
			},
			attachWindows: func(n *node, t *windowTable[K, A], merge func(k K, earlier, later A) A) {
				s.at.attach(n, func(w *wiring) engine.Receive[K, V] {
					if t.spans.session {
						return feedSessions[V](merge)(t, w, n, fold)
					}
					return feedWindows(t, w, n, fold)
				})
			}}
	}})
	return Cogrouped[K, A]{out}
}

// cogroup adds the nodes of the aggregation: one for each stream, and one that merges their
// updates.
func cogroup[K comparable, A any, K2 comparable](
	c *cogrouped[K, A], name string, rows *state.Decl, o settings, given bool,
) (feeders []*typedNode[K2, operator.Change[A]], out *typedNode[K2, operator.Change[A]], streams []joined[K, A]) {
	var parents, at []*node
	for _, f := range c.feeds {
		each := settings{place: o.place, onDrop: o.onDrop}
		nodeName := c.b.number(opCogroup, each)
		s := f.join(name, rows)
		n := add[K2, operator.Change[A]](c.b, nodeName, each, s.at)
		n.node.needs(f.given && given)
		n.node.aggregates(f.grouping)
		feeders, streams = append(feeders, n), append(streams, s)
		parents, at = append(parents, n.node), append(at, s.at)
	}
	out = add[K2, operator.Change[A]](c.b, c.b.number(opCogroupMerge, o), o, parents...)
	if c.zero {
		out.node.fault("it was given a zero grouping",
			"use one that GroupBy or GroupByKey returned; a fault before this one may be the cause")
	}
	for _, s := range at {
		if s.b != c.b {
			out.node.fault("it was given a grouping of another Builder", "declare one topology with one Builder")
		}
	}
	out.copartitioned = append(out.copartitioned, at)
	return feeders, out, streams
}

// sameKeys returns the serde of the keys. If the streams have different ones, Build reports a fault
// at n.
func sameKeys[K comparable, A any](n *node, streams []joined[K, A]) codec[K] {
	key := streams[0].key
	for _, s := range streams[1:] {
		key = codec[K](anyCodec(key).merge(anyCodec(s.key), n))
	}
	return key
}

// Aggregate keeps one aggregate per key. It starts with the zero A. See Grouped.Aggregate for what
// the functions may do.
func (c Cogrouped[K, A]) Aggregate[B bounds](
	name string, state serde.Serde[A], bound B, opts ...StateOption,
) Table[K, A] {
	if c.c == nil {
		return Table[K, A]{}
	}
	o := gather(c.c.b, opts)
	rows := declare[K, A](c.c.b, name, store.Bound(bound), o)
	feeders, out, streams := cogroup[K, A, K](c.c, name, rows.decl, o, true)
	key := sameKeys(out.node, streams)
	rows.setOwner(out.node, key, codec[A]{s: state, from: out.node})
	t := storedTable(out, key, codec[A]{s: state, from: out.node}, rows)
	t.info.node = feeders[0].node // the nodes that write the store own it
	for i, f := range feeders {
		f.node.uses(rows.decl)
		f.attach(out.node, func(w *wiring) engine.Receive[K, operator.Change[A]] { return out.receive(w) })
		streams[i].attach(f, t, i == 0)
	}
	return Table[K, A]{t}
}

// Windowed keeps one aggregate per key and window. All streams share one stream time.
func (c Cogrouped[K, A]) Windowed[S windows](w S) WindowedCogroup[K, A] {
	if c.c == nil {
		return WindowedCogroup[K, A]{}
	}
	return WindowedCogroup[K, A]{c.c, c.c.b.windows(window.Spec(w))}
}

// Sessions keeps one aggregate per key and session. All streams share one stream time.
func (c Cogrouped[K, A]) Sessions[S sessions](w S) SessionCogroup[K, A] {
	if c.c == nil {
		return SessionCogroup[K, A]{}
	}
	return SessionCogroup[K, A]{c.c, c.c.b.sessions(window.SessionSpec(w))}
}

// WindowedCogroup is a Cogrouped with windows.
type WindowedCogroup[K comparable, A any] struct {
	c     *cogrouped[K, A]
	spans *spans
}

// Aggregate keeps one aggregate per key and window. It starts with the zero A.
func (c WindowedCogroup[K, A]) Aggregate(name string, state serde.Serde[A], opts ...StateOption) WindowTable[K, A] {
	if c.c == nil {
		return WindowTable[K, A]{}
	}
	return cogroupWindows(c.c, c.spans, name, state, gather(c.c.b, opts), true, nil)
}

// SessionCogroup is a Cogrouped with sessions.
type SessionCogroup[K comparable, A any] struct {
	c     *cogrouped[K, A]
	spans *spans
}

// Aggregate keeps one aggregate per key and session. When a record merges two sessions, merge
// combines their aggregates; earlier belongs to the earlier session. See Sessions.Aggregate for the
// rules that merge must follow.
func (c SessionCogroup[K, A]) Aggregate(
	name string, state serde.Serde[A], merge func(k K, earlier, later A) A, opts ...StateOption,
) WindowTable[K, A] {
	if c.c == nil {
		return WindowTable[K, A]{}
	}
	return cogroupWindows(c.c, c.spans, name, state, gather(c.c.b, opts), merge != nil, merge)
}

func cogroupWindows[K comparable, A any](
	c *cogrouped[K, A], x *spans, name string, state serde.Serde[A], o settings, given bool,
	merge func(k K, earlier, later A) A,
) WindowTable[K, A] {
	rows := declareWindows[K, A](c.b, name, x, o)
	feeders, out, streams := cogroup[K, A, window.Key[K]](c, name, rows.decl, o, given)
	x.check(out.node)
	key := sameKeys(out.node, streams)
	value := codec[A]{s: state, from: out.node}
	rows.setOwner(out.node, key, value)
	t := windowTableOf(out, key, value, rows)
	t.info.node = feeders[0].node
	for i, f := range feeders {
		f.node.uses(rows.decl)
		f.node.main = out.node // which has the clock of the windows
		streams[i].attachWindows(f.node, t, merge)
	}
	return WindowTable[K, A]{t}
}
