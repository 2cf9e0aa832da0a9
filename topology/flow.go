package topology

import (
	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/graph"
)

// flow is a stream without its types. Go compiles the plain methods of Stream for all streams of a
// program, called or not. So they leave their work to the methods of flow, which are compiled once.
// A nil flow stands for the zero Stream.
type flow struct {
	at                 *outlet
	key, value         anyCodec
	fromKey, fromValue *anyCodec // see unchanged
	rekeyedBy          *node
}

//go:noinline
func flowOf[K comparable, V any](s *stream[K, V]) *flow {
	if s == nil {
		return nil
	}
	return &flow{(*outlet)(s.at), eraseKey(s.key), erase(s.value), (*anyCodec)(s.fromKey), (*anyCodec)(s.fromValue),
		s.rekeyedBy}
}

//go:noinline
func streamOf[K comparable, V any](f *flow) Stream[K, V] {
	if f == nil {
		return Stream[K, V]{}
	}
	return Stream[K, V]{&stream[K, V]{(*typedNode[K, V])(f.at), codec[K](f.key), codec[V](f.value),
		(*codec[K])(f.fromKey), (*codec[V])(f.fromValue), f.rekeyedBy}}
}

// addNode adds a node behind f that sends records of the same types.
func (f *flow) addNode(l label, o settings) *outlet {
	return f.at.b.addOutlet(f.at.types, l, o, f.at.node)
}

// behind returns f behind a node that keeps keys and values.
func (f flow) behind(at *outlet) *flow {
	f.at = at
	return &f
}

// then adds an operator without state that keeps keys and values.
func (f *flow) then(
	what *op, opts []NodeOption, given bool, build func(t *engine.Context, n *graph.Node, next any) any,
) *flow {
	if f == nil {
		return nil
	}
	o := f.at.b.gather(opts)
	out := f.addNode(f.at.b.number(what, o), o)
	out.node.needs(given)
	f.at.attach(out.node, func(w *wiring) any { return build(w.task, out.run, out.receive(w)) })
	return f.behind(out)
}

func (f *flow) merge(others []*flow) *flow {
	if f == nil {
		return nil
	}
	b := f.at.b
	o := settings{place: caller()}
	out := b.addOutlet(f.at.types, b.number(opMerge, o), o)
	merged := f.behind(out)
	for i, in := range append([]*flow{f}, others...) {
		if !sameBuilder(out.node, in != nil, func() *Builder { return in.at.b }, "stream") {
			continue
		}
		out.parents = append(out.parents, in.at.node)
		in.at.attach(out.node, out.receive)
		if i == 0 {
			continue
		}
		merged.key, merged.value = merged.key.merge(in.key, out.node), merged.value.merge(in.value, out.node)
		merged.fromKey, merged.fromValue = merged.fromKey.and(in.fromKey), merged.fromValue.and(in.fromValue)
		if merged.rekeyedBy == nil {
			merged.rekeyedBy = in.rekeyedBy
		}
	}
	return merged
}

// withSerde changes f for WithKey or WithValue. what is "key" or "value".
func (f *flow) withSerde(what string, s any) *flow {
	if f == nil {
		return nil
	}
	c, n := &f.value, f.at.node
	if what == "key" {
		c = &f.key
	}
	c.s, c.from, c.conflict = s, n, nil
	n.checkSerde(s != nil, with(what))
	if n.formats != nil {
		n.sendsOwn(f.key, f.value)
	}
	return f
}
