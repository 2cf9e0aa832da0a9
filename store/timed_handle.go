package store

import (
	"fmt"
	"time"

	"github.com/kolkstreams/kolk/internal/state"
	spans "github.com/kolkstreams/kolk/internal/state/span"
	"github.com/kolkstreams/kolk/serde"
)

// WindowHandle declares a window store, or names one that is declared elsewhere. Many goroutines
// may use it. The zero value names no store, and Build rejects it.
type WindowHandle[K comparable, V any] struct{ base }

// NewWindow declares a window store for processors. A window expires when its start is behind the
// largest start that was written, by the retention. size is the length of a window. The store does
// not save the length, but derives the end of a window from it.
//
// size and retention are counted in whole milliseconds and are at least one. retention is at least
// size. For name, key and value see NewKeyValue. Build reports what is wrong with a declaration.
func NewWindow[K comparable, V any](
	name string, key serde.Serde[K], value serde.Serde[V], size, retention time.Duration, opts ...Option,
) WindowHandle[K, V] {
	d := &state.Decl{Name: name, Kind: "window", Retention: retention.Milliseconds(), Segmented: true}
	declare(d, codecOf(key), codecOf(value), nil, opts, openWindow[K, V], readWindows[K, V])
	declareSize(d, size, retention)
	return WindowHandle[K, V]{base{hook: state.HookOf(d)}}
}

func declareSize(d *state.Decl, size, retention time.Duration) {
	length := size.Milliseconds()
	if d.KeySerdes[0] != nil {
		d.Key = fmt.Sprintf("windowed(%s,%v)", d.Key, size)
	}
	switch {
	case length < 1:
		addFault(d, fmt.Sprintf("the windows' size is %v", size), "give at least one millisecond")
	case retention < size && d.Retention > 0:
		addFault(d, fmt.Sprintf("the retention is %v, less than the windows' size, %v", retention, size),
			"give a retention of at least the size, and what records may be late by")
	}
	d.Ends = func(start int64) int64 { return spans.Add(start, length) }
}

// These methods are never called. Their types tell handles apart, and let the compiler infer the
// type of a reader.
func (h WindowHandle[K, V]) opens() Window[K, V]       { return nil }
func (h WindowHandle[K, V]) reads() WindowReader[K, V] { return nil }
func (h WindowHandle[K, V]) keys(K)                    {}

func (h WindowHandle[K, V]) readNone(v state.View) any {
	return readWindows[K, V](unnamed(v))
}

// SessionHandle declares a session store, or names one that is declared elsewhere. Many goroutines
// may use it. The zero value names no store, and Build rejects it.
type SessionHandle[K comparable, V any] struct{ base }

// NewSession declares a session store for processors. A session expires when its end is behind the
// largest end that was written, by the retention. The retention is counted in whole milliseconds
// and is at least one. For name, key and value see NewKeyValue. Build reports what is wrong with a
// declaration.
func NewSession[K comparable, V any](
	name string, key serde.Serde[K], value serde.Serde[V], retention time.Duration, opts ...Option,
) SessionHandle[K, V] {
	d := &state.Decl{Name: name, Kind: "session", Retention: retention.Milliseconds(), Segmented: true}
	declare(d, codecOf(key), codecOf(value), nil, opts, openSession[K, V], readWindows[K, V])
	return SessionHandle[K, V]{base{hook: state.HookOf(d)}}
}

func (h SessionHandle[K, V]) opens() Session[K, V]      { return nil }
func (h SessionHandle[K, V]) reads() WindowReader[K, V] { return nil }
func (h SessionHandle[K, V]) keys(K)                    {}

func (h SessionHandle[K, V]) readNone(v state.View) any {
	return readWindows[K, V](unnamed(v))
}
