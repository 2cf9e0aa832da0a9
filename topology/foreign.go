package topology

import (
	"fmt"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/operator"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/state/span"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
)

// JoinForeign joins each row of t with the row of another table whose key it contains: for example,
// orders with their customers. key returns this foreign key, or false if the row has none. A row
// without a foreign key is not in the result, and is counted as "null_key". A row whose foreign key
// has no row in the other table is not in the result either. The result is updated when either side
// changes. The tables need not be co-partitioned.
//
// To find the other row's partition, the foreign key is encoded with the other table's serde and
// schema. If librdkafka or sarama writes that table, declare its PartitionedAs. Declare it
// Repartitioned if its producers serialize keys differently from kolk, or may change their key
// schema.
//
// An update of t goes through two internal topics before the result changes. An update of the other
// table goes through one topic, once for each row that refers to it. Until then the result has the
// old row. If a row of t changes again in the meantime, some of its values have no result, but the
// last one has, and so has a row that never stops changing. Answers from foreign keys that the row
// has left are dropped and counted as "stale". Because the result lags behind its inputs, a stream
// that is joined with it finds outdated rows in a backlog. Join the stream with one table after the
// other instead.
//
// A row's last value has exactly one result, also across restarts, if each update of the row has a
// later time than the one before. Only a delete can come twice. If updates have equal times, or t
// is itself a join or has SourceIsChangelog or SkipUnchanged, the result may have the headers of an
// earlier update. It can then come twice if the task restarts at that moment, or has very many such
// rows in flight. If a row's time goes back, as after the delete of a joined row, its result may
// come first with the later time, and again with its own.
//
// key must depend only on the row. If key fails for a row, the error policy decides. If the
// application continues, the result keeps its old row until the row of t changes again.
//
// The topics are `<application>-<name>-subscription-registration-topic` and
// `<application>-<name>-subscription-response-topic`. The store `<name>-subscription-store` has one
// small entry per row of t. Both tables are stored. The result is stored as `<name>-result`, but
// only if something needs it, such as a grouping. Stored gives it another name.
func (t Table[K, V]) JoinForeign[K2 comparable, V2, R any](
	name string, right Table[K2, V2], key func(K, V) (k2 K2, ok bool), f func(V, V2) R, opts ...ForeignOption,
) Table[K, R] {
	return joinForeign(t.t, name, right, key, operator.Inner(f), f != nil, opts)
}

// LeftJoinForeign is JoinForeign, but rows of t without a match are kept: f gets nil. A row that
// loses its foreign key or its match gets a new result, where JoinForeign would delete it. f may
// keep the pointer: it points to a copy.
func (t Table[K, V]) LeftJoinForeign[K2 comparable, V2, R any](
	name string, right Table[K2, V2], key func(K, V) (k2 K2, ok bool), f func(V, *V2) R, opts ...ForeignOption,
) Table[K, R] {
	return joinForeign(t.t, name, right, key, operator.Left(f), f != nil, opts)
}

// maxForeignName is the longest name of a foreign-key join. It leaves room for the endings of all
// names derived from it.
const maxForeignName = 150

// foreignJoin has the parts of a foreign-key join. A row of the left table subscribes to the row of
// the right table that it refers to. The right side answers at once, and again whenever its row
// changes.
type foreignJoin[K comparable, V any, K2 comparable, V2, R any] struct {
	left   *table[K, V]
	right  *table[K2, V2]
	key    func(K, V) (K2, bool)
	joiner operator.Joiner[V, V2, R]

	foreignNodes
	registrationTopic, responseTopic *graph.Topic
	subscriptions                    *state.Decl
	// partition returns the partition of a row of the right table. It is nil if the key's hash
	// decides.
	partition func(K2, int) int

	// The serdes are set by Build.
	keySerde     serde.Serde[K]
	valueSerde   serde.Serde[V]
	foreignSerde serde.Serde[K2]
	rightSerde   serde.Serde[V2]
}

// foreignNodes are the nodes of a foreign-key join.
type foreignNodes struct {
	registration, registrationSink *node // left side: creates subscriptions, writes them
	receive, joinForeign           *node // right side: stores subscriptions, answers them
	republish, responseSink        *node // right side: answers again after updates, writes answers
	subscribed                     *node // right side: the source of subscriptions
	resolver                       *node // left side: joins answers with the left rows
	forTools                       *graph.ForeignJoin
}

func joinForeign[K comparable, V any, K2 comparable, V2, R any](
	left *table[K, V], name string, other Table[K2, V2], key func(K, V) (K2, bool),
	joiner operator.Joiner[V, V2, R], given bool, opts []ForeignOption,
) Table[K, R] {
	if left == nil {
		return Table[K, R]{}
	}
	o := gather(left.at.b, opts)
	b := left.at.b
	b.count += 13
	if problem, remedy := b.badForeignName(name); problem != "" {
		b.faults.add(len(b.nodes), name, problem, remedy, o.place)
		return Table[K, R]{}
	}
	named := o
	if !o.named {
		named.name = name + "-result"
	}
	o.derived = true
	x := &foreignJoin[K, V, K2, V2, R]{left: left, key: key, joiner: joiner,
		registrationTopic: &graph.Topic{Name: name, Repartition: true, Ending: "subscription-registration-topic"},
		responseTopic:     &graph.Topic{Name: name, Repartition: true, Ending: "subscription-response-topic"}}
	x.registration = x.addNode(name+"-subscription-registration-processor", o, left.at.node)
	x.registration.needs(given && key != nil)
	if !sameBuilder(x.registration, other.t != nil, func() *Builder { return other.t.at.b }, "table") {
		return Table[K, R]{}
	}
	right := other.t
	x.right = right
	x.findPartitioner()
	registrationSource, responseSource := x.addNodes(name, o)
	out := add[K, operator.Change[R]](b, opResolve.named(named.name), named, x.resolver)
	out.main = x.registration
	x.declareSubscriptions(b, name, o)
	to := newTable(out, left.key, inherit[V, R](left.value, out.node), tableInfo{boundedBy: []*tableInfo{left.info},
		lag: left.info.deleteLag().joined(right.info.deleteLag(), joiner.KeepLeft, false)})
	to.info.addStore = func() *storeRef {
		rows := declare[K, R](b, name+"-result", store.FiniteKeys(1), settings{place: o.place})
		rows.setOwner(out.node, to.key, to.value)
		rows.bounds, rows.derived = left.info.boundingStores(), true
		to.kept.rows = rows
		return rows.storeRef
	}
	x.subscribed = registrationSource
	x.subscribed.setKeys(eraseKey(right.key))
	registrationSource.reader = func(w *wiring) { x.readSubscriptions(w, registrationSource) }
	responseSource.reader = func(w *wiring) {
		x.readResponses(w, responseSource, operator.StoreRows(w.task, out.run, to.of(w), out.receive(w)))
	}
	x.joinForeign.lookupTables, x.resolver.lookupTables = append(x.joinForeign.lookupTables, right.info),
		append(x.resolver.lookupTables, left.info)
	left.info.isLookedUp, left.info.needsOld, left.info.isJoined = true, true, true
	right.info.isLookedUp, right.info.isJoined = true, true
	left.at.attach(x.registration, x.wireLeft)
	right.at.attach(x.republish, x.wireRight)
	b.later = append(b.later, func() {
		x.keySerde, _ = left.key.require(x.registration, "key")
		x.valueSerde, _ = left.value.require(x.registration, "value")
		x.foreignSerde, _ = right.key.require(x.joinForeign, "key")
		x.rightSerde, _ = right.value.require(x.joinForeign, "value")
		x.forTools.SkipsLeftUpdates = left.info.skippers() != nil
	})
	return Table[K, R]{to}
}

// badForeignName returns the reason why a foreign-key join cannot have a name, and what to do.
func (b *Builder) badForeignName(name string) (problem, remedy string) {
	if problem := state.BadName(name, maxForeignName); problem != "" {
		return problem, fmt.Sprintf("use letters, digits, '.', '_' and '-', at most %d of them", maxForeignName)
	}
	if first := b.names[name+"-subscription-registration-processor"]; first != nil {
		return "two foreign-key joins have this name; the other is declared at " + first.run.Place,
			"give one of them another name"
	}
	return "", ""
}

// findPartitioner sets partition. It reports a fault if rows cannot be found by their keys alone.
func (x *foreignJoin[K, V, K2, V2, R]) findPartitioner() {
	for _, src := range x.right.at.node.sources() {
		if f, ok := src.byKey.(func(K2, int) int); ok {
			x.partition = f
		} else if src.hasPartitioner {
			x.registration.fault("the right table's rows are not partitioned by their keys alone, so they cannot be found by "+
				"foreign keys: "+src.topic.Name+" has a partitioning of its own",
				"declare the topic PartitionedByKey if that is how it is partitioned; else add .Repartitioned() to the Topic")
		}
	}
}

func (x *foreignJoin[K, V, K2, V2, R]) addNode(name string, o settings, parents ...*node) *node {
	n := add[K2, operator.Subscription](x.left.at.b, opForeign.named(name), o, parents...).node
	n.main = x.registration
	return n
}

// addNodes adds all nodes between registration and the result. It returns the sources of the two
// topics.
func (x *foreignJoin[K, V, K2, V2, R]) addNodes(name string, o settings) (registrationSource, responseSource *node) {
	x.registrationSink = x.addNode(name+"-subscription-registration-sink", o, x.registration)
	x.registrationSink.kind, x.registrationSink.topic = sinkNode, x.registrationTopic
	registrationSource = x.addNode(name+"-subscription-registration-source", o)
	x.receive = x.addNode(name+"-subscription-receive", o, registrationSource)
	x.joinForeign = x.addNode(name+"-subscription-join-foreign", o, x.receive)
	x.republish = x.addNode(name+"-foreign-join-subscription", o, x.right.at.node)
	x.responseSink = x.addNode(name+"-subscription-response-sink", o, x.joinForeign, x.republish)
	x.responseSink.kind, x.responseSink.topic = sinkNode, x.responseTopic
	responseSource = x.addNode(name+"-subscription-response-source", o)
	x.resolver = x.addNode(name+"-subscription-response-resolver", o, responseSource)
	if !x.joiner.KeepLeft { // the resolver may subscribe again
		x.registrationSink.parents = append(x.registrationSink.parents, x.resolver)
		x.registrationSink.run.Returns = x.resolver.run
	}
	read := func(n, sink, like *node) {
		n.kind, n.topic, n.from, n.partitionsLike, n.hasPartitioner = source, sink.topic, sink, like, like.hasPartitioner
	}
	read(registrationSource, x.registrationSink, x.right.at.node.sources()[0])
	read(responseSource, x.responseSink, x.left.at.node.sources()[0])
	x.forTools = &graph.ForeignJoin{Name: name, Subscriptions: registrationSource.run, Responses: responseSource.run,
		Resolver: x.resolver.run}
	registrationSource.run.Foreign, responseSource.run.Foreign, x.resolver.run.Foreign = x.forTools, x.forTools, x.forTools
	return registrationSource, responseSource
}

// declareSubscriptions declares the store of subscriptions. It has an entry for each row of the
// left table that has a foreign key.
func (x *foreignJoin[K, V, K2, V2, R]) declareSubscriptions(b *Builder, name string, o settings) {
	rows := declare[string, operator.Subscription](b, name+"-subscription-store", store.FiniteKeys(1),
		settings{place: o.place})
	rows.setOwner(x.receive, codec[string]{s: operator.SubscriptionKeys()},
		codec[operator.Subscription]{s: operator.Subscriptions()})
	rows.bounds, rows.isUsed, rows.derived = x.left.info.boundingStores(), true, true
	complete := rows.complete
	rows.complete = func() {
		complete()
		rows.decl.KeySerdes, rows.keyType = []any{x.foreignSerde, x.keySerde}, nil
		rows.decl.Layout = operator.SubscriptionLayout(x.foreignSerde)
		x.forTools.Keys = map[*graph.Node]any{x.forTools.Subscriptions: x.foreignSerde, x.forTools.Responses: x.keySerde}
	}
	x.subscriptions, x.forTools.Store = rows.decl, rows.decl.Name
	x.receive.uses(rows.decl)
	x.republish.uses(rows.decl)
}

// foreign returns the serde of foreign keys for a task. The encoded foreign key decides to which
// partition a subscription goes. So it must have the same bytes as the key of the right table.
func (x *foreignJoin[K, V, K2, V2, R]) foreign(w *wiring) serde.Serde[K2] {
	return bindToSource(w, x.right.at.node, x.foreignSerde, serde.Copies)
}

func (x *foreignJoin[K, V, K2, V2, R]) primary(w *wiring) serde.Serde[K] {
	return bindAt(w, x.keySerde, x.registrationTopic.Full(w.task.Env().App)+"-pk", true, serde.Owns)
}

// digest returns the function that hashes rows of the left table. It hashes the stored bytes if the
// table is stored.
func (x *foreignJoin[K, V, K2, V2, R]) digest(w *wiring) operator.Digest[K, V] {
	s := bindAt(w, x.valueSerde, x.registrationTopic.Full(w.task.Env().App)+"-vh", false, serde.Owns)
	d := operator.Digest[K, V]{Value: s}
	if rows := x.left.open(w); rows != nil {
		d.Rows, _ = rows.(state.Encoder[K])
	}
	return d
}

// subscriber returns the operator that creates subscriptions, for the node at. It returns nil after
// an error, which it keeps in w.
func (x *foreignJoin[K, V, K2, V2, R]) subscriber(w *wiring, at *node) *operator.Subscriber[K, V, K2] {
	s, err := operator.NewSubscriber(w.task, at.run,
		operator.SubscriptionOptions[K, V, K2]{Topic: x.registrationTopic.Full(w.task.Env().App),
			Sink: x.registrationSink.run, Key: x.primary(w),
			ForeignSerde: x.foreign(w), Tail: span.TailOf(x.foreignSerde), Partition: x.partition, Hash: x.digest(w),
			ForeignKey: x.key, IsLeftJoin: x.joiner.KeepLeft, Place: x.subscribed.placer(w),
			MayForgetRows: x.left.info.mayForgetRows(w)})
	w.fail(err)
	return s
}

func (x *foreignJoin[K, V, K2, V2, R]) wireLeft(w *wiring) engine.Receive[K, operator.Change[V]] {
	if s := x.subscriber(w, x.registration); s != nil {
		return operator.OnlyNewest(w.task, x.registration.run, s.Receive)
	}
	return nil
}

// rightSide returns the subscriptions of a task, and the operator that answers them. Errors are
// kept in w.
func (x *foreignJoin[K, V, K2, V2, R]) rightSide(w *wiring) (operator.SubscriptionRows, *operator.Responder[V2]) {
	full := x.responseTopic.Full(w.task.Env().App)
	value := bindAt(w, x.rightSerde, full, false, serde.Owns)
	to := &operator.Responder[V2]{Topic: full, Sink: x.responseSink.run, Value: value, AnswersEnds: !x.joiner.KeepLeft}
	w.fail(to.Open(w.task))
	rows, err := operator.Store[operator.SubscriptionRows](w.task, x.subscriptions.Name)
	w.fail(err)
	return rows, to
}

func (x *foreignJoin[K, V, K2, V2, R]) wireRight(w *wiring) engine.Receive[K2, operator.Change[V2]] {
	rows, to := x.rightSide(w)
	return operator.Republish(w.task, x.republish.run, rows, x.foreign(w), to)
}

func (x *foreignJoin[K, V, K2, V2, R]) readSubscriptions(w *wiring, from *node) {
	rows, to := x.rightSide(w)
	key, right := x.foreign(w), side[K2, V2]{lookup: x.right.lookup}.partner(w)
	if w.err != nil {
		return
	}
	take := operator.ReceiveSubscriptions(w.task, x.receive.run, x.joinForeign.run, rows, right, to)
	w.read(checkKeys(w, from, operator.SourceFor(w.task, from.run, key, operator.Subscriptions(), take), nil))
}

func (x *foreignJoin[K, V, K2, V2, R]) readResponses(
	w *wiring, from *node, next engine.Receive[K, operator.Change[R]],
) {
	// A row subscribes when it is sent. So answers must be compared with the rows as they were last
	// sent.
	left := side[K, V]{lookup: x.left.lookup}.partner(w)
	key, digest, subscriber := x.primary(w), x.digest(w), x.subscriber(w, x.resolver)
	value := bindAt(w, x.rightSerde, x.responseTopic.Full(w.task.Env().App), false, serde.Owns)
	if w.err != nil {
		return
	}
	var resubscribe func(*engine.Rec, K, operator.Row[V]) bool
	if !x.joiner.KeepLeft {
		resubscribe, subscriber.Hold = subscriber.Resubscribe, w.task.Clocks().Returns(x.resolver.run)
	}
	take := operator.Resolve(w.task, x.resolver.run, x.joiner, left, digest, subscriber.Tag, resubscribe, next)
	w.read(operator.SourceFor(w.task, from.run, key, operator.Responses(value), take))
}
