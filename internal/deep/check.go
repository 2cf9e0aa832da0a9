package deep

import (
	"math"
	"reflect"
	"time"
	"unicode/utf8"
)

// Size estimates the memory that v leads to, in bytes.
func (p *Plan) Size(v reflect.Value) (n int64) {
	switch p.kind {
	case reflect.String:
		return int64(v.Len())
	case reflect.Pointer:
		if !v.IsNil() {
			n = int64(p.elem.typ.Size())
		}
	case reflect.Slice:
		n = int64(v.Cap()) * int64(p.elem.typ.Size())
	case reflect.Map:
		n = 48 + int64(v.Len())*int64(p.key.typ.Size()+p.elem.typ.Size()+8)*3/2
	}
	p.each(v, hasRefs|hasStrings, func(p *Plan, v reflect.Value) bool {
		n += p.Size(v)
		return true
	})
	return n
}

// HasNilMap reports whether v has a nil map, which JSON turns into one that can be written to.
func (p *Plan) HasNilMap(v reflect.Value) bool { return !hasNoNilMap(p, v) }

func hasNoNilMap(p *Plan, v reflect.Value) bool {
	return !(p.kind == reflect.Map && v.IsNil()) && p.each(v, hasMaps, hasNoNilMap)
}

// IsValid reports whether all numbers in v are finite and all strings are UTF-8. Serdes may refuse
// others.
func (p *Plan) IsValid(v reflect.Value) bool {
	switch p.kind {
	case reflect.String:
		return utf8.ValidString(v.String())
	case reflect.Float32, reflect.Float64:
		return math.Abs(v.Float()) <= math.MaxFloat64
	}
	return p.each(v, hasStrings|hasFloats, (*Plan).IsValid)
}

// IsTree reports whether all references in v lead to different memory.
func (p *Plan) IsTree(v reflect.Value) bool {
	met := map[uintptr]bool{}
	var visit func(p *Plan, v reflect.Value) bool
	visit = func(p *Plan, v reflect.Value) bool {
		switch p.kind {
		case reflect.Pointer, reflect.Slice, reflect.Map:
			if v.IsNil() || p.kind != reflect.Map && p.elem.typ.Size() == 0 || p.kind == reflect.Slice && v.Cap() == 0 {
				return true
			}
			at := v.Pointer()
			if p.kind == reflect.Slice { // slices of one array end at the same place
				at += uintptr(v.Cap())*p.elem.typ.Size() - 1
			}
			if met[at] {
				return false
			}
			met[at] = true
		}
		return p.each(v, hasRefs, visit)
	}
	return visit(p, v)
}

// Equal reports whether two values have the same content. Nil equals empty, and times are equal if
// their instants and offsets are.
func (p *Plan) Equal(a, b reflect.Value) bool {
	switch p.kind {
	case reflect.Invalid:
		x, y := a.Interface().(time.Time), b.Interface().(time.Time)
		_, xOffset := x.Zone()
		_, yOffset := y.Zone()
		return x.Equal(y) && xOffset == yOffset
	case reflect.Struct:
		for i, f := range p.fields {
			if !f.Equal(a.Field(i), b.Field(i)) {
				return false
			}
		}
		return true
	case reflect.Pointer:
		return a.IsNil() == b.IsNil() && (a.IsNil() || p.elem.Equal(a.Elem(), b.Elem()))
	case reflect.Array, reflect.Slice:
		is := a.Len() == b.Len()
		for i := 0; is && i < a.Len(); i++ {
			is = p.elem.Equal(a.Index(i), b.Index(i))
		}
		return is
	case reflect.Map:
		is := a.Len() == b.Len()
		for it := a.MapRange(); is && it.Next(); {
			other := b.MapIndex(it.Key())
			is = other.IsValid() && p.elem.Equal(it.Value(), other)
		}
		return is
	}
	return a.Equal(b)
}
