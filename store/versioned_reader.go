package store

import (
	"context"
	"iter"
	"math"
	"net/url"
	"time"
)

// VersionedReader reads the state of a versioned store from outside of the topology. In everything
// that is not said here it is like KeyValueReader.
type VersionedReader[K comparable, V any] interface {
	// Get returns the newest value, as Versioned.Get does.
	Get(ctx context.Context, key K) (VersionedValue[V], bool, error)
	// AsOf returns the value that was valid at t, as Versioned.AsOf does.
	AsOf(ctx context.Context, key K, t time.Time) (VersionedValue[V], bool, error)
	// Owner returns the instance that has a key.
	Owner(ctx context.Context, key K) (Owner, error)
}

// versionedReader reads a versioned store.
type versionedReader[K comparable, V any] reader

func readVersioned[K comparable, V any](r *reader) any {
	return VersionedReader[K, V]((*versionedReader[K, V])(r))
}

// Get returns the newest value.
func (r *versionedReader[K, V]) Get(ctx context.Context, key K) (VersionedValue[V], bool, error) {
	return r.AsOf(ctx, key, time.UnixMilli(math.MaxInt64))
}

// AsOf returns the value that was valid at t.
func (r *versionedReader[K, V]) AsOf(ctx context.Context, key K, t time.Time) (VersionedValue[V], bool, error) {
	var v VersionedValue[V]
	e, ok, err := (*reader)(r).one(ctx, key, t.UnixMilli(), 0)
	if ok {
		v = versionOf[V](e)
	}
	return v, ok, err
}

func versionOf[V any](e result) (v VersionedValue[V]) {
	v.Value, _ = e.value.(V)
	v.From, v.To = e.validity()
	return v
}

// validity returns the times of a version, as VersionedValue has them.
func (e result) validity() (from, to time.Time) {
	if e.hi != math.MaxInt64 {
		to = time.UnixMilli(e.hi)
	}
	return time.UnixMilli(e.lo), to
}

// Owner returns the instance that has a key.
func (r *versionedReader[K, V]) Owner(ctx context.Context, key K) (Owner, error) {
	return (*reader)(r).owner(ctx, key)
}

// Text implements state.Texts.
func (r *versionedReader[K, V]) Text(ctx context.Context, q url.Values) (iter.Seq2[any, error], bool, error) {
	return (*reader)(r).versionedText(ctx, q)
}
