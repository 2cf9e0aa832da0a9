package topology

import (
	"cmp"
	"fmt"
	"reflect"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/operator"
	"github.com/kolkstreams/kolk/internal/operator/rank"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
)

// TableTop keeps the n rows with the largest scores for each key. A row that falls, changes its
// group or is deleted gives its place to the next one. For the smallest numbers, negate them. Of
// equal scores, the row with the smaller encoded key in the table before GroupBy is better. So keys
// that are structs in JSON compare by their text.
//
// The slots are sorted: Slot.Index is the rank, from 0. An update writes three small changelog
// records at most, and changes the slots between the old and the new rank of its row. n is from 1
// to 65,536. Another n needs another store.Version.
//
// A NaN, or a string of more than 1,000 bytes, makes the record fail. A row whose record fails is
// not ranked until it changes again. The rows have a repartition topic of their own, also with
// Shared.
//
// The store name has the slots, and `<name>-index` all rows. The bound is that of the rows:
// FiniteKeys says how many there are, of all keys together. With a TTL, a row leaves when it has
// not been updated for that long; see GroupedTable. An update that is older than the TTL is dropped
// and counted as "expired", unless its row is still ranked.
func TableTop[K comparable, V any, S cmp.Ordered](
	g GroupedTable[K, V], name string, bound store.Bound, n int, score func(V) S, opts ...StateOption,
) Ranking[K, V] {
	if g.g == nil {
		return Ranking[K, V]{}
	}
	o := gather(g.g.at.b, opts)
	rows := declare[Slot[K], V](g.g.at.b, name, store.FiniteKeys(1), o)
	x := addBoard(g.g, rows.storeRef, g.g.rows.limits(name, bound, 2), n, score, o)
	rows.bounds = []*storeRef{x.second.storeRef}
	t := tableBehind(x.second, opTableTop, x.slot, g.g.value, rows, score != nil)
	t.info.regroups = true
	x.at.attach(t.at.node, func(w *wiring) engine.Receive[K, operator.NamedRow[V]] {
		top, table, next := x.open(w), t.open(w), t.at.receive(w)
		if w.err != nil {
			return nil
		}
		to := operator.ResultsByKey(w.task, t.at.run, table, top.Board.Index, t.info.sendsOld, next)
		return operator.TableTop(w.task, t.at.run, top, score, slotOf[K], operator.RowResultsByKey(to))
	})
	return rankingOf(t, x.slots, o)
}

// WindowTableTop is TableTop for each key and window. The ranking has the windows and the grace
// period of its input, and the rows expire with their window. The final result of a slot has the
// event time of the row in it.
//
// One task gets every update of a group. To send it only one for each row, use WindowTop after
// Final and Regroup, which waits for idle partitions.
func WindowTableTop[K comparable, V any, S cmp.Ordered](
	g GroupedWindowTable[K, V], name string, n int, score func(V) S, opts ...StateOption,
) WindowRanking[K, V] {
	if g.g == nil {
		return WindowRanking[K, V]{}
	}
	o := gather(g.g.at.b, opts)
	rows := declareWindows[Slot[K], V](g.g.at.b, name, g.g.spans, o)
	x := addBoard(g.g, rows.storeRef, state.Decl{}, n, score, o)
	x.second.findsMembers(rank.IsBoardRow)
	t := windowsBehind(x.second, opTableTop, x.slot, g.g.value, rows, score != nil)
	t.info.regroups = true
	x.at.attach(t.at.node, func(w *wiring) engine.Receive[K, operator.NamedRow[V]] {
		top := x.open(w)
		windows := runningWindows(t, w)
		if w.err != nil {
			return nil
		}
		return operator.TableTop(w.task, t.at.run, top, score, slotOf[K], operator.RowResultsByWindow(windows, t.at.run))
	})
	return windowRankingOf(t, x.slots)
}

// findsMembers declares state.Erasure.IsMember.
func (x *second) findsMembers(isMember func(name, key []byte) bool) {
	complete := x.complete
	x.complete = func() {
		complete()
		x.decl.Layout.Erasure.IsMember = isMember
	}
}

// board is the second store of a table's ranking, with its node.
type board[K comparable, V any] struct {
	slots[K, V]
	at   *typedNode[K, operator.NamedRow[V]]
	open func(*wiring) operator.TableRanking[K, V]
}

func addBoard[K comparable, V any, S cmp.Ordered](
	g *groupedTable[K, V], first *storeRef, limits state.Decl, n int, score func(V) S, o settings,
) (x board[K, V]) {
	b, in, kind := g.at.b, namedRows(g, first.decl), reflect.TypeFor[S]().Kind()
	layout := func(value any) string { return fmt.Sprintf("ranked(%d,%s,%s)", n, kind, serde.Name(value)) }
	x.slots, x.at = addSlots[K, V](in, g.key, first, limits, n, o, func() (string, any) {
		if vs, ok := g.value.find(b); ok {
			return layout(vs), vs
		}
		return "", nil // reported for the topic
	})
	index, complete := x.second, x.second.complete
	index.complete = func() {
		complete()
		if l := &index.decl.Layout; l.Form != 0 {
			l.Value, l.Rewrite, l.ValueName = index.decl.ValueSerdes[0], rank.RewriteRow, layout
		}
	}
	index.ranksBy(rank.RowScore, func(value any) []byte {
		v, _ := value.(V)
		return rank.ScoreAt(new(score(v)), true).Append(nil)
	})
	x.open = func(w *wiring) operator.TableRanking[K, V] {
		vs, _ := g.value.find(b)
		return operator.TableRanking[K, V]{Store: index.decl.Name, Key: keysOf(w, g.key, index),
			Board: &rank.Board{Slots: rank.RowsOf(w.task.Stores().Named(first.decl.Name)), Index: index.rows(w), N: n},
			Value: bind(w, vs, first, false)}
	}
	x.byRank = true
	x.sorted = func(w *wiring, n *graph.Node) sorter[K, V] { return operator.Listed(w.task, n, x.open(w)) }
	return x
}
