package topology

import (
	"cmp"
	"fmt"
	"math"
	"reflect"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/operator"
	"github.com/kolkstreams/kolk/internal/operator/rank"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/window"
)

// Ranking has the best n values of each key. Read it with Slots, Lists or both. The zero Ranking is
// not part of any topology.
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
// ones of the key. For that it remembers up to 4 MiB. Build rejects HotKeys for a Top with a TTL.
//
// score must return equal results for equal values. A NaN, or a string of more than 1,000 bytes,
// makes the record fail. Records with a null value are dropped and counted.
//
// The store name has the slots, and `<name>-index` their order. FiniteKeys counts keys, not slots.
// With a TTL, each value leaves that long after its event time. From then on it does not count
// against a record, even before it is deleted. The values that it has pushed out do not come back.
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

// Slots returns the table with a row for each value that is kept. A record that enters is one
// update, whose old value is the one that it pushes out. So a compacted topic of these updates has
// at most n records for each key, and its readers sort them.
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

// index is the second store of a ranking, with its node.
type index[K comparable, V any] struct {
	second *second
	at     *typedNode[K, V]
	key    codec[K]
	slot   codec[Slot[K]]
	from   unchanged[V]
	open   func(*wiring) operator.Ranking[K, V]
}

func addIndex[K comparable, V any](g *grouped[K, V], first *storeRef, r ranks[V], o settings) index[K, V] {
	s, b, keys := g.at(first.decl.Name, first.decl, nil), g.s.at.b, &slotKeys[K]{}
	x := declareSecond(b, first, "-index", state.Decl{}, func() (string, any) {
		if r.n < 1 || r.n > rank.MaxSlots {
			first.node.fault(fmt.Sprintf("it is to keep %d values", r.n), "give a number from 1 to 65,536")
		}
		d := first.decl
		d.IsIndexed, d.KeyPartitioner = true, slotPartitioner[K](keyPartitionerOf[K](first.node))
		d.Expected = min(d.Expected, math.MaxInt64/rank.MaxSlots/2) * int64(r.n)
		return fmt.Sprintf("top(%d,%s)", r.n, r.by), nil
	})
	at := addSecond(s.at, s.key, x, o)
	b.later = append(b.later, func() {
		var ok bool
		if keys.key, ok = s.key.require(first.node, "key"); !ok {
			keys.key = serde.JSON[K]() // avoids more faults
		}
	})
	slot := codec[Slot[K]]{s: keys, from: at.node}
	return index[K, V]{x, at, s.key, slot, s.fromValue, func(w *wiring) operator.Ranking[K, V] {
		vs, _ := s.value.find(b)
		top := rank.NewTop(rank.RowsOf(w.task.StoreNamed(first.decl.Name)), x.rows(w), r.n)
		if first.decl.TTL > 0 && r.by != byTimes { // else the oldest value has the last place anyway
			top.ExpireAfter(first.decl.TTL)
		}
		return operator.Ranking[K, V]{Top: top, N: r.n, Key: keysOf(w, s.key, x), Value: bind(w, vs, first, false),
			Order: r.order()}
	}}
}

func rankByKey[K comparable, V any](
	g *grouped[K, V], name string, bound store.Bound, r ranks[V], o settings,
) Ranking[K, V] {
	rows := declare[Slot[K], V](g.s.at.b, name, bound, o)
	x := addIndex(contenders(g, rows.storeRef, r), rows.storeRef, r, o)
	t := tableBehind(x.second, opTop, x.slot, g.s.value, rows, r.given)
	t.fromValue = x.from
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
func addLists[K comparable, V any](slots *table[Slot[K], V], x index[K, V], o, plain settings) *table[K, []V] {
	b, first := slots.at.b, x.second.first
	out := add[K, operator.Change[[]V]](b, b.number(opLists, plain), plain, slots.at.node)
	out.main, plain.store = x.second.node, o.store
	rows, value := declare[K, []V](b, first.decl.Name+"-lists", store.FiniteKeys(1), plain), codec[[]V]{from: out.node}
	rows.setOwner(out.node, x.key, value)
	rows.bounds = []*storeRef{first}
	complete := rows.complete
	rows.complete = func() {
		if complete(); first.decl.OldName != "" {
			rows.decl.OldName = first.decl.Before(rows.decl.Name)
		}
	}
	t := sourceTable(out, x.key, value, rows)
	t.info.regroups = true
	slots.at.attach(out.node, func(w *wiring) engine.Receive[Slot[K], operator.Change[V]] {
		top, take := x.open(w), t.take(w)
		sorted := operator.Sorted(w.task, out.run, top)
		if operator.IsExact[K]() {
			top.Key = nil
		}
		changed := operator.NewCommitBuffer[K, struct{}](w.task, top.Key, false)
		changed.Next = func(r *engine.Rec, k K, _ operator.Change[struct{}]) {
			if list, at, done := sorted(r, k, 0); done {
				r.Time = max(r.Time, at)
				take(r, k, list, len(list) == 0)
			}
		}
		w.commitFlushes = append(w.commitFlushes, commitFlush{out.id, changed.Flush})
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
	x.at.attach(t.at.node, func(w *wiring) engine.Receive[K, V] {
		top := x.open(w)
		windows, _ := t.running(w)
		if w.err != nil {
			return nil
		}
		return operator.Top(w.task, t.at.run, top, slotOf[K], operator.ResultsByWindow(windows, t.at.run))
	})
	return WindowRanking[K, V]{t, func(plain settings) *windowStream[K, []V] {
		slots := t.result()
		out := add[window.Key[K], []V](b, b.number(opFinalLists, plain), plain, slots.node)
		slots.attach(out.node, func(w *wiring) engine.Receive[window.Key[Slot[K]], V] {
			sorted, next := operator.Sorted(w.task, out.run, x.open(w)), out.receive(w)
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
		return &windowStream[K, []V]{at: out, key: x.key, value: codec[[]V]{from: out.node}, spans: from.spans}
	}}
}
