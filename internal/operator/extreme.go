package operator

import (
	"bytes"
	"cmp"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/operator/rank"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/state/element"
	"github.com/kolkstreams/kolk/processor"
	"github.com/kolkstreams/kolk/serde"
)

// Extreme describes the minimum or maximum of each group of a table.
type Extreme[K comparable, V any, S cmp.Ordered] struct {
	Store   string // name of the store of the scores
	Key     serde.Serde[K]
	Score   func(V) S
	IsMax   bool
	Tracker *Tracker // nil without a TTL
	Results state.Table[K, S]
	Next    engine.Receive[K, Change[S]]
}

// Extremes returns the function that keeps the best score of each group. It sends an update only if
// that changes. As in AggregateTable, the old row is removed even if the new one fails. A row whose
// score fails was never added, so that failure is not reported again.
func Extremes[K comparable, V any, S cmp.Ordered](
	t *engine.Context, n *graph.Node, x Extreme[K, V, S],
) engine.Receive[K, Change[V]] {
	var (
		key                        K
		row                        V
		s                          S
		encoded, name, best, spare []byte
		c                          Change[S]
		at                         int64
	)
	score, scores := rank.ScoreAt(&s, x.IsMax), &rank.Scores{Rows: rank.RowsOf(t.Stores().Named(x.Store))}
	step := func(S, int64, bool) (S, int64, bool) { return c.New, at, c.HasNew }
	// settle updates the result after a score was added, one is gone, or both. They are names or nil.
	settle := func(r *engine.Rec, k K, added, gone []byte) {
		c = Change[S]{}
		if c.Old, at, c.HasOld = x.Results.Lookup(k); c.HasOld {
			s = c.Old
			best = score.Append(best[:0])
		}
		_, order, _ := element.Cut(added)
		_, lost, _ := element.Cut(gone)
		switch {
		case added != nil && (!c.HasOld || bytes.Compare(order, best) < 0):
			c.HasNew = true
		case gone != nil && c.HasOld && bytes.Equal(lost, best) && !bytes.Equal(added, gone):
			order, c.HasNew = scores.From(gone)
		default:
			return
		}
		if c.HasNew {
			score.Set(order)
			c.New = s
		}
		now := r.Time
		at = max(at, now)
		x.Results.Modify(k, step)
		r.Time = at
		x.Next(r, k, c)
		r.Time = now
	}
	onMemberExpired(t, n, x.Store, x.Key, func(r *engine.Rec, k K, name []byte) {
		x.Tracker.forget(name)
		settle(r, k, nil, name)
	})
	run := guarded(t, n, func() {
		s = x.Score(row)
		if name = score.Append(element.Prefix(name[:0], encoded)); !scores.TakesKey(name, nil) {
			scores.RefuseKey(key, name, nil)
		}
	})
	encode := guarded(t, n, func() { encoded = encodeKey(encoded, x.Key, key, scores.Rows) })
	noKeys, expired := t.Drops().Of(n, string(processor.NullKey)), t.Drops().Of(n, string(processor.Expired))
	return func(r *engine.Rec, k K, in Change[V]) {
		if r.NullKey {
			noKeys.Drop(r)
			return
		}
		if key = k; !encode(r) {
			return
		}
		var added, gone []byte
		if row = in.Old; in.HasOld && run(nil) && removeScore(scores, x.Tracker, name) {
			gone, name, spare = name, spare, name
		}
		if row = in.New; in.HasNew && scores.Gone(r.Time) {
			expired.Drop(r)
		} else if in.HasNew && run(r) {
			added = name
			x.Tracker.added(added, scores.Add(added, r.Time))
		}
		t.Current().SetNode(n)
		settle(r, k, added, gone)
	}
}

// removeScore takes the present row out of its score, unless the score never had it. It reports
// whether no row has the score any more.
func removeScore(scores *rank.Scores, x *Tracker, name []byte) (isGone bool) {
	if x == nil || !scores.Has(name) {
		return scores.Remove(name)
	}
	if x.lacks(name) {
		return false
	}
	isGone = scores.Remove(name)
	x.removed(name, isGone)
	return isGone
}
