package topology

import (
	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/operator"
	"github.com/kolkstreams/kolk/internal/operator/rank"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
)

// CountDistinct counts exactly how many different members the rows of each key have now. A member
// leaves with its last row. CountDistinct sends an update only when the count changes, and a delete
// when the key has no members left. For the type M see Grouped.CountDistinct.
//
// A row whose record fails has no member until it changes again. The rows have a repartition topic
// of their own, also with Shared.
//
// The store name has the counts, and `<name>-members` the member of each row. The bound is that of
// the rows: FiniteKeys says how many there are, of all keys together. With a TTL, a row leaves when
// it has not been updated for that long; see GroupedTable. An update that is older than the TTL is
// dropped and counted as "expired", unless its row still counts.
func (g GroupedTable[K, V]) CountDistinct[M comparable](
	name string, bound store.Bound, member func(V) M, opts ...StateOption,
) Table[K, int64] {
	if g.g == nil {
		return Table[K, int64]{}
	}
	o := gather(g.g.at.b, opts)
	rows := declare[K, int64](g.g.at.b, name, store.FiniteKeys(1), o)
	x := addTally[K, M](g.g, rows.storeRef, g.g.rows.limits(name, bound, 3), o)
	rows.bounds = []*storeRef{x.second.storeRef}
	t := tableBehind(x.second, opTableDistinct, g.g.key, codec[int64]{s: serde.Int64()}, rows, member != nil)
	t.info.regroups = true
	x.at.attach(t.at.node, func(w *wiring) engine.Receive[K, operator.NamedRow[V]] {
		d, table, next := x.open(w), t.open(w), t.at.receive(w)
		if w.err != nil {
			return nil
		}
		to := operator.ResultsByKey(w.task, t.at.run, table, d.Tally.Rows, t.info.sendsOld, next)
		return operator.CountTableDistinct(w.task, t.at.run, d, member, operator.RowResultsByKey(to))
	})
	return Table[K, int64]{t}
}

// CountDistinct is GroupedTable.CountDistinct for each key and window. The members expire with
// their window. A final result has the latest time of the updates that changed the count, so its
// time depends on the order of arrival.
func (g GroupedWindowTable[K, V]) CountDistinct[M comparable](
	name string, member func(V) M, opts ...StateOption,
) WindowTable[K, int64] {
	if g.g == nil {
		return WindowTable[K, int64]{}
	}
	o := gather(g.g.at.b, opts)
	rows := declareWindows[K, int64](g.g.at.b, name, g.g.spans, o)
	x := addTally[K, M](g.g, rows.storeRef, state.Decl{}, o)
	x.second.findsMembers(rank.IsTallyRow)
	t := windowsBehind(x.second, opTableDistinct, g.g.key, codec[int64]{s: serde.Int64()}, rows, member != nil)
	t.info.regroups = true
	x.at.attach(t.at.node, func(w *wiring) engine.Receive[K, operator.NamedRow[V]] {
		d := x.open(w)
		windows := runningWindows(t, w)
		if w.err != nil {
			return nil
		}
		return operator.CountTableDistinct(w.task, t.at.run, d, member, operator.RowResultsByWindow(windows, t.at.run))
	})
	return WindowTable[K, int64]{t}
}

// tally is the second store of a table's distinct count, with its node.
type tally[K, M comparable, V any] struct {
	second *second
	at     *typedNode[K, operator.NamedRow[V]]
	open   func(*wiring) operator.TableMembers[K, M]
}

func addTally[K, M comparable, V any](
	g *groupedTable[K, V], first *storeRef, limits state.Decl, o settings,
) tally[K, M, V] {
	b, in := g.at.b, namedRows(g, first.decl)
	member := idCodec[K, V, M](&stream[K, V]{key: g.key, value: g.value})
	x := declareSecond(b, first, "-members", limits, membersLayout("tally", member, first))
	return tally[K, M, V]{x, addSecond(in, g.key, x, o), func(w *wiring) operator.TableMembers[K, M] {
		ms, _ := member.find(b)
		return operator.TableMembers[K, M]{Store: x.decl.Name, Key: keysOf(w, g.key, x),
			Tally:  &rank.Tally{Rows: x.rows(w), Expires: x.decl.TTL > 0, Stamp: rank.NewStamp(w.task.Env().KeepsAborted)},
			Member: bind(w, ms, x.storeRef, false)}
	}}
}
