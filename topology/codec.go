package topology

import (
	"context"
	"fmt"

	"github.com/kolkstreams/kolk/internal/codec/shape"
	"github.com/kolkstreams/kolk/internal/operator"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/serde"
)

// anyCodec is what is known about the serde of keys or values at a place in the graph.
type anyCodec struct {
	s        any            // nil: the default serde of the type
	from     *node          // the node that introduced the type
	conflict *node          // the Merge of streams with different serdes, or nil
	typ      *operator.Type // set by erase
	// joined returns a joinedKeys. It is set by eraseKey.
	joined func(s any, with string) any
}

// codec is an anyCodec whose serde is a serde.Serde[T].
type codec[T any] anyCodec

//go:noinline
func erase[T any](c codec[T]) anyCodec {
	c.typ = operator.TypeOf[T]()
	return anyCodec(c)
}

//go:noinline
func eraseKey[K comparable](c codec[K]) anyCodec {
	c.joined = func(s any, with string) any { return joinedKeys[K]{s.(serde.Serde[K]), with} }
	return erase(c)
}

// typed returns s, which may be nil, with its type.
//
//go:noinline
func typed[T any](s any) serde.Serde[T] {
	out, _ := s.(serde.Serde[T])
	return out
}

// inherit keeps the serde if T and T2 are the same type. Otherwise n is the node that introduced
// T2.
func inherit[T, T2 any](c codec[T], n *node) codec[T2] {
	if same, ok := any(c).(codec[T2]); ok {
		return same
	}
	return codec[T2]{from: n}
}

// find returns the serde, or nil if there is none.
//
//go:noinline
func (c anyCodec) find(b *Builder) any {
	if c.s != nil {
		return c.s
	}
	if d, ok := b.defaults[c.typ.Of]; ok {
		return d.serde
	}
	if c.typ.Builtin == nil && b.defaultsToJSON && lostInJSON(c.typ.Of, false) == "" {
		return c.typ.JSON()
	}
	return c.typ.Builtin
}

//go:noinline
func (c *codec[T]) find(b *Builder) (serde.Serde[T], bool) {
	s := typed[T](erase(*c).find(b))
	return s, s != nil
}

// require returns the serde for a store or a repartition topic. If there is none, it reports a
// fault at n and returns nil. what is "key" or "value".
func (c anyCodec) require(n *node, what string) any {
	if c.conflict != nil {
		n.fault(fmt.Sprintf("the serde of the %s is not clear: %s merges streams with different ones", what,
			c.conflict.run.Name), fmt.Sprintf("settle it with %s after Merge", with(what)))
		return nil
	}
	s := c.find(n.b)
	if s == nil {
		n.fault(fmt.Sprintf("no serde is known for its %s, the type %v that %s makes", what, c.typ.Of, c.from.run.Name),
			n.b.serdeRemedy(c.typ.Of)+", or give one with "+with(what))
		return nil
	}
	n.checkKept(s, what)
	return s
}

//go:noinline
func (c *codec[T]) require(n *node, what string) (serde.Serde[T], bool) {
	s := typed[T](erase(*c).require(n, what))
	return s, s != nil
}

// bind returns the serde of c for a topic. After an error, which it keeps in w, there is none.
func (c anyCodec) bind(w *wiring, topic string, key bool, use serde.Use) operator.Codec {
	s, err := c.typ.BindIn(w.task, c.s, topic, key, use)
	w.fail(err)
	return c.typ.Codec(s)
}

// serdes are those of the keys and values in a topic or store.
type serdes struct{ key, value anyCodec }

// require sets the serdes that are not given, and reports whether both are known.
func (x *serdes) require(n *node) bool {
	x.key.s, x.value.s = x.key.require(n, "key"), x.value.require(n, "value")
	return x.key.s != nil && x.value.s != nil
}

func (x *serdes) bind(w *wiring, topic string, use serde.Use) (key, value operator.Codec) {
	if key = x.key.bind(w, topic, true, use); key.Serde != nil {
		value = x.value.bind(w, topic, false, use)
	}
	return key, value
}

// binds returns the function for node.binds. Build may set the serdes later.
func (x *serdes) binds(use serde.Use) func(context.Context, string) error {
	return func(ctx context.Context, topic string) error {
		if _, err := x.key.typ.Bind(ctx, x.key.s, serde.Target{Topic: topic, Key: true, Use: use}); err != nil {
			return &state.Unbound{Topic: topic, Key: true, Err: err}
		}
		if _, err := x.value.typ.Bind(ctx, x.value.s, serde.Target{Topic: topic, Use: use}); err != nil {
			return &state.Unbound{Topic: topic, Err: err}
		}
		return nil
	}
}

func with(what string) string {
	if what == "key" {
		return "WithKey"
	}
	return "WithValue"
}

// merge returns the serde of a stream that n merges from two.
func (c anyCodec) merge(o anyCodec, n *node) anyCodec {
	switch {
	case c.conflict != nil || o.s == nil && o.conflict == nil:
		return c
	case o.conflict != nil || c.s == nil:
		return o
	case !serde.Same(c.s, o.s):
		c.s, c.from, c.conflict = nil, nil, n
	}
	return c
}

// bindToSource binds a serde of keys to the topic from which n gets its records. So it writes the
// bytes that the keys have there. use is for a topic of other applications.
func bindToSource[K comparable](w *wiring, n *node, key serde.Serde[K], use serde.Use) serde.Serde[K] {
	source := n.sources()[0]
	if source.topic.IsInternal() {
		use, key = serde.Owns, typed[K](source.keysOf(eraseKey(codec[K]{s: key})))
	}
	return bindAt(w, key, source.topic.Full(w.task.Env().App), true, use)
}

// rowKeys returns the serde by whose bytes the rows of a table are told apart; nil if == does it.
// If the rows are not stored, nothing else writes their keys, so the serde may only decode them.
func rowKeys[K comparable](w *wiring, rows *tableInfo, key codec[K]) serde.Serde[K] {
	if operator.IsExact[K]() {
		return nil
	}
	return storedKeys(w, rows, key)
}

// storedKeys returns the serde of a table's keys as its store has it; nil if none is known.
func storedKeys[K comparable](w *wiring, rows *tableInfo, key codec[K]) serde.Serde[K] {
	s, ok := key.find(rows.node.b)
	if !ok {
		return nil
	}
	if base := rows.bases()[0]; base.stored() && base.rows.source == nil {
		return bind(w, s, base.rows, true)
	}
	return bindToSource(w, rows.node, s, serde.Unsaid)
}

// unchanged is the serde with which keys or values were read, as long as no function has changed
// them. Otherwise it is nil.
type unchanged[T any] = *codec[T]

// and returns the unchanged that holds for a stream merged from two. Both may be nil.
func (c *anyCodec) and(o *anyCodec) *anyCodec {
	if c != nil && o != nil && serde.Same(c.s, o.s) {
		return c
	}
	return nil
}

func bothUnchanged[T any](a, b unchanged[T]) unchanged[T] {
	return (*codec[T])((*anyCodec)(a).and((*anyCodec)(b)))
}

// encodesAlike reports whether binding has left the bytes of a serde as they were. A JSON serde
// that is bound to a user's topic is another serde, but only decodes differently.
func encodesAlike(declared, bound any) bool {
	w, ok := bound.(shape.Wrapper)
	if !ok {
		return serde.Same(declared, bound)
	}
	if d, ok := declared.(shape.Wrapper); ok {
		declared = d.WrappedSerde()
	}
	return encodesAlike(declared, w.WrappedSerde())
}

// copiesBytes reports whether a sink with the serde c can write the bytes that were read with u,
// without encoding again. bound is c after it was bound to the topic. If binding has changed the
// serde, it may write other bytes for this topic, as serdes of a schema registry do.
func (b *Builder) copiesBytes(u *anyCodec, c anyCodec, bound any) bool {
	if shape.Normalizes(c.s) {
		return false
	}
	return u != nil && c.s != nil && serde.Same(c.s, bound) && serde.Same(anyCodec{s: u.s, typ: c.typ}.find(b), c.s)
}

// bindAt binds a serde to a topic, once for each task.
//
//go:noinline
func bindAt[T any](w *wiring, s serde.Serde[T], topic string, key bool, use serde.Use) serde.Serde[T] {
	bound, err := operator.TypeOf[T]().BindIn(w.task, s, topic, key, use)
	w.fail(err)
	return typed[T](bound)
}
