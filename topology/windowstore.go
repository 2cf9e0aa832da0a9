package topology

import (
	"time"

	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/state/span"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
)

// windowStore is the store of a windowed table, with the handles for its users.
type windowStore[K comparable, V any] struct {
	*storeRef
	spans *spans
	o     settings
	final bool // the results of closed windows are used
	// windows is the handle for queries. sessions is the handle with which a processor opens a
	// table of sessions. Both name the same store.
	windows  store.WindowHandle[K, V]
	sessions store.SessionHandle[K, V]
}

// declareWindows declares the store of a windowed table. A call of setOwner must complete the
// declaration.
func declareWindows[K comparable, V any](b *Builder, name string, x *spans, o settings) *windowStore[K, V] {
	r := &windowStore[K, V]{storeRef: &storeRef{}, spans: x, o: o}
	r.windows = store.NewWindow[K, V](name, nil, nil, time.Millisecond, time.Millisecond)
	r.decl = state.Of(r.windows)
	if x.session {
		r.sessions = store.NewSession[K, V](name, nil, nil, time.Millisecond)
		r.decl = state.Of(r.sessions)
	}
	r.decl.Place = o.place
	b.stores = append(b.stores, r.storeRef)
	return r
}

// setOwner sets the node that owns the store, and its serdes. See tableStore.setOwner.
func (r *windowStore[K, V]) setOwner(n *node, key codec[K], value codec[V]) {
	setStoreOwner(r.storeRef, n, serdes{erase(key), erase(value)}, func(key, value any) {
		fresh := r.declared(r.decl.Name, typed[K](key), typed[V](value))
		if len(r.spans.faults()) > 0 {
			fresh.Faults = nil // follow from the faults of the windows, which are already reported
		}
		fresh.IsLate, fresh.IsLost = r.spans.isLate, r.spans.isLost
		fresh.KeyPartitioner = keyPartitionerOf[K](n)
		r.set(n, fresh, r.o)
		*state.Of(r.windows) = *fresh
	})
}

// declared returns the declaration of the store with the given serdes.
func (r *windowStore[K, V]) declared(name string, ks serde.Serde[K], vs serde.Serde[V]) *state.Decl {
	if r.spans.session {
		d := state.Of(store.NewSession(name, ks, vs, millis(r.spans.s.Retention()), r.o.store...))
		d.Beyond = 1 // a session is still open when it is exactly as old as the retention
		if _, hasLimit := r.spans.s.Limit(); hasLimit {
			d.SplitGap = r.spans.s.Gap()
		}
		return d
	}
	w := r.spans.w
	d := state.Of(store.NewWindow(name, ks, vs, millis(max(1, w.Size())), millis(max(1, w.Retention())), r.o.store...))
	d.Key = w.OffsetFormat() + d.Key // in front, because the hash of a format ends at a space
	if r.spans.isSliced {
		declareSlices(d, w)
	} else {
		d.Ends, d.Windows = w.End, w
	}
	if r.final {
		d.Beyond = 1 // as in Kafka Streams
	}
	if w.Kind() == span.Sliding {
		d.Beyond = 1 // the last record in time looks back at a window that is exactly as old as the retention
	}
	return d
}

func millis(ms int64) time.Duration { return time.Duration(ms) * time.Millisecond }
