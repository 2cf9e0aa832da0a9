package topology

import (
	"strings"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/operator"
	"github.com/kolkstreams/kolk/internal/shape"
	"github.com/kolkstreams/kolk/internal/span"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/serde"
)

// Repartition writes the stream to the topic `<application>-<name>-repartition`, partitioned by its
// current key, and reads it again. Records with a null key are dropped and counted, unless a later
// operator such as LeftJoinTable uses them.
func (s Stream[K, V]) Repartition(name string, opts ...GroupOption) Stream[K, V] {
	if s.s == nil {
		return s
	}
	return Stream[K, V]{repartition(s.s, name, nil, nil, gather(s.s.at.b, opts))}
}

// RepartitionBy is Repartition with a function that chooses the partition, from 0 to n-1.
func (s Stream[K, V]) RepartitionBy(
	name string, partition func(k K, v V, n int) int, opts ...GroupOption,
) Stream[K, V] {
	if s.s == nil {
		return s
	}
	o := gather(s.s.at.b, opts)
	if partition == nil {
		s.s.at.b.faults.add(len(s.s.at.b.nodes), name, "the function is nil", "give a function, or use Repartition", o.place)
	}
	return Stream[K, V]{repartition(s.s, name, partition, nil, o)}
}

// repartition sends a stream through a repartition topic. owner is the store that needs the topic,
// or nil.
func repartition[K comparable, V any](
	s *stream[K, V], name string, partition func(K, V, int) int, owner *state.Decl, o settings,
) *stream[K, V] {
	return repartitionWith(s, name, partition, owner, o, nil)
}

// combiner returns the operator that combines records before they are written to a repartition
// topic.
type combiner[K comparable, V any] func(t *engine.Task, n *engine.Node, key serde.Serde[K], value serde.Serde[V],
	next engine.Receive[K, V]) *operator.Combiner[K, V]

func repartitionWith[K comparable, V any](
	s *stream[K, V], name string, partition func(K, V, int) int, owner *state.Decl, o settings, combine combiner[K, V],
) *stream[K, V] {
	b := s.at.b
	b.count += 3
	topic := &engine.Topic{Name: name, Repartition: true}
	o.derived = true
	filter := add[K, V](b, name+"-repartition-filter", o, s.at.node)
	s.at.attach(filter.node, func(w *wiring) engine.Receive[K, V] {
		if filter.passNulls {
			return filter.receive(w)
		}
		return operator.DropNullKeys(w.task, filter.run, filter.receive(w))
	})
	x := &repartitionSerdes[K, V]{key: s.key, value: s.value, isUnchanged: s.fromValue != nil && combine == nil}
	var out *typedNode[K, V]
	b.later = append(b.later, func() {
		x.resolve(filter.node, out.node)
		filter.passNulls = filter.node.nullKeysWanted()
	})

	sink := add[K, V](b, name+"-repartition-sink", o, filter.node)
	sink.kind, sink.topic, sink.binds = sinkNode, topic, tryBind(&x.ks, &x.vs, serde.Owns)
	sink.run.Serdes = &engine.Serdes{Key: &x.ks, Value: &x.vs}
	filter.attach(sink.node, func(w *wiring) engine.Receive[K, V] {
		full := topic.Full(w.task.Env().App)
		key, value := x.bound(w, full)
		r, err := operator.Sink(w.task, sink.run, operator.Target[K, V]{Topic: full, Key: key, Value: value,
			RawKey: copiesBytes(b, s.fromKey, x.ks, key), RawValue: copiesBytes(b, s.fromValue, x.vs, value),
			Tail: span.TailOf(x.ks), Partition: partition, IsInternal: true, IsLenient: x.isLenient(),
			Place: out.node.placer[K](w)})
		w.fail(err)
		if combine != nil && w.err == nil {
			r = operator.Sending(w.task, sink.run, operator.FormatOf(key), operator.FormatOf(value), r)
			c := combine(w.task, sink.run, key, value, r)
			w.commitFlushes = append(w.commitFlushes, commitFlush{sink.id, c.Flush})
			return c.Receive
		}
		return r
	})

	out = fromTopic(sink.node, name+"-repartition-source", topic, owner, partition != nil, o, x.readers)
	out.node.setKeys(s.key)
	out.keepsKeys = s.fromKey != nil
	return &stream[K, V]{at: out, key: s.key, value: s.value, fromKey: &x.key, fromValue: &x.value}
}

// repartitionSerdes has the serdes for a repartition topic.
type repartitionSerdes[K comparable, V any] struct {
	key   codec[K]
	value codec[V]
	ks    serde.Serde[K]
	vs    serde.Serde[V]

	isUnchanged bool // the values may have the bytes of their producer
}

// resolve sets the serdes. Faults are reported at n. source reads the topic.
func (x *repartitionSerdes[K, V]) resolve(n, source *node) {
	x.ks, _ = x.key.require(n, "key")
	x.vs, _ = x.value.require(n, "value")
	x.ks = source.keysOf(x.ks)
}

func (x *repartitionSerdes[K, V]) bound(w *wiring, topic string) (serde.Serde[K], serde.Serde[V]) {
	key, err := operator.BindSerde(w.task, x.ks, topic, true, serde.Owns)
	w.fail(err)
	value, err := operator.BindSerde(w.task, x.vs, topic, false, serde.Owns)
	w.fail(err)
	return key, value
}

func (x *repartitionSerdes[K, V]) isLenient() bool {
	return x.isUnchanged && len(shape.In(x.vs)) > 0 && strings.HasSuffix(strings.TrimRight(serde.Name(x.vs), ")"), "json")
}

// readers is bound for the source of the topic.
func (x *repartitionSerdes[K, V]) readers(w *wiring, topic string) (serde.Serde[K], serde.Serde[V]) {
	key, value := x.bound(w, topic)
	if w.err != nil || !x.isLenient() {
		return key, value
	}
	value, err := operator.BindSerde(w.task, value, topic, false, serde.Reads)
	w.fail(err)
	return key, value
}

// fromTopic adds the source of the repartition topic that sink writes.
func fromTopic[K comparable, V any](
	sink *node, name string, topic *engine.Topic, owner *state.Decl, hasPartitioner bool, o settings,
	serdes func(*wiring, string) (serde.Serde[K], serde.Serde[V]),
) *typedNode[K, V] {
	out := add[K, V](sink.b, name, o)
	out.kind, out.topic, out.declared, out.owner, out.from, out.partitions, out.hasPartitioner = source, topic, topic.Name,
		owner, sink, o.partitions, hasPartitioner
	out.reader = func(w *wiring) {
		key, value := serdes(w, topic.Full(w.task.Env().App))
		if w.err != nil {
			return
		}
		var records *int64
		if out.counted {
			records = w.records(out.node)
		}
		next := operator.Separate(w.task, out.run, records, out.receive(w))
		events := operator.ToStream(w.task, out.run, value, true, next)
		if operator.IsNull[V]() != nil { // a null in the topic was written for a nil pointer
			events = func(r *engine.Rec, k K, v V, _ bool) { next(r, k, v) }
		}
		reader := operator.NewSource(w.task, out.run, key, value, nil, []operator.SourceReceive[K, V]{events})
		w.read(checkKeys(w, out.node, reader, nil))
	}
	return out
}

// nullKeysWanted reports whether a node after n needs records with a null key. Nodes behind further
// repartition topics count too.
func (n *node) nullKeysWanted() bool {
	reached := map[*node]bool{n: true}
	for _, x := range n.b.nodes[n.id:] { // parents come before their children
		if x.from != nil && reached[x.from] {
			reached[x] = true
		}
		for _, p := range x.parents {
			reached[x] = reached[x] || reached[p]
		}
		if reached[x] && x.nullKeys {
			return true
		}
	}
	return false
}
