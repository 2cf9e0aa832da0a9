package store

import (
	"fmt"
	"reflect"
	"runtime"
	"time"

	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/state/seal"
	"github.com/kolkstreams/kolk/serde"
)

// Handle is a handle that a processor can open. W is the store's interface, such as
// KeyValue[string, int64].
type Handle[W any] interface {
	Any
	opens() W
}

// Queryable is a handle whose store can be read from outside the topology. R is the reader, such as
// KeyValueReader[string, int64].
type Queryable[R any] interface {
	Any
	reads() R
}

// Keyed is a handle of a store with keys of type K.
type Keyed[K any] interface {
	Any
	keys(K)
}

// Any is a handle of any kind of store. Pass it to Stream.Process to connect the store to a
// processor.
type Any interface {
	Name() string
	seal.Process
	state.Declared
}

type (
	hook        = state.Hook
	processMark = seal.ProcessMark
)

type base struct {
	hook
	processMark
}

// Name returns the store's name as declared, without its version. The name is empty if the handle
// is the zero value.
//
//go:noinline
func (b base) Name() string {
	if d := state.Of(b); d != nil {
		return d.Name
	}
	return ""
}

// KeyValueHandle declares a key-value store, or names one that is declared elsewhere. Many
// goroutines may use it. The zero value names no store, and Build rejects it.
type KeyValueHandle[K comparable, V any] struct{ base }

// NewKeyValue declares a key-value store for processors. Tables and aggregations declare their own
// stores, and their Store method returns the handle.
//
// The name becomes part of the changelog's name. It has at most 200 characters: letters, digits,
// '.', '_' and '-'. Keys may be of any comparable type except pointers, interfaces, channels,
// floats and complex numbers. The key's serde must write different bytes for different keys, and
// must decode the bytes to an equal key. Build reports what is wrong with a declaration.
func NewKeyValue[K comparable, V any](
	name string, key serde.Serde[K], value serde.Serde[V], bound Bound, opts ...Option,
) KeyValueHandle[K, V] {
	d := &state.Decl{Name: name, Kind: "keyvalue"}
	declare(d, codecOf(key), codecOf(value), &bound, opts, openKeyValue[K, V], readKeyValue[K, V])
	return KeyValueHandle[K, V]{base{hook: state.HookOf(d)}}
}

// These methods are never called. Their types tell handles apart, and let the compiler infer the
// type of a reader.
func (h KeyValueHandle[K, V]) opens() KeyValue[K, V]       { return nil }
func (h KeyValueHandle[K, V]) reads() KeyValueReader[K, V] { return nil }
func (h KeyValueHandle[K, V]) keys(K)                      {}

func (h KeyValueHandle[K, V]) readNone(v state.View) any {
	return readKeyValue[K, V](unnamed(v))
}

// declare completes a declaration, and adds a fault for each mistake in it. bound is nil for stores
// that have a retention instead. The user must have called the caller of declare, because the
// declaration's place is taken from there.
func declare(d *state.Decl, key, value *codec, bound *Bound, opts []Option, open opener, read func(*reader) any) {
	if _, file, line, ok := runtime.Caller(2); ok {
		d.Place = fmt.Sprintf("%s:%d", file, line)
	}
	describe(d, key.typ, key.serde, value.serde)
	switch {
	case d.Layout.Form == state.ByVersion:
		declareHistory(d, *bound)
	case bound != nil:
		bound.declare(d)
	case d.Retention < 1:
		addFault(d, fmt.Sprintf("with a retention of %v nothing is kept", time.Duration(d.Retention)*time.Millisecond),
			"give the time for which "+d.Kind+"s are needed, at least one millisecond")
		d.Retention = 0
	}
	for _, o := range opts {
		if o != nil {
			o.declare(d)
		}
	}
	opens(d, key, value, open, read)
}

// describe sets the layout and the names of the serdes. It adds a fault for each mistake in the
// store's name, the type of the keys, and the serdes.
func describe(d *state.Decl, keyType reflect.Type, key, value any) {
	if problem := illegal(d.Name); problem != "" {
		addFault(d, problem,
			"a store's name is part of a topic's name: letters, digits, '.', '_' and '-', at most 200 of them")
	}
	if problem, remedy := state.BadKeyType(keyType); problem != "" {
		addFault(d, problem, remedy)
	}
	d.KeySerdes, d.ValueSerdes = []any{key}, []any{value}
	d.Layout = state.Layout{Form: state.FormOf(d.Kind), Key: key, Value: value}
	if key == nil {
		addFault(d, "the key has no serde", "give one, such as serde.String()")
	} else {
		d.Key = serde.Name(key)
	}
	if value == nil {
		addFault(d, "the value has no serde", "give one, such as serde.JSON[T]()")
	} else {
		d.Value = serde.Name(value)
	}
}

func addFault(d *state.Decl, problem, remedy string) {
	d.Faults = append(d.Faults, state.Fault{Problem: problem, Remedy: remedy})
}

func illegal(name string) string {
	if name == "" {
		return "the store has no name"
	}
	return state.BadName(name, 200)
}
