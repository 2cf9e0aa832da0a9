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

// PartitionedAs declares which client's partitioner has placed the topic's records. Sinks,
// JoinForeign and the repartition topics before a join then choose partitions as that client does.
// It replaces PartitionedBy. Queries and kolk.App.Send need no declaration, since they find the
// partitioner in a sample of the keys. Nor do joins of topics of the same client, global tables, or
// the left table of JoinForeign.
//
// It moves no records. To join topics of different clients, also repartition the stream: see
// Repartitioned. App.Run ends with a kolk.TopicError that names these lines if about 50 keys prove
// that they are missing.
//
// librdkafka sends empty keys to random partitions. If the empty key has state, use Repartitioned.
//
//go:noinline
func (t Topic[K, V]) PartitionedAs(p Partitioner) Topic[K, V] {
	setPartitioner(&t, nil, p.hash)
	return t
}

// Repartitioned makes streams and tables read the topic through the repartition topic
// `<application>-<topic>-keys-repartition`, where the decoded key decides the partition. So the
// topic's own partitioner, partition count and serialized form of keys no longer matter. Records
// and tombstones keep their bytes, headers and times. Each is written once more, and arrives one
// commit later. Sinks and global tables ignore Repartitioned. Of the options, only Partitions has
// an effect.
//
// In a join, records are placed by what the other side declares, so give that side its
// PartitionedAs. If its keys have other bytes than its serde writes, such as JSON with spaces, it
// needs Repartitioned too. That includes the right table of JoinForeign, also if its keys have
// several schema ids.
//
// Decide before the first start, because stored rows do not move. App.Run refuses to start if
// Repartitioned is added or removed upstream of a store with state. It cannot be combined with
// SourceIsChangelog.
//
// Repartitioned also makes a query by key take one request, as it does for string and integer keys.
// Otherwise kolk cannot be sure of the producer's bytes. It then looks for a missing JSON key in
// all partitions, and fails while any of them is restoring. For a key with a registry schema it
// queries the partitions in turn, and Owner fails if there are several, unless the topic has
// PartitionedByKey.
//
// # With NewUnordered
//
// If the topic has one key in two partitions, either record may win in a Table. In a
// VersionedTable, the later one wins.
//
// A stream that is joined with such a table waits for the rows that were in the table's topic when
// its record was read, so old records in a backlog find today's rows. That costs two broker
// requests, and one commit if rows are in flight. It does not wait for rows that pass a second
// repartition topic, as those of JoinForeign do. A kolk.Config.MaxIdle of -1 turns the wait off.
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
		if s.topic.timed != nil && !out.needsTombstones(w) {
			// A tombstone has only its Kafka timestamp, which would move the clocks downstream.
			return operator.ToStream(w.task, s.run, value, true, send)
		}
		return operator.Receiver{Take: send, TakesNull: true}
	})
	return out
}
