package text

import (
	"cmp"
	"context"
	"encoding/json/jsontext"
	"errors"
	"fmt"
	"time"

	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/state/element"
	"github.com/kolkstreams/kolk/internal/state/spelling"
	"github.com/kolkstreams/kolk/serde"
)

// Store has the codecs of a store.
type Store struct {
	Decl      *state.Decl
	Changelog string // the user's topic, if the store is restored from it
	// Key is for keys without their window. Both show bytes where the layout is the operator's own.
	Key, Value *Codec
	// Element is nil unless the store has many rows for each key.
	Element *Codec
}

// Row is a changelog record, with the members that the HTTP API gives an entry.
type Row struct {
	Key     jsontext.Value `json:"key"`
	Element jsontext.Value `json:"element,omitzero"` // of a map or list
	Start   time.Time      `json:"start,omitzero"`   // of a window or session
	End     time.Time      `json:"end,omitzero"`
	Value   jsontext.Value `json:"value"`
	Time    time.Time      `json:"time,omitzero"`
	// Bytes is the encoded value. Only an export has it, and only if Value lacks a part of it.
	Bytes []byte `json:"bytes,omitzero"`
}

func newStore(ctx context.Context, d *state.Decl, at serde.Target) *Store {
	s := &Store{Decl: d, Changelog: cmp.Or(d.Source, at.Topic)}
	key, value := d.Layout.Key, d.Layout.Value
	if d.Layout.Margins != nil {
		key = nil
	}
	if d.Layout.Rewrite != nil {
		value = nil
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
func (s *Store) IsWindowed() bool { return s.Decl.Layout.Form.Tail() > 0 }

// Row decodes a changelog record. After an error, the Row has raw bytes for the part that failed.
// Times after the year 9999, which JSON cannot have, become its last millisecond.
func (s *Store) Row(name, value []byte, at int64) (r Row, err error) {
	if at >= 0 {
		r.Time = Time(at)
	}
	key, start, end, keyErr := s.Decl.Split(name)
	if keyErr != nil {
		r.Key = spelling.Raw(name)
	} else if r.Key, keyErr = s.Key.JSON(key); s.IsWindowed() {
		r.Start, r.End = Time(start), Time(end)
	}
	if s.Decl.IsAuxiliary(name) {
		r.Value = spelling.Raw(value)
		return r, s.wrap(keyErr)
	}
	if _, e, ok := element.Cut(name[:max(0, len(name)-s.Decl.Layout.Form.Tail())]); ok && s.Element != nil {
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
		value, err = s.Value.parseWith(r.Value, r.Bytes)
	}
	if err != nil {
		return nil, nil, 0, s.wrap(err)
	}
	if at = state.NoTime; !r.Time.IsZero() {
		at = r.Time.UnixMilli()
	}
	return s.Decl.Join(key, r.Start.UnixMilli(), r.End.UnixMilli()), value, at, nil
}

func (s *Store) check(r Row) error {
	isEarly := func(t time.Time) bool { return !t.IsZero() && t.UnixMilli() < 0 }
	switch {
	case s.Decl.Layout.IsInternal || s.Element != nil || s.Decl.IsIndexed:
		return errors.New("only its operator can write its rows: send records to the input instead")
	case len(r.Element) > 0:
		return errors.New(`it has one row for each key: leave "element" out`)
	case len(r.Key) == 0 || len(r.Value) == 0:
		return errors.New(`a row needs "key" and "value"`)
	case isEarly(r.Start) || isEarly(r.Time):
		return errors.New("times must not lie before 1970")
	case !s.IsWindowed() && !(r.Start.IsZero() && r.End.IsZero()):
		return errors.New(`it has no windows: leave "start" and "end" out`)
	case s.IsWindowed() && r.Start.IsZero():
		return errors.New(`a row needs the "start" of its window`)
	case s.Decl.Layout.Form == state.BySession && r.End.Before(r.Start):
		return errors.New(`a session needs an "end" that is not before its start`)
	case s.Decl.Layout.Form == state.ByWindow && !r.End.IsZero():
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
