package jsonplan

import (
	"bytes"
	"math"
	"reflect"
	"slices"
	"time"
	"unicode/utf8"
	"unsafe"

	"github.com/kolkstreams/kolk/internal/codec/deep"
)

// Trip makes of a value what Append and then Decode would make of it, without the text. The package
// comment has its guarantees. Only one goroutine may use it.
type Trip struct {
	// Text is at least the length of the text of the last value.
	Text int64
	// Work counts the bytes of the elements that were checked or copied. The caller may reset it.
	Work int64

	root    *step
	lent    []loan
	claimed int  // the loans before this one cannot be claimed any more
	isDry   bool // the walk is in memory that it must not change, and fails where it would
	scratch [timeText]byte
}

// loan is the memory of a reference that Lend has seen.
type loan struct {
	of *step
	at unsafe.Pointer
}

// step is the node of one place in the type. So the walk is never twice in the same step.
type step struct {
	*node
	elem, key *step
	parts     []part      // the fields of a struct that are not exact
	entries   *deep.Map   // of a map
	visit     func() bool // walks the entry that entries is at
	text      int64       // bounds the text, except for the content of strings, slices and maps
	hasRefs   bool
	isExact   bool // each value comes back bit for bit, and has no references
}

type part struct {
	field
	step *step // nil if the field is not written
}

// The texts of a number, and of a time, are no longer than this.
const numberText, timeText = 26, 40

// OfSerde returns the plan of a serde whose trip is that of the plan, or nil. Only the serdes of
// package serde can have a Plan. serde.JSON has no method for it, which each type would compile.
func OfSerde(s any) *Plan {
	if s, ok := s.(interface{ JSONPlan() *Plan }); ok {
		return s.JSONPlan()
	}
	v := reflect.ValueOf(s)
	if v.Kind() != reflect.Struct || v.NumField() != 1 || v.Field(0).Type() != reflect.TypeFor[*Plan]() {
		return nil
	}
	return (*Plan)(v.Field(0).UnsafePointer())
}

// Lossless reports whether a serde provably gives back each value bit for bit, except that it
// refuses a value if one of floats is not finite. Such values have no references.
func Lossless(s any) (floats Floats, is bool) {
	if _, is = s.(interface{ IsLossless(deep.Lossless) }); !is {
		t := OfSerde(s).NewTrip()
		is = t != nil && floats.add(t.root, 0)
	}
	return floats, is
}

// Floats has the offsets of float64 fields. Checking them is much cheaper than a Take.
type Floats []uintptr

// add adds the floats of a step, and reports whether all its other parts are exact.
func (f *Floats) add(s *step, offset uintptr) bool {
	if s.kind == kindFloat && s.size == 8 {
		*f = append(*f, offset)
		return true
	}
	return s.isExact || s.kind == kindStruct && !slices.ContainsFunc(s.parts, func(p part) bool {
		return p.step == nil || p.omitZero || !f.add(p.step, offset+p.offset)
	})
}

// AreFinite reports whether JSON accepts the floats of the value at v.
func (f Floats) AreFinite(v unsafe.Pointer) bool {
	for _, offset := range f {
		if !(math.Abs(*(*float64)(unsafe.Add(v, offset))) <= math.MaxFloat64) {
			return false
		}
	}
	return true
}

// NewTrip returns a Trip, or nil if code of others takes part in the trip or the type is recursive.
// p may be nil.
func (p *Plan) NewTrip() *Trip {
	if p != nil && p.root != nil {
		if root := stepOf(p.root, nil); root != nil {
			return &Trip{root: root}
		}
	}
	return nil
}

func stepOf(n *node, outer []*node) *step {
	if n.kind == kindForeign || slices.Contains(outer, n) {
		return nil
	}
	s, outer := &step{node: n, text: numberText, hasRefs: !deep.IsShareable(n.typ)}, append(outer, n)
	if n.elem != nil {
		if s.elem = stepOf(n.elem, outer); s.elem == nil {
			return nil
		}
	}
	switch n.kind {
	case kindBool, kindInt, kindUint:
		s.isExact = true
	case kindTime:
		s.text = timeText
	case kindBytes:
		s.elem = &step{node: &node{size: 1}, text: 1, isExact: true}
	case kindPointer:
		s.text += s.elem.text
	case kindArray:
		s.text, s.isExact = 2+int64(n.typ.Len())*(s.elem.text+1), s.elem.isExact
	case kindMap:
		s.key, s.entries = stepOf(n.key, outer), deep.NewMap(n.typ)
	case kindStruct:
		for _, f := range n.unwritten {
			s.parts = append(s.parts, part{field: f})
		}
		for _, f := range n.fields {
			of := stepOf(f.node, outer)
			if of == nil {
				return nil
			}
			if s.text += int64(len(f.prefix)) + of.text; !of.isExact {
				s.parts = append(s.parts, part{f, of})
			}
		}
		s.isExact = s.parts == nil
	}
	return s
}

// Lend notes the references of the value at v for the next Take. The caller vouches that the value
// comes from Decode, Take or Copy, and that nobody else will use its memory after that Take.
func (t *Trip) Lend(v unsafe.Pointer) {
	t.forget()
	t.lend(t.root, v)
}

// lend does not look into slices and maps: to find their references again costs as much as a copy.
func (t *Trip) lend(s *step, v unsafe.Pointer) {
	switch {
	case !s.hasRefs:
	case s.kind == kindStruct:
		for i := range s.parts {
			if f := &s.parts[i]; f.step != nil {
				t.lend(f.step, unsafe.Add(v, f.offset))
			}
		}
	case s.kind == kindArray:
		for i := range uintptr(s.typ.Len()) {
			t.lend(s.elem, unsafe.Add(v, i*s.elem.size))
		}
	default:
		at := s.memory(v)
		if t.lent = append(t.lent, loan{s, at}); s.kind == kindPointer && at != nil {
			t.lend(s.elem, at)
		}
	}
}

// memory identifies what a reference leads to, or returns nil. For a slice it is the last element
// within the capacity, which append and s[i:j] keep.
func (s *step) memory(v unsafe.Pointer) unsafe.Pointer {
	if s.kind == kindPointer || s.kind == kindMap {
		return *(*unsafe.Pointer)(v)
	}
	if h := (*sliceHeader)(v); h.room > 0 {
		return unsafe.Add(h.data, uintptr(h.room-1)*s.elem.size)
	}
	return nil
}

func (t *Trip) forget() {
	clear(t.lent)
	t.lent, t.claimed = t.lent[:0], 0
}

// Take makes the variable at v the result of the trip. It keeps the memory that was lent wherever
// it can. If Take declines, the variable is of no use, and only the serde knows the result.
func (t *Trip) Take(v unsafe.Pointer) bool {
	t.Text = t.root.text
	ok := (t.root.kind != kindPointer || *(*unsafe.Pointer)(v) != nil) && t.value(t.root, v)
	t.forget()
	return ok
}

// Copy is Take with nothing lent.
func (t *Trip) Copy(v unsafe.Pointer) bool {
	t.forget()
	return t.Take(v)
}

func (t *Trip) value(s *step, v unsafe.Pointer) bool {
	switch s.kind {
	case kindBool, kindInt, kindUint:
		return true
	case kindFloat:
		if s.size == 4 {
			return math.Abs(float64(*(*float32)(v))) <= math.MaxFloat32
		}
		return math.Abs(*(*float64)(v)) <= math.MaxFloat64
	case kindString:
		t.Text += int64(len(`\u0000`) * len(*(*string)(v)))
		return utf8.ValidString(*(*string)(v))
	case kindTime:
		return t.time((*time.Time)(v))
	case kindStruct:
		return t.fields(s, v)
	case kindArray:
		return t.list(s.elem, v, s.typ.Len())
	}
	return t.reference(s, v)
}

// time makes the real trip of a time, unless it is in UTC and has no monotonic reading.
func (t *Trip) time(v *time.Time) bool {
	if *v == v.UTC() {
		const year0, year10000 = -62167219200, 253402300800
		return year0 <= v.Unix() && v.Unix() < year10000
	}
	var back time.Time
	text, err := v.AppendText(t.scratch[:0])
	// The text has no seconds of the offset, so the next trip could give another text.
	if _, offset := v.Zone(); err != nil || offset%60 != 0 || back.UnmarshalText(text) != nil || t.isDry && back != *v {
		return false
	}
	if !t.isDry {
		*v = back
	}
	return true
}

func (t *Trip) fields(s *step, v unsafe.Pointer) bool {
	for i := range s.parts {
		f := &s.parts[i]
		switch v := unsafe.Add(v, f.offset); {
		case f.step != nil && !f.isOmitted(v):
			if !t.value(f.step, v) || f.isOmitted(v) { // then the next trip would give another text
				return false
			}
		case isClear(v, f.size):
		case t.isDry:
			return false
		default:
			at(f.typ, v).SetZero()
		}
	}
	return true
}

// isOmitted reports whether encodeStruct leaves a field out.
func (f *field) isOmitted(v unsafe.Pointer) bool {
	return f.omitZero && f.isZero(v) || f.omitEmpty && f.isEmpty(v)
}

// isEmpty reports whether the text of a value is null, "", {} or [].
func (n *node) isEmpty(v unsafe.Pointer) bool {
	switch n.kind {
	case kindString, kindBytes, kindSlice, kindArray, kindMap:
		return at(n.typ, v).Len() == 0
	case kindPointer:
		return *(*unsafe.Pointer)(v) == nil || n.elem.isEmpty(*(*unsafe.Pointer)(v))
	case kindStruct:
		return !slices.ContainsFunc(n.fields, func(f field) bool { return !f.isOmitted(unsafe.Add(v, f.offset)) })
	}
	return false
}

func isClear(v unsafe.Pointer, size uintptr) bool {
	return bytes.Count(unsafe.Slice((*byte)(v), size), []byte{0}) == int(size)
}

func (t *Trip) list(elem *step, first unsafe.Pointer, count int) bool {
	for i := 0; !elem.isExact && i < count; i++ {
		if !t.value(elem, unsafe.Add(first, uintptr(i)*elem.size)) {
			return false
		}
	}
	return true
}

// reference keeps memory that was lent and needs no change. It replaces any other by a copy.
func (t *Trip) reference(s *step, v unsafe.Pointer) bool {
	to := s.memory(v)
	isNil := *(*unsafe.Pointer)(v) == nil
	switch {
	case to == nil && isNil == (s.kind == kindPointer): // a nil pointer, or an empty slice without memory
		return true
	case to != nil && t.claim(loan{s, to}) && s.hasClearSpare(v) && t.isUnchanged(s, v):
		return true
	case t.isDry:
		return false
	}
	copied := at(s.typ, v)
	switch {
	case s.kind != kindMap:
		if deep.Clone(copied); s.kind != kindPointer {
			t.Work += int64(copied.Len()) * int64(s.elem.size)
		}
		return t.content(s, v)
	case !s.elem.hasRefs && t.isUnchanged(s, v):
		t.Work += int64(copied.Len()) * int64(s.key.size+s.elem.size)
		s.entries.Clone(copied)
		return true
	}
	return t.content(s, v)
}

// claim reports whether memory was lent, and is claimed for the first time. The walk meets the
// references in the order of lend, so the first loan is mostly the right one.
func (t *Trip) claim(l loan) bool {
	i := slices.Index(t.lent[t.claimed:], l)
	t.claimed += i + 1
	return i >= 0
}

// hasClearSpare reports whether a slice has only zeros beyond its length, as a decoded one has.
func (s *step) hasClearSpare(v unsafe.Pointer) bool {
	if s.kind == kindPointer || s.kind == kindMap {
		return true
	}
	h := (*sliceHeader)(v)
	return h.length == h.room ||
		isClear(unsafe.Add(h.data, uintptr(h.length)*s.elem.size), uintptr(h.room-h.length)*s.elem.size)
}

// isUnchanged reports whether the trip leaves the content of a reference as it is.
func (t *Trip) isUnchanged(s *step, v unsafe.Pointer) bool {
	text, claimed, wasDry := t.Text, t.claimed, t.isDry
	t.isDry = true
	is := t.content(s, v)
	if t.isDry = wasDry; !is {
		t.Text, t.claimed = text, claimed
	}
	return is
}

// content walks what a reference leads to. Unless the walk is dry, it makes a new map of a map.
func (t *Trip) content(s *step, v unsafe.Pointer) bool {
	switch s.kind {
	case kindPointer:
		to := *(*unsafe.Pointer)(v) // a pointer to a nil pointer would come back as nil
		return t.value(s.elem, to) && (s.elem.kind != kindPointer || *(*unsafe.Pointer)(to) != nil)
	case kindMap:
		return t.entries(s, v)
	}
	h := (*sliceHeader)(v)
	if t.Text += int64(h.length) * (s.elem.text + 1); t.isDry && !s.elem.isExact {
		t.Work += int64(h.length) * int64(s.elem.size)
	}
	return t.list(s.elem, h.data, h.length)
}

func (t *Trip) entries(s *step, v unsafe.Pointer) bool {
	count := int64(len(*(*map[struct{}]struct{})(v))) // all maps have their length in the same place
	if t.Text += count * (s.key.text + s.elem.text + 2); t.isDry && s.key.isExact && s.elem.isExact {
		return true
	}
	t.Work += count * int64(s.key.size+s.elem.size)
	if s.visit == nil {
		key, elem := s.entries.Key.Addr().UnsafePointer(), s.entries.Elem.Addr().UnsafePointer()
		s.visit = func() bool { return t.value(s.key, key) && (s.elem.isExact || t.value(s.elem, elem)) }
	}
	if t.isDry {
		return s.entries.Each(at(s.typ, v), s.visit)
	}
	return s.entries.Rebuild(at(s.typ, v), s.visit)
}
