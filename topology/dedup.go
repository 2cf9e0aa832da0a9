package topology

import (
	"fmt"
	"reflect"
	"time"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/operator"
	"github.com/kolkstreams/kolk/internal/state"
)

// maxHorizon is the longest horizon of Deduplicate. The store's retention is more than twice as
// long, and must fit into a time.Duration.
const maxHorizon = 100 * 365 * 24 * time.Hour

// Deduplicate drops records whose id was already seen, and counts them as "duplicate". id returns
// the id of a record. A record is a duplicate if an earlier arrival with the same id was kept, and
// their event times differ by at most horizon. Duplicates themselves are not remembered:
//
//	horizon 10      a@0 a@10        a@10 is a duplicate
//	                a@0 a@11        both are kept
//	                a@10 a@2        a@2 is a duplicate, because it arrived later
//	                a@0 a@6 a@12    a@6 is a duplicate; a@12 is kept, 12 after a@0
//
// A record that is older than stream time by more than horizon is late. It is dropped and counted
// as "late", because the ids of its time may be forgotten. Stream time is the largest event time
// that has reached this operator in its partition. It is committed, so it survives restarts and
// moves.
//
// Records with the same id must also have the same key. Otherwise different tasks may get them. If
// the id is not the key, call SelectKey with the id first. A stream whose keys were changed goes
// through a repartition topic named after the store. Records with a null key are dropped and
// counted as "null_key". A sampled duplicate with another key gives the notice split-state.
// With NewUnordered and downstream of a repartition topic, which of two duplicates is kept depends
// on which partition was read first.
//
// The store is called name. It has one small entry for each id that was kept in the last two to
// three horizons. Older entries are deleted together, on disk and in the changelog. A new horizon
// keeps the state: ids stay known for the shorter of both horizons. The horizon is counted in whole
// milliseconds, from one millisecond to 100 years.
//
// An ID must be a type that a key may have. If keys or values of the stream have the same type,
// their serde is used. Otherwise it is the serde registered with Builder.Default, or the built-in
// one.
//
// With kolk.AtLeastOnce, a record that is processed again after a crash is kept again, because its
// output may have been lost. This does not work for records that an operator held back or that a
// timer sent: they are dropped as duplicates, and so can be lost.
func (s Stream[K, V]) Deduplicate[ID comparable](
	name string, horizon time.Duration, id func(K, V) ID, opts ...StateOption,
) Stream[K, V] {
	if s.s == nil {
		return s
	}
	b, o := s.s.at.b, gather(s.s.at.b, opts)
	in, out, ref := addStateful[K, V, V](s.s, opDeduplicate, name, "window", o)
	out.node.needs(id != nil)
	ms := horizon.Milliseconds()
	possible := true
	switch {
	case ms < 1:
		possible = false
		out.node.fault(fmt.Sprintf("the horizon is %v", horizon), "give at least one millisecond")
	case horizon > maxHorizon:
		possible = false
		out.node.fault(fmt.Sprintf("the horizon is %v", horizon),
			fmt.Sprintf("give at most %v, which is 100 years", maxHorizon))
	}
	if problem, remedy := state.BadKey[ID](); problem != "" {
		possible = false
		out.node.fault("its ids: "+problem, remedy)
	}

	ref.complete = func() {
		if !possible {
			return
		}
		ids, ok := new(idCodec[K, V, ID](in)).find(b)
		if !ok {
			out.node.fault(fmt.Sprintf("no serde is known for its ids, of type %v", reflect.TypeFor[ID]()),
				b.serdeRemedy(reflect.TypeFor[ID]()))
			return
		}
		fresh := operator.DedupStore(name, ms, ids, o.store...)
		fresh.Own = true
		ref.set(out.node, fresh, o)
	}
	in.at.attach(out.node, func(w *wiring) engine.Receive[K, V] {
		r, err := operator.Deduplicate(w.task, out.run, name, ms, id, out.receive(w))
		w.fail(err)
		return r
	})
	return Stream[K, V]{withNewNode(in, out)}
}

// idCodec returns the serde of the stream's keys or values if the ids have the same type. Such an
// id is usually the key or value itself.
func idCodec[K comparable, V any, ID comparable](s *stream[K, V]) codec[ID] {
	if same, ok := any(s.key).(codec[ID]); ok && same.s != nil {
		return same
	}
	if same, ok := any(s.value).(codec[ID]); ok && same.s != nil {
		return same
	}
	return codec[ID]{}
}
