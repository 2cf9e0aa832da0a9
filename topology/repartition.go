package topology

import (
	"reflect"
	"slices"
	"strings"

	"github.com/kolkstreams/kolk/internal/codec/shape"
	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/operator"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/state/span"
	"github.com/kolkstreams/kolk/serde"
)

// Repartition writes the stream to the topic `<application>-<name>-repartition`, partitioned by its
// current key, and reads it again. Records with a null key are dropped and counted, unless a later
// operator such as LeftJoinTable uses them.
//
// Unchanged keys without a schema keep their bytes. If the stream is joined with a topic that has
// another built-in key serde or PartitionedAs, records go to that topic's partitions. Keys with a
// schema get the schema of the joined topic.
//
// Records do not follow the joined topic if they reach an operator that writes a store, before or
// after the join, with no other repartition topic in between. Then use RepartitionAs with the
// joined topic's partitioner. For a topic with PartitionedByKey, always use RepartitionBy with the
// same function.
//
// Keys that follow no joined topic are hashed as Java does, whatever the input's partitioner. So
// upstream of existing state, the keys of other producers need RepartitionAs or RepartitionBy.
// App.Run refuses to start if it sees that a new Repartition would separate keys from their state,
// but it cannot see that in every case. To keep keys with their state, also put the new topic
// before any WithKey that changes the key's serde.
//
// Repartition cannot match a joined topic whose keys have other bytes than its own serde writes,
// such as JSON with spaces. Read that topic with Topic.Repartitioned.
//
// If a deploy adds Repartition upstream of existing state, the stores keep their rows, and closed
// windows stay closed. Add no store in the same deploy, or the command plan reports the old stores
// as incomplete. With NewUnordered, a repartition topic can change the order of records, and with
// it the results of joins with tables, TTLs and timers.
func (s Stream[K, V]) Repartition(name string, opts ...GroupOption) Stream[K, V] {
	return streamOf[K, V](flowOf(s.s).repartitionBy(name, nil, true, opts))
}

// RepartitionAs is Repartition with the partitioner of another client. So the keys of that client
// reach the state that they had without the repartition topic, if it has the partition count of
// that state. Do not change the partitioner of a topic that feeds state: its rows do not move.
//
// Use it also before a join with a topic that has PartitionedAs, if the records reach a store, such
// as that of a window, before another repartition topic.
func (s Stream[K, V]) RepartitionAs[P partitioners](name string, p P, opts ...GroupOption) Stream[K, V] {
	return streamOf[K, V](flowOf(s.s).repartitionAs(name, Partitioner(p).hash, opts))
}

func (f *flow) repartitionAs(name string, hash graph.KeyHash, opts []GroupOption) *flow {
	if f == nil {
		return nil
	}
	o := f.at.b.gather(opts)
	o.hash = hash
	return f.repartition(name, nil, nil, o, nil)
}

// RepartitionBy is Repartition with a function that chooses the partition, from 0 to n-1.
func (s Stream[K, V]) RepartitionBy(
	name string, partition func(k K, v V, n int) int, opts ...GroupOption,
) Stream[K, V] {
	return streamOf[K, V](flowOf(s.s).repartitionBy(name, partitioning(partition), partition != nil, opts))
}

func (f *flow) repartitionBy(name string, partition func(k, v any, n int) int, given bool, opts []GroupOption) *flow {
	if f == nil {
		return nil
	}
	b := f.at.b
	o := b.gather(opts)
	if !given {
		b.faults.add(len(b.nodes), name, "the function is nil", "give a function, or use Repartition", o.place)
	}
	out := f.repartition(name, partition, nil, o, nil)
	out.at.isPlain = partition == nil
	return out
}

// repartition is flow.repartition with types.
func repartition[K comparable, V any](
	s *stream[K, V], name string, partition func(K, V, int) int, owner *state.Decl, o settings,
) *stream[K, V] {
	return streamOf[K, V](flowOf(s).repartition(name, partitioning(partition), owner, o, nil)).s
}

// combiner returns the operator that combines records before they are written to a repartition
// topic, and the function that sends what it holds. key and value are the serdes of the topic.
type combiner func(t *engine.Context, n *graph.Node, key, value, next any) (receive any, flush func())

// repartition sends a stream through a repartition topic. owner is the store that needs the topic.
// partition, owner and combine may be nil.
func (f *flow) repartition(
	name string, partition func(k, v any, n int) int, owner *state.Decl, o settings, combine combiner,
) *flow {
	b, types := f.at.b, f.at.types
	b.count += 3
	topic := &graph.Topic{Name: name, Repartition: true}
	o.derived = true
	filter := f.addNode(opKeyFilter.named(name+"-repartition-filter"), o).node
	sink := b.addOutlet(types, opRelay.named(name+"-repartition-sink"), o, filter)
	x := &repartitionSerdes{declared: serdes{f.key, f.value}, isUnchanged: f.fromValue != nil && combine == nil}
	sink.kind, sink.topic, sink.binds, sink.run.Serdes = sinkNode, topic, x.binds(serde.Owns), &x.forTools
	out := fromTopic(sink, opRelay.named(name+"-repartition-source"), topic, owner, partition != nil, o, x.readers)
	if combine != nil {
		sink.run.Traits = opPartials.traits
	}
	out.node.setKeys(f.key)
	out.keepsKeys, out.format, out.hash = f.fromKey != nil, &x.serdes, o.hash
	b.later = append(b.later, func() {
		x.resolve(filter, out.node)
		filter.passNulls = filter.nullKeysWanted()
	})
	target := func(w *wiring) operator.Target {
		full := topic.Full(w.task.Env().App)
		key, value := x.bind(w, full, serde.Owns)
		return operator.Target{Topic: full, Key: key, Value: value,
			RawKey: b.copiesBytes(f.fromKey, x.key, key.Serde), RawValue: b.copiesBytes(f.fromValue, x.value, value.Serde),
			Tail: span.TailOf(x.key.s), Partition: partition, Hash: o.hash, IsInternal: true, IsLenient: x.isLenient(),
			Place: out.node.placer(w), Same: filter.sameAsSources(w.task.Sub, &x.serdes)}
	}
	// Where null stands for a value, the functions downstream would get one that nobody has sent.
	if partition == nil && types.value.Elem().Kind() != reflect.Pointer {
		out.hasTombstones = true
		sink.takeTombstones = func(w *wiring, key any, _ bool) func(*engine.Rec) {
			if to := target(w); to.Value.SetNull == nil {
				return f.writeTombstones(w, sink.node, to, key)
			}
			return nil
		}
	}
	f.at.attach(filter, func(w *wiring) any {
		to, port := target(w), types.newPort()
		key, value := to.Key, to.Value
		send, err := operator.Sink(w.task, sink.run, to, port)
		w.fail(err)
		if combine != nil && w.err == nil {
			next := types.newPort().Sending(w.task, sink.run, x.key.typ.Format(key.Serde), x.value.typ.Format(value.Serde),
				port.Receive(send))
			combined, flush := combine(w.task, sink.run, key.Serde, value.Serde, next)
			w.commitFlushes = append(w.commitFlushes, commitFlush{sink.id, flush})
			port = types.newPort()
			send = port.To(combined)
		}
		if !filter.passNulls {
			send = operator.DropNullKeys(w.task, filter.run, send)
		}
		return port.Receive(send)
	})
	return &flow{at: out, key: f.key, value: f.value, fromKey: &x.declared.key, fromValue: &x.declared.value}
}

// repartitionSerdes has the serdes for a repartition topic.
type repartitionSerdes struct {
	declared    serdes
	serdes      // set by resolve, like forTools
	forTools    graph.Serdes
	isUnchanged bool // the values may have the bytes of their producer
}

// resolve sets the serdes. Faults are reported at n. source reads the topic.
func (x *repartitionSerdes) resolve(n, source *node) {
	x.serdes = x.declared
	x.require(n)
	x.key.s = source.keysOf(x.key)
	x.forTools = graph.Serdes{Key: x.key.typ.PointerTo(x.key.s), Value: x.value.typ.PointerTo(x.value.s),
		Hash: source.hash}
}

func (x *repartitionSerdes) isLenient() bool {
	return x.isUnchanged && len(shape.In(x.value.s)) > 0 &&
		strings.HasSuffix(strings.TrimRight(serde.Name(x.value.s), ")"), "json")
}

// readers binds the serdes for the source of the topic.
func (x *repartitionSerdes) readers(w *wiring, topic string) (key, value operator.Codec) {
	key, value = x.bind(w, topic, serde.Owns)
	if w.err != nil || !x.isLenient() {
		return key, value
	}
	return key, anyCodec{s: value.Serde, typ: x.value.typ}.bind(w, topic, false, serde.Reads)
}

// fromTopic adds the source of the repartition topic that sink writes.
func fromTopic(
	sink *outlet, l label, topic *graph.Topic, owner *state.Decl, hasPartitioner bool, o settings,
	serdes func(w *wiring, topic string) (key, value operator.Codec),
) *outlet {
	out := sink.b.addOutlet(sink.types, l, o)
	out.kind, out.topic, out.declared, out.owner, out.from, out.partitions, out.hasPartitioner = source, topic, topic.Name,
		owner, sink.node, o.partitions, hasPartitioner
	out.reader = func(w *wiring) {
		key, value := serdes(w, topic.Full(w.task.Env().App))
		if w.err != nil {
			return
		}
		var records *int64
		if out.counted {
			records = w.records(out.node)
		}
		port := out.types.newPort()
		next := operator.Separate(w.task, out.run, records, port.To(out.receive(w)))
		events := operator.ToStream(w.task, out.run, value, true, next)
		events.Delete = out.node.wireTombstones(w, port.Key)
		if reflect.TypeOf(port.Value).Elem().Kind() == reflect.Pointer { // a null was written for a nil pointer
			events.TakesNull = true
		}
		w.read(checkKeys(w, out.node, operator.NewSource(w.task, out.run, port, key, value, nil, events), nil))
	}
	return out
}

// nullKeysWanted reports whether a node after n needs records with a null key. Nodes behind further
// repartition topics count too.
func (n *node) nullKeysWanted() bool {
	return slices.ContainsFunc(n.b.nodes, func(x *node) bool { return x.nullKeys && slices.Contains(x.upstream(), n) })
}
