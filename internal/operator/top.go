package operator

import (
	"bytes"
	"cmp"
	"slices"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/operator/rank"
	"github.com/kolkstreams/kolk/processor"
	"github.com/kolkstreams/kolk/serde"
)

// Order appends the order of a value with an event time: see package rank.
type Order[V any] func(dst []byte, v V, at int64) []byte

// ByScore returns the order of the largest scores, and then of the earliest times.
func ByScore[V any, S cmp.Ordered](f func(V) S) Order[V] {
	s := new(S)
	score := rank.ScoreAt(s, true)
	return func(dst []byte, v V, at int64) []byte {
		*s = f(v)
		return rank.Earliest(score.Append(dst), at)
	}
}

// ByTime returns the order of the latest times.
func ByTime[V any]() Order[V] {
	return func(dst []byte, _ V, at int64) []byte { return rank.Latest(dst, at) }
}

// Ranking has the slots of a task, with the serdes of their store.
type Ranking[K comparable, V any] struct {
	Top   *rank.Top
	N     int
	Key   serde.Serde[K]
	Value serde.Serde[V]
	Order Order[V]
}

// Top returns the function that keeps the best values of each key. slot returns the key of a slot.
func Top[K, S comparable, V any](
	t *engine.Context, n *graph.Node, x Ranking[K, V], slot func(K, int) S, to Results[S, V],
) engine.Receive[K, V] {
	var (
		key                  K
		value                V
		name, order, encoded []byte
		isKnown, isEncoded   bool
		isNull               bool
		start, at            int64
		taken                int // the slot, or -1
		c                    Change[V]
	)
	top, nulls := x.Top, t.Drops().Of(n, string(processor.NullValue))
	t.Stores().Edits().OnErased(top.Forget)
	watch, fingerprint := newReuseWatch[V](t, n), uint64(0) // all windows of a record share its value
	// All that can fail comes before the first write, also with several windows.
	run := guarded(t, n, func() {
		if taken = -1; !isKnown {
			order, name = x.Order(order[:0], value, at), encodeKey(name, x.Key, key, top.Index)
			if isKnown = true; !top.Takes(name) {
				top.Index.Refuse("key %.80q is too long for a ranking: it has %d bytes", name, len(name))
			}
		}
		top.Seek(name, start)
		last, place := top.Challenge(order, at)
		if place > 0 {
			return
		}
		if !isEncoded {
			b, err := x.Value.Encode(encoded[:0], value)
			if top.Slots.CheckValue(name, b, err); b == nil {
				isNull = true
				return
			}
			encoded, isEncoded = b, true
		}
		if place == 0 {
			if rival, _, _ := top.Slot(last); bytes.Compare(encoded, rival) >= 0 {
				return
			}
		}
		if c = (Change[V]{New: value, HasNew: true}); to.old {
			c.Old, _, c.HasOld = to.last(slot(key, last), start)
		}
		top.Put(last, order, encoded, at)
		taken = last
	})
	visit := func(r *engine.Rec, window int64) bool {
		if start = window; !run(r) {
			return false
		}
		if isNull {
			nulls.Drop(r)
		} else if taken >= 0 {
			checkReuse(watch, &fingerprint, value)
			to.send(r, slot(key, taken), window, c)
		}
		return !isNull
	}
	in := newInputFilter[K, V](t, n)
	return func(r *engine.Rec, k K, v V) {
		if !in.reject(r, v) {
			key, value, at, isKnown, isEncoded, isNull = k, v, r.Time, false, false, false
			fingerprint = 0
			to.each(r, visit)
		}
	}
}

// FreeSlot tells the index that the value in a slot has expired.
func FreeSlot[K comparable, V any](x Ranking[K, V], k K, slot int, at int64) {
	x.Top.Seek(encodeKey(nil, x.Key, k, x.Top.Index), 0)
	x.Top.Note(slot, nil, at)
}

// Sorted returns the function that reads the values of a key and a window, the best first. at is
// their latest event time. done is false if the function of the order has failed, and the policy of
// n has handled it.
func Sorted[K comparable, V any](
	t *engine.Context, n *graph.Node, x Ranking[K, V],
) func(r *engine.Rec, k K, start int64) (list []V, at int64, done bool) {
	type place struct{ from, to, value int } // order and value in sortable; index of values
	var (
		key            K
		start, latest  int64
		name, sortable []byte
		places         []place
		values         []V
	)
	run := guarded(t, n, func() {
		name = encodeKey(name, x.Key, key, x.Top.Index)
		sortable, places, values, latest = sortable[:0], places[:0], values[:0], 0
		x.Top.Seek(name, start)
		for slot := 0; slot < x.N; slot++ {
			b, at, ok := x.Top.Slot(slot)
			if !ok {
				slot = x.Top.NextTaken(slot+1) - 1 // a TTL leaves gaps, also one of an earlier deploy
			}
			if !ok || x.Top.Slots.Gone(at) {
				continue
			}
			v, err := x.Value.Decode(b)
			if err != nil {
				x.Top.Slots.FailValue(name, err)
			}
			from := len(sortable)
			sortable, latest = append(x.Order(sortable, v, at), b...), max(latest, at)
			places, values = append(places, place{from, len(sortable), len(values)}), append(values, v)
		}
	})
	return func(r *engine.Rec, k K, window int64) ([]V, int64, bool) {
		if key, start = k, window; !run(r) {
			return nil, 0, false
		}
		slices.SortFunc(places, func(a, b place) int { return bytes.Compare(sortable[a.from:a.to], sortable[b.from:b.to]) })
		list := make([]V, len(places))
		for i, p := range places {
			list[i] = values[p.value]
		}
		clear(values)
		return list, latest, true
	}
}

// mostBars is how many bytes Contenders remembers before it forgets all keys.
const mostBars = 4 << 20

// Contenders returns the function that leaves out a record before the repartition topic of a
// ranking, if the task has sent n better ones of its key. It holds nothing back, and may forget
// what it has sent. Records that fail go on, to fail there.
func Contenders[K comparable, V any](
	t *engine.Context, x Ranking[K, V], next engine.Receive[K, V],
) engine.Receive[K, V] {
	if _, mayDrop := x.Value.(serde.Nullable[V]); mayDrop || t.Drops().Policy(nil, "produce").Kind != graph.Stop {
		return next // a record that was sent may never arrive
	}
	var (
		name, order []byte
		size        int
	)
	bars, isNull := make(map[string]*rank.Bar), IsNull[V]()
	describe := func(k K, v V, at int64) (ok bool) {
		defer func() { ok = recover() == nil && ok }()
		b, err := x.Key.Encode(name[:0], k)
		name, order = b, x.Order(order[:0], v, at)
		return b != nil && err == nil
	}
	return func(r *engine.Rec, k K, v V) {
		if r.NullKey || isNull != nil && isNull(v) || !describe(k, v, r.Time) {
			next(r, k, v)
			return
		}
		if size > mostBars {
			clear(bars)
			size = 0
		}
		bar := bars[string(name)]
		if bar == nil {
			bar = &rank.Bar{}
			bars[string(name)], size = bar, size+len(name)+96
		}
		ok, grown := bar.Admits(order, x.N)
		if size += grown; ok {
			next(r, k, v)
		}
	}
}
