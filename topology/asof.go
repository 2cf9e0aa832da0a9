package topology

import (
	"fmt"
	"time"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/operator"
	"github.com/kolkstreams/kolk/internal/operator/buffer"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
)

type waitOption struct {
	name  string
	d     time.Duration
	place string
}

func (waitOption) use_WaitFor_OnDrop_or_Named_here() {}

// WaitFor delays the records of JoinAsOf by d of event time, so that table updates that arrive late
// still count. Once stream time is d past a record, the record is joined. Records are joined in the
// order of their event times.
//
// The records wait in a store called name. d must not exceed the table's history. Stream time is
// the largest event time that has reached the join. A record that is already older than stream time
// by more than d is joined at once. While no records arrive, the others keep waiting: see "Time" in
// the package comment.
func WaitFor(name string, d time.Duration) AsOfOption { return waitOption{name, d, caller()} }

// JoinAsOf joins each record with the row that its key had in the table at the record's event time.
// The table's updates up to that time must have been read by then; use WaitFor if the table lags
// behind. Apart from this, the order in which stream and table are read does not matter.
//
// A record that finds no row is dropped and counted:
//
//   - "no_row": the key has no row.
//   - "row_newer": the row became valid only after the record's time.
//   - "expired": the same, but the record is older than the table's history, so there may have been
//     a row.
//
// Records with a null key or value are dropped and counted as "null_key" and "null_value". Updates
// of the table send nothing. A stream whose keys were changed must go through Repartition first.
//
// Make the history longer than the stream can be out of order. Beyond the history, whether a record
// finds its row depends on the other keys in its partition. To join old records, the table's topic
// must still have their rows, which compaction may have removed.
func (s Stream[K, V]) JoinAsOf[V2, R any](t VersionedTable[K, V2], f func(V, V2) R, opts ...AsOfOption) Stream[K, R] {
	if s.s == nil {
		return Stream[K, R]{}
	}
	out, delay, ok := addAsOfJoin[K, V, V2, R](s.s, t, opJoin, f != nil, opts)
	if !ok {
		return Stream[K, R]{}
	}
	s.s.at.attach(out.node, func(w *wiring) engine.Receive[K, V] {
		lookup, why := t.rows.asOf(w)
		return delay(w, operator.JoinTable(w.task, out.run, lookup, why, f, out.receive(w)))
	})
	return Stream[K, R]{withNewValues(s.s, out)}
}

// LeftJoinAsOf is JoinAsOf, but a record that finds no row is kept: f gets nil. Records with a null
// key are kept too, and do not wait in a WaitFor. f may keep the pointer: it points to a copy.
func (s Stream[K, V]) LeftJoinAsOf[V2, R any](
	t VersionedTable[K, V2], f func(V, *V2) R, opts ...AsOfOption,
) Stream[K, R] {
	if s.s == nil {
		return Stream[K, R]{}
	}
	out, delay, ok := addAsOfJoin[K, V, V2, R](s.s, t, opLeftJoin, f != nil, opts)
	if !ok {
		return Stream[K, R]{}
	}
	out.nullKeys = true
	s.s.at.attach(out.node, func(w *wiring) engine.Receive[K, V] {
		lookup, why := t.rows.asOf(w)
		return delay(w, operator.LeftJoinTable(w.task, out.run, lookup, why, f, out.receive(w)))
	})
	return Stream[K, R]{withNewValues(s.s, out)}
}

// addAsOfJoin adds the node of a join with a versioned table. It also returns the function that
// puts the delay of WaitFor, if there is one, before the join.
func addAsOfJoin[K comparable, V, V2, R any](
	s *stream[K, V], t VersionedTable[K, V2], what *op, given bool, opts []AsOfOption,
) (*typedNode[K, R], func(*wiring, engine.Receive[K, V]) engine.Receive[K, V], bool) {
	b := s.at.b
	out, ok := addLookupJoin[K, V, V2, R](s, t.Table, what, given, gather(s.at.b, opts))
	out.run.JoinsAsOf = true
	if ok && t.rows == nil {
		out.node.fault("it was given a table without history", "use one that Builder.VersionedTable returned")
		ok = false
	}
	at := func(_ *wiring, join engine.Receive[K, V]) engine.Receive[K, V] { return join }
	if !ok {
		return out, at, false
	}
	waits := false
	for _, o := range opts {
		o, is := o.(waitOption)
		switch {
		case !is:
		case waits:
			out.node.fault("it waits twice", "give one WaitFor")
		default:
			hold := flowOf(s).delayBefore(out.node, o, false)
			out.run.Rows = t.t.at.run
			waits, at = true, func(w *wiring, join engine.Receive[K, V]) engine.Receive[K, V] {
				return hold(w, join).(engine.Receive[K, V])
			}
			switch {
			case o.d < time.Millisecond:
				b.faults.add(out.id, o.name, fmt.Sprintf("it waits for %v", o.d),
					"give at least one millisecond, or leave WaitFor out", o.place)
			case o.d > t.rows.history:
				b.faults.add(out.id, o.name,
					fmt.Sprintf("it waits for %v, but the table's history is %v: what was valid then would be forgotten", o.d,
						t.rows.history),
					"wait for less, or give the table a longer history", o.place)
			}
		}
	}
	return out, at, true
}

// delayBefore returns a function that puts a delay before the operator of n. Records wait in a
// store until stream time is o.d past them. Records with a null value wait only if nulls is set.
func (f *flow) delayBefore(n *node, o waitOption, nulls bool) func(w *wiring, next any) any {
	b := n.b
	if problem := badName(o.name); problem != "" {
		b.faults.add(n.id, o.name, problem, nameRemedy, o.place)
	}
	n.waits(o.d.Milliseconds(), o.d.Milliseconds())
	declare := func(key, value any) *state.Decl {
		d := state.Of(store.NewKeyValue(o.name, buffer.Serde[string](key), buffer.Serde[[]byte](value), store.FiniteKeys(1)))
		d.Place, d.Expected, d.Derived = o.place, 0, true // bounded by time, not by a number of keys
		d.Layout = buffer.Waiting(key, value)
		return d
	}
	ref := &storeRef{decl: declare(nil, nil), node: n}
	b.stores = append(b.stores, ref)
	var x serdes
	b.later = append(b.later, func() {
		n.uses(ref.decl)
		ref.isUsed = true
	})
	ref.complete = func() {
		if x = (serdes{f.key, f.value}); !x.require(n) {
			return
		}
		d := declare(x.key.s, x.value.s)
		d.Version = b.version
		*ref.decl = *d
	}
	return func(w *wiring, next any) any {
		key, value := x.bind(w, graph.Changelog(w.task.Env().App, ref.decl), serde.Owns)
		if w.err != nil {
			return next
		}
		newPort := f.at.types.newPort
		r, err := operator.Delay(w.task, n.run,
			operator.DelayOptions{Store: ref.decl.Name, Wait: o.d.Milliseconds(), Nulls: nulls, Key: key, Value: value},
			newPort, newPort().Sending(w.task, n.run, x.key.typ.Format(key.Serde), x.value.typ.Format(value.Serde), next))
		if w.fail(err); err != nil {
			return next
		}
		return r
	}
}
