package deep

import (
	"maps"
	"reflect"
	"unsafe"
)

// Map visits and copies the maps of one type. Its methods take addressable values.
type Map struct {
	// Key and Elem are variables that have a copy of the entry that is being visited.
	Key, Elem reflect.Value
	fast      fastMap // nil if only reflection can do the work
}

// NewMap returns the Map of a map type.
func NewMap(t reflect.Type) *Map {
	return &Map{reflect.New(t.Key()).Elem(), reflect.New(t.Elem()).Elem(), fastMaps[reflect.MapOf(t.Key(), t.Elem())]}
}

// Each calls visit for each entry of v. It returns false as soon as visit does.
func (m *Map) Each(v reflect.Value, visit func() bool) bool {
	if m.fast != nil {
		return m.fast.each(unsafe.Pointer(v.UnsafeAddr()), m, visit)
	}
	for it := v.MapRange(); it.Next(); {
		m.Key.SetIterKey(it)
		if m.Elem.SetIterValue(it); !visit() {
			return false
		}
	}
	return true
}

// Rebuild replaces v by a new map, which has the entries as change leaves them in Key and Elem. If
// change returns false, so does Rebuild, and the new map lacks entries.
func (m *Map) Rebuild(v reflect.Value, change func() bool) bool {
	to := reflect.MakeMapWithSize(v.Type(), v.Len())
	ok := m.Each(v, func() bool {
		ok := change()
		to.SetMapIndex(m.Key, m.Elem)
		return ok
	})
	v.Set(to)
	return ok
}

// Clone replaces v by a shallow copy, which is never nil.
func (m *Map) Clone(v reflect.Value) {
	if m.fast != nil && !v.IsNil() {
		m.fast.clone(unsafe.Pointer(v.UnsafeAddr()))
	} else {
		m.Rebuild(v, func() bool { return true })
	}
}

// fastMaps has the usual sets and counters. maps.Clone does not hash their keys again.
var fastMaps = map[reflect.Type]fastMap{}

type fastMap interface {
	each(v unsafe.Pointer, m *Map, visit func() bool) bool
	clone(v unsafe.Pointer)
}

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

func addMap[K comparable, V any]() { fastMaps[reflect.TypeFor[map[K]V]()] = &typedMap[K, V]{} }

type typedMap[K comparable, V any] struct{}

func (*typedMap[K, V]) clone(v unsafe.Pointer) { *(*map[K]V)(v) = maps.Clone(*(*map[K]V)(v)) }

func (*typedMap[K, V]) each(v unsafe.Pointer, m *Map, visit func() bool) bool {
	key, elem := (*K)(unsafe.Pointer(m.Key.UnsafeAddr())), (*V)(unsafe.Pointer(m.Elem.UnsafeAddr()))
	for *key, *elem = range *(*map[K]V)(v) {
		if !visit() {
			return false
		}
	}
	return true
}
