package operator

import (
	"fmt"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/operator/rank"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/state/element"
	"github.com/kolkstreams/kolk/processor"
	"github.com/kolkstreams/kolk/serde"
)

// Results is the table that an operator writes, with or without windows. Without them, start is 0.
type Results[K comparable, A any] struct {
	// each calls visit for the open windows of a record until it returns false, and drops the record
	// for the others.
	each   func(r *engine.Rec, visit func(r *engine.Rec, start int64) bool)
	last   func(k K, start int64) (A, int64, bool)
	modify func(k K, start int64, f func(old A, at int64, ok bool) (A, int64, bool))
	send   func(r *engine.Rec, k K, start int64, c Change[A])
	old    bool // updates need old values
}

// ResultsByKey returns a table without windows. A record is dropped if the store members would let
// it expire at once.
func ResultsByKey[K comparable, A any](
	t *engine.Context, n *graph.Node, rows state.Table[K, A], members rank.Rows, old bool,
	next engine.Receive[K, Change[A]],
) Results[K, A] {
	expired := t.Drops().Of(n, string(processor.Expired))
	return Results[K, A]{
		each: func(r *engine.Rec, visit func(*engine.Rec, int64) bool) {
			if members.Gone(r.Time) {
				expired.Drop(r)
				return
			}
			visit(r, 0)
		},
		last:   func(k K, _ int64) (A, int64, bool) { return rows.Last(k) },
		modify: func(k K, _ int64, f func(A, int64, bool) (A, int64, bool)) { rows.Modify(k, f) },
		send:   func(r *engine.Rec, k K, _ int64, c Change[A]) { next(r, k, c) },
		old:    old,
	}
}

// ResultsByWindow returns the table of an aggregation whose windows are not sliding.
func ResultsByWindow[K comparable, A any](w *WindowAggregate[K, A], n *graph.Node) Results[K, A] {
	t, rows := w.task, rank.RowsOf(w.task.Stores().Named(w.Store))
	late, expired := t.Drops().Of(n, string(processor.Late)), t.Drops().Of(n, string(processor.Expired))
	return Results[K, A]{
		each: func(r *engine.Rec, visit func(*engine.Rec, int64) bool) {
			closed := w.observeFixed(r)
			for start, advance, count := w.Spec.Starts(r.Time); count > 0; start, count = start+advance, count-1 {
				switch {
				case w.Spec.End(start) <= closed:
					late.Drop(r)
				case !rows.Admits(start):
					expired.Drop(r)
				case !visit(r, start):
					return
				}
			}
		},
		last:   w.Rows.Lookup,
		modify: func(k K, start int64, f func(A, int64, bool) (A, int64, bool)) { w.Rows.Modify(k, start, f) },
		send: func(r *engine.Rec, k K, start int64, c Change[A]) {
			end := w.Spec.End(start)
			w.windowUpdated(end)
			w.Next(r, InWindow(k, start, end), c)
		},
		old: w.Old,
	}
}

// encodeKey returns the encoded key of a record in dst. The record fails if rows cannot take it.
func encodeKey[K comparable](dst []byte, s serde.Serde[K], k K, rows rank.Rows) []byte {
	b, err := s.Encode(dst[:0], k)
	if !rows.TakesKey(b, err) {
		rows.RefuseKey(k, b, err)
	}
	return b
}

// onMemberExpired calls f for each row that expires in an operator's second store, with the key to
// which it belongs. r is as in Expiry.
func onMemberExpired[K comparable](
	t *engine.Context, n *graph.Node, store string, key serde.Serde[K], f func(r *engine.Rec, k K, name []byte),
) {
	t.Stores().OnExpired(store, func(name []byte) {
		b, _, _ := element.Cut(name)
		k, err := key.Decode(b)
		if err != nil {
			fatalUnreadable(t, store, string(name), fmt.Errorf("decode the key: %w", err))
		}
		r := t.Current().Rec()
		previous := *r
		*r = engine.Rec{Time: t.Clocks().ExpiryTime(store), Input: -1}
		t.Current().SetNode(n)
		f(r, k, name)
		*r = previous
	})
}
