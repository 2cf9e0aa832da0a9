package deep

import (
	"hash/maphash"
	"reflect"
	"unsafe"
)

// Walker copies the values of one type, and detects changes in place. Unlike a Plan, it takes any
// type, also interfaces, cycles and Protobuf messages. But a copy shares what is not data with the
// original: errors, functions, channels, structs with a lock, and the targets of private pointers.
//
// Its methods take a pointer to the value. Only one goroutine may use it.
type Walker struct {
	root    *layout
	layouts map[reflect.Type]*layout
	seen    map[target]reflect.Value // for Copy, with the copies
	sum     uint64                   // of the hashes of seen
}

// target identifies what a pointer, slice or map refers to.
type target struct {
	address unsafe.Pointer
	length  int
	layout  *layout
}

func targetOf(l *layout, v reflect.Value) target {
	if v.Kind() == reflect.Slice {
		return target{v.UnsafePointer(), v.Len(), l}
	}
	return target{v.UnsafePointer(), 0, l}
}

// NewWalker returns nil if an assignment is a full copy of such a value.
func NewWalker(t reflect.Type) *Walker {
	if IsShareable(t) {
		return nil
	}
	w := &Walker{layouts: make(map[reflect.Type]*layout), seen: make(map[target]reflect.Value)}
	w.root = w.layoutOf(t)
	return w
}

// forget ends a walk. Clearing a map that has once been large would slow all later walks.
func (w *Walker) forget() {
	if len(w.seen) > 256 {
		w.seen = make(map[target]reflect.Value)
	}
	clear(w.seen)
	w.sum = 0
}

// Copy replaces each reference in *p by one to a copy.
func (w *Walker) Copy(p any) {
	defer w.forget()
	w.copy(w.root, reflect.ValueOf(p).Elem(), reflect.Value{})
}

// CopyOwned is Copy for the parts that belong to a record. decoded points to the same value after a
// round trip through its serde. A reference that is nil there, or has the same address, leads to
// data outside the record, such as a catalogue. Its target is neither copied nor read.
func (w *Walker) CopyOwned(p, decoded any) {
	defer w.forget()
	w.copy(w.root, reflect.ValueOf(p).Elem(), reflect.ValueOf(decoded).Elem())
}

// copy takes the part of the decoded value that corresponds to v, or the zero Value.
func (w *Walker) copy(l *layout, v, decoded reflect.Value) {
	var part reflect.Value
	switch kind := v.Kind(); {
	case !l.hasRefs:
	case kind == reflect.Struct:
		for _, f := range l.fields {
			if !f.hasRefs {
				continue
			}
			if decoded.IsValid() {
				part = f.in(decoded)
			}
			w.copy(f.layout, f.in(v), part)
		}
	case kind == reflect.Array:
		w.copyElements(l.elem, v, decoded)
	case v.IsNil(), decoded.IsValid() && isOutsideRecord(v, decoded):
	case kind == reflect.Interface:
		if dynamic := w.layoutOf(v.Elem().Type()); dynamic.hasRefs {
			if decoded.IsValid() && decoded.Elem().Type() == dynamic.typ {
				part = addressable(decoded.Elem())
			}
			content := addressable(v.Elem())
			w.copy(dynamic, content, part)
			v.Set(content)
		}
	default:
		v.Set(w.copyTarget(l, v, decoded))
	}
}

func isOutsideRecord(v, decoded reflect.Value) bool {
	switch {
	case v.Kind() == reflect.Interface:
		return decoded.IsNil()
	case v.Kind() != reflect.Pointer && v.Len() == 0:
		return false // serdes omit empty maps and slices, which a function may then fill
	}
	return decoded.IsNil() || decoded.UnsafePointer() == v.UnsafePointer()
}

func (w *Walker) copyElements(l *layout, v, decoded reflect.Value) {
	for i := 0; l.hasRefs && i < v.Len(); i++ {
		var part reflect.Value
		if decoded.IsValid() && decoded.Len() == v.Len() {
			part = decoded.Index(i)
		}
		w.copy(l, v.Index(i), part)
	}
}

// copyTarget notes each copy before it fills it, because the target may refer to itself.
func (w *Walker) copyTarget(l *layout, v, decoded reflect.Value) reflect.Value {
	from := targetOf(l, v)
	to, isCopied := w.seen[from]
	switch {
	case isCopied:
	case v.Kind() == reflect.Pointer:
		to = reflect.New(l.elem.typ)
		w.seen[from] = to
		to.Elem().Set(v.Elem())
		w.copy(l.elem, to.Elem(), reflect.Indirect(decoded))
	case v.Kind() == reflect.Slice:
		to = reflect.MakeSlice(l.typ, v.Len(), v.Len())
		w.seen[from] = to
		reflect.Copy(to, v)
		w.copyElements(l.elem, to, decoded)
	default:
		to = reflect.MakeMapWithSize(l.typ, v.Len())
		w.seen[from] = to
		eachEntry(l, v, func(key, elem reflect.Value) {
			if l.elem.hasRefs {
				w.copy(l.elem, elem, entryOf(decoded, key))
			}
			to.SetMapIndex(key, elem)
		})
	}
	return to
}

// entryOf returns the zero Value if m is that, or lacks the key.
func entryOf(m, key reflect.Value) reflect.Value {
	if m.IsValid() {
		if elem := m.MapIndex(key); elem.IsValid() {
			return addressable(elem)
		}
	}
	return reflect.Value{}
}

func addressable(v reflect.Value) reflect.Value {
	variable := reflect.New(v.Type()).Elem()
	variable.Set(v)
	return variable
}

func eachEntry(l *layout, v reflect.Value, visit func(key, elem reflect.Value)) {
	key, elem := reflect.New(l.key.typ).Elem(), reflect.New(l.elem.typ).Elem()
	for it := v.MapRange(); it.Next(); {
		key.SetIterKey(it)
		elem.SetIterValue(it)
		visit(key, elem)
	}
}

// Fingerprint returns a hash that changes if *p is changed in place. It includes addresses, so the
// result of Copy has another one.
func (w *Walker) Fingerprint(p any) uint64 {
	defer w.forget()
	h := w.hash(w.root, reflect.ValueOf(p).Elem())
	return h + w.sum
}

var seed = maphash.MakeSeed()

func mix(a, b uint64) uint64 { return maphash.Comparable(seed, [2]uint64{a, b}) }

// hash takes a reference for its address, and adds its target to w.sum once. So the order in which
// a map leads to its targets does not matter.
func (w *Walker) hash(l *layout, v reflect.Value) (h uint64) {
	switch kind := v.Kind(); {
	case kind == reflect.String:
		return maphash.String(seed, v.String())
	case kind == reflect.Struct:
		for _, f := range l.fields {
			h = mix(h, w.hash(f.layout, f.in(v)))
		}
	case kind == reflect.Array:
		return w.hashElements(l.elem, v)
	case l.isRaw:
		return hashMemory(v.Addr().UnsafePointer(), l.typ.Size())
	case v.IsNil():
	case kind == reflect.Interface:
		return mix(1, w.hash(w.layoutOf(v.Elem().Type()), addressable(v.Elem())))
	default:
		at := targetOf(l, v)
		h = mix(uint64(uintptr(at.address)), uint64(at.length))
		if _, isSeen := w.seen[at]; l.hasRefs && !isSeen {
			w.seen[at] = reflect.Value{}
			content := w.hashTarget(l, v)
			w.sum += mix(h, content)
		}
	}
	return h
}

// mostHashed limits the length of the maps and slices whose content is hashed. Longer ones are
// usually shared data, and reading them for each record would make tests very slow.
const mostHashed = 1000

func (w *Walker) hashTarget(l *layout, v reflect.Value) (h uint64) {
	switch {
	case v.Kind() == reflect.Pointer:
		return w.hash(l.elem, v.Elem())
	case v.Len() > mostHashed:
		return uint64(v.Len())
	case v.Kind() == reflect.Map:
		eachEntry(l, v, func(key, elem reflect.Value) { h += mix(w.hash(l.key, key), w.hash(l.elem, elem)) })
		return h
	case l.elem.isRaw:
		return hashMemory(v.UnsafePointer(), uintptr(v.Len())*l.elem.typ.Size())
	}
	return w.hashElements(l.elem, v)
}

func (w *Walker) hashElements(l *layout, v reflect.Value) (h uint64) {
	for i := range v.Len() {
		h = mix(h, w.hash(l, v.Index(i)))
	}
	return h
}

func hashMemory(p unsafe.Pointer, size uintptr) uint64 {
	return maphash.Bytes(seed, unsafe.Slice((*byte)(p), size))
}
