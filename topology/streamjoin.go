package topology

import (
	"strings"
	"time"

	"github.com/kolkstreams/kolk/internal/buffer"
	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/operator"
	"github.com/kolkstreams/kolk/internal/span"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/window"
)

// Join pairs the records of two streams that have the same key and are close in event time. The
// window says how close: the right record may be at most Before earlier and After later than the
// left one.
//
//	Within(10 * time.Minute)       left 12:00 meets right 11:50 to 12:10
//	Following(10 * time.Minute)    left 12:00 meets right 12:00 to 12:10
//
// Each pair is sent once, when the second of the two records arrives. If that record has several
// partners, they come in order of their times. The result has the later of the two event times, and
// the headers of the record that arrived last. f always gets the left value first.
//
// Each side keeps its records in a store for Before, After and grace together, counted from the
// largest event time of that side. A late record is not dropped for being late: it still meets the
// partners that are kept. If it finds none, it is dropped and counted as "closed". A record too old
// to be kept is counted as "expired". Records with a null key or value are dropped and counted as
// "null_key" and "null_value".
//
// Both streams must be co-partitioned. A stream whose keys were changed goes through a repartition
// topic, `<name>-left` or `<name>-right`. A stream may be joined with itself. Then every record is
// also its own partner, if the window includes a difference of 0.
//
// The stores are `<name>-this-join-store` and `<name>-other-join-store`. Their changelogs have the
// format of Kafka Streams.
func (s Stream[K, V]) Join[V2, R any](
	name string, right Stream[K, V2], within window.JoinSpec, f func(V, V2) R, opts ...StateOption,
) Stream[K, R] {
	return joinStreams(s.s, right,
		streamJoin[V, V2, R]{name: name, spec: span.OfJoin(within), given: f != nil, pair: func() func(V, V2) R { return f }},
		opts)
}

// LeftJoin is Join, but it also sends each left record that finds no partner; f then gets nil. f
// may keep the pointer: it points to a copy.
//
// An unmatched record is sent once, as soon as stream time has passed its event time by more than
// After plus grace. Stream time is the largest event time of both sides. The result has the event
// time of the unmatched record, and the headers of the record that moved stream time. Unmatched
// records are sent in order of time, then of key. While no records arrive, none is sent, unless
// kolk.Config.CloseIdle is set.
//
// Some records do not wait:
//
//   - A left record with a null key is sent with nil at once.
//   - A left record whose time is already over when it arrives is sent at once, with nil if it has
//     no partner.
//
// A right record that is later than the grace may find a left record that was already sent with
// nil. Then the pair is sent too. To avoid this, make the grace as long as your records may be
// late.
//
// All records that wait for a partner are in memory. Each takes about 210 bytes, plus once to twice
// the size of its key and value. Example: 1,000 unmatched records of 100 bytes arrive per second,
// and After plus grace is one hour. Then all tasks together need 1.1 to 1.5 GB. kolk.Config.Memory
// includes this memory but cannot limit it. kolk.Health shows the number and size of these records
// under the name of their store. The records that are kept to match later ones are different: they
// go to disk when memory is short.
//
// The stores are `<name>-this-join-store`, `<name>-outer-other-join-store` and
// `<name>-left-shared-join-store`. The last one has the records that wait.
func (s Stream[K, V]) LeftJoin[V2, R any](
	name string, right Stream[K, V2], within window.JoinSpec, f func(V, *V2) R, opts ...StateOption,
) Stream[K, R] {
	return joinStreams(s.s, right,
		streamJoin[V, V2, R]{name: name, spec: span.OfJoin(within), given: f != nil, keepLeft: true,
			pair: func() func(V, V2) R {
				var rights operator.Copies[V2]
				return func(l V, r V2) R { return f(l, rights.Of(r)) }
			},
			left: func() func(V) R { return func(l V) R { return f(l, nil) } },
		}, opts)
}

// OuterJoin is LeftJoin, but it also sends unmatched right records. It sends them once stream time
// has passed their time by more than Before plus grace. Of unmatched records with the same time,
// those of the right side are sent first.
//
// The stores are `<name>-outer-this-join-store`, `<name>-outer-other-join-store` and
// `<name>-outer-shared-join-store`.
func (s Stream[K, V]) OuterJoin[V2, R any](
	name string, right Stream[K, V2], within window.JoinSpec, f func(*V, *V2) R, opts ...StateOption,
) Stream[K, R] {
	return joinStreams(s.s, right,
		streamJoin[V, V2, R]{name: name, spec: span.OfJoin(within), given: f != nil, keepLeft: true, keepRight: true,
			pair: func() func(V, V2) R {
				var lefts operator.Copies[V]
				var rights operator.Copies[V2]
				return func(l V, r V2) R { return f(lefts.Of(l), rights.Of(r)) }
			},
			left: func() func(V) R {
				var lefts operator.Copies[V]
				return func(l V) R { return f(lefts.Of(l), nil) }
			},
			right: func() func(V2) R {
				var rights operator.Copies[V2]
				return func(r V2) R { return f(nil, rights.Of(r)) }
			},
		}, opts)
}

type lateOption struct{ stateMark }

// UnmatchedLate makes a LeftJoin or OuterJoin send unmatched records at the same moments as Kafka
// Streams. Kafka Streams looks for them only now and then, so they may wait up to twice as long.
// Use the option to compare the output of both systems. The results are the same, except that some
// records find a partner while they wait longer. All other operators ignore the option.
func UnmatchedLate() StateOption { return lateOption{} }

// streamJoin describes a join of two streams. pair, left and right return the function for one
// task. left and right are nil if unmatched records of that side are not sent.
type streamJoin[V, V2, R any] struct {
	name                string
	spec                span.Join
	given               bool
	keepLeft, keepRight bool
	pair                func() func(V, V2) R
	left                func() func(V) R
	right               func() func(V2) R
}

// names returns the names of the stores, which are those of Kafka Streams. The third store,
// unmatched, is for unmatched records; its name is "" for an inner join.
func (j *streamJoin[V, V2, R]) names() (left, right, unmatched string) {
	left, right = j.name+"-this-join-store", j.name+"-other-join-store"
	if j.keepLeft {
		right, unmatched = j.name+"-outer-other-join-store", j.name+"-left-shared-join-store"
	}
	if j.keepRight {
		left, unmatched = j.name+"-outer-this-join-store", j.name+"-outer-shared-join-store"
	}
	return left, right, unmatched
}

func joinStreams[K comparable, V, V2, R any](
	left *stream[K, V], other Stream[K, V2], j streamJoin[V, V2, R], opts []StateOption,
) Stream[K, R] {
	if left == nil {
		return Stream[K, R]{}
	}
	o := gather(left.at.b, opts)
	b := left.at.b
	if problem := badName(j.name); problem != "" {
		b.faults.add(len(b.nodes), j.name, problem, nameRemedy, o.place)
		return Stream[K, R]{}
	}
	// If the right stream is missing or belongs to another Builder, sameBuilder reports the fault
	// below.
	isForeign := other.s == nil || other.s.at.b != b
	leftName, rightName, unmatchedName := j.names()
	stores := newJoinStores(o, leftName, rightName, unmatchedName)
	if left.rekeyedBy != nil {
		left = repartition(left, j.name+"-left", nil, stores.left.decl, settings{place: o.place})
	}
	right := other.s
	if !isForeign && right.rekeyedBy != nil {
		right = repartition(right, j.name+"-right", nil, stores.left.decl, settings{place: o.place})
	}

	if !o.named {
		o.name, o.named = j.name, true
	}
	names := j.nodeNames(b, o)
	inLeft := add[K, V](b, names[0], o, left.at.node)
	inLeft.needs(j.given)
	if !sameBuilder(inLeft.node, other.s != nil, func() *Builder { return other.s.at.b }, "stream") {
		return Stream[K, R]{}
	}
	b.stores = append(b.stores, stores.all()...)
	inRight := add[K, V2](b, names[1], o, right.at.node)
	fromLeft, fromRight := add[K, R](b, names[2], o, inLeft.node), add[K, R](b, names[3], o, inRight.node)
	out := add[K, R](b, names[4], o, fromLeft.node, fromRight.node)
	out.copartitioned = append(out.copartitioned, []*node{left.at.node, right.at.node})
	fromLeft.nullKeys, fromRight.nullKeys = j.keepLeft, j.keepRight

	x := &streamJoinNodes[K, V, V2, R]{
		streamJoin: j, stores: stores, left: left, right: right, fromLeft: fromLeft, fromRight: fromRight, out: out, o: o,
	}
	inLeft.uses(stores.left.decl)
	inRight.uses(stores.right.decl)
	fromLeft.reads(stores.right.decl)
	fromRight.reads(stores.left.decl)
	if stores.unmatched != nil {
		wait := j.spec.Retention() + 1
		if o.unmatchedLate {
			wait *= 2
		}
		out.run.Earliest = func(at int64) int64 { return span.Sub(at, wait) }
		fromLeft.uses(stores.unmatched.decl)
		fromRight.uses(stores.unmatched.decl)
	}
	for _, f := range j.spec.Faults() {
		out.fault(f.Problem, f.Remedy)
	}
	stores.left.node, stores.right.node = inLeft.node, inRight.node
	stores.left.complete = x.settle
	stores.right.complete = func() {}
	if stores.unmatched != nil {
		stores.unmatched.node, stores.unmatched.complete = out.node, func() {}
	}
	left.at.attach(x.fromLeft.node, x.wireLeft)
	right.at.attach(x.fromRight.node, x.wireRight)
	return Stream[K, R]{&stream[K, R]{
		at: out, key: left.key, value: inherit[V, R](left.value, out.node),
		fromKey: bothUnchanged(left.fromKey, right.fromKey),
	}}
}

// nodeNames returns the names of the five nodes. As in Kafka Streams, there is one node for the
// store of each side, one for the join of each side, and one that merges the results.
func (j streamJoin[V, V2, R]) nodeNames(b *Builder, o settings) [5]string {
	left, leftEnding := "KSTREAM-JOINTHIS-", "-this-join"
	if j.keepRight {
		left, leftEnding = "KSTREAM-OUTERTHIS-", "-outer-this-join"
	}
	right, rightEnding := "KSTREAM-JOINOTHER-", "-other-join"
	if j.keepLeft {
		right, rightEnding = "KSTREAM-OUTEROTHER-", "-outer-other-join"
	}
	return [5]string{
		b.numberPart("KSTREAM-WINDOWED-", "-this-windowed", o),
		b.numberPart("KSTREAM-WINDOWED-", "-other-windowed", o),
		b.numberPart(left, leftEnding, o),
		b.numberPart(right, rightEnding, o),
		b.numberPart("KSTREAM-MERGE-", "-merge", o),
	}
}

// joinStores are the stores of a join: one for each side, and one for unmatched records. The last
// one is nil for an inner join.
type joinStores struct{ left, right, unmatched *storeRef }

func newJoinStores(o settings, left, right, unmatched string) joinStores {
	declare := func(name, kind string) *storeRef {
		return &storeRef{decl: &state.Decl{Name: name, Kind: kind, Place: o.place}, isUsed: true}
	}
	s := joinStores{left: declare(left, buffer.JoinKind), right: declare(right, buffer.JoinKind)}
	if unmatched != "" {
		s.unmatched = declare(unmatched, buffer.UnmatchedKind)
	}
	return s
}

func (s joinStores) all() []*storeRef {
	if s.unmatched == nil {
		return []*storeRef{s.left, s.right}
	}
	return []*storeRef{s.left, s.right, s.unmatched}
}

// streamJoinNodes is a join of two streams together with its place in the graph.
type streamJoinNodes[K comparable, V, V2, R any] struct {
	streamJoin[V, V2, R]
	stores              joinStores
	left                *stream[K, V]
	right               *stream[K, V2]
	fromLeft, fromRight *typedNode[K, R]
	out                 *typedNode[K, R]
	o                   settings
	key                 serde.Serde[K]
	leftValue           serde.Serde[V]
	rightValue          serde.Serde[V2]
}

// settle completes the declarations of the stores, once all serdes are known.
func (x *streamJoinNodes[K, V, V2, R]) settle() {
	var ok, ok2, ok3 bool
	x.key, ok = x.left.key.require(x.out.node, "key")
	x.leftValue, ok2 = x.left.value.require(x.out.node, "value")
	x.rightValue, ok3 = x.right.value.require(x.out.node, "value")
	if !ok || !ok2 || !ok3 {
		return
	}
	side := func(ref *storeRef, value any) {
		// DeclareJoin replaces the retention given here. The real one may be zero, which
		// NewWindow rejects.
		d := state.Of(store.NewWindow(ref.decl.Name, buffer.Serde[string](x.key), buffer.Serde[[]byte](value),
			time.Millisecond, time.Millisecond, x.o.store...))
		buffer.DeclareJoin(d, x.spec.Retention())
		x.complete(ref, d, serde.Name(x.key), serde.Name(value))
	}
	x.stores.left.setKeys(x.key)
	side(x.stores.left, x.leftValue)
	side(x.stores.right, x.rightValue)
	if x.stores.unmatched != nil {
		d := state.Of(store.NewKeyValue(x.stores.unmatched.decl.Name, buffer.Serde[string](x.key),
			buffer.Serde[[]byte](x.leftValue), store.FiniteKeys(1), x.o.store...))
		buffer.DeclareUnmatched(d)
		d.ValueSerdes = []any{x.leftValue, x.rightValue}
		x.complete(x.stores.unmatched, d, serde.Name(x.key), serde.Name(x.leftValue)+"|"+serde.Name(x.rightValue))
	}
}

func (x *streamJoinNodes[K, V, V2, R]) complete(ref *storeRef, d *state.Decl, key, value string) {
	if d.OldName != "" { // the old name is that of the join; add the ending of this store
		d.OldName += strings.TrimPrefix(d.Name, x.name)
	}
	d.Key, d.Value, d.Read = key, value, nil
	ref.set(x.out.node, d, x.o)
}

// running returns the part of the operator that both sides share in a task. The first call creates
// it.
func (x *streamJoinNodes[K, V, V2, R]) running(w *wiring) *operator.StreamJoin[K, R] {
	if j, ok := w.built[x]; ok {
		return j.(*operator.StreamJoin[K, R])
	}
	config := operator.StreamJoin[K, R]{
		Store: x.stores.left.decl.Name, Spec: x.spec, UnmatchedLate: x.o.unmatchedLate,
		Key: bind(w, x.key, x.stores.left, true), Next: x.out.receive(w),
	}
	if x.stores.unmatched != nil {
		var err error
		config.Unmatched, err = operator.Store[*buffer.Unmatched](w.task, x.stores.unmatched.decl.Name)
		w.fail(err)
	}
	j := operator.NewStreamJoin(w.task, x.out.run, config)
	w.built[x] = j
	return j
}

func (x *streamJoinNodes[K, V, V2, R]) leftSide(w *wiring) operator.JoinSide[V] {
	return joinSide(w, buffer.Left, x.stores.left, x.keepLeft, x.key, bind(w, x.key, x.stores.left, true), x.left,
		x.leftValue)
}

func (x *streamJoinNodes[K, V, V2, R]) rightSide(w *wiring) operator.JoinSide[V2] {
	return joinSide(w, buffer.Right, x.stores.right, x.keepRight, x.key, bind(w, x.key, x.stores.left, true), x.right,
		x.rightValue)
}

// joinSide returns one side of a join. bound is key after it was bound to the changelog.
func joinSide[K comparable, V any](
	w *wiring, side buffer.Side, ref *storeRef, sendsUnmatched bool, key, bound serde.Serde[K], from *stream[K, V],
	value serde.Serde[V],
) operator.JoinSide[V] {
	records, err := operator.Store[*buffer.Join](w.task, ref.decl.Name)
	w.fail(err)
	boundValue := bind(w, value, ref, false)
	return operator.JoinSide[V]{Side: side, Records: records, Value: boundValue, SendsUnmatched: sendsUnmatched,
		RawKey:   copiesBytes(from.at.b, from.fromKey, key, bound) && !from.at.node.isRepartitioned(),
		RawValue: copiesBytes(from.at.b, from.fromValue, value, boundValue)}
}

func (x *streamJoinNodes[K, V, V2, R]) wireLeft(w *wiring) engine.Receive[K, V] {
	j, own, other := x.running(w), x.leftSide(w), x.rightSide(w)
	if w.err != nil {
		return nil
	}
	var unmatched func(V) R
	if x.keepLeft {
		unmatched = x.streamJoin.left()
	}
	return operator.JoinStreams(j, x.fromLeft.run, own, other, x.pair(), unmatched)
}

func (x *streamJoinNodes[K, V, V2, R]) wireRight(w *wiring) engine.Receive[K, V2] {
	j, own, other := x.running(w), x.rightSide(w), x.leftSide(w)
	if w.err != nil {
		return nil
	}
	f := x.pair()
	var unmatched func(V2) R
	if x.keepRight {
		unmatched = x.streamJoin.right()
	}
	return operator.JoinStreams(j, x.fromRight.run, own, other, func(r V2, l V) R { return f(l, r) }, unmatched)
}
