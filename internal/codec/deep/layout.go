package deep

import (
	"reflect"
	"strings"
	"unsafe"
)

// layout says which parts of a type a Walker visits.
type layout struct {
	typ       reflect.Type
	key, elem *layout
	fields    []field
	hasRefs   bool // it has references that are followed
	isRaw     bool // IsPointerFree
}

type field struct {
	*layout
	offset uintptr
}

// in returns the field of an addressable struct. It can be set, even if it is unexported.
func (f field) in(v reflect.Value) reflect.Value {
	return reflect.NewAt(f.typ, unsafe.Add(v.Addr().UnsafePointer(), f.offset)).Elem()
}

var errorType = reflect.TypeFor[error]()

func (w *Walker) layoutOf(t reflect.Type) *layout {
	if l := w.layouts[t]; l != nil {
		return l
	}
	l := &layout{typ: t, hasRefs: !IsShareable(t) && !hasIdentity(t), isRaw: IsPointerFree(t)}
	w.layouts[t] = l
	switch kind := t.Kind(); {
	case kind == reflect.Struct:
		for f := range t.Fields() {
			isFollowed := l.hasRefs && !isPrivatePointer(f)
			if !isSizeCache(f) && (isFollowed || IsShareable(f.Type)) {
				l.fields = append(l.fields, field{w.layoutOf(f.Type), f.Offset})
			}
		}
	case kind == reflect.Array:
		l.elem = w.layoutOf(t.Elem())
	case !l.hasRefs || kind == reflect.Interface:
	case kind == reflect.Map:
		l.key, l.elem = w.layoutOf(t.Key()), w.layoutOf(t.Elem())
	default:
		l.elem = w.layoutOf(t.Elem())
	}
	return l
}

// isSizeCache reports whether a field is where encoding a Protobuf message writes its size, which
// is no change of the value.
func isSizeCache(f reflect.StructField) bool {
	return f.Name == "sizeCache" || f.Name == "XXX_sizecache"
}

// hasIdentity reports whether a copy may behave differently from the original, or whether other
// goroutines may change it: errors, which are compared by address, and clients, caches and loggers.
func hasIdentity(t reflect.Type) bool {
	switch t.Kind() {
	case reflect.Func, reflect.Chan, reflect.UnsafePointer:
		return true
	case reflect.Interface:
		return t.Implements(errorType)
	case reflect.Pointer:
		return t.Implements(errorType) || t.Elem().Kind() == reflect.Struct && hasIdentity(t.Elem())
	case reflect.Struct:
		return hasLock(t) || isOpaque(t)
	}
	return false
}

func hasLock(t reflect.Type) bool {
	isLock := func(t reflect.Type) bool { return t.PkgPath() == "sync" || t.PkgPath() == "sync/atomic" }
	switch t.Kind() {
	case reflect.Pointer:
		return isLock(t.Elem())
	case reflect.Struct:
		for f := range t.Fields() {
			if hasLock(f.Type) {
				return true
			}
		}
	}
	return isLock(t)
}

// isOpaque reports whether a struct has only private fields, with a pointer among them.
func isOpaque(t reflect.Type) bool {
	hasPointer := false
	for f := range t.Fields() {
		if isPublic(f) {
			return false
		}
		hasPointer = hasPointer || isPrivatePointer(f)
	}
	return hasPointer && !IsShareable(t)
}

// isPublic also holds for the fields behind the setters of Protobuf's opaque API.
func isPublic(f reflect.StructField) bool {
	return f.IsExported() || f.Anonymous || strings.HasPrefix(f.Name, "xxx_hidden_")
}

// isPrivatePointer reports whether a private field has references, and is no slice or map.
func isPrivatePointer(f reflect.StructField) bool {
	isCollection := f.Type.Kind() == reflect.Slice || f.Type.Kind() == reflect.Map
	return !isPublic(f) && !isCollection && !IsShareable(f.Type)
}
