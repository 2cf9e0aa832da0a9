// Package deep looks into Go values of any type. It tells what a type has in it, estimates the
// memory of a value, compares values, and copies plain data. It knows no serde: package jsonplan
// says what a trip through JSON makes of a value.
//
// A reference is a pointer, a slice or a map. Plain data are numbers, strings and times, and
// structs with exported fields, arrays and references of these.
package deep

import (
	"reflect"
	"slices"
)

// Plan copies the values of one type. It has scratch space, so only one goroutine may use it.
type Plan struct {
	typ     reflect.Type
	elem    *Plan
	fields  []*Plan
	entries *Map
	hasRefs bool
}

// For returns the plan of a type, or nil if its values are not plain data. A recursive type has no
// plan, because its values may have cycles. Nor has a struct with a field that JSON leaves out.
func For(t reflect.Type) *Plan { return plan(t, nil) }

func plan(t reflect.Type, outer []reflect.Type) *Plan {
	if slices.Contains(outer, t) {
		return nil
	}
	p, outer := &Plan{typ: t, hasRefs: !IsShareable(t)}, append(outer, t)
	switch t.Kind() {
	case reflect.Interface, reflect.Func, reflect.Chan, reflect.UnsafePointer:
		return nil
	case reflect.Struct:
		for i := 0; t != timeType && i < t.NumField(); i++ {
			f := t.Field(i)
			of, isEmbedded := plan(f.Type, outer), f.Anonymous && f.Type.Kind() == reflect.Struct
			if of == nil || f.Tag.Get("json") == "-" || !f.IsExported() && !isEmbedded {
				return nil
			}
			p.fields = append(p.fields, of)
		}
	case reflect.Map:
		if key := plan(t.Key(), outer); key == nil || key.hasRefs {
			return nil
		}
		p.entries = NewMap(t)
		fallthrough
	case reflect.Array, reflect.Pointer, reflect.Slice:
		if p.elem = plan(t.Elem(), outer); p.elem == nil {
			return nil
		}
	}
	return p
}

// Copy replaces each reference in v, which must be addressable, by one to a copy.
func (p *Plan) Copy(v reflect.Value) {
	switch kind := v.Kind(); {
	case !p.hasRefs:
	case kind == reflect.Struct:
		for i, f := range p.fields {
			f.Copy(v.Field(i))
		}
	case kind != reflect.Array && v.IsNil():
	case kind == reflect.Map && !p.elem.hasRefs:
		p.entries.Clone(v)
	case kind == reflect.Map:
		p.entries.Rebuild(v, func() bool { p.elem.Copy(p.entries.Elem); return true })
	case kind == reflect.Pointer:
		Clone(v)
		p.elem.Copy(v.Elem())
	default:
		if kind == reflect.Slice {
			Clone(v)
		}
		for i := 0; p.elem.hasRefs && i < v.Len(); i++ {
			p.elem.Copy(v.Index(i))
		}
	}
}

// Clone replaces a pointer or a slice by one to a shallow copy. A slice keeps its capacity, up to
// twice its length, so that an append need not copy it again. Its spare capacity is zero.
func Clone(v reflect.Value) {
	if v.Kind() == reflect.Pointer {
		to := reflect.New(v.Type().Elem())
		to.Elem().Set(v.Elem())
		v.Set(to)
		return
	}
	to := reflect.MakeSlice(v.Type(), v.Len(), min(v.Cap(), 2*v.Len()))
	reflect.Copy(to, v)
	v.Set(to)
}
