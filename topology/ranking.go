package topology

import (
	"cmp"
	"fmt"
	"math"
	"reflect"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/operator"
	"github.com/kolkstreams/kolk/internal/operator/rank"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/state/span"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/window"
)

// Ranking has the best n values of each key. Read it with Slots, Lists or both. The zero Ranking is
// not part of any topology.
//
// Another n, or another type or function of the score, needs another store.Version; kolk cannot
// detect a changed function. The same holds for the members of a distinct count. Processors must
// not write slots, and the commands state set and savepoint restore --rows refuse these stores.
// Kafka Streams cannot take them over.
//
// After a crash under kolk.AtLeastOnce, a record of a stream can be ranked twice. The ranking of a
// table stays correct if the table comes from one input, even with OnCommit just before the
// grouping. After a join, HotKeys, or an earlier OnCommit or Throttle, a row can stay in a group
// that it has left, until its TTL ends or it enters and leaves that group again. That also affects
// Count and CountDistinct of a table.
type Ranking[K comparable, V any] struct {
	slots *table[Slot[K], V]
	lists func(settings) *table[K, []V]
}

// Top keeps the n values with the largest scores for each key. For the smallest numbers, negate
// them. Of equal scores the earlier event time is better, and then the value with the smaller
// encoded bytes. So the result does not depend on the order in which records come.
//
// A record that does not enter the top costs one lookup and one comparison, and sends nothing. One
// that enters writes its slot and a small row of the index; two rows if n is over 16, three if it
// is over 256. n is from 1 to 65,536. Another n needs another store.Version.
//
// With HotKeys, a task before the repartition topic does not send a record if it has sent n better
// ones of the key. For that it remembers up to 4 MiB. That has no effect if the serde of the values
// has a null, or if unwritable records are skipped, and state erase does not remove a key from such
// a ranking. Build rejects HotKeys for a Top with a TTL. Windowed rankings and distinct counts do
// not take it either.
//
// score must return equal results for equal values. A NaN, or a string of more than 1,000 bytes,
// makes the record fail, and a failed record changes nothing. Records with a null value are dropped
// and counted.
//
// The store name has the slots, and `<name>-index` their order. FiniteKeys counts keys, not slots.
// With a TTL, each value leaves that long after its event time. From then on it does not count
// against a record, even before it is deleted. The values that it has pushed out do not come back.
// Of two records that are further apart than the TTL, the later one wins, whichever arrives first.
// A record that is older than the TTL is dropped and counted as "expired".
//
// Each record counts for itself. To rank rows that change, such as counts, use TableTop. If each
// update of a table is really meant to count, take them from Table.Changes.
//
// Top is no method, because Go allows no method of Grouped[K, V] to lead to a Grouped[K, []V].
func Top[K comparable, V any, S cmp.Ordered](
	g Grouped[K, V], name string, bound store.Bound, n int, score func(V) S, opts ...StateOption,
) Ranking[K, V] {
	if g.g == nil {
		return Ranking[K, V]{}
	}
	return rankByKey(g.g, name, bound, byScore(n, score), gather(g.g.s.at.b, opts))
}

// Last keeps the n values with the latest event times for each key. Of equal times the value with
// the smaller encoded bytes is better. All else is as for Top.
func Last[K comparable, V any](
	g Grouped[K, V], name string, bound store.Bound, n int, opts ...StateOption,
) Ranking[K, V] {
	if g.g == nil {
		return Ranking[K, V]{}
	}
	return rankByKey(g.g, name, bound, byTime[V](n), gather(g.g.s.at.b, opts))
}

// Slots returns the table with a row for each value that is kept. So a compacted topic of its
// updates has at most n records for each key. Prefer it to Lists for long lists. With Top and Last,
// a record that enters is one update, whose old value is the one that it pushes out, and readers
// sort the slots. Those of TableTop are sorted.
func (r Ranking[K, V]) Slots() Table[Slot[K], V] { return Table[Slot[K], V]{r.slots} }

// Lists returns the table with the sorted values of each key, the best first. As with OnCommit, it
// is updated at each commit, for the keys that have changed. An update costs as much as its list is
// long.
//
// The lists are stored only if something needs their rows, as Store does: under `<name>-lists`, one
// entry for each list. Their serde is the one that Builder.Default has for []V.
func (r Ranking[K, V]) Lists() Table[K, []V] {
	if r.slots == nil {
		return Table[K, []V]{}
	}
	return Table[K, []V]{r.lists(gather(r.slots.at.b, []NodeOption(nil)))}
}

// WindowRanking has the best n values of each key and window. The zero WindowRanking is not part of
// any topology.
type WindowRanking[K comparable, V any] struct {
	slots *windowTable[Slot[K], V]
	final func(settings) *windowStream[K, []V]
	lists *windowLists[K, V]
}

// WindowTop is Top for each key and window. Build rejects sliding windows.
func WindowTop[K comparable, V any, S cmp.Ordered](
	w Windowed[K, V], name string, n int, score func(V) S, opts ...StateOption,
) WindowRanking[K, V] {
	if w.g == nil {
		return WindowRanking[K, V]{}
	}
	return rankByWindow(w, name, byScore(n, score), gather(w.g.s.at.b, opts))
}

// WindowLast is Last for each key and window. Build rejects sliding windows.
func WindowLast[K comparable, V any](w Windowed[K, V], name string, n int, opts ...StateOption) WindowRanking[K, V] {
	if w.g == nil {
		return WindowRanking[K, V]{}
	}
	return rankByWindow(w, name, byTime[V](n), gather(w.g.s.at.b, opts))
}

// Slots is Ranking.Slots for each window.
func (r WindowRanking[K, V]) Slots() WindowTable[Slot[K], V] { return WindowTable[Slot[K], V]{r.slots} }

// Final sends the sorted values of each key and window once, the best first, when the window
// closes. See WindowTable.Final. A result has the latest event time of its values.
func (r WindowRanking[K, V]) Final() WindowStream[K, []V] {
	if r.slots == nil {
		return WindowStream[K, []V]{}
	}
	return WindowStream[K, []V]{r.final(gather(r.slots.at.b, []NodeOption(nil)))}
}

// ranks says what a ranking keeps.
type ranks[V any] struct {
	n     int
	by    string
	given bool
	order func() operator.Order[V] // for a task
}

func byScore[V any, S cmp.Ordered](n int, score func(V) S) ranks[V] {
	return ranks[V]{n, reflect.TypeFor[S]().Kind().String(), score != nil,
		func() operator.Order[V] { return operator.ByScore(score) }}
}

func byTime[V any](n int) ranks[V] { return ranks[V]{n, byTimes, true, operator.ByTime[V]} }

const byTimes = "time"

// slots describes the stores of a ranking, of a stream or of a table.
type slots[K comparable, V any] struct {
	second *second
	key    codec[K]
	slot   codec[Slot[K]]
	sorted func(*wiring, *graph.Node) sorter[K, V]
	byRank bool // the index of a slot is its rank
}

// sorter reads a list: see operator.Sorted.
type sorter[K comparable, V any] = func(r *engine.Rec, k K, start int64) (list []V, at int64, done bool)

// addSlots declares the index of a ranking with n slots, and adds its node. The caller sets sorted.
func addSlots[K comparable, V, R any](
	from *typedNode[K, R], key codec[K], first *storeRef, limits state.Decl, n int, o settings,
	layout func() (string, any),
) (slots[K, V], *typedNode[K, R]) {
	b, keys := from.b, &slotKeys[K]{}
	x := declareSecond(b, first, "-index", limits, func() (string, any) {
		if n < 1 || n > rank.MaxSlots {
			first.node.fault(fmt.Sprintf("it is to keep %d values", n), "give a number from 1 to 65,536")
		}
		first.decl.IsIndexed, first.decl.KeyPartitioner = true, slotPartitioner[K](keyPartitionerOf[K](first.node))
		first.decl.Layout.Erasure.Key, _ = key.find(b)
		first.decl.Layout.Erasure.Tail, first.decl.Layout.Erasure.Refusal = span.SlotSize, first.noErase
		return layout()
	})
	at := addSecond(from, key, x, o)
	b.later = append(b.later, func() {
		var ok bool
		if keys.key, ok = key.require(first.node, "key"); !ok {
			keys.key = serde.JSON[K]() // avoids more faults
		}
	})
	return slots[K, V]{second: x, key: key, slot: codec[Slot[K]]{s: keys, from: at.node}}, at
}

// index is the second store of a stream's ranking, with its node.
type index[K comparable, V any] struct {
	slots[K, V]
	at   *typedNode[K, V]
	from unchanged[V]
	open func(*wiring) operator.Ranking[K, V]
}

func addIndex[K comparable, V any](g *grouped[K, V], first *storeRef, r ranks[V], o settings) (x index[K, V]) {
	s := g.at(first.decl.Name, first.decl, nil)
	x.slots, x.at = addSlots[K, V](s.at, s.key, first, state.Decl{}, r.n, o, func() (string, any) {
		first.decl.Expected = min(first.decl.Expected, math.MaxInt64/rank.MaxSlots/2) * int64(r.n)
		return fmt.Sprintf("top(%d,%s)", r.n, r.by), nil
	})
	x.at.node.aggregates(g.o)
	x.second.ranksBy(rank.SlotScores, func(value any) []byte {
		v, _ := value.(V)
		return rank.WithoutTime(r.order()(nil, v, 0))
	})
	x.from, x.open = s.fromValue, func(w *wiring) operator.Ranking[K, V] {
		vs, _ := s.value.find(s.at.b)
		top := rank.NewTop(rank.RowsOf(w.task.Stores().Named(first.decl.Name)), x.second.rows(w), r.n)
		if first.decl.TTL > 0 && r.by != byTimes { // else the oldest value has the last place anyway
			top.ExpireAfter(first.decl.TTL)
		}
		return operator.Ranking[K, V]{Top: top, N: r.n, Key: keysOf(w, s.key, x.second), Value: bind(w, vs, first, false),
			Order: r.order()}
	}
	x.sorted = func(w *wiring, n *graph.Node) sorter[K, V] { return operator.Sorted(w.task, n, x.open(w)) }
	return x
}

func rankByKey[K comparable, V any](
	g *grouped[K, V], name string, bound store.Bound, r ranks[V], o settings,
) Ranking[K, V] {
	rows := declare[Slot[K], V](g.s.at.b, name, bound, o)
	x := addIndex(contenders(g, rows.storeRef, r), rows.storeRef, r, o)
	t := tableBehind(x.second, opTop, x.slot, g.s.value, rows, r.given)
	if t.fromValue = x.from; r.by != byTimes { // the latest updates of a table are no mistake
		t.at.forRows = topRows
	}
	x.at.attach(t.at.node, func(w *wiring) engine.Receive[K, V] {
		top, table, next := x.open(w), t.open(w), t.at.receive(w)
		if w.err != nil {
			return nil
		}
		operator.Expiry(w.task, t.at.run, name, table, t.info.sendsOld, func(r *engine.Rec, s Slot[K], c operator.Change[V]) {
			operator.FreeSlot(top, s.Key, s.Index, r.Time)
			next(r, s, c)
		})
		to := operator.ResultsByKey(w.task, t.at.run, table, top.Top.Slots, t.info.sendsOld, next)
		return operator.Top(w.task, t.at.run, top, slotOf[K], to)
	})
	return rankingOf(t, x.slots, o)
}

func rankingOf[K comparable, V any](t *table[Slot[K], V], x slots[K, V], o settings) Ranking[K, V] {
	var lists *table[K, []V]
	return Ranking[K, V]{t, func(plain settings) *table[K, []V] {
		if lists == nil {
			lists = addLists(t, x, o, plain)
		}
		return lists
	}}
}

// contenders returns g without HotKeys, behind the node that does their work for a ranking.
func contenders[K comparable, V any](g *grouped[K, V], first *storeRef, r ranks[V]) *grouped[K, V] {
	if !g.o.hotKeys || g.s.rekeyedBy == nil {
		return g
	}
	s, b, plain := g.s, g.s.at.b, settings{place: g.o.place}
	out := add[K, V](b, b.number(opContenders, plain), plain, s.at.node)
	if first.decl.TTL > 0 && r.by != byTimes {
		out.node.fault("HotKeys would leave out records that get a slot when better ones have expired",
			"leave HotKeys out, or use store.FiniteKeys")
	}
	first.noErase = "with HotKeys, tasks upstream remember the key's best values, and would go on leaving out " +
		"worse ones; deploy the ranking without HotKeys first"
	s.at.attach(out.node, func(w *wiring) engine.Receive[K, V] {
		ks, _ := s.key.find(b)
		vs, _ := s.value.find(b)
		x := operator.Ranking[K, V]{N: r.n, Key: bind(w, ks, first, true), Value: vs, Order: r.order()}
		return operator.Contenders(w.task, x, out.receive(w))
	})
	behind := &grouped[K, V]{s: withNewNode(s, out), o: g.o}
	behind.o.hotKeys, behind.o.shared = false, ""
	return behind
}

// addLists adds the table of Ranking.Lists. o has the options of the ranking.
func addLists[K comparable, V any](from *table[Slot[K], V], x slots[K, V], o, plain settings) *table[K, []V] {
	b, first := from.at.b, x.second.first
	out := add[K, operator.Change[[]V]](b, b.number(opLists, plain), plain, from.at.node)
	out.main, out.mergesUpdates, plain.store = x.second.node, true, o.store
	rows, value := declare[K, []V](b, first.decl.Name+"-lists", store.FiniteKeys(1), plain), codec[[]V]{from: out.node}
	rows.setOwner(out.node, x.key, value)
	rows.bounds = []*storeRef{first}
	rows.renameWith(first)
	t := sourceTable(out, x.key, value, rows)
	t.info.regroups = true
	from.at.attach(out.node, func(w *wiring) engine.Receive[Slot[K], operator.Change[V]] {
		sorted, keys, take := x.sorted(w, out.run), keysOf(w, x.key, x.second), t.take(w)
		if operator.IsExact[K]() {
			keys = nil
		}
		changed := operator.NewCommitBuffer[K, struct{}](w.task, keys, false)
		changed.Next = func(r *engine.Rec, k K, _ operator.Change[struct{}]) {
			if list, at, done := sorted(r, k, 0); done {
				r.Time = max(r.Time, at)
				take(r, k, list, len(list) == 0)
			}
		}
		w.commitFlushes = append(w.commitFlushes, commitFlush{out.id, changed.Flush})
		w.task.Clocks().Hold(out.run, changed.Hold)
		return func(r *engine.Rec, s Slot[K], _ operator.Change[V]) {
			changed.Receive(r, s.Key, operator.Change[struct{}]{})
		}
	})
	return t
}

func rankByWindow[K comparable, V any](from Windowed[K, V], name string, r ranks[V], o settings) WindowRanking[K, V] {
	b := from.g.s.at.b
	rows := declareWindows[Slot[K], V](b, name, from.spans, o)
	x := addIndex(from.g, rows.storeRef, r, o)
	t := windowsBehind(x.second, opTop, x.slot, from.g.s.value, rows, r.given)
	if r.by != byTimes {
		t.at.forRows = topWindowRows
	}
	x.at.attach(t.at.node, func(w *wiring) engine.Receive[K, V] {
		top := x.open(w)
		windows := runningWindows(t, w)
		if w.err != nil {
			return nil
		}
		return operator.Top(w.task, t.at.run, top, slotOf[K], operator.ResultsByWindow(windows, t.at.run))
	})
	return windowRankingOf(t, x.slots)
}

func windowRankingOf[K comparable, V any](t *windowTable[Slot[K], V], x slots[K, V]) WindowRanking[K, V] {
	b := t.at.b
	return WindowRanking[K, V]{t, func(plain settings) *windowStream[K, []V] {
		slots := t.result()
		out := add[window.Key[K], []V](b, b.number(opFinalLists, plain), plain, slots.node)
		slots.attach(out.node, func(w *wiring) engine.Receive[window.Key[Slot[K]], V] {
			sorted, next := x.sorted(w, out.run), out.receive(w)
			return func(r *engine.Rec, k window.Key[Slot[K]], _ V) {
				if k.Key.Index > 0 {
					return // slots are filled from the first
				}
				if list, at, done := sorted(r, k.Key.Key, k.Start().UnixMilli()); done {
					r.Time, at = at, r.Time
					next(r, window.Of(k.Key.Key, k.Start(), k.End()), list)
					r.Time = at
				}
			}
		})
		return &windowStream[K, []V]{at: out, key: x.key, value: codec[[]V]{from: out.node}, spans: t.spans}
	}, &windowLists[K, V]{of: x}}
}
