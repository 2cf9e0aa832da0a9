package rows

import (
	"math"

	"github.com/kolkstreams/kolk/internal/state"
)

// Codec is a serde without its type.
type Codec interface {
	Encode(v any) ([]byte, error)
	Decode(src []byte) (any, error)
}

// Types has what a store needs of its typed front: the front itself, and serdes for corrections.
type Types struct {
	state.Fronts
	Key, Value Codec
	// NewKeeper makes the front keep aggregates decoded. It returns nil if the front needs no keeper.
	NewKeeper func(isTrusted bool) *Keeper
	keeper    *Keeper
}

// decodeEdit decodes a correction. An old value that cannot be decoded may be the reason for it.
// stored is the new value as the store's serde writes it.
func (t *Types) decodeEdit(m *Memory, f state.Found, value []byte) (e state.Edit, stored []byte) {
	m.Check()
	k, err := t.Key.Decode(f.Key)
	e = state.Edit{Key: k, Start: f.Lo, End: f.Hi, At: f.At}
	if err == nil && value != nil {
		e.New, err = t.Value.Decode(value)
	}
	if err != nil {
		panic(state.Failed{Store: m.name, Err: err})
	}
	if f.Value != nil {
		e.Old, e.OldErr = t.Value.Decode(f.Value)
	}
	if value != nil {
		stored, err = t.Value.Encode(e.New)
		m.CheckValue(f.Key, stored, err)
	}
	if len(f.Key) > m.mostKey {
		m.RefuseKey(k, f.Key, nil)
	}
	return e, stored
}

// Edit implements state.Editor.
func (t *Table) Edit(f state.Found, value []byte) state.Edit {
	e, value := t.decodeEdit(&t.Memory, f, value)
	if f.Value == nil { // an expired entry must first send its delete
		t.Renew(new(Entry), f.Key)
	}
	t.Set(f.Key, value, f.At)
	return e
}

// Edit implements state.Editor.
func (s *Timed) Edit(f state.Found, value []byte) state.Edit {
	e, value := s.decodeEdit(&s.Memory, f, value)
	p := Place{At: f.Lo}
	if s.tail == state.SessionTail {
		p, e.At = Place{At: f.Hi, From: f.Lo}, f.Hi
	}
	if value == nil {
		s.Set(f.Key, p, nil, s.env.Now())
	} else if !s.Set(f.Key, p, value, f.At) {
		s.Refuse("the window has expired")
	}
	return e
}

// Edit implements state.Editor. It only puts versions, which every release can restore. Edit the
// newest version first: a put of an older one repeats the newest in the changelog.
func (s *Versioned) Edit(f state.Found, value []byte) state.Edit {
	s.Check()
	e, _ := s.decodeEdit(s.Memory(), f, value)
	oldest := s.oldest()
	if f.Value == nil { // it replaces the last delete
		_, f.Lo, _, _ = s.newest(f.Key)
		if f.Hi = math.MaxInt64; s.observed == none {
			f.Lo = f.At
		}
	}
	e.At, e.IsHistory = max(f.Lo, oldest, 0), f.Hi != math.MaxInt64
	s.Write(f.Key, value, e.At)
	// A restore has a later watermark, and may refuse that put as too old.
	if safe := s.observed - s.keep + 1; e.At < safe && safe < f.Hi {
		s.Write(f.Key, value, safe)
	}
	return e
}
