package buffer

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"github.com/kolkstreams/kolk/internal/codec/shape"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/state/rows"
	"github.com/kolkstreams/kolk/internal/state/span"
	"github.com/kolkstreams/kolk/serde"
)

// Suppressed is the store of a suppression. It has one row for each key with an update that waits.
// All rows are in memory, because few are expected to wait. Suppressed implements state.Live.
type Suppressed struct {
	*rows.Ordered
	priors map[string][]byte // during a bulk load: prior values of the rows in old formats
	buf    []byte
}

var _ state.Live = (*Suppressed)(nil)

// SuppressKind is the kind of a suppression's store.
const SuppressKind = "suppress"

// DeclareSuppressed completes the declaration of a suppression's store. key and value are the
// serdes of its table.
func DeclareSuppressed(d *state.Decl, key, value any) {
	d.Key, d.Value, d.KeySerdes, d.ValueSerdes = serde.Name(key), serde.Name(value), []any{key}, []any{value}
	d.Layout = state.Layout{Form: state.ByKey, Key: key, Value: value, Rewrite: rewrite, IsInternal: true, IsBare: true,
		HasWallTimes: true, Erasure: erasureOf(key)}
	d.Kind, d.Format, d.Upgrade = SuppressKind, valueVersion, upgradeValue
	d.Open = func(env state.Env) state.Live {
		return &Suppressed{Ordered: rows.NewOrdered(d.Name, env, rows.Layout{
			Verify: func(_, value []byte) error { _, err := ParseValue(value); return err },
			Place: func(_, value []byte) (uint8, int64) {
				return 0, int64(binary.BigEndian.Uint64(value[len(value)-8:])) // Since
			},
			AllDeletes: true, // as Kafka Streams does
		})}
	}
}

// erasureOf returns the Erasure of a suppression, which takes all windows and slots of a key.
// Without an update that waits, the tables downstream would keep an older value for ever.
func erasureOf(key any) (e state.Erasure) {
	for w, ok := key.(shape.Wrapper); ok && span.TailOf(w) > 0; w, ok = e.Key.(shape.Wrapper) {
		e.Key, e.Tail = w.WrappedSerde(), e.Tail+span.TailOf(w)
	}
	e.Check = func(row []byte) error {
		v, err := ParseValue(row)
		if err == nil && v.New != nil {
			return errors.New("an update of the key waits there; erase the key in the table upstream first")
		}
		return err
	}
	return e
}

// Find returns the update that waits under a key. It is valid until the next Put or commit.
func (s *Suppressed) Find(key []byte) (v Value, ok bool) {
	value := s.Get(key)
	if value == nil {
		return v, false
	}
	v, err := ParseValue(value)
	if err != nil {
		s.Fail("key %x: %w", key, err)
	}
	return v, true
}

// Put replaces the update that waits under a key.
func (s *Suppressed) Put(key []byte, v *Value) {
	s.priors = nil
	s.buf = v.Append(s.buf[:0])
	if err := state.CheckRow(key, s.buf); err != nil {
		s.Refuse("%w", err)
	}
	s.Set(key, s.buf, state.NoTime)
}

// First returns the row that must be sent first. Its Time is the Since of its value, its Name the
// key.
func (s *Suppressed) First() (row rows.Waiting, ok bool) { return s.Ordered.First(0) }

// Take deletes a row and returns its update. The headers stay valid, the rest until the commit.
func (s *Suppressed) Take(key []byte) Value {
	v, _ := s.Find(key)
	for i, h := range v.Headers {
		v.Headers[i].Value = slices.Clone(h.Value)
	}
	s.Set(key, nil, state.NoTime)
	return v
}

// Restore implements state.Live.
func (s *Suppressed) Restore(key, value []byte, at int64) error {
	if value != nil {
		earlier, replaces := s.Find(key)
		var err error
		if value, _, _, err = withPrior(value, earlier.Prior, replaces); err != nil {
			return fmt.Errorf("store %q: key %x: %w", s.Name(), key, err)
		}
	}
	return s.Ordered.Restore(key, value, at)
}

// Load implements state.Live.
func (s *Suppressed) Load(to state.Loader, key, value []byte, at int64) error {
	if value == nil {
		delete(s.priors, string(key))
		return s.Ordered.Load(to, key, nil, at)
	}
	prior, replaces := s.priors[string(key)]
	value, v, isOld, err := withPrior(value, prior, replaces)
	if err != nil {
		return fmt.Errorf("store %q: key %x: %w", s.Name(), key, err)
	}
	if isOld {
		if s.priors == nil {
			s.priors = make(map[string][]byte)
		}
		s.priors[string(key)] = slices.Clone(v.Prior)
	}
	return s.Ordered.Load(to, key, value, at)
}

// withPrior fills in the prior value of a row from an old format, and reports with isOld that it
// did. If replaces is true, the row replaces a waiting row whose prior value is prior. Otherwise
// the row has just begun to wait, and its prior value is its old value.
func withPrior(value, prior []byte, replaces bool) (_ []byte, _ Value, isOld bool, err error) {
	v, err := ParseValue(value)
	if err != nil || !v.priorUnknown {
		return value, v, false, err
	}
	v.priorUnknown = false
	if v.Prior = v.Old; replaces {
		v.Prior = prior
	}
	return v.Append(nil), v, true, nil
}
