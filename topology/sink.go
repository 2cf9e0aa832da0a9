package topology

import (
	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/operator"
	"github.com/kolkstreams/kolk/internal/span"
	"github.com/kolkstreams/kolk/serde"
)

// To writes the stream to a topic. The partition is chosen by key, as Java's producers do, unless
// the topic is PartitionedBy. Keys and values that no function has changed are written with their
// original bytes, if the serde is the same.
func (s Stream[K, V]) To(t Topic[K, V], opts ...SinkOption) {
	if s.s != nil {
		sinkTo(s.s, t, nil, gather(s.s.at.b, opts))
	}
}

// ToEach writes each record to the topic whose name choose returns, with the serdes of t. The
// topics must exist. If one does not, its record has failed. The name of t is used only by serdes
// of a schema registry, to find the subject.
func (s Stream[K, V]) ToEach(t Topic[K, V], choose func(K, V) string, opts ...SinkOption) {
	if s.s == nil {
		return
	}
	o := gather(s.s.at.b, opts)
	if choose == nil {
		s.s.at.b.faults.add(len(s.s.at.b.nodes), t.name, "the function is nil", "give a function", o.place)
		return
	}
	sinkTo(s.s, t, choose, o)
}

func sinkTo[K comparable, V any](s *stream[K, V], t Topic[K, V], choose func(K, V) string, o settings) {
	to := writer(s.at.node, t, choose, o)
	s.at.attach(to.node, func(w *wiring) engine.Receive[K, V] {
		r, err := operator.Sink(w.task, to.run, to.target(w, s.fromKey, s.fromValue))
		w.fail(err)
		return r
	})
}

// sinkOf is a sink that writes a topic of the user.
type sinkOf[K comparable, V any] struct {
	*fields
	node   *node
	t      Topic[K, V]
	choose func(K, V) string
}

func writer[K comparable, V any](from *node, t Topic[K, V], choose func(K, V) string, o settings) *sinkOf[K, V] {
	b := from.b
	use(b, len(b.nodes), t, o.place)
	p := add[K, V](b, b.number("KSTREAM-SINK-", o), o, from)
	p.kind, p.topic, p.dynamic = sinkNode, &engine.Topic{Name: t.name}, choose != nil
	p.binds, p.run.Serdes = tryBind(&t.key, &t.value, serde.Writes), serdesOf(t)
	return &sinkOf[K, V]{p.fields, p.node, t, choose}
}

func (s *sinkOf[K, V]) target(w *wiring, fromKey unchanged[K], fromValue unchanged[V]) operator.Target[K, V] {
	full := s.topic.Full(w.task.Env().App)
	key, err := operator.BindSerde(w.task, s.t.key, full, true, serde.Writes)
	w.fail(err)
	value, err := operator.BindSerde(w.task, s.t.value, full, false, serde.Writes)
	w.fail(err)
	return operator.Target[K, V]{Topic: full, Key: key, Value: value, RawKey: copiesBytes(s.b, fromKey, s.t.key, key),
		RawValue: copiesBytes(s.b, fromValue, s.t.value, value),
		Tail:     span.TailOf(s.t.key), Partition: s.t.partitionOf(), Hash: engine.KeyHashOf(s.t.topicCodecs),
		Choose: s.choose,
		Check:  s.b.unmatched(w.task.Env().App)}
}
