package store

import (
	"context"
	"iter"
	"net/url"
	"time"

	"github.com/kolkstreams/kolk/window"
)

// WindowReader reads the state of a window or session store from outside of the topology. In
// everything that is not said here it is like KeyValueReader.
//
// An open window has its value so far. To read only final results, keep them in a table of their
// own:
//
//	topology.WindowKeyed(rows.Final()).ToTable("final", store.TTL(d))
type WindowReader[K comparable, V any] interface {
	// Get returns the value of one window or session. For a window, only the key and the start
	// matter.
	Get(ctx context.Context, key window.Key[K]) (V, bool, error)
	// Fetch visits the windows of one key that start in [from, to], ordered by start. In a session
	// store it visits the sessions that overlap [from, to], ordered by end.
	Fetch(ctx context.Context, key K, from, to time.Time) iter.Seq2[Entry[window.Key[K], V], error]
	// All visits the windows that start in [from, to], or the sessions that end there, of all keys.
	// It visits one partition after the other, each in no fixed order.
	All(ctx context.Context, from, to time.Time) iter.Seq2[Entry[window.Key[K], V], error]
	// Owner returns the instance that has a key.
	Owner(ctx context.Context, key K) (Owner, error)
}

// windowReader reads a window or session store.
type windowReader[K comparable, V any] reader

func readWindows[K comparable, V any](r *reader) any {
	return WindowReader[K, V]((*windowReader[K, V])(r))
}

// Get returns the value of one window or session.
func (r *windowReader[K, V]) Get(ctx context.Context, key window.Key[K]) (V, bool, error) {
	e, ok, err := (*reader)(r).one(ctx, key.Key, key.Start().UnixMilli(), key.End().UnixMilli())
	value, _ := e.value.(V)
	return value, ok, err
}

// Fetch visits one key's entries.
func (r *windowReader[K, V]) Fetch(
	ctx context.Context, key K, from, to time.Time,
) iter.Seq2[Entry[window.Key[K], V], error] {
	return iterate((*reader)(r).during(ctx, key, from, to), windowOf[K, V])
}

// All visits the entries of all keys.
func (r *windowReader[K, V]) All(ctx context.Context, from, to time.Time) iter.Seq2[Entry[window.Key[K], V], error] {
	return iterate((*reader)(r).during(ctx, nil, from, to), windowOf[K, V])
}

func windowOf[K comparable, V any](e result) Entry[window.Key[K], V] {
	value, _ := e.value.(V)
	key := window.Of(e.key.(K), time.UnixMilli(e.lo), time.UnixMilli(e.hi))
	return Entry[window.Key[K], V]{key, value, time.UnixMilli(e.at)}
}

// Owner returns the instance that has a key.
func (r *windowReader[K, V]) Owner(ctx context.Context, key K) (Owner, error) {
	return (*reader)(r).owner(ctx, key)
}

// Text implements state.Texts.
func (r *windowReader[K, V]) Text(ctx context.Context, q url.Values) (iter.Seq2[any, error], bool, error) {
	return (*reader)(r).windowText(ctx, q)
}
