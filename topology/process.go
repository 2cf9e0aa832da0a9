package topology

import (
	"fmt"
	"maps"
	"reflect"
	"slices"

	"github.com/kolkstreams/kolk/internal/codec/shape"
	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/operator"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/state/span"
	"github.com/kolkstreams/kolk/processor"
	"github.com/kolkstreams/kolk/serde"
)

// Process sends each record to a processor. newProcessor is called once per task, and again after
// an aborted transaction. opts are the handles of the stores that the processor opens, and options
// such as OnError. See processor.Processor for what stays after a failed record.
//
// Each task has its own part of a store, and Process does not repartition its input. So after
// SelectKey or Map, call Repartition first, or declare PerTask.
//
// A processor may change keys. So if its output is grouped or joined by key, it goes through a
// repartition topic. ProcessValues avoids this.
func (s Stream[K, V]) Process[P processor.Processor[K, V, K2, V2], K2 comparable, V2 any](
	name string, newProcessor func() P, opts ...ProcessOption,
) Processed[K2, V2] {
	if s.s == nil {
		return Processed[K2, V2]{}
	}
	out := stage[K2, V2](s.s.at.node, s.s.rekeyedBy, opProcess.named(name), newProcessor != nil, gather(s.s.at.b, opts))
	out.node.checkMethods(reflect.TypeFor[P](), reflect.TypeFor[*processor.Context[K2, V2]]())
	s.s.at.attach(out.node, func(w *wiring) engine.Receive[K, V] {
		out.node.watchStores(w)
		return operator.Process(w.task, out.run, newProcessor, out.receive(w), out.node.named(w))
	})
	return Processed[K2, V2]{Stream[K2, V2]{sendingOwn(withNewKeys(s.s, out))}}
}

// ProcessValues is Process with a processor that keeps the keys. No repartition topic is needed.
//
// Its timers may send only keys that the task has received. Any other key can reach state in the
// wrong partition, and kolk cannot always detect that. To send other keys, use Process.
func (s Stream[K, V]) ProcessValues[P processor.FixedKeyProcessor[K, V, V2], V2 any](
	name string, newProcessor func() P, opts ...ProcessOption,
) Processed[K, V2] {
	if s.s == nil {
		return Processed[K, V2]{}
	}
	out := stage[K, V2](s.s.at.node, s.s.rekeyedBy, opProcessValues.named(name), newProcessor != nil,
		gather(s.s.at.b, opts))
	out.node.checkMethods(reflect.TypeFor[P](), reflect.TypeFor[*processor.FixedKeyContext[K, V2]]())
	s.s.at.attach(out.node, func(w *wiring) engine.Receive[K, V] {
		out.node.watchStores(w)
		return operator.ProcessValues(w.task, out.run, newProcessor, check(w, out.run, s.s), out.receive(w),
			out.node.named(w))
	})
	after := sendingOwn(withNewValues(s.s, out))
	after.fromKey = nil // the processor may forward keys and values from earlier records
	return Processed[K, V2]{Stream[K, V2]{after}}
}

// stage adds the node of a user's processor.
func stage[K comparable, V any](from, rekeyedBy *node, l label, given bool, o settings) *typedNode[K, V] {
	b := from.b
	b.count++
	out := add[K, V](b, l, o, from)
	out.node.needs(given)
	out.outputs = make(map[string]output)
	for _, h := range o.handles {
		d := state.Of(h)
		if d == nil {
			out.node.fault("it was given a store that was never declared",
				"use a handle made by package store, or a table's Store")
			continue
		}
		if b.globalStore(d) {
			out.run.Globals = append(out.run.Globals, d.Name)
			continue
		}
		out.node.uses(d)
		out.run.Stores = append(out.run.Stores, d.Name)
		if !b.owns(d) && !b.checked[d] {
			b.checked[d] = true
			b.later = append(b.later, func() { b.checkDeclared(d, out.node) })
		}
	}
	out.node.checkKeys(rekeyedBy, o)
	return out
}

// checkMethods reports an Init or a Close of the processor type p that would never be called. ctx
// is the type of its context.
func (n *node) checkMethods(p, ctx reflect.Type) {
	if problem, remedy := operator.OtherInit(p, ctx); problem != "" {
		n.fault(problem, remedy)
		return
	}
	for _, m := range operator.UncalledMethods(p, ctx) {
		n.mistake(m.Name, m.Problem, m.Remedy)
	}
}

// owns reports whether the store belongs to an operator or a table, and not to the user.
func (b *Builder) owns(d *state.Decl) bool {
	return slices.ContainsFunc(b.stores, func(s *storeRef) bool { return s.decl == d })
}

// checkDeclared reports the faults of a store that the user declared.
func (b *Builder) checkDeclared(d *state.Decl, at *node) {
	for _, f := range d.Faults {
		b.faults.add(at.id, d.Name, f.Problem, f.Remedy, d.Place)
	}
	b.checkKeptByProcessor(d, at)
}

// named returns the Receive of each named output.
func (n *node) named(w *wiring) map[string]any {
	out := make(map[string]any, len(n.outputs))
	// The names are sorted, so that timers behind the outputs always fire in the same order.
	for _, name := range slices.Sorted(maps.Keys(n.outputs)) {
		out[name] = n.outputs[name].at.receive(w)
	}
	return out
}

// output is a named output of a processor.
type output struct {
	at    *outlet
	typed any // at as a typedNode
}

// check returns a function that reports an error for keys that belong to another task. It returns
// nil if the partition of a key cannot be computed.
func check[K comparable, V any](w *wiring, n *graph.Node, s *stream[K, V]) func(K) error {
	key, ok := s.key.find(s.at.b)
	sources := s.at.node.sources()
	if !ok || s.rekeyedBy != nil {
		return nil
	}
	var guessed *graph.Node
	root := sources[0].root()
	// WithKey moves no record. It may know a producer's spelling, though.
	if placed, ok := root.keys().(serde.Serde[K]); ok && hasOneSpelling(root.keyName()) {
		key = placed
	}
	tail := unhashedBytes(key, root.keys())
	for _, src := range sources {
		if src.hasPartitioner || src.root().leader != nil || src.root().hash != graph.Java {
			return nil
		}
		if tail < 0 || tail != unhashedBytes(key, src.root().keys()) {
			return nil // other bytes have chosen the partition
		}
		if hasSchema(src.root().keyName()) && src.root().joinedWith() != nil {
			return nil // the keys have the schema id of a user's topic
		}
		if !src.root().topic.Repartition || src.root().copiesKeys() {
			guessed = n
		}
	}
	topic, use := sources[0].topic.Full(w.task.Env().App), serde.Owns
	if !sources[0].topic.Repartition {
		use = serde.Reads
	}
	bound := bindAt(w, key, topic, true, use)
	if use == serde.Reads && !encodesAlike(key, bound) {
		return nil // the records may come from producers that encode keys differently
	}
	return belongs(w.task, guessed, bound, tail, topic)
}

// unhashedBytes takes the serdes of a key and of its source. It returns how many bytes of windows
// and slots follow those that have chosen the partition, or -1 if the key begins with other bytes.
func unhashedBytes(key, source any) (tail int) {
	if w, ok := source.(shape.Wrapper); ok && span.TailOf(source) > 0 {
		source = w.WrappedSerde()
	}
	isComparable := serde.Same(source, source)
	for !serde.Same(key, source) && (isComparable || serde.Name(key) != serde.Name(source)) {
		w, ok := key.(shape.Wrapper)
		if !ok || span.TailOf(key) == 0 {
			return -1
		}
		key, tail = w.WrappedSerde(), tail+span.TailOf(key)
	}
	return tail
}

// belongs gets the processor's node if murmur2 is only a guess, because a user's topic feeds it.
func belongs[K comparable](
	t *engine.Context, guessed *graph.Node, key serde.Serde[K], tail int, topic string,
) func(K) error {
	count := t.Env().Partitions(topic)
	var buf []byte
	return func(k K) error {
		b, err := key.Encode(buf[:0], k)
		if err != nil {
			return fmt.Errorf("encode key: %w", err)
		}
		buf = b
		p := graph.Partition(b[:max(0, len(b)-tail)], count)
		if count > 0 && p != t.Partition && (guessed == nil || !t.Drops().Stray(guessed)) {
			return fmt.Errorf("a record was made for a key of partition %d in task %s: use keys that this task has received, "+
				"or Process, which may change keys", p, t.ID)
		}
		return nil
	}
}

// Processed is the main output of a processor, a Stream. Output returns the other outputs.
type Processed[K comparable, V any] struct{ Stream[K, V] }

// Output returns the stream of a named output. If the stream is grouped or joined by key, it goes
// through a repartition topic. Further calls with the same output return the same stream.
func (p Processed[K, V]) Output[K2 comparable, V2 any](out processor.Output[K2, V2]) Stream[K2, V2] {
	if p.s == nil {
		return Stream[K2, V2]{}
	}
	n, o := p.s.at.node, gather(p.s.at.b, []NodeOption(nil))
	previous, exists := n.outputs[out.Name()]
	at, fits := previous.typed.(*typedNode[K2, V2])
	switch {
	case !exists:
		at = add[K2, V2](n.b, opOutput.named(n.run.Name+"-"+out.Name()), o, n)
		sendsOwn(at.node, codec[K2]{}, codec[V2]{})
		if out.Name() == "" {
			at.node.fault("the output has no name", "make outputs with processor.NewOutput, and name them")
		}
		if n.b.built == nil {
			n.outputs[out.Name()] = output{(*outlet)(at), at}
		}
	case !fits:
		n.b.faults.add(len(n.b.nodes), n.run.Name, "two outputs are named "+out.Name()+" and have different types",
			"give one of them another name", o.place)
		return Stream[K2, V2]{}
	}
	return Stream[K2, V2]{&stream[K2, V2]{
		at: at, key: codec[K2]{from: at.node}, value: codec[V2]{from: at.node}, rekeyedBy: at.node,
	}}
}
