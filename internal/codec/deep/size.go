package deep

import "reflect"

// Size estimates the memory of a value in bytes, with all that it points to.
func Size(v any) int64 {
	var s scale
	return s.beyond(reflect.ValueOf(&v).Elem(), 0)
}

// scale has the pointers that Size has followed.
type scale struct{ seen map[uintptr]bool }

// Pointers are remembered from the depth shallow on, so that most values need no map. Beyond the
// depth deepest, nothing counts.
const shallow, deepest = 2, 10_000

// isNew reports whether the target of a pointer, map or slice is still to be weighed.
func (s *scale) isNew(v reflect.Value, depth int) bool {
	switch {
	case v.IsNil() || depth > deepest || s.seen[v.Pointer()]:
		return false
	case depth >= shallow && s.seen == nil:
		s.seen = map[uintptr]bool{v.Pointer(): true}
	case depth >= shallow:
		s.seen[v.Pointer()] = true
	}
	return true
}

// beyond returns the memory that a value points to.
func (s *scale) beyond(v reflect.Value, depth int) (n int64) {
	switch v.Kind() {
	case reflect.String:
		return int64(v.Len())
	case reflect.Interface:
		if v.IsNil() {
			return 0
		}
		return int64(v.Elem().Type().Size()) + s.beyond(v.Elem(), depth)
	case reflect.Pointer:
		if s.isNew(v, depth) {
			return int64(v.Type().Elem().Size()) + s.beyond(v.Elem(), depth+1)
		}
	case reflect.Slice:
		if s.isNew(v, depth) {
			return int64(v.Cap())*int64(v.Type().Elem().Size()) + s.elements(v, depth+1)
		}
	case reflect.Array:
		return s.elements(v, depth)
	case reflect.Map:
		if s.isNew(v, depth) {
			return s.entries(v, depth+1)
		}
	case reflect.Struct:
		for i := 0; i < v.NumField() && v.Type() != timeType; i++ {
			n += s.beyond(v.Field(i), depth)
		}
	}
	return n
}

func (s *scale) elements(v reflect.Value, depth int) (n int64) {
	if v.Len() > 1 && HasFixedSize(v.Type().Elem()) {
		return 0
	}
	for i := range v.Len() {
		n += s.beyond(v.Index(i), depth)
	}
	return n
}

func (s *scale) entries(v reflect.Value, depth int) int64 {
	key, value := v.Type().Key(), v.Type().Elem()
	n := 48 + int64(max(8, v.Len()*3/2))*int64(key.Size()+value.Size()+1) // tables are not full
	if HasFixedSize(key) && HasFixedSize(value) {
		return n
	}
	for it := v.MapRange(); it.Next(); {
		n += s.beyond(it.Key(), depth) + s.beyond(it.Value(), depth)
	}
	return n
}
