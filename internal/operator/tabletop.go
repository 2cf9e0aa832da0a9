package operator

import (
	"bytes"
	"cmp"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/operator/rank"
	"github.com/kolkstreams/kolk/internal/state/element"
	"github.com/kolkstreams/kolk/serde"
)

// TableRanking has the ranked rows of a task, with the serdes of their stores.
type TableRanking[K comparable, V any] struct {
	Store string // name of the index
	Board *rank.Board
	Key   serde.Serde[K]
	Value serde.Serde[V]
}

// TableTop returns the function that keeps the best rows of each group in sorted slots. slot
// returns the key of a slot.
//
// An update does not scan its group: a task caches the first rows of its groups, up to 4 MiB. For
// another group it first reads n rows and n slots.
//
// Under at-least-once, a ranking stays right after a crash of its own task. After a crash upstream,
// it does if the replay takes each row through the same groups. Otherwise a row can stay in a group
// that only the dead task sent it to, because no restored state names that group.
func TableTop[K, S comparable, V any, O cmp.Ordered](
	t *engine.Context, n *graph.Node, x TableRanking[K, V], f func(V) O, slot func(K, int) S, to RowResults[S, V],
) engine.Receive[K, NamedRow[V]] {
	var (
		s              O
		order, encoded []byte
	)
	board, score := x.Board, rank.ScoreAt(&s, true)
	t.Stores().Edits().OnErased(board.Forget)
	settle := func(r *engine.Rec, k K, start int64, from, end int) {
		now := r.Time
		for i := from; i < end; i++ {
			value, rowAt, has := board.Ranked(i)
			old, at, had := board.Slot(i)
			// Final results take their times from the slots. The time of an update would depend on
			// which rows have passed through the slot, and so on the order of arrival.
			takesRowTime := has && board.Slots.HasWindows()
			if has == had && bytes.Equal(value, old) {
				if takesRowTime && at != rowAt {
					board.SetSlot(i, value, rowAt)
				}
				continue
			}
			var c Change[V]
			if to.old {
				c.Old, _, c.HasOld = to.last(slot(k, i), start)
			}
			r.Time = max(now, at)
			if takesRowTime {
				board.SetSlot(i, value, rowAt)
			} else {
				board.SetSlot(i, value, r.Time)
			}
			c.New, _, c.HasNew = to.last(slot(k, i), start)
			to.send(r, slot(k, i), start, c)
			t.Current().SetNode(n)
		}
		r.Time = now
	}
	onMemberExpired(t, n, x.Store, x.Key, func(r *engine.Rec, k K, name []byte) {
		if key, id, _ := element.Cut(name); !element.IsAuxiliary(name) {
			board.Seek(key, 0)
			from, end := board.Set(id, nil, nil, r.Time)
			settle(r, k, 0, from, end)
		}
	})
	return takeRows(t, n, rowOperator[K, V]{
		store: x.Store, key: x.Key, rows: board.Index,
		seek: func(key []byte, start int64, id []byte) (at int64, fits bool) {
			if board.Seek(key, start); !board.Takes(id, nil) {
				return 0, false
			}
			_, _, at = board.Row(id)
			return at, true
		},
		prepare: func(id []byte, v V) bool {
			s = f(v)
			if order = score.Append(order[:0]); !board.Takes(id, order) {
				refuseRow(board.Index, id)
			}
			var err error
			encoded, err = x.Value.Encode(encoded[:0], v)
			board.Slots.CheckValue(id, encoded, err)
			return encoded != nil
		},
		set: func(r *engine.Rec, k K, start int64, id []byte, has bool, at int64) {
			now := order
			if !has {
				now = nil
			}
			from, end := board.Set(id, now, encoded, at)
			settle(r, k, start, from, end)
		},
	}, to.admits)
}

// Listed is Sorted for the slots of a TableTop.
func Listed[K comparable, V any](
	t *engine.Context, n *graph.Node, x TableRanking[K, V],
) func(r *engine.Rec, k K, start int64) (list []V, at int64, done bool) {
	var (
		key           K
		start, latest int64
		name          []byte
		list          []V
	)
	run := guarded(t, n, func() {
		name = encodeKey(name, x.Key, key, x.Board.Slots)
		x.Board.Seek(name, start)
		for slot := range x.Board.N {
			b, at, ok := x.Board.Slot(slot)
			if !ok {
				return
			}
			v, err := x.Value.Decode(b)
			if err != nil {
				x.Board.Slots.FailValue(name, err)
			}
			list, latest = append(list, v), max(latest, at)
		}
	})
	return func(r *engine.Rec, k K, window int64) ([]V, int64, bool) {
		key, start, list, latest = k, window, nil, 0
		done := run(r)
		return list, latest, done
	}
}
