package operator

import (
	"errors"

	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/window"
)

// WindowRowsAsTable returns the rows of a window store as a table with windowed keys. An update of
// an expired window changes nothing.
func WindowRowsAsTable[K comparable, V any](rows state.Windows[K, V]) state.Table[window.Key[K], V] {
	return &windowRows[K, V]{rows}
}

type windowRows[K comparable, V any] struct{ rows state.Windows[K, V] }

func (w *windowRows[K, V]) Lookup(k window.Key[K]) (V, int64, bool) {
	return w.rows.Lookup(k.Key, k.Start().UnixMilli())
}

func (w *windowRows[K, V]) Last(k window.Key[K]) (V, int64, bool) { return w.Lookup(k) }

func (w *windowRows[K, V]) Modify(k window.Key[K], f func(old V, at int64, ok bool) (V, int64, bool)) {
	w.rows.Modify(k.Key, k.Start().UnixMilli(), f)
}

// errNoTTL is the error of DecodeKey. Operators call DecodeKey only for tables with a TTL, and
// windows have a retention instead.
var errNoTTL = errors.New("windows do not expire one by one")

func (*windowRows[K, V]) DecodeKey([]byte) (k window.Key[K], err error) { return k, errNoTTL }

// SessionRowsAsTable is WindowRowsAsTable for sessions. The time of a session's row is the end of
// the session.
func SessionRowsAsTable[K comparable, V any](rows state.Sessions[K, V]) state.Table[window.Key[K], V] {
	return &sessionRows[K, V]{rows}
}

type sessionRows[K comparable, V any] struct{ rows state.Sessions[K, V] }

func (s *sessionRows[K, V]) Lookup(k window.Key[K]) (V, int64, bool) {
	end := k.End().UnixMilli()
	v, ok := s.rows.Lookup(k.Key, k.Start().UnixMilli(), end)
	return v, end, ok
}

func (s *sessionRows[K, V]) Last(k window.Key[K]) (V, int64, bool) { return s.Lookup(k) }

func (s *sessionRows[K, V]) Modify(k window.Key[K], f func(old V, at int64, ok bool) (V, int64, bool)) {
	start, end := k.Start().UnixMilli(), k.End().UnixMilli()
	old, ok := s.rows.Lookup(k.Key, start, end)
	if v, _, keep := f(old, end, ok); keep {
		s.rows.Put(k.Key, start, end, v)
	} else {
		s.rows.Remove(k.Key, start, end)
	}
}

func (*sessionRows[K, V]) DecodeKey([]byte) (k window.Key[K], err error) { return k, errNoTTL }
