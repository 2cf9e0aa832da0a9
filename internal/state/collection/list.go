package collection

import (
	"bytes"
	"sort"

	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/state/element"
	"github.com/kolkstreams/kolk/internal/state/rows"
)

// List has a list for each key. An element is its position, in eight bytes, and the positions of a
// list have no gaps. The header has the first position and the one after the last.
//
// No element is older than the one before it, and the header is as old as the newest. So a TTL
// takes elements only from the beginning, and the header last, and nothing needs to follow an
// expiry.
type List struct {
	base
	expires bool
	name    []byte
}

// span is the header of a list.
type span struct{ first, end, at int64 }

// NewList opens a store of lists.
func NewList(d *state.Decl, env state.Env) *List {
	l := &List{expires: d.TTL > 0}
	l.open(d, env)
	return l
}

// nameOf returns the name of a position. The next call overwrites it.
func (l *List) nameOf(prefix []byte, position int64) []byte {
	l.name = be.AppendUint64(append(l.name[:0], prefix...), uint64(position))
	return l.name
}

func positionOf(name []byte) int64 { return int64(be.Uint64(name[len(name)-8:])) }

// stored returns the header of a list. Its first elements may have expired.
func (l *List) stored(prefix []byte) span {
	value, at, isTrusted := l.header(prefix, 16)
	switch {
	case !isTrusted:
		return l.repair(prefix, at, value != nil)
	case value == nil:
		return span{at: at}
	}
	return span{int64(be.Uint64(value)), int64(be.Uint64(value[8:])), at}
}

// repair makes the header from the elements, and closes the gaps that a part of a commit has left.
func (l *List) repair(prefix []byte, at int64, hasHeader bool) span {
	s := span{at: at}
	l.Scan(prefix, element.After(prefix), false, func(f rows.Found) bool {
		if s.at = max(s.at, f.At); s.first == s.end {
			s.first, s.end = positionOf(f.Name), positionOf(f.Name)
		}
		if positionOf(f.Name) != s.end {
			l.Set(l.nameOf(prefix, s.end), f.Value, f.At)
			l.Set(f.Name, nil, f.At)
		}
		s.end++
		return true
	})
	if hasHeader || s.first < s.end {
		l.store(s)
	}
	return s
}

// store writes the header that stored has read.
func (l *List) store(s span) {
	if s.first < s.end {
		l.setHeader(s.at, s.first, s.end)
	} else {
		l.setHeader(l.Env().Now())
	}
}

// living returns the positions of the elements that have not expired. It looks at few more rows
// than twice the logarithm of the number that have since the last change.
func (l *List) living(prefix []byte) span {
	s := l.stored(prefix)
	lives := func(position int64) bool {
		if position >= s.end {
			return true
		}
		_, _, ok := l.Get(l.nameOf(prefix, position))
		return ok
	}
	for step := int64(1); ; s.first, step = s.first+step, 2*step {
		if lives(s.first + step - 1) {
			s.first += int64(sort.Search(int(step-1), func(i int) bool { return lives(s.first + int64(i)) }))
			return s
		}
	}
}

// Count returns the length of a list.
func (l *List) Count(prefix []byte) int64 {
	s := l.living(prefix)
	return s.end - s.first
}

// Append adds an element at the end.
func (l *List) Append(prefix, value []byte) {
	var s span
	if l.expires {
		s = l.living(prefix)
	} else {
		s = l.stored(prefix)
	}
	l.Note(prefix, s.at, s.first < s.end, state.Writes)
	s.at, s.end = max(s.at, l.Env().Now()), s.end+1
	l.store(s)
	l.Set(l.nameOf(prefix, s.end-1), value, s.at)
}

// At returns the element with an index, which counts from the end if it is negative. The bytes are
// valid until the next call.
func (l *List) At(prefix []byte, i int64) (name, value []byte, ok bool) {
	s := l.living(prefix)
	if i < 0 {
		i += s.end - s.first
	}
	if i < 0 || i >= s.end-s.first {
		return nil, nil, false
	}
	name = l.nameOf(prefix, s.first+i)
	value, _, ok = l.Get(name)
	return name, value, ok
}

// Remove deletes the first or the last element, if there is one.
func (l *List) Remove(prefix []byte, isLast bool) {
	s := l.living(prefix)
	position := s.first
	switch {
	case s.first == s.end:
		return
	case isLast:
		s.end--
		position = s.end
	default:
		s.first++
	}
	l.store(s)
	l.Set(l.nameOf(prefix, position), nil, l.Env().Now())
}

// Each visits the elements with their indexes, as they were at the call.
func (l *List) Each(prefix []byte, reverse bool, visit func(i int64, f rows.Found) bool) {
	s := l.living(prefix)
	from := bytes.Clone(l.nameOf(prefix, s.first))
	l.Scan(from, bytes.Clone(l.nameOf(prefix, s.end)), reverse, func(f rows.Found) bool {
		return visit(positionOf(f.Name)-s.first, f)
	})
}

// Clear deletes a list.
func (l *List) Clear(prefix []byte) {
	s := l.living(prefix)
	for position := s.first; position < s.end; position++ {
		l.Set(l.nameOf(prefix, position), nil, l.Env().Now())
	}
	if s.end > 0 {
		l.store(span{})
	}
}
