package topology

import (
	"strings"
	"time"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/operator"
	"github.com/kolkstreams/kolk/internal/operator/buffer"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/state/span"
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
// matches, they come in order of their times. The result has the later of the two event times, and
// the headers of the record that arrived last. f always gets the left value first.
//
// Each side keeps its records in a store for Before, After and grace period together, counted from
// the largest event time of that side. A late record is not dropped for being late: it still meets
// the matches that are kept. If it finds none, it is dropped and counted as "closed". A record too
// old to be kept is counted as "expired". Records with a null key or value are dropped and counted
// as "null_key" and "null_value".
//
// Both streams must be co-partitioned. A stream whose keys were changed goes through a repartition
// topic, `<name>-left` or `<name>-right`. If only one does, and the builder is NewUnordered, the
// records of the other stay in the store until the first has caught up with a backlog. A stream may
// be joined with itself. Then every record is also its own match, if the window includes a
// difference of 0.
//
// The stores are `<name>-this-join-store` and `<name>-other-join-store`. Their changelogs have the
// format of Kafka Streams.
func (s Stream[K, V]) Join[V2, R any](
	name string, right Stream[K, V2], within window.JoinSpec, f func(V, V2) R, opts ...StateOption,
) Stream[K, R] {
	return joinStreams(s.s, right,
		&streamJoin{name: name, spec: span.OfJoin(within), given: f != nil},
		joinFuncs[V, V2, R]{pair: func() func(V, V2) R { return f }}, opts)
}

// LeftJoin is Join, but it also sends each left record that finds no match; f then gets nil. f may
// keep the pointer: it points to a copy.
//
// An unmatched record is sent once, as soon as stream time has passed its event time by more than
// After plus grace period. Stream time is the largest event time of both sides. The result has the
// event time of the unmatched record, and the headers of the record that moved stream time.
// Unmatched records are sent in order of time, then of key. While no records arrive, they keep
// waiting: see "Time" in the package comment.
//
// Some records do not wait:
//
//   - A left record with a null key is sent with nil at once.
//   - A left record whose time is already over when it arrives is sent at once, with nil if it has
//     no match.
//
// A right record that is later than the grace period may find a left record that was already sent
// with nil. Then the pair is sent too. To avoid this, make the grace period as long as your records
// may be late.
//
// All records that wait for a match are in memory. Each takes about 210 bytes, plus once to twice
// the size of its key and value. Example: 1,000 unmatched records of 100 bytes arrive per second,
// and After plus grace period is one hour. Then all tasks together need 1.1 to 1.5 GB.
// kolk.Config.Memory includes this memory but cannot limit it. kolk.Health shows the number and
// size of these records under the name of their store. The records that are kept to match later
// ones are different: they go to disk when memory is short.
//
// The stores are `<name>-this-join-store`, `<name>-outer-other-join-store` and
// `<name>-left-shared-join-store`. The last one has the records that wait.
func (s Stream[K, V]) LeftJoin[V2, R any](
	name string, right Stream[K, V2], within window.JoinSpec, f func(V, *V2) R, opts ...StateOption,
) Stream[K, R] {
	return joinStreams(s.s, right,
		&streamJoin{name: name, spec: span.OfJoin(within), given: f != nil, keepLeft: true},
		joinFuncs[V, V2, R]{
			pair: func() func(V, V2) R {
				var rights operator.Copies[V2]
				return func(l V, r V2) R { return f(l, rights.Of(r)) }
			},
			left: func() func(V) R { return func(l V) R { return f(l, nil) } },
		}, opts)
}

// OuterJoin is LeftJoin, but it also sends unmatched right records. It sends them once stream time
// has passed their time by more than Before plus grace period. Of unmatched records with the same
// time, those of the right side are sent first.
//
// The stores are `<name>-outer-this-join-store`, `<name>-outer-other-join-store` and
// `<name>-outer-shared-join-store`.
func (s Stream[K, V]) OuterJoin[V2, R any](
	name string, right Stream[K, V2], within window.JoinSpec, f func(*V, *V2) R, opts ...StateOption,
) Stream[K, R] {
	return joinStreams(s.s, right,
		&streamJoin{name: name, spec: span.OfJoin(within), given: f != nil, keepLeft: true, keepRight: true},
		joinFuncs[V, V2, R]{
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
// Use the option with NewUnordered, to compare the output of both systems. The results are the
// same, except that some records find a match while they wait longer. Topologies of New and
// NewStrict ignore the option, and so do all other operators.
func UnmatchedLate() StateOption { return lateOption{} }

// joinFuncs return the functions of a join for one task. left and right are nil if unmatched
// records of that side are not sent.
type joinFuncs[V, V2, R any] struct {
	pair  func() func(V, V2) R
	left  func() func(V) R
	right func() func(V2) R
}

// streamJoin describes a join of two streams.
type streamJoin struct {
	name                string
	spec                span.Join
	given               bool
	keepLeft, keepRight bool

	// add sets the rest.
	o           settings
	stores      joinStores
	left, right joinInput
	out         *outlet
}

// joinInput is one side of a streamJoin.
type joinInput struct {
	from   *flow
	node   *node // joins the records of this side
	serdes       // set by settle; both sides have the key of the left one
}

// names returns the names of the stores, which are those of Kafka Streams. The third store,
// unmatched, is for unmatched records; its name is "" for an inner join.
func (j *streamJoin) names() (left, right, unmatched string) {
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
	left *stream[K, V], right Stream[K, V2], j *streamJoin, f joinFuncs[V, V2, R], opts []StateOption,
) Stream[K, R] {
	if !j.add(flowOf(left), flowOf(right.s), typesOf[K, R](), opts) {
		return Stream[K, R]{}
	}
	j.left.from.at.attach(j.left.node, func(w *wiring) any {
		running, own, other := runningJoin[K, R](w, j), joinSide[V](w, j, buffer.Left), joinSide[V2](w, j, buffer.Right)
		if w.err != nil {
			return nil
		}
		var unmatched func(V) R
		if j.keepLeft {
			unmatched = f.left()
		}
		own.IsSelfJoin = j.left.from.at == j.right.from.at
		return operator.JoinStreams(running, j.left.node.run, own, other, f.pair(), unmatched)
	})
	j.right.from.at.attach(j.right.node, func(w *wiring) any {
		running, own, other := runningJoin[K, R](w, j), joinSide[V2](w, j, buffer.Right), joinSide[V](w, j, buffer.Left)
		if w.err != nil {
			return nil
		}
		pair := f.pair()
		var unmatched func(V2) R
		if j.keepRight {
			unmatched = f.right()
		}
		swapped := func(r V2, l V) R { return pair(l, r) }
		own.IsSelfJoin = j.left.from.at == j.right.from.at
		return operator.JoinStreams(running, j.right.node.run, own, other, swapped, unmatched)
	})
	return streamOf[K, R](&flow{at: j.out, key: j.left.from.key, value: anyCodec(inherit[V, R](left.value, j.out.node)),
		fromKey: j.left.from.fromKey.and(j.right.from.fromKey)})
}

// add adds the nodes and stores of the join, whose results have these types. It returns false if
// there is no join.
func (j *streamJoin) add(left, right *flow, results types, opts []StateOption) bool {
	if left == nil {
		return false
	}
	b := left.at.b
	o := b.gather(opts)
	if problem := badName(j.name); problem != "" {
		b.faults.add(len(b.nodes), j.name, problem, nameRemedy, o.place)
		return false
	}
	if !j.spec.HasGrace() {
		j.spec = j.spec.WithGrace(b.strict.Grace())
	}
	if b.strict != nil { // else the other keys of a task, and timing, would decide when a result is due
		o.unmatchedLate = false
	}
	// If the right stream is missing or belongs to another Builder, sameBuilder reports the fault
	// below.
	isForeign := right == nil || right.at.b != b
	leftName, rightName, unmatchedName := j.names()
	stores := newJoinStores(o, leftName, rightName, unmatchedName)
	if left.rekeyedBy != nil {
		left = left.repartition(j.name+"-left", nil, stores.left.decl, settings{place: o.place}, nil)
	}
	if !isForeign && right.rekeyedBy != nil {
		right = right.repartition(j.name+"-right", nil, stores.left.decl, settings{place: o.place}, nil)
	}

	if !o.named {
		o.name, o.named = j.name, true
	}
	names := j.nodeNames(b, o)
	inLeft := left.addNode(names[0], o).node
	inLeft.needs(j.given)
	if !sameBuilder(inLeft, right != nil, func() *Builder { return right.at.b }, "stream") {
		return false
	}
	b.stores = append(b.stores, stores.all()...)
	inRight := right.addNode(names[1], o).node
	fromLeft, fromRight := b.addOutlet(results, names[2], o, inLeft).node, b.addOutlet(results, names[3], o, inRight).node
	j.out = b.addOutlet(results, names[4], o, fromLeft, fromRight)
	j.o, j.stores = o, stores
	j.left, j.right = joinInput{from: left, node: fromLeft}, joinInput{from: right, node: fromRight}
	out := j.out.node
	out.copartitioned = append(out.copartitioned, []*node{left.at.node, right.at.node})
	fromLeft.nullKeys, fromRight.nullKeys = j.keepLeft, j.keepRight
	inLeft.main, inRight.main, fromLeft.main, fromRight.main = out, out, out, out
	inLeft.run.Grace, inRight.run.Grace = j.spec.Grace(), j.spec.Grace()
	windows := &graph.Windows{Grace: j.spec.Grace(), MissesSilently: true}
	fromLeft.run.Windows, fromRight.run.Windows = windows, windows
	inLeft.uses(stores.left.decl)
	inRight.uses(stores.right.decl)
	fromLeft.reads(stores.right.decl)
	fromRight.reads(stores.left.decl)
	if stores.unmatched != nil {
		wait := j.spec.Retention() + 1
		if o.unmatchedLate {
			wait *= 2
		}
		out.waits(wait, j.spec.Grace())
		fromLeft.uses(stores.unmatched.decl)
		fromRight.uses(stores.unmatched.decl)
	}
	for _, f := range j.spec.Faults() {
		out.fault(f.Problem, f.Remedy)
	}
	stores.left.node, stores.right.node = inLeft, inRight
	stores.left.complete = j.settle
	stores.right.complete = func() {}
	if stores.unmatched != nil {
		stores.unmatched.node, stores.unmatched.complete = out, func() {}
	}
	return true
}

// nodeNames returns the names of the five nodes. As in Kafka Streams, there is one node for the
// store of each side, one for the join of each side, and one that merges the results.
func (j *streamJoin) nodeNames(b *Builder, o settings) [5]label {
	left, leftEnding := opJoinThis, "-this-join"
	if j.keepRight {
		left, leftEnding = opOuterThis, "-outer-this-join"
	}
	right, rightEnding := opJoinOther, "-other-join"
	if j.keepLeft {
		right, rightEnding = opOuterOther, "-outer-other-join"
	}
	return [5]label{
		b.numberPart(opJoinBuffer, "-this-windowed", o),
		b.numberPart(opJoinBuffer, "-other-windowed", o),
		b.numberPart(left, leftEnding, o),
		b.numberPart(right, rightEnding, o),
		b.numberPart(opMerge, "-merge", o),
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

// settle completes the declarations of the stores, once all serdes are known.
func (j *streamJoin) settle() {
	j.left.serdes = serdes{j.left.from.key, j.left.from.value}
	ok := j.left.require(j.out.node)
	j.right.serdes = serdes{j.left.key, j.right.from.value}
	if j.right.value.s = j.right.value.require(j.out.node, "value"); !ok || j.right.value.s == nil {
		return
	}
	key, left, right := j.left.key.s, j.left.value.s, j.right.value.s
	side := func(ref *storeRef, value any) {
		// DeclareJoin replaces the retention given here. The real one may be zero, which
		// NewWindow rejects.
		d := state.Of(store.NewWindow(ref.decl.Name, buffer.Serde[string](key), buffer.Serde[[]byte](value),
			time.Millisecond, time.Millisecond, j.o.store...))
		buffer.DeclareJoin(d, key, value, j.spec.Retention())
		j.complete(ref, d, serde.Name(key), serde.Name(value))
	}
	j.stores.left.keys, j.stores.left.keyType = key, j.left.key.typ.Of
	side(j.stores.left, left)
	side(j.stores.right, right)
	if j.stores.unmatched != nil {
		d := state.Of(store.NewKeyValue(j.stores.unmatched.decl.Name, buffer.Serde[string](key),
			buffer.Serde[[]byte](left), store.FiniteKeys(1), j.o.store...))
		buffer.DeclareUnmatched(d, key)
		d.ValueSerdes = []any{left, right}
		if j.keepLeft {
			d.Layout.Repeats = append(d.Layout.Repeats, j.stores.left.decl.Name)
		}
		if j.keepRight {
			d.Layout.Repeats = append(d.Layout.Repeats, j.stores.right.decl.Name)
		}
		j.complete(j.stores.unmatched, d, serde.Name(key), serde.Name(left)+"|"+serde.Name(right))
	}
}

func (j *streamJoin) complete(ref *storeRef, d *state.Decl, key, value string) {
	if d.OldName != "" { // the old name is that of the join; add the ending of this store
		d.OldName += strings.TrimPrefix(d.Name, j.name)
	}
	d.Key, d.Value, d.Read = key, value, nil
	ref.set(j.out.node, d, j.o)
}

// runningJoin returns the part of the operator that both sides share in a task. The first call
// creates it.
func runningJoin[K comparable, R any](w *wiring, j *streamJoin) *operator.StreamJoin[K, R] {
	if w.built[j] == nil {
		w.built[j] = operator.NewStreamJoin(w.task, j.out.run, operator.StreamJoin[K, R]{
			Store: j.stores.left.decl.Name, Spec: j.spec, UnmatchedLate: j.o.unmatchedLate,
			Key: typed[K](j.boundKey(w)), Next: (*typedNode[K, R])(j.out).receive(w), Unmatched: j.unmatched(w),
		})
	}
	return w.built[j].(*operator.StreamJoin[K, R])
}

func (j *streamJoin) boundKey(w *wiring) any { return j.left.key.bindToStore(w, j.stores.left, true) }

// unmatched returns the store of unmatched records in a task, if the join has one.
func (j *streamJoin) unmatched(w *wiring) *buffer.Unmatched {
	if j.stores.unmatched == nil {
		return nil
	}
	rows, err := operator.Store[*buffer.Unmatched](w.task, j.stores.unmatched.decl.Name)
	w.fail(err)
	return rows
}

// side returns one side of the join in a task. Its Value is nil: value has the serde.
func (j *streamJoin) side(w *wiring, side buffer.Side) (_ operator.JoinSide[any], value any) {
	in, ref, sendsUnmatched := &j.left, j.stores.left, j.keepLeft
	if side == buffer.Right {
		in, ref, sendsUnmatched = &j.right, j.stores.right, j.keepRight
	}
	b, key := j.out.b, j.boundKey(w)
	records, err := operator.Store[*buffer.Join](w.task, ref.decl.Name)
	w.fail(err)
	value = in.value.bindToStore(w, ref, false)
	return operator.JoinSide[any]{Side: side, Records: records, SendsUnmatched: sendsUnmatched,
		RawKey:   b.copiesBytes(in.from.fromKey, in.key, key) && !in.from.at.node.isRepartitioned(),
		RawValue: b.copiesBytes(in.from.fromValue, in.value, value)}, value
}

func joinSide[V any](w *wiring, j *streamJoin, side buffer.Side) operator.JoinSide[V] {
	s, value := j.side(w, side)
	return operator.JoinSide[V]{Side: side, Records: s.Records, Value: typed[V](value), SendsUnmatched: s.SendsUnmatched,
		RawKey: s.RawKey, RawValue: s.RawValue}
}
