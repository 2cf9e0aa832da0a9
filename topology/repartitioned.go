package topology

import (
	"context"
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/operator"
	"github.com/kolkstreams/kolk/internal/state"
)

// Partitioner is the default partitioner of a Kafka client. The zero Partitioner is that of Java.
type Partitioner struct{ hash graph.KeyHash }

var (
	// Librdkafka is the CRC-32 of kcat, and of Confluent's clients for Python, Go and .NET.
	Librdkafka = Partitioner{graph.Librdkafka}
	// Sarama is the FNV-1a of sarama and goka.
	Sarama = Partitioner{graph.Sarama}
)

// PartitionedAs says which client partitions the topic by the bytes of its keys. Sinks, queries and
// JoinForeign then choose partitions as that client does. It replaces PartitionedBy.
//
//go:noinline
func (t Topic[K, V]) PartitionedAs(p Partitioner) Topic[K, V] {
	setPartitioner(&t, nil, p.hash)
	return t
}

// Repartitioned makes streams and tables read the topic through the repartition topic
// `<application>-<topic>-keys-repartition`. There the decoded key decides the partition. So equal
// keys meet each other and those of joined topics, whatever their spelling, schema id or
// partitioner. Records keep their bytes, and tombstones pass. Sinks and global tables ignore
// Repartitioned. Of the options, only Partitions has an effect.
//
// Without Builder.Ordered, a stream that is joined with such a table waits for the rows that were
// in the table's topic when its record came. That costs two broker requests, and one commit if rows
// are in flight.
//
// Stored rows do not move: App.Run refuses to start if Repartitioned is added or removed upstream
// of a store with state. See docs/keys.md.
//
//go:noinline
func (t Topic[K, V]) Repartitioned(opts ...GroupOption) Topic[K, V] {
	t.spec = specOf[K, V](t.spec).withRepartition(opts)
	return t
}

//go:noinline
func (t *topicSpec) withRepartition(opts []GroupOption) *topicSpec {
	t.repartitioned = append([]GroupOption{}, opts...)
	return t
}

// isRepartitioned reports whether a node gets records of a Repartitioned topic.
func (n *node) isRepartitioned() bool {
	return slices.ContainsFunc(n.sources(), func(src *node) bool { return src.origin != nil })
}

// repartition returns the source from which streams and tables get the records of s.
func (s *topicSource) repartition() *topicSource {
	if s.topic.repartitioned == nil {
		return s
	}
	b, name := s.b, s.topic.name+"-keys"
	o := settings{place: s.opts.place, derived: true, onError: s.opts.onError, onDrop: s.opts.onDrop,
		partitions: gather(b, s.topic.repartitioned).partitions}
	topic := &graph.Topic{Name: name, Repartition: true}
	sink := b.addOutlet(s.topic.types, opRelay.named(name+"-repartition-sink"),
		settings{place: o.place, derived: true}, s.node)
	sink.kind, sink.topic = sinkNode, topic
	described := s.topic.forTools()
	sink.run.Serdes = &graph.Serdes{Key: described.Key, Value: described.Value, Origin: s.topic.name}
	from := fromTopic(sink, opRelay.named(name+"-repartition-source"), topic, nil, false, o, nil)
	out := &topicSource{node: from.node, topic: new(*s.topic), opts: s.opts}
	out.topic.timed, out.topic.partition = nil, nil
	out.origin, out.reader, out.format = s.node, out.wire, s.format
	out.setKeys(s.topic.key)
	sink.binds = func(ctx context.Context, full string) error {
		key, at := out.leader.keySerde(), out.leader.keyTarget(full[:len(full)-len(topic.Full(""))])
		if _, err := key.typ.Bind(ctx, key.s, at); err != nil {
			return &state.Unbound{Topic: at.Topic, Key: true, Err: err}
		}
		return nil
	}
	s.receivers = append(s.receivers, func(w *wiring, p *operator.Port, value operator.Codec) operator.Receiver {
		to := operator.Target{Topic: topic.Full(w.task.Env().App), RawKey: true, RawValue: true, Place: out.placer(w)}
		send, err := operator.Sink(w.task, sink.run, to, &operator.Port{Key: p.Key, Value: new(struct{})})
		w.fail(err)
		if s.topic.timed != nil && !out.takesNull {
			// A tombstone has only its Kafka timestamp, which would move the clocks downstream.
			return operator.ToStream(w.task, s.run, value, true, send)
		}
		return operator.Receiver{Take: send, TakesNull: true}
	})
	return out
}
