package text

import (
	"cmp"
	"context"
	"encoding/binary"
	"encoding/json/jsontext"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/kolkstreams/kolk/internal/codec/shape"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/state/element"
	"github.com/kolkstreams/kolk/serde"
)

// Store has the codecs of a store.
type Store struct {
	Decl      *state.Decl
	Changelog string // the user's topic, if the store is restored from it
	// Key is for keys without their window.
	Key, Value *Codec
	// Element is nil unless the store has many rows for each key.
	Element *Codec
	// IsInternal is set if the rows have a layout of their operator. Keys or values may then be raw.
	IsInternal bool

	tail int // bytes of a changelog key that follow the key
}

// Row is a changelog record, with the members that the HTTP API gives an entry.
type Row struct {
	Key     jsontext.Value `json:"key"`
	Element jsontext.Value `json:"element,omitzero"` // of a map or list
	Start   time.Time      `json:"start,omitzero"`   // of a window or session
	End     time.Time      `json:"end,omitzero"`
	Value   jsontext.Value `json:"value"`
	Time    time.Time      `json:"time,omitzero"`
}

const (
	windowTail  = 12 // start and sequence number
	sessionTail = 16 // end and start
)

func newStore(ctx context.Context, d *state.Decl, at serde.Target) *Store {
	s := &Store{Decl: d, Changelog: cmp.Or(d.Source, at.Topic), IsInternal: true,
		tail: map[string]int{"window": windowTail, "join": windowTail, "session": sessionTail}[d.Kind]}
	var key, value any
	switch {
	case len(d.KeySerdes) != 1 && d.Elements == nil: // subscriptions
	case d.Kind == "join":
		key, value = d.KeySerdes[0].(shape.Wrapper).WrappedSerde(), d.ValueSerdes[0].(shape.Wrapper).WrappedSerde()
	case d.Kind == "suppress" || d.Cell > 0 || d.Elements != nil && d.Elements.Serde == nil:
		key = d.KeySerdes[0]
	case strings.HasPrefix(d.Key, "buffer(") || d.Value != serde.Name(d.ValueSerdes[0]): // waiting records, sequences
	default:
		key, value, s.IsInternal = d.KeySerdes[0], d.ValueSerdes[0], false
	}
	s.Value = NewCodec(ctx, value, at)
	at.Key = true
	s.Key = NewCodec(ctx, key, at)
	if d.Elements != nil {
		s.Element = NewCodec(ctx, d.Elements.Serde, at)
	}
	if d.Source != "" {
		s.Key.readLeniently()
		s.Value.readLeniently()
	}
	return s
}

// IsWindowed reports whether the keys of the changelog have a window, a session or a time.
func (s *Store) IsWindowed() bool { return s.tail > 0 }

// Split takes a changelog key apart. start and end are in ms, and 0 unless IsWindowed.
func (s *Store) Split(name []byte) (key []byte, start, end int64, err error) {
	n := len(name) - s.tail
	switch {
	case s.tail == 0:
		return s.Decl.RecordKey(name), 0, 0, nil
	case n < 0:
		return name, 0, 0, fmt.Errorf("the key %x is too short to have a window", name)
	}
	start = int64(binary.BigEndian.Uint64(name[n:]))
	if end = start; s.tail == sessionTail {
		start = int64(binary.BigEndian.Uint64(name[n+8:]))
	}
	if start < 0 || end < 0 {
		return name, 0, 0, fmt.Errorf("the key %x has a window before 1970", name)
	}
	if s.Decl.Ends != nil {
		end = s.Decl.Ends(start)
	}
	return s.Decl.RecordKey(name[:n:n]), start, end, nil
}

// Join returns the changelog key. Only sessions use end.
func (s *Store) Join(key []byte, start, end int64) []byte {
	key = slices.Clip(key)
	switch s.tail {
	case windowTail:
		return append(binary.BigEndian.AppendUint64(key, uint64(start)), 0, 0, 0, 0)
	case sessionTail:
		return binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(key, uint64(end)), uint64(start))
	}
	return key
}

// Row decodes a changelog record. After an error, the Row has raw bytes for the part that failed.
// Times after the year 9999, which JSON cannot have, become its last millisecond.
func (s *Store) Row(name, value []byte, at int64) (r Row, err error) {
	if at >= 0 {
		r.Time = Time(at)
	}
	key, start, end, keyErr := s.Split(name)
	if keyErr != nil {
		r.Key = Raw(name)
	} else if r.Key, keyErr = s.Key.JSON(key); s.IsWindowed() {
		r.Start, r.End = Time(start), Time(end)
	}
	if s.Decl.IsAuxiliary(name) {
		r.Value = Raw(value)
		return r, s.wrap(keyErr)
	}
	if _, e, ok := element.Cut(name[:max(0, len(name)-s.tail)]); ok && s.Element != nil {
		r.Element, err = s.Element.JSON(e)
		keyErr = cmp.Or(keyErr, err)
	}
	r.Value, err = s.Value.JSON(value)
	return r, s.wrap(cmp.Or(keyErr, err))
}

// Record encodes a row as a changelog record. at is state.NoTime if the row has no time.
func (s *Store) Record(r Row) (key, value []byte, at int64, err error) {
	if err = s.check(r); err == nil {
		key, err = s.Key.Parse(r.Key)
	}
	if err == nil && key == nil {
		err = errors.New("the key is null: give a key")
	}
	if err == nil {
		value, err = s.Value.Parse(r.Value)
	}
	if err != nil {
		return nil, nil, 0, s.wrap(err)
	}
	if at = state.NoTime; !r.Time.IsZero() {
		at = r.Time.UnixMilli()
	}
	return s.Join(key, r.Start.UnixMilli(), r.End.UnixMilli()), value, at, nil
}

func (s *Store) check(r Row) error {
	isEarly := func(t time.Time) bool { return !t.IsZero() && t.UnixMilli() < 0 }
	switch {
	case s.IsInternal || s.Element != nil || s.Decl.IsIndexed:
		return errors.New("only its operator can write its rows: send records to the input instead")
	case len(r.Element) > 0:
		return errors.New(`it has one row for each key: leave "element" out`)
	case len(r.Key) == 0 || len(r.Value) == 0:
		return errors.New(`a row needs "key" and "value"`)
	case isEarly(r.Start) || isEarly(r.Time):
		return errors.New("times must not lie before 1970")
	case s.tail == 0 && !(r.Start.IsZero() && r.End.IsZero()):
		return errors.New(`it has no windows: leave "start" and "end" out`)
	case s.tail > 0 && r.Start.IsZero():
		return errors.New(`a row needs the "start" of its window`)
	case s.tail == sessionTail && r.End.Before(r.Start):
		return errors.New(`a session needs an "end" that is not before its start`)
	case s.tail == windowTail && !r.End.IsZero():
		if end := Time(s.Decl.Ends(r.Start.UnixMilli())); !end.Equal(r.End) {
			return fmt.Errorf(`this window ends at %s: correct "end", or leave it out`, end.Format(time.RFC3339Nano))
		}
	}
	return nil
}

func (s *Store) wrap(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("store %s: %w", s.Decl.Name, err)
}
