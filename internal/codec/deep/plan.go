// Package deep copies, measures and compares values of plain data: numbers, strings and times, and
// structs with exported fields, arrays, slices, maps and pointers of these. A store uses it to keep
// an aggregate decoded, with the results that encoding and decoding it for each record would give.
//
// Below, a reference is a pointer, a slice or a map. It is nested if another reference leads to it.
package deep

import (
	"encoding"
	"encoding/json/v2"
	"reflect"
	"slices"
	"time"
)

// Plan says where the values of a type have references and strings. Its methods take addressable
// values. They use scratch space of the plan, so only one goroutine may call them.
type Plan struct {
	typ    reflect.Type
	kind   reflect.Kind // Invalid for a time
	elem   *Plan
	key    *Plan
	fields []*Plan
	has    parts

	k, v     reflect.Value                     // scratch space for the entries of a map
	cloneMap func(reflect.Value) reflect.Value // nil if there is no fast way
}

// parts says what a value can have in it.
type parts uint8

const (
	hasRefs parts = 1 << iota
	hasNested
	hasMaps
	hasStrings
	hasFloats
	hasTimes
	hasOwnRules
)

var (
	timeType   = reflect.TypeFor[time.Time]()
	marshalers = []reflect.Type{reflect.TypeFor[json.Marshaler](), reflect.TypeFor[json.MarshalerTo](),
		reflect.TypeFor[encoding.TextMarshaler](), reflect.TypeFor[encoding.TextAppender]()}
)

// For returns the plan of a type, or nil if its values are not plain data. A recursive type has no
// plan, because its values may have cycles. Nor has a struct with a field that JSON leaves out.
func For(t reflect.Type) *Plan { return plan(t, nil) }

func plan(t reflect.Type, outer []reflect.Type) *Plan {
	p := &Plan{typ: t, kind: t.Kind()}
	if slices.Contains(outer, t) {
		return nil
	}
	outer = append(outer, t)
	if slices.ContainsFunc(marshalers, reflect.PointerTo(t).Implements) {
		p.has = hasOwnRules
	}
	switch p.kind {
	case reflect.Interface, reflect.Func, reflect.Chan, reflect.UnsafePointer:
		return nil
	case reflect.String:
		p.has |= hasStrings
	case reflect.Float32, reflect.Float64:
		p.has |= hasFloats
	case reflect.Struct:
		return p.addFields(outer)
	case reflect.Array, reflect.Pointer, reflect.Slice, reflect.Map:
		return p.addElem(outer)
	}
	return p
}

func (p *Plan) addFields(outer []reflect.Type) *Plan {
	if p.typ == timeType {
		p.kind, p.has = reflect.Invalid, hasTimes
		return p
	}
	for f := range p.typ.Fields() {
		of := plan(f.Type, outer)
		if of == nil || f.Tag.Get("json") == "-" || !f.IsExported() && !(f.Anonymous && of.kind == reflect.Struct) {
			return nil
		}
		p.fields, p.has = append(p.fields, of), p.has|of.has
	}
	return p
}

func (p *Plan) addElem(outer []reflect.Type) *Plan {
	if p.elem = plan(p.typ.Elem(), outer); p.elem == nil {
		return nil
	}
	if p.has |= p.elem.has; p.kind == reflect.Array {
		return p
	}
	if p.has&hasRefs != 0 {
		p.has |= hasNested
	}
	if p.has |= hasRefs; p.kind != reflect.Map {
		return p
	}
	if p.key = plan(p.typ.Key(), outer); p.key == nil || p.key.has&hasRefs != 0 {
		return nil
	}
	if p.has |= hasMaps | p.key.has; p.key.has&(hasTimes|hasFloats) != 0 {
		p.has |= hasOwnRules // two keys may have the same text
	}
	p.k, p.v = reflect.New(p.key.typ).Elem(), reflect.New(p.elem.typ).Elem()
	p.cloneMap = fastMaps[reflect.MapOf(p.key.typ, p.elem.typ)]
	return p
}

// HasReferences reports whether a copy by assignment can share memory that may be changed.
func (p *Plan) HasReferences() bool { return p.has&hasRefs != 0 }

// HasNested reports whether values can have nested references.
func (p *Plan) HasNested() bool { return p.has&hasNested != 0 }

// HasOwnRules reports whether JSON may refuse a value although it IsValid, as a marshaler can.
func (p *Plan) HasOwnRules() bool { return p.has&hasOwnRules != 0 }

// HasTwins reports whether a nested reference and one in another place of the type can lead to the
// same memory, as in a map of pointers and a pointer to its latest element.
func (p *Plan) HasTwins() bool {
	top, nested := map[reflect.Type]int{}, map[reflect.Type]int{}
	var count func(p *Plan, in map[reflect.Type]int)
	count = func(p *Plan, in map[reflect.Type]int) {
		for _, f := range p.fields {
			count(f, in)
		}
		switch p.kind {
		case reflect.Array:
			count(p.elem, in)
		case reflect.Pointer, reflect.Slice:
			in[p.elem.typ]++
			count(p.elem, nested)
		case reflect.Map:
			in[reflect.MapOf(p.key.typ, p.elem.typ)]++
			count(p.elem, nested)
		}
	}
	count(p, top)
	for target, n := range nested {
		if n+top[target] > 1 {
			return true
		}
	}
	return false
}

// each visits the values that v has in it or leads to, if they can have one of the wanted parts. It
// stops when visit returns false.
func (p *Plan) each(v reflect.Value, want parts, visit func(*Plan, reflect.Value) bool) bool {
	switch p.kind {
	case reflect.Struct:
		for i, f := range p.fields {
			if f.has&want != 0 && !visit(f, v.Field(i)) {
				return false
			}
		}
	case reflect.Pointer:
		return p.elem.has&want == 0 || v.IsNil() || visit(p.elem, v.Elem())
	case reflect.Array, reflect.Slice:
		for i := 0; p.elem.has&want != 0 && i < v.Len(); i++ {
			if !visit(p.elem, v.Index(i)) {
				return false
			}
		}
	case reflect.Map:
		keys, elems := p.key.has&want != 0, p.elem.has&want != 0
		for it := v.MapRange(); (keys || elems) && it.Next(); {
			p.k.SetIterKey(it)
			p.v.SetIterValue(it)
			if keys && !visit(p.key, p.k) || elems && !visit(p.elem, p.v) {
				return false
			}
		}
	}
	return true
}
