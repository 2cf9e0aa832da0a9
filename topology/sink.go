package topology

import (
	"reflect"
	"slices"
	"strings"

	"github.com/kolkstreams/kolk/internal/codec/shape"
	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/operator"
	"github.com/kolkstreams/kolk/internal/state/span"
	"github.com/kolkstreams/kolk/serde"
)

// To writes the stream to a topic. The partition is chosen by key, as Java's producers do, unless
// the topic has PartitionedAs, PartitionedByKey or PartitionedBy. Keys and values that no function
// has changed are written with their original bytes, if the serde is the same. Records with a null
// key are spread over the partitions, but fail if the topic is compacted.
//
// A compacted topic also gets the tombstones of the stream's own topic, through the operators that
// ToTable names. But they pass none that may leave records out, because the topic would learn keys
// that it never had: put ToTable before To there. Nor are they written with NewUnordered, with
// PartitionedBy, or in topologytest, where no topic is compacted.
//
// The topic is not sorted by event time. If you have changed the key, and the records of each new
// key must be in order, put Repartition before To. That does not help with NewUnordered.
//
// Headers are written too, except those that name a schema which no longer applies. Confluent's
// __value_schema_id is removed if the value is encoded again. Apicurio's headers, such as
// apicurio.value.globalId, are removed if the value has passed JoinForeign, or is written with
// another format or Go type than it was read with. The same holds for keys. kolk cannot see a
// changed schema inside a string or []byte, so remove the headers yourself in that case. To set one
// of Apicurio's headers, add it just before To, with no store or repartition topic in between.
//
//go:noinline
func (s Stream[K, V]) To(t Topic[K, V], opts ...SinkOption) {
	flowOf(s.s).to(specOf[K, V](t.spec), nil, true, opts)
}

// ToEach writes each record to the topic whose name choose returns, with the serdes of t. The
// topics must exist. If one does not, its record has failed. The name of t is used only by serdes
// of a schema registry, to find the subject.
//
// By default a failed record stops the application. So check names that come from the data, or pass
// OnError(DeadLetter("unroutable")). If you know all topics in advance, prefer Split and To: kolk
// then checks the topics at the start, and the command backfill can repair them.
//
//go:noinline
func (s Stream[K, V]) ToEach(t Topic[K, V], choose func(K, V) string, opts ...SinkOption) {
	flowOf(s.s).to(specOf[K, V](t.spec), func(k, v any) string { return choose(*k.(*K), *v.(*V)) }, choose != nil, opts)
}

// to adds a sink and returns it. given is false if the user has passed a nil function as choose.
func (f *flow) to(t *topicSpec, choose func(k, v any) string, given bool, opts []SinkOption) *node {
	if f == nil {
		return nil
	}
	b := f.at.b
	o := b.gather(opts)
	if !given {
		b.faults.add(len(b.nodes), t.name, "the function is nil", "give a function", o.place)
		return nil
	}
	return f.write(t, choose, o, operator.Sink)
}

// toTable adds the nodes that write the updates of a table to a topic. It returns the sink.
func (f *flow) toTable(t *topicSpec, of *tableInfo, opts []SinkOption) *node {
	b := f.at.b
	o := b.gather(opts)
	through := settings{place: o.place}
	mid := f.addNode(b.number(opToStream, through), through)
	f.at.attach(mid.node, mid.receive)
	mid.node.lagsBy(of.deleteLag().deletes)
	return f.behind(mid).write(t, nil, o, operator.TableSink)
}

// write adds a sink for a topic of the user. It needs no serdes from f.
func (f *flow) write(t *topicSpec, choose func(k, v any) string, o settings,
	sink func(*engine.Context, *graph.Node, operator.Target, *operator.Port) (func(*engine.Rec), error),
) *node {
	b := f.at.b
	b.useTopic(t, o.place)
	n := f.addNode(b.number(opSink, o), o).node
	n.kind, n.topic, n.dynamic = sinkNode, &graph.Topic{Name: t.name}, choose != nil
	n.binds, n.run.Serdes = t.bindsOutput(n), t.forTools()
	target := func(w *wiring) operator.Target {
		app := w.task.Env().App
		full := n.topic.Full(app)
		key, value := t.bind(w, full, serde.Writes)
		return operator.Target{Topic: full, Key: key, Value: value,
			RawKey: b.copiesBytes(f.fromKey, t.key, key.Serde), RawValue: b.copiesBytes(f.fromValue, t.value, value.Serde),
			Tail: span.TailOf(t.key.s), Partition: t.partitionOf(), Hash: t.hash, Choose: choose,
			Check: b.unmatched(app), Same: n.sameAsSources(w.task.Sub, &t.serdes)}
	}
	f.at.attach(n, func(w *wiring) any {
		port := f.at.types.newPort()
		send, err := sink(w.task, n.run, target(w), port)
		w.fail(err)
		return port.Receive(send)
	})
	if needsValue := choose != nil || t.partition != nil && t.byKey == nil; !needsValue {
		n.takeTombstones = func(w *wiring, key any, _ bool) func(*engine.Rec) {
			return f.writeTombstones(w, n, target(w), key)
		}
	}
	return n
}

// writeTombstones returns the operator of a sink for the tombstones of the key to which key points.
func (f *flow) writeTombstones(w *wiring, sink *node, to operator.Target, key any) func(*engine.Rec) {
	send, err := operator.TombstoneSink(w.task, sink.run, to, &operator.Port{Key: key, Value: f.at.types.newPort().Value})
	w.fail(err)
	return send
}

// sameAsSources compares the serdes with which n writes with those of its sources.
func (n *node) sameAsSources(sub *graph.Sub, written *serdes) []operator.Same {
	all, of := operator.Same{Key: true, Value: true}, make(map[*graph.Node]operator.Same)
	for _, s := range n.sources() {
		same := operator.Same{Key: s.format != nil && writeAlike(s.format.key, written.key),
			Value: s.format != nil && writeAlike(s.format.value, written.value)}
		of[s.run], all = same, operator.Same{Key: all.Key && same.Key, Value: all.Value && same.Value}
	}
	byInput := []operator.Same{all}
	for _, in := range sub.Inputs {
		byInput = append(byInput, of[in.Node])
	}
	return byInput
}

// writeAlike reports whether one schema describes the bytes of two codecs: they have one format,
// and either one Go type or two with the same JSON.
func writeAlike(a, b anyCodec) bool {
	x, y := formOf(a), formOf(b)
	if x.format != y.format {
		return false
	}
	if x.typ == y.typ {
		return true
	}
	shapes := shape.In(a.s)
	return len(shapes) > 0 && slices.EqualFunc(shapes, shape.In(b.s), shape.Same)
}

// form is the type and the format of the keys or values that are not null.
type form struct {
	typ    reflect.Type
	format string
}

func formOf(c anyCodec) form {
	f := form{c.typ.Of, strings.TrimRight(strings.ReplaceAll(serde.Name(c.s), "optional(", ""), ")")}
	if f.typ.Kind() == reflect.Pointer {
		f.typ = f.typ.Elem()
	}
	return f
}
