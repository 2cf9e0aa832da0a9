package store

import (
	"math"

	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/serde"
)

// decodeEdit decodes a correction. An old value that cannot be decoded may be the reason for it.
func decodeEdit[K comparable, V any](store string, keys serde.Serde[K], values serde.Serde[V], f state.Found,
	value []byte) (k K, v V, e state.Edit) {
	k, err := keys.Decode(f.Key)
	e = state.Edit{Key: k, Start: f.Lo, End: f.Hi, At: f.At}
	if err == nil && value != nil {
		v, err = values.Decode(value)
		e.New = v
	}
	if err != nil {
		panic(state.Failed{Store: store, Err: err})
	}
	if f.Value != nil {
		e.Old, e.OldErr = values.Decode(f.Value)
	}
	return k, v, e
}

// Edit implements state.Editor.
func (s *keyValue[K, V]) Edit(f state.Found, value []byte) state.Edit {
	k, v, e := decodeEdit(s.name, s.keySerde, s.valueSerde, f, value)
	switch {
	case f.Value == nil: // an expired entry must first send its delete
		s.Modify(k, func(V, int64, bool) (V, int64, bool) { return v, f.At, value != nil })
	case value == nil:
		s.delete(s.rows, s.find(s.rows, f.Key, true), f.At)
	default:
		s.overwrite(s.rows, f.Key, v, f.At)
	}
	return e
}

// Edit implements state.Editor.
func (s *timed[K, V]) Edit(f state.Found, value []byte) state.Edit {
	k, v, e := decodeEdit(s.name, s.keySerde, s.valueSerde, f, value)
	p := at(k, f.Lo)
	if s.tail == sessionTail {
		p, e.At = session(k, f.Lo, f.Hi), f.Hi
	}
	if value == nil {
		s.unset(p)
	} else if !s.set(p, v, f.At) {
		s.refuse("the window has expired")
	}
	return e
}

// Edit implements state.Editor. It only puts versions, which every release can restore. Edit the
// newest version first: a put of an older one repeats the newest in the changelog.
func (s *versioned[K, V]) Edit(f state.Found, value []byte) state.Edit {
	s.check()
	_, _, e := decodeEdit(s.name, s.keySerde, s.valueSerde, f, value)
	oldest := s.oldest()
	if f.Value == nil { // it replaces the last delete
		_, f.Lo, _, _ = s.newest(f.Key)
		if f.Hi = math.MaxInt64; s.observed == none {
			f.Lo = f.At
		}
	}
	e.At, e.IsHistory = max(f.Lo, oldest, 0), f.Hi != math.MaxInt64
	s.write(f.Key, value, e.At)
	// A restore has a later watermark, and may refuse that put as too old.
	if safe := s.observed - s.keep + 1; e.At < safe && safe < f.Hi {
		s.write(f.Key, value, safe)
	}
	return e
}
