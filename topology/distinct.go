package topology

import (
	"fmt"
	"reflect"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/operator"
	"github.com/kolkstreams/kolk/internal/operator/rank"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
)

// CountDistinct counts exactly how many different members the records of each key have. It sends an
// update only when the count changes. Records with a null value are dropped and counted.
//
// The store name has the counts, and `<name>-members` a small row for each key and member. The
// bound is that of the members: FiniteKeys says how many there are, of all keys together. With a
// TTL, a member leaves the count when it has not been seen for that long, and a count of 0 is
// deleted. That happens up to an eighth of the TTL later. A record that is older than the TTL is
// dropped and counted as "expired".
//
// An M must be a type that a key may have. Its serde is found as that of an id in
// Stream.Deduplicate. Members are equal if their bytes are, and one that is encoded as null does
// not count. To count the members of rows that change, use GroupedTable.CountDistinct.
//
// A deploy can add, change or remove the TTL. An added one counts from when a member was first
// seen. After a crash under kolk.AtLeastOnce, a record can be counted twice, and an expiry can
// lower a count twice. For a hot key, make the values small before GroupBy, and send the results
// with OnCommit or Final.
func (g Grouped[K, V]) CountDistinct[M comparable](
	name string, bound store.Bound, member func(V) M, opts ...StateOption,
) Table[K, int64] {
	if g.g == nil {
		return Table[K, int64]{}
	}
	b := g.g.s.at.b
	o := gather(b, opts)
	rows := declare[K, int64](b, name, store.FiniteKeys(1), o)
	x := addMembers[K, M](g.g, rows.storeRef, limitsOf(bound), o)
	rows.bounds = []*storeRef{x.second.storeRef}
	t := tableBehind(x.second, opDistinct, x.key, codec[int64]{s: serde.Int64()}, rows, member != nil)
	t.at.forRows = distinctRows
	x.at.attach(t.at.node, func(w *wiring) engine.Receive[K, V] {
		d, table := x.open(w), t.open(w)
		if w.err != nil {
			return nil
		}
		to := operator.ResultsByKey(w.task, t.at.run, table, d.Sets.Rows, t.info.sendsOld, t.at.receive(w))
		return operator.CountDistinct(w.task, t.at.run, d, member, to)
	})
	return Table[K, int64]{t}
}

// CountDistinct is Grouped.CountDistinct for each key and window. The members expire with their
// window. Build rejects sliding windows. A final result has the latest time of the records that
// brought a new member, so its time, unlike its count, depends on the order of arrival.
func (w Windowed[K, V]) CountDistinct[M comparable](
	name string, member func(V) M, opts ...StateOption,
) WindowTable[K, int64] {
	if w.g == nil {
		return WindowTable[K, int64]{}
	}
	b := w.g.s.at.b
	o := gather(b, opts)
	rows := declareWindows[K, int64](b, name, w.spans, o)
	x := addMembers[K, M](w.g, rows.storeRef, state.Decl{}, o)
	t := windowsBehind(x.second, opDistinct, x.key, codec[int64]{s: serde.Int64()}, rows, member != nil)
	t.at.forRows = distinctWindowRows
	x.at.attach(t.at.node, func(w *wiring) engine.Receive[K, V] {
		d := x.open(w)
		windows := runningWindows(t, w)
		if w.err != nil {
			return nil
		}
		return operator.CountDistinct(w.task, t.at.run, d, member, operator.ResultsByWindow(windows, t.at.run))
	})
	return WindowTable[K, int64]{t}
}

// Sets are 64 sets of members, numbered from 0, which belong to the aggregate that a function of
// AggregateDistinct gets. They are valid only during the call.
type Sets[M comparable] struct{ members *operator.Members[M] }

// Add adds m to a set. It returns by how much the set has grown: 1 if m is new there, else 0.
func (s Sets[M]) Add(set int, m M) int64 {
	if operator.AddMember(s.members, set, m) {
		return 1
	}
	return 0
}

// AggregateDistinct is Aggregate with sets, for several distinct counts and other numbers in one
// row. The sets are no part of the aggregate: the store `<name>-members` has one small row for each
// key and member, whichever sets it is in. If add fails, the sets stay as they were too. They also
// stay if it deletes the aggregate by returning a nil pointer. A known member costs one lookup, and
// no write unless there is a TTL.
//
// The bound is that of both stores, so FiniteKeys counts the members of all keys together. With a
// TTL, a member is forgotten when it has not been added to any set for that long. It is new again
// after that, and the aggregate is not told. For the type M see CountDistinct.
//
// The commands state set and savepoint restore --rows can change the aggregate, but leave its
// members as they are.
func (g Grouped[K, V]) AggregateDistinct[M comparable, A any](
	name string, state serde.Serde[A], bound store.Bound, add func(K, V, A, Sets[M]) A, opts ...StateOption,
) Table[K, A] {
	if g.g == nil {
		return Table[K, A]{}
	}
	b, limits := g.g.s.at.b, limitsOf(bound)
	o := gather(b, opts)
	rows := declare[K, A](b, name, bound, o)
	limits.Faults = nil // reported for the first store
	x := addMembers[K, M](g.g, rows.storeRef, limits, o)
	x.second.isAside = true
	t := tableBehind(x.second, opDistinct, x.key, codec[A]{s: state}, rows, add != nil)
	t.at.forRows, t.at.folds = distinctRows, true
	x.at.attach(t.at.node, func(w *wiring) engine.Receive[K, V] {
		d, table, next := x.open(w), t.open(w), t.at.receive(w)
		if w.err != nil {
			return nil
		}
		operator.Expiry(w.task, t.at.run, name, table, t.info.sendsOld, next)
		return operator.AggregateDistinct(w.task, t.at.run, d, addingTo(d, add), table, t.info.sendsOld, next)
	})
	return Table[K, A]{t}
}

// AggregateDistinct is Grouped.AggregateDistinct for each key and window. Each window has sets of
// its own, which expire with it. Unlike without windows, null values are added. Build rejects
// sliding windows.
func (w Windowed[K, V]) AggregateDistinct[M comparable, A any](
	name string, aggregates serde.Serde[A], add func(K, V, A, Sets[M]) A, opts ...StateOption,
) WindowTable[K, A] {
	if w.g == nil {
		return WindowTable[K, A]{}
	}
	b := w.g.s.at.b
	o := gather(b, opts)
	rows := declareWindows[K, A](b, name, w.spans, o)
	x := addMembers[K, M](w.g, rows.storeRef, state.Decl{}, o)
	x.second.isAside = true
	t := windowsBehind(x.second, opDistinct, x.key, codec[A]{s: aggregates}, rows, add != nil)
	t.at.forRows, t.at.folds = distinctWindowRows, true
	x.at.attach(t.at.node, func(w *wiring) engine.Receive[K, V] {
		d := x.open(w)
		windows := runningWindows(t, w)
		if w.err != nil {
			return nil
		}
		return operator.AggregateDistinctWindows(windows, t.at.run, d, addingTo(d, add))
	})
	return WindowTable[K, A]{t}
}

func addingTo[K, M comparable, V, A any](d *operator.Distinct[K, M], add func(K, V, A, Sets[M]) A) func(K, V, A) A {
	return func(k K, v V, a A) A { return add(k, v, a, Sets[M]{&d.Members}) }
}

// members is the store of the members of distinct counts, with its node.
type members[K, M comparable, V any] struct {
	second *second
	at     *typedNode[K, V]
	key    codec[K]
	open   func(*wiring) *operator.Distinct[K, M]
}

func addMembers[K, M comparable, V any](
	g *grouped[K, V], first *storeRef, limits state.Decl, o settings,
) members[K, M, V] {
	s, b := g.at(first.decl.Name, first.decl, nil), g.s.at.b
	member := idCodec[K, V, M](s)
	x := declareSecond(b, first, "-members", limits, membersLayout("members", member, first))
	at := addSecond(s.at, s.key, x, o)
	at.node.aggregates(g.o)
	return members[K, M, V]{x, at, s.key, func(w *wiring) *operator.Distinct[K, M] {
		ms, _ := member.find(b)
		return &operator.Distinct[K, M]{Store: x.decl.Name, Key: keysOf(w, s.key, x), Members: operator.Members[M]{
			Sets: rank.Sets{Rows: x.rows(w), Expires: x.decl.TTL > 0}, Member: bind(w, ms, x.storeRef, false),
		}}
	}}
}

// membersLayout returns second.layout for a store with members.
func membersLayout[M comparable](name string, member codec[M], first *storeRef) func() (string, any) {
	return func() (string, any) {
		ms, ok := member.find(first.node.b)
		if problem, remedy := state.BadKey[M](); problem != "" {
			first.node.fault("its members: "+problem, remedy)
		} else if !ok {
			first.node.fault(fmt.Sprintf("no serde is known for its members, of type %v", reflect.TypeFor[M]()),
				first.node.b.serdeRemedy(reflect.TypeFor[M]()))
		} else {
			return name + "(" + serde.Name(ms) + ")", ms
		}
		return "", nil
	}
}
