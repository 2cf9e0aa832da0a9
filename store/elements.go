package store

import (
	"context"
	"fmt"
	"iter"
	"net/url"
	"time"

	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/state/collection"
	"github.com/kolkstreams/kolk/internal/state/element"
	"github.com/kolkstreams/kolk/internal/state/rows"
	"github.com/kolkstreams/kolk/internal/state/spelling"
	"github.com/kolkstreams/kolk/serde"
)

// Element is an element of a map or list, or a timer, with the event time of its last write.
type Element[K, E comparable, V any] struct {
	Key     K
	Element E
	Value   V
	Time    time.Time
}

// ElementReader reads maps, lists or timers from outside of the topology, by the rules of
// KeyValueReader. Only the tasks know which keys they have, so a reader may ask all partitions.
//
// The element of a list is a position. Positions ascend without gaps, but the first need not be 0.
// The element of a timer is its name, and the value is the time at which it is due.
type ElementReader[K, E comparable, V any] interface {
	// Get returns the value of an element, and whether there is one.
	Get(ctx context.Context, key K, element E) (V, bool, error)
	// Elements visits the elements of a key, in the order of their encoded bytes. The loop ends
	// after an error.
	Elements(ctx context.Context, key K) iter.Seq2[Element[K, E, V], error]
	// All visits the elements of all keys. In a partition, those of one key follow each other.
	All(ctx context.Context) iter.Seq2[Element[K, E, V], error]
}

// declareElements completes the declaration of a store with many rows for each key.
func declareElements(d *state.Decl, elements *codec) {
	d.Elements = &state.Elements{Serde: elements.serde}
	if problem, remedy := state.BadKeyType(elements.typ); problem != "" {
		addFault(d, "elements are like keys: "+problem, remedy)
	}
	switch {
	case elements.serde == nil:
		addFault(d, "the element has no serde", "give one, such as serde.String()")
		return
	case elements.binds:
		addFault(d, "the serde of the element needs a topic, whose schemas are those of key and value",
			"give one without a registry, such as serde.String() or serde.JSON[T]()")
	}
	d.Key, d.KeySerdes = d.Key+"+"+serde.Name(elements.serde), append(d.KeySerdes, elements.serde)
}

// names encodes the names of the rows of an open store.
type names[K any] struct {
	keys keys[K]
	buf  []byte
}

// prefix returns what the names of a key's elements begin with. The next call overwrites it.
func (n *names[K]) prefix(key K) []byte {
	n.buf = appendName(n.keys.m, n.buf[:0], n.keys.encode(key), nil)
	return n.buf
}

// of returns the name of an encoded element. The next call overwrites it.
func (n *names[K]) of(key K, e []byte) []byte {
	n.buf = appendName(n.keys.m, n.buf[:0], n.keys.encode(key), e)
	return n.buf
}

func appendName(m *rows.Memory, dst, key, e []byte) []byte {
	if size := len(key) + len(e); size > collection.MaxKey {
		m.Refuse("%w: a key and an element of %d bytes, at most %d are possible", state.ErrTooLarge, size,
			collection.MaxKey)
	}
	return append(element.Prefix(dst, key), e...)
}

// elementValues encodes and decodes the values of elements.
type elementValues[V any] struct {
	serde serde.Serde[V]
	m     *rows.Memory
	buf   []byte
}

// encode returns nil if the serde writes the value as null. The next call overwrites the bytes.
func (c *elementValues[V]) encode(name []byte, value V) []byte {
	b, err := c.serde.Encode(c.buf[:0], value)
	key, _, _ := element.Cut(name)
	if c.m.CheckValue(key, b, err); b != nil && cap(b) <= 1<<20 {
		c.buf = b
	}
	return b
}

func (c *elementValues[V]) decode(name, b []byte) V {
	value, err := c.serde.Decode(b)
	if err != nil {
		key, _, _ := element.Cut(name)
		c.m.FailValue(key, err)
	}
	return value
}

// rowName is the decoded name of a row. Without an element it stands for the prefix of the key.
type rowName struct{ key, element any }

// nameCodec returns the codec of rowName.
func nameCodec(key, elements *codec) *codec {
	return &codec{
		encode: func(v any) (name []byte, err error) {
			n := v.(rowName)
			b, err := key.encode(n.key)
			if b == nil || err != nil {
				return nil, err
			}
			if name = element.Prefix(nil, b); n.element == nil {
				return name, nil
			}
			if b, err = elements.encode(n.element); b == nil || err != nil {
				return nil, err
			}
			return append(name, b...), nil
		},
		decode: func(name []byte) (_ any, err error) {
			var n rowName
			k, e, ok := element.Cut(name)
			if !ok {
				return nil, fmt.Errorf("the row %x does not have the layout of its store", name)
			}
			if n.key, err = key.decode(k); err == nil {
				n.element, err = elements.decode(e)
			}
			return n, err
		},
		bind: func(ctx context.Context, at serde.Target) (*codec, error) {
			bound, err := key.bind(ctx, at)
			return nameCodec(bound, elements), err
		},
	}
}

// elementQueries answers the queries of an ElementReader.
type elementQueries struct {
	rows          *reader // its keys are of type rowName
	key, elements *codec
}

func newElementQueries(r *reader, elements *codec) *elementQueries {
	rows := &reader{decl: r.decl, view: r.view, key: nameCodec(r.key, elements), value: r.value}
	return &elementQueries{rows, r.key, elements}
}

// of returns the elements of a key, or of all keys if it is nil.
func (x *elementQueries) of(ctx context.Context, key any) results {
	if key == nil {
		return x.rows.all(ctx, state.Question{Op: state.OpRange, To: element.End()})
	}
	return func(visit func(result) error) error {
		c, err := x.rows.bind(ctx)
		if err != nil {
			return err
		}
		prefix, err := c.key.encode(rowName{key: key})
		if err != nil {
			return x.rows.failed(fmt.Errorf("encode key %v: %w", key, err))
		}
		if prefix == nil || len(prefix) > state.MaxKey {
			return nil // no store has such a key
		}
		return x.rows.prefix(ctx, prefix)(visit)
	}
}

// text answers "key" with its elements, and with "element" with one of them.
func (x *elementQueries) text(ctx context.Context, q url.Values) (iter.Seq2[any, error], bool, error) {
	keys, elements := spelling.KeysOf(x.key.serde), spelling.KeysOf(x.elements.serde)
	entry := func(e result) any {
		name := e.key.(rowName)
		return struct {
			Key     any        `json:"key"`
			Element any        `json:"element"`
			Value   any        `json:"value"`
			Time    *time.Time `json:"time,omitzero"`
		}{keys.JSON(name.key), elements.JSON(name.element), e.value, utc(time.UnixMilli(e.at))}
	}
	key, err := (&reader{key: x.key}).keyIn(q, "key")
	if err != nil || !q.Has("element") {
		return iterate(x.of(ctx, key), entry), false, err
	}
	if key == nil {
		return nil, false, fmt.Errorf("%w: give the key of the element", state.ErrQuestion)
	}
	e, err := (&reader{key: x.elements}).keyIn(q, "element")
	return iterate(x.rows.single(ctx, rowName{key, e}, 0), entry), true, err
}

type elementReader[K, E comparable, V any] elementQueries

var _ state.Texts = (*elementReader[string, string, int])(nil)

// readElements returns the function that makes the reader of a store.
func readElements[K, E comparable, V any](elements *codec) func(*reader) any {
	return func(r *reader) any {
		return ElementReader[K, E, V]((*elementReader[K, E, V])(newElementQueries(r, elements)))
	}
}

func elementOf[K, E comparable, V any](e result) Element[K, E, V] {
	name := e.key.(rowName)
	value, _ := e.value.(V)
	return Element[K, E, V]{name.key.(K), name.element.(E), value, time.UnixMilli(e.at)}
}

// Get returns the value of an element.
func (r *elementReader[K, E, V]) Get(ctx context.Context, key K, element E) (V, bool, error) {
	e, ok, err := r.rows.one(ctx, rowName{key, element}, 0, 0)
	value, _ := e.value.(V)
	return value, ok, err
}

// Elements visits the elements of a key.
func (r *elementReader[K, E, V]) Elements(ctx context.Context, key K) iter.Seq2[Element[K, E, V], error] {
	return iterate((*elementQueries)(r).of(ctx, key), elementOf[K, E, V])
}

// All visits the elements of all keys.
func (r *elementReader[K, E, V]) All(ctx context.Context) iter.Seq2[Element[K, E, V], error] {
	return iterate((*elementQueries)(r).of(ctx, nil), elementOf[K, E, V])
}

// Text implements state.Texts.
func (r *elementReader[K, E, V]) Text(ctx context.Context, q url.Values) (iter.Seq2[any, error], bool, error) {
	return (*elementQueries)(r).text(ctx, q)
}
