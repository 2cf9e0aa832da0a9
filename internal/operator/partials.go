package operator

import (
	"reflect"

	"github.com/kolkstreams/kolk/internal/codec/deep"
	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/state/span"
	"github.com/kolkstreams/kolk/processor"
	"github.com/kolkstreams/kolk/serde"
)

// folded is the partial of an aggregate with a merge function.
type folded[V, A any] struct {
	sum A
	// values are the records of sum. They are kept only if a policy lets the task go on after a
	// failure, so that one record does not take the others with it.
	values []V
}

// NewPartials returns the Combiner of an aggregate with a merge function. It sends partial
// aggregates only, which begin as the zero A. key and value are the serdes of the repartition
// topic, and d is the store behind it.
//
// The results are those of single records, also in these cases:
//
//   - A record that is late here is sent alone, so that the aggregate drops it.
//   - If the store has a TTL, a key's first record in each commit is sent alone.
//   - A value that is a nil pointer is added only in windows. Otherwise it is dropped at this node,
//     by the aggregation's OnDrop.
//   - If add fails, the policy gets the input record, and the partial keeps its other records. The
//     record moves no stream time downstream.
//   - A partial that cannot be encoded is sent at once, or at the commit with KeepDecoded, and
//     OnProduceError applies. Unless that is Stop, the records are sent one by one, so that only
//     the bad ones fail.
func NewPartials[K comparable, V, A any](t *engine.Context, n *graph.Node, key serde.Serde[K], value serde.Serde[A],
	d *state.Decl, add func(K, V, A) A, life Life, next engine.Receive[K, A]) *Combiner[K, V] {
	copyOf, copies := copier[V](t, nil)
	if addShared := add; copies && !deep.IsShareable(reflect.TypeFor[V]()) && !deep.IsShareable(reflect.TypeFor[A]()) {
		// The partial may keep a part of the value, which other operators have too.
		add = func(k K, v V, sum A) A { return addShared(k, copyOf(v), sum) }
	}
	var (
		k         K
		v         V
		sum, zero A
		encoded   []byte
	)
	run, trip := guarded(t, n, func() { sum = add(k, v, sum) }), newRoundTrip(t, d, value)
	single := func(r *engine.Rec, key K, value V) {
		if k, v, sum = key, value, zero; r.NullKey || run(r) {
			next(r, key, sum)
		}
	}
	isDamaged := t.Drops().Guarded(n) && !deep.IsShareable(reflect.TypeFor[A]()) // by an add that fails
	checks := t.Drops().Policy(n, "produce").Kind != graph.Stop
	life.HoldsFirst = true
	c := combine(t, key, life, combinable[K, V, folded[V, A]]{
		single: single, grows: checks || !deep.HasFixedSize(reflect.TypeFor[A]()),
		add: func(r *engine.Rec, key K, value V, to *folded[V, A], _ int64) outcome {
			if k, v, sum = key, value, trip.lend(to.sum); isDamaged || checks {
				value = copyOf(value) // others may change it before it is added again
			}
			if run(r) {
				if isDamaged || checks {
					to.values = append(to.values, value)
				}
				var err error
				if to.sum, err = trip.take(sum); err != nil {
					return addedLast // the sink decides, as it would at a commit
				}
				return added
			}
			if isDamaged {
				to.sum = zero
				for _, earlier := range to.values {
					to.sum, _ = trip.take(add(key, earlier, trip.lend(to.sum))) // each has made the trip before
				}
			}
			return failed
		},
		send: func(r *engine.Rec, key K, p *folded[V, A], records int64) {
			if !checks || records == 1 || tryEncode(value, &encoded, p.sum) {
				next(r, key, p.sum)
				return
			}
			for _, each := range p.values {
				single(r, key, each)
			}
		},
	})
	if isNull := IsNull[V](); isNull != nil && life.Windows.Kind() == span.Undeclared { // windows add null values
		nulls, receive := t.Drops().Of(n, string(processor.NullValue)), c.Receive
		c.Receive = func(r *engine.Rec, key K, value V) {
			if !r.NullKey && isNull(value) {
				nulls.Drop(r)
			} else {
				receive(r, key, value)
			}
		}
	}
	return c
}
