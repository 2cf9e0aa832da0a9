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

// IsEmpty reports whether v has nothing but zeros and empty slices and maps.
func (p *Plan) IsEmpty(v reflect.Value) bool {
	switch p.kind {
	case reflect.Pointer:
		return v.IsNil() || p.elem.IsEmpty(v.Elem())
	case reflect.Slice, reflect.Map:
		return v.Len() == 0
	case reflect.Struct:
		for i, f := range p.fields {
			if !f.IsEmpty(v.Field(i)) {
				return false
			}
		}
		return true
	}
	return v.IsZero()
}

// HasEmptied reports whether a slice or map that is not nested has become nil or empty. Only the
// serde knows which of the two a function would get next.
func (p *Plan) HasEmptied(v, before reflect.Value) bool {
	if p.kind == reflect.Slice || p.kind == reflect.Map {
		return v.Len() == 0 && (before.Len() > 0 || v.IsNil() != before.IsNil())
	}
	for i, f := range p.fields {
		if f.has&hasRefs != 0 && f.HasEmptied(v.Field(i), before.Field(i)) {
			return true
		}
	}
	return false
}

// IsValid reports whether all numbers in v are finite, all strings are UTF-8, and all times are
// within RFC 3339. JSON refuses others.
func (p *Plan) IsValid(v reflect.Value) bool {
	switch p.kind {
	case reflect.Invalid:
		t, _ := reflect.TypeAssert[time.Time](v)
		_, offset := t.Zone()
		return uint(t.Year()) <= 9999 && max(offset, -offset) < 24*60*60
	case reflect.String:
		return utf8.ValidString(v.String())
	case reflect.Float32, reflect.Float64:
		return math.Abs(v.Float()) <= math.MaxFloat64
	}
	return p.each(v, hasStrings|hasFloats|hasTimes, (*Plan).IsValid)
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
// their instants and zones are: AddDate and Format depend on more than the offset.
func (p *Plan) Equal(a, b reflect.Value) bool {
	switch p.kind {
	case reflect.Invalid:
		x, y := a.Interface().(time.Time), b.Interface().(time.Time)
		xZone, xOffset := x.Zone()
		yZone, yOffset := y.Zone()
		return x.Equal(y) && xOffset == yOffset && xZone == yZone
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
