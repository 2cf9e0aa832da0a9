package store

import (
	"context"
	"iter"
	"net/url"
	"time"
)

// keyValueReader reads a key-value store.
type keyValueReader[K comparable, V any] reader

func readKeyValue[K comparable, V any](r *reader) any {
	return KeyValueReader[K, V]((*keyValueReader[K, V])(r))
}

func entryOf[K comparable, V any](e result) Entry[K, V] {
	value, _ := e.value.(V)
	return Entry[K, V]{e.key.(K), value, time.UnixMilli(e.at)}
}

// Get returns the value and whether there is one.
func (r *keyValueReader[K, V]) Get(ctx context.Context, key K) (V, bool, error) {
	e, ok, err := (*reader)(r).one(ctx, key, 0, 0)
	value, _ := e.value.(V)
	return value, ok, err
}

// Entry returns the value together with the time of its last write.
func (r *keyValueReader[K, V]) Entry(ctx context.Context, key K) (Entry[K, V], bool, error) {
	e, ok, err := (*reader)(r).one(ctx, key, 0, 0)
	if !ok {
		return Entry[K, V]{}, false, err
	}
	return entryOf[K, V](e), true, nil
}

// Range visits the keys between from and to.
func (r *keyValueReader[K, V]) Range(ctx context.Context, from, to K) iter.Seq2[Entry[K, V], error] {
	return iterate((*reader)(r).between(ctx, from, to), entryOf[K, V])
}

// Prefix visits the keys whose encoded form starts with prefix.
func (r *keyValueReader[K, V]) Prefix(ctx context.Context, prefix []byte) iter.Seq2[Entry[K, V], error] {
	return iterate((*reader)(r).prefix(ctx, prefix), entryOf[K, V])
}

// All visits all keys.
func (r *keyValueReader[K, V]) All(ctx context.Context) iter.Seq2[Entry[K, V], error] {
	return r.Prefix(ctx, nil)
}

// Owner returns the instance that has a key.
func (r *keyValueReader[K, V]) Owner(ctx context.Context, key K) (Owner, error) {
	return (*reader)(r).owner(ctx, key)
}

// Text implements state.Texts.
func (r *keyValueReader[K, V]) Text(ctx context.Context, q url.Values) (iter.Seq2[any, error], bool, error) {
	return (*reader)(r).keyValueText(ctx, q)
}
