package topology

import (
	"fmt"
	"reflect"

	"github.com/kolkstreams/kolk/internal/operator"
	"github.com/kolkstreams/kolk/internal/shape"
	"github.com/kolkstreams/kolk/serde"
)

// codec is what is known about the serde of keys or values at a place in the graph.
type codec[T any] struct {
	s        serde.Serde[T] // nil: the default serde of the type
	from     *node          // the node that introduced the type
	conflict *node          // the Merge of streams with different serdes, or nil
}

// inherit keeps the serde if T and T2 are the same type. Otherwise n is the node that introduced
// T2.
func inherit[T, T2 any](c codec[T], n *node) codec[T2] {
	if same, ok := any(c).(codec[T2]); ok {
		return same
	}
	return codec[T2]{from: n}
}

// find returns the serde, if there is one.
func (c codec[T]) find(b *Builder) (serde.Serde[T], bool) {
	if c.s != nil {
		return c.s, true
	}
	if d, ok := b.defaults[reflect.TypeFor[T]()]; ok {
		return d.serde.(serde.Serde[T]), true
	}
	return serde.Builtin[T]()
}

// require returns the serde. If there is none, it reports a fault at n. what is "key" or "value".
func (c codec[T]) require(n *node, what string) (serde.Serde[T], bool) {
	if c.conflict != nil {
		n.fault(fmt.Sprintf("the serde of the %s is not clear: %s merges streams with different ones", what,
			c.conflict.run.Name), fmt.Sprintf("settle it with %s after Merge", with(what)))
		return nil, false
	}
	s, ok := c.find(n.b)
	if !ok {
		n.fault(fmt.Sprintf("no serde is known for its %s, the type %v that %s makes", what, reflect.TypeFor[T](),
			c.from.run.Name),
			fmt.Sprintf("register one with Builder.Default, or give one with %s", with(what)))
	}
	return s, ok
}

func with(what string) string {
	if what == "key" {
		return "WithKey"
	}
	return "WithValue"
}

// merge returns the serde of a stream that n merges from two.
func (c codec[T]) merge(o codec[T], n *node) codec[T] {
	switch {
	case c.conflict != nil || o.s == nil && o.conflict == nil:
		return c
	case o.conflict != nil || c.s == nil:
		return o
	case !serde.Same(c.s, o.s):
		return codec[T]{conflict: n}
	}
	return c
}

// bindToSource binds a serde of keys to the topic from which n gets its records. So it writes the
// bytes that the keys have there. use is for a topic of other applications.
func bindToSource[K comparable](w *wiring, n *node, key serde.Serde[K], use serde.Use) serde.Serde[K] {
	source := n.sources()[0]
	if source.topic.IsInternal() {
		use, key = serde.Owns, source.keysOf(key)
	}
	s, err := operator.BindSerde(w.task, key, source.topic.Full(w.task.Env().App), true, use)
	w.fail(err)
	return s
}

// rowKeys returns the serde by whose bytes the rows of a table are told apart; nil if == does it.
// If the rows are not stored, nothing else writes their keys, so the serde may only decode them.
func rowKeys[K comparable](w *wiring, rows *tableInfo, key codec[K]) serde.Serde[K] {
	s, ok := key.find(rows.node.b)
	if !ok || operator.IsExact[K]() {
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

// bothUnchanged returns the unchanged that holds for a stream merged from two.
func bothUnchanged[T any](a, b unchanged[T]) unchanged[T] {
	switch {
	case a == nil || b == nil:
		return nil
	case a.s == nil && b.s == nil || a.s != nil && b.s != nil && serde.Same(a.s, b.s):
		return a
	}
	return nil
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

// copiesBytes reports whether a sink with the serde s can write the bytes that were read with u,
// without encoding again. bound is s after it was bound to the topic. If binding has changed the
// serde, it may write other bytes for this topic, as serdes of a schema registry do.
func copiesBytes[T any](b *Builder, u unchanged[T], s, bound serde.Serde[T]) bool {
	if u == nil || !serde.Same(s, bound) {
		return false
	}
	previous, ok := u.find(b)
	return ok && serde.Same(previous, s)
}
