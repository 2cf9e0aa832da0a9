// Package jsonplan gives the values, bytes and errors of encoding/json/v2 at a lower cost.
//
// A Plan is compiled once for a Go type. It reads and writes ordinary values itself. A part whose
// type is unusual, such as one with a marshaler, goes to json/v2. At anything else that is unusual
// or wrong the plan declines, and json/v2 does the whole value again. So the plan has no errors of
// its own, and declining is always right.
//
// The plan does booleans, numbers, strings, []byte, time.Time, pointers, slices, arrays, maps with
// keys of strings or integers, and structs, also embedded ones, with omitzero and omitempty.
//
// json/v2 does a part that is a type with a marshaler, an interface or a byte array. It also does a
// struct with another tag option, a name beyond ASCII, an embedded pointer, a hidden field, or
// omitzero on a field with IsZero other than a time.
//
// json/v2 does the whole value if its type contains one with MarshalJSONTo or UnmarshalJSONFrom,
// after any error, and beyond 200 levels or 96 unknown members at a time.
//
// Values are passed as pointers that do not escape, so they can stay on the caller's stack.
//
// # Trips
//
// A Trip computes Decode(Append(v)) without the text, for a type in which no code of others takes
// part. It walks the nodes of the encoder. If Take does not decline, four things hold:
//
//  1. Append accepts v, and writes the same text for the result. Trip.Text bounds its length.
//  2. The result equals what Decode returns, except in the capacity of slices. Their spare part
//     is zero.
//  3. The result is a tree, and its memory is either new or was lent.
//  4. No memory behind a reference of v has changed.
//
// 1 and 2 follow by induction over the type. Integers, booleans, finite floats and valid UTF-8 come
// back bit for bit, also as map keys, and JSON refuses other floats and strings. A UTC time comes
// back as it is, and any other makes the real trip. A field that is not written, or is omitted for
// its value, becomes zero. Any other nil map or slice becomes empty. Take declines where a second
// trip would write another text, as for a pointer to a nil pointer.
//
// For 3, Lend lists the references of a tree. Take keeps a reference only if the list has its
// memory for the same place in the type, and strikes that entry. It copies all others, because it
// cannot tell new memory from memory that others have. For example, after a.Best = a.Run it keeps
// Run and copies Best. After a.Run = append(a.Run[1:], x) it keeps Run, unless append has moved it.
//
// For 4, Take writes only to the variable itself and to its own copies. It walks lent memory dry,
// and copies it if anything would change. Go does not tell which elements a function has written,
// so the dry walk visits all of them, unless their type has only integers and booleans.
package jsonplan

import (
	jsonv1 "encoding/json"
	"encoding/json/v2"
	"reflect"
	"sync"
	"unsafe"
)

// Defaults are the options with which a Plan writes.
var Defaults = json.JoinOptions(json.Deterministic(true), jsonv1.FormatDurationAsNano(true))

// Strict reads with Defaults.
var Strict = NewMode(Defaults)

// Mode is a set of options for reading.
type Mode struct {
	opts    json.Options
	isKnown bool // the plan implements all options

	folds, keepsDelimiters, rejectsUnknown, takesWholeFloats bool
}

// NewMode returns the Mode of some options. Only Defaults and options about names are fast.
func NewMode(opts json.Options) *Mode {
	m := &Mode{opts: opts}
	m.folds, _ = json.GetOption(opts, json.MatchCaseInsensitiveNames)
	m.keepsDelimiters, _ = json.GetOption(opts, jsonv1.MatchCaseSensitiveDelimiter)
	m.rejectsUnknown, _ = json.GetOption(opts, json.RejectUnknownMembers)
	names := json.JoinOptions(json.MatchCaseInsensitiveNames(false), jsonv1.MatchCaseSensitiveDelimiter(false),
		json.RejectUnknownMembers(false))
	m.isKnown = reflect.DeepEqual(json.JoinOptions(opts, names), json.JoinOptions(Defaults, names))
	return m
}

// WithWholeFloats returns a Mode in which the plan reads 250.0 as an integer, unless that is a
// duration or has more than 15 digits. json/v2 refuses such a number, so the caller must be able to
// repair a text that the plan declines.
func (m Mode) WithWholeFloats() *Mode {
	m.takesWholeFloats = true
	return &m
}

// Plan encodes and decodes the values of one Go type. Many goroutines may use it.
type Plan struct {
	typ        reflect.Type
	root       *node // nil if all is left to json/v2
	hasForeign bool  // code of others gets pointers into the value, so it must be on the heap
}

var plans sync.Map // by reflect.Type

// Of returns the plan of a type, always the same one.
func Of(t reflect.Type) *Plan {
	p, ok := plans.Load(t)
	if !ok {
		p, _ = plans.LoadOrStore(t, compile(t))
	}
	return p.(*Plan)
}

// Append appends what json.Marshal returns with Defaults. v points to a value of the plan's type.
// After an error it returns dst.
func (p *Plan) Append(dst []byte, v unsafe.Pointer) ([]byte, error) {
	if out := p.tryAppend(dst, v); out != nil {
		return out, nil
	}
	text, err := json.Marshal(p.clone(v).Interface(), Defaults)
	if err != nil {
		return dst, err
	}
	return append(dst, text...), nil
}

// tryAppend returns nil if the plan declines.
func (p *Plan) tryAppend(dst []byte, v unsafe.Pointer) []byte {
	if p.root == nil {
		return nil
	}
	if p.hasForeign {
		v = p.clone(v).UnsafePointer()
	}
	if len(dst) < cap(dst) {
		return p.root.encode(dst, v, 0)
	}
	// Growing step by step would allocate often, and leave spare room in bytes that may be kept.
	s := scratches.Get().(*scratch)
	defer s.release()
	text := p.root.encode(s.text[:0], v, 0)
	if text == nil {
		return nil
	}
	s.text = text
	return append(dst, text...)
}

// Decode is json.Unmarshal. v points to a zero value of the plan's type. It keeps no part of src.
func (p *Plan) Decode(src []byte, v unsafe.Pointer, m *Mode) error {
	if p.tryDecode(src, v, m, false) {
		return nil
	}
	fresh := reflect.New(p.typ)
	err := json.Unmarshal(src, fresh.Interface(), m.opts)
	at(p.typ, v).Set(fresh.Elem())
	return err
}

// DecodeIfExact is Decode for a valid text in which no name differs from that of a field only in
// letter case, dashes and underscores. For any other, and whenever the plan declines, it returns
// false and leaves the value zero.
func (p *Plan) DecodeIfExact(src []byte, v unsafe.Pointer, m *Mode) bool {
	ok := p.tryDecode(src, v, m, true)
	if !ok {
		at(p.typ, v).SetZero()
	}
	return ok
}

// tryDecode returns false if the plan declines. It may have changed the value even so.
func (p *Plan) tryDecode(src []byte, v unsafe.Pointer, m *Mode, isWary bool) bool {
	if p.root == nil || !m.isKnown {
		return false
	}
	into := v
	if p.hasForeign {
		into = reflect.New(p.typ).UnsafePointer()
	}
	d := decoder{src: src, mode: m, isWary: isWary}
	if end := d.value(p.root, into, 0); end < 0 || d.space(end) < len(src) {
		return false
	}
	if p.hasForeign {
		at(p.typ, v).Set(at(p.typ, into))
	}
	return true
}

// clone returns a pointer to a shallow copy on the heap.
func (p *Plan) clone(v unsafe.Pointer) reflect.Value {
	if escape.never {
		escape.to = *(*unsafe.Pointer)(v) // tells the compiler that what the value refers to escapes
	}
	c := reflect.New(p.typ)
	c.Elem().Set(at(p.typ, v))
	return c
}

var escape struct {
	never bool
	to    unsafe.Pointer
}

// at returns the value at v, and hides this from escape analysis. Unless v is on the heap, the
// result is only for methods of reflect.Value that do not keep it.
func at(t reflect.Type, v unsafe.Pointer) reflect.Value { return reflect.NewAt(t, hide(v)).Elem() }

// hide returns v. The runtime does not adjust an integer when it moves the stack, so no call may
// come between the two conversions. Inlining, preemption and the race detector could each put one
// there.
//
//go:noinline
//go:nosplit
//go:norace
func hide(v unsafe.Pointer) unsafe.Pointer {
	address := uintptr(v)
	return *(*unsafe.Pointer)(unsafe.Pointer(&address))
}
