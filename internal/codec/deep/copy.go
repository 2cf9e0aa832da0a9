package deep

import (
	"maps"
	"reflect"
)

// Copy replaces each reference in v by one to a copy. Slices keep their capacity, up to twice their
// length, so that an append need not copy them again.
func (p *Plan) Copy(v reflect.Value) {
	switch {
	case p.has&hasRefs == 0:
		return
	case p.kind == reflect.Struct || p.kind == reflect.Array:
	case v.IsNil():
		return
	case p.kind == reflect.Map:
		p.copyMap(v)
		return
	case p.kind == reflect.Pointer:
		to := reflect.New(p.elem.typ)
		to.Elem().Set(v.Elem())
		v.Set(to)
	default:
		to := reflect.MakeSlice(p.typ, v.Len(), min(v.Cap(), 2*v.Len()))
		reflect.Copy(to, v)
		v.Set(to)
	}
	p.each(v, hasRefs, copyPart)
}

func copyPart(p *Plan, v reflect.Value) bool {
	p.Copy(v)
	return true
}

func (p *Plan) copyMap(v reflect.Value) {
	if p.cloneMap != nil {
		v.Set(p.cloneMap(v))
		return
	}
	to := reflect.MakeMapWithSize(p.typ, v.Len())
	for it := v.MapRange(); it.Next(); {
		p.k.SetIterKey(it)
		p.v.SetIterValue(it)
		p.elem.Copy(p.v)
		to.SetMapIndex(p.k, p.v)
	}
	v.Set(to)
}

// fastMaps has the usual sets and counters. maps.Clone does not hash their keys again.
var fastMaps = map[reflect.Type]func(reflect.Value) reflect.Value{}

func init() {
	addMapsBy[string]()
	addMapsBy[int]()
	addMapsBy[int64]()
	addMapsBy[uint64]()
}

func addMapsBy[K comparable]() {
	addMap[K, struct{}]()
	addMap[K, bool]()
	addMap[K, int]()
	addMap[K, int64]()
	addMap[K, float64]()
	addMap[K, string]()
}

func addMap[K comparable, V any]() {
	t := reflect.TypeFor[map[K]V]()
	fastMaps[t] = func(v reflect.Value) reflect.Value {
		return reflect.ValueOf(maps.Clone(v.Convert(t).Interface().(map[K]V)))
	}
}

// Adopt is for a value that a function has made of before, in place. It copies what a reference
// leads to unless before had the same memory in that place, because others may have it too. It does
// not look at nested references.
//
// Adopt returns false if a reference has become nil or empty: only the serde knows which of the two
// the function would get next.
func (p *Plan) Adopt(v, before reflect.Value) bool {
	switch {
	case p.has&hasRefs == 0:
		return true
	case p.kind == reflect.Struct:
		for i, f := range p.fields {
			if f.has&hasRefs != 0 && !f.Adopt(v.Field(i), before.Field(i)) {
				return false
			}
		}
		return true
	case p.kind == reflect.Array:
		for i := range v.Len() {
			if !p.elem.Adopt(v.Index(i), before.Index(i)) {
				return false
			}
		}
		return true
	case p.kind == reflect.Slice && v.Len() == 0:
		return before.Len() == 0 && v.Pointer() == before.Pointer()
	case p.kind == reflect.Slice && v.Pointer()-before.Pointer() < uintptr(before.Cap())*p.elem.typ.Size():
		return true
	case p.kind == reflect.Pointer && v.Pointer() == before.Pointer():
		// The function may have changed references behind the pointer, which are nested.
		return true
	case p.kind == reflect.Map && v.Pointer() == before.Pointer():
		return true
	case p.kind == reflect.Map && v.Len() == 0:
		return false
	}
	p.Copy(v)
	return true
}
