package operator

import (
	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/operator/rank"
	"github.com/kolkstreams/kolk/serde"
)

// TableMembers has the members of a table's rows in a task, with the serdes of their store.
type TableMembers[K, M comparable] struct {
	Store  string // name of the store of the members
	Tally  *rank.Tally
	Key    serde.Serde[K]
	Member serde.Serde[M]
}

// CountTableDistinct returns the function that counts the members of the rows of each group. It
// sends an update only if the count changes.
func CountTableDistinct[K, M comparable, V any](
	t *engine.Context, n *graph.Node, x TableMembers[K, M], f func(V) M, to RowResults[K, int64],
) engine.Receive[K, NamedRow[V]] {
	var (
		member []byte
		c      Change[int64]
		at     int64
	)
	tally := x.Tally
	step := func(int64, int64, bool) (int64, int64, bool) { return c.New, at, c.HasNew }
	settle := func(r *engine.Rec, k K, start, count int64) {
		c = Change[int64]{New: count, HasNew: count > 0}
		if c.Old, at, c.HasOld = to.last(k, start); c.Old == count {
			return
		}
		now := r.Time
		at = max(at, now)
		to.modify(k, start, step)
		r.Time = at
		to.send(r, k, start, c)
		r.Time = now
	}
	onMemberExpired(t, n, x.Store, x.Key, func(r *engine.Rec, k K, name []byte) { settle(r, k, 0, tally.Expire(name)) })
	return takeRows(t, n, rowOperator[K, V]{
		store: x.Store, key: x.Key, rows: tally.Rows,
		seek: func(key []byte, start int64, id []byte) (at int64, fits bool) {
			if tally.Seek(key, start); !tally.Takes(id, nil) {
				return 0, false
			}
			return tally.Time(id), true
		},
		prepare: func(id []byte, v V) bool {
			var err error
			m := f(v)
			if member, err = x.Member.Encode(member[:0], m); err != nil {
				tally.Refuse("encode member %v: %w", m, err)
			}
			if !tally.Takes(id, member) {
				refuseRow(tally.Rows, id)
			}
			return member != nil
		},
		set: func(r *engine.Rec, k K, start int64, id []byte, has bool, at int64) {
			now := member
			if !has {
				now = nil
			}
			settle(r, k, start, tally.Set(id, now, at))
		},
	}, to.admits)
}
