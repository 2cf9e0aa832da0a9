package topology

import (
	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/operator"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/window"
)

// windowLists is shared by all copies of a WindowRanking.
type windowLists[K comparable, V any] struct {
	of    slots[K, V]
	table any // a *windowTable[K, []V] once Lists was called; naming that type would compile it
}

// Lists is Ranking.Lists for each window: a table of sorted lists that is updated at each commit.
// It is stored, under `<name>-lists`, only if something needs its rows, as Store does. With
// WindowTop and WindowLast, a record that enters costs as much as its list is long. For the lists
// of closed windows, call Final on the ranking.
//
// Go infers L. It saves compile time in programs that do not call Lists.
func (r WindowRanking[K, V]) Lists[L []V]() WindowTable[K, []V] {
	if r.slots == nil {
		return WindowTable[K, []V]{}
	}
	if r.lists.table == nil {
		r.lists.table = addWindowLists(r.slots, r.lists.of, gather(r.slots.at.b, []NodeOption(nil)))
	}
	return WindowTable[K, []V]{r.lists.table.(*windowTable[K, []V])}
}

// addWindowLists adds the table of WindowRanking.Lists. Its store has a node of its own downstream
// of the buffer, whose hold keeps a window from expiring there while its list waits for the commit.
func addWindowLists[K comparable, V any](
	from *windowTable[Slot[K], V], x slots[K, V], o settings,
) *windowTable[K, []V] {
	b, first, held := from.at.b, x.second.first, addListBuffer(from, x, o)
	out := add[window.Key[K], operator.Change[[]V]](b, b.number(opListRows, o), o, held.node)
	o.store = from.kept.rows.o.store
	rows, value := declareWindows[K, []V](b, first.decl.Name+"-lists", from.spans, o), codec[[]V]{from: out.node}
	rows.setOwner(out.node, x.key, value)
	rows.renameWith(first)
	t := newWindowTable(out, x.key, value, from.spans, tableInfo{rows: rows.storeRef, regroups: true, isWindowLists: true})
	t.kept.rows = rows
	held.attach(out.node, func(w *wiring) engine.Receive[window.Key[K], operator.Change[[]V]] {
		same := func(_ window.Key[K], list []V) []V { return list }
		return operator.MapTable(w.task, out.run, same, t.of(w), out.receive(w))
	})
	return t
}

// addListBuffer adds the node that holds changed lists until the commit. It reads a list when a
// slot changes: in a backlog, the window may have expired by the commit.
func addListBuffer[K comparable, V any](
	from *windowTable[Slot[K], V], x slots[K, V], o settings,
) *typedNode[window.Key[K], operator.Change[[]V]] {
	b := from.at.b
	out := add[window.Key[K], operator.Change[[]V]](b, b.number(opLists, o), o, from.at.node)
	out.main, out.mergesUpdates = x.second.node, true
	from.at.attach(out.node, func(w *wiring) engine.Receive[window.Key[Slot[K]], operator.Change[V]] {
		var keys serde.Serde[window.Key[K]]
		if !operator.IsExact[K]() {
			keys = keySerde(from.spans, keysOf(w, x.key, x.second))
		}
		sorted, held := x.sorted(w, out.run), operator.NewCommitBuffer[window.Key[K], []V](w.task, keys, false)
		held.Next = out.receive(w)
		w.commitFlushes = append(w.commitFlushes, commitFlush{out.id, held.Flush})
		w.task.Clocks().Hold(out.run, held.Hold)
		return func(r *engine.Rec, slot window.Key[Slot[K]], c operator.Change[V]) {
			k := window.Of(slot.Key.Key, slot.Start(), slot.End())
			list, ok := []V(nil), false
			if x.byRank {
				list, ok = operator.PatchHeldList(held, k, slot.Key.Index, c)
			}
			if !ok {
				list, _, ok = sorted(r, k.Key, k.Start().UnixMilli())
			}
			if ok {
				held.Receive(r, k, operator.Change[[]V]{New: list, HasNew: len(list) > 0})
			}
		}
	})
	return out
}

// renameWith lets store.Renamed of the first store also rename r, which is named after it.
func (r *storeRef) renameWith(first *storeRef) {
	complete := r.complete
	r.complete = func() {
		complete()
		if first.decl.OldName != "" {
			r.decl.OldName = first.decl.Before(r.decl.Name)
		}
	}
}
