package deep

import (
	"encoding/binary"
	"hash/maphash"
	"reflect"
	"strings"
	"time"
	"unsafe"
)

// Content turns values into bytes that are equal if the values have equal content. The bytes mean
// something only to this Content. Only one goroutine may use it.
//
// It follows references, and reads private fields too. Numbers count by their bits, so NaN equals
// itself. Times count by their moment and the offset of their zone. A map counts by a hash of 128
// bits, whose seeds are random. A nil slice or map equals an empty one, because serdes turn one
// into the other. That does not hold for bytes.
type Content struct {
	forms map[reflect.Type]*form
	bytes []byte
}

// form says how Content reads a type.
type form struct {
	typ       reflect.Type
	id        int
	key, elem *form
	fields    []*form
	offsets   []uintptr // of fields
	isNumber  bool      // or a boolean
	isTime    bool
	hasLock   bool
	spare     []reflect.Value // variables that are not in use
}

// deepestContent ends the walk through a value with a cycle.
const deepestContent = 200

var secondSeed = maphash.MakeSeed()

// Reader returns a function that reads the variable to which p points. Its bytes are valid until
// its next call. ok is false if the value is not just data: it has a function, a channel, a lock or
// a cycle.
func (c *Content) Reader(p any) func() (content []byte, ok bool) {
	pointer := reflect.ValueOf(p)
	f, at := c.formOf(pointer.Type().Elem()), pointer.UnsafePointer()
	var buffer []byte
	return func() ([]byte, bool) {
		c.bytes = buffer[:0]
		ok := c.add(f, at, 0)
		buffer = c.bytes
		return buffer, ok
	}
}

func (c *Content) formOf(t reflect.Type) *form {
	if f := c.forms[t]; f != nil {
		return f
	}
	if c.forms == nil {
		c.forms = make(map[reflect.Type]*form)
	}
	f := &form{typ: t, id: len(c.forms)}
	c.forms[t] = f
	switch t.Kind() {
	case reflect.Struct:
		f.isTime, f.hasLock = t.ConvertibleTo(timeType), hasLock(t)
		if f.isTime || f.hasLock {
			break
		}
		for field := range t.Fields() {
			if !isSizeCache(field) && !isMessageState(field) {
				f.fields, f.offsets = append(f.fields, c.formOf(field.Type)), append(f.offsets, field.Offset)
			}
		}
	case reflect.Map:
		f.key, f.elem = c.formOf(t.Key()), c.formOf(t.Elem())
	case reflect.Array, reflect.Slice, reflect.Pointer:
		f.elem = c.formOf(t.Elem())
	default:
		f.isNumber = IsPointerFree(t)
	}
	return f
}

// isMessageState reports whether a field has the type information of a Protobuf message, which is
// set at the first use of the message.
func isMessageState(f reflect.StructField) bool {
	return f.Type.Name() == "MessageState" && strings.HasPrefix(f.Type.PkgPath(), "google.golang.org/protobuf/")
}

func (c *Content) addNumber(n uint64) { c.bytes = binary.LittleEndian.AppendUint64(c.bytes, n) }

// add appends the value at p. No value's bytes are the beginning of another's of the same type.
func (c *Content) add(f *form, p unsafe.Pointer, depth int) bool {
	switch kind := f.typ.Kind(); {
	case f.hasLock || depth > deepestContent: // other goroutines may be changing what a lock protects
		return false
	case f.isNumber:
		return c.addElements(f, p, 1, depth)
	case f.isTime:
		t := (*time.Time)(p)
		_, offset := t.Zone()
		c.addNumber(uint64(t.Unix()))
		c.addNumber(uint64(t.Nanosecond()))
		c.addNumber(uint64(offset))
	case kind == reflect.String:
		s := *(*string)(p)
		c.addNumber(uint64(len(s)))
		c.bytes = append(c.bytes, s...)
	case kind == reflect.Struct:
		for i, field := range f.fields {
			if !c.add(field, unsafe.Add(p, f.offsets[i]), depth) {
				return false
			}
		}
	case kind == reflect.Array:
		return c.addElements(f.elem, p, f.typ.Len(), depth)
	default:
		return c.addTarget(f, reflect.NewAt(f.typ, p).Elem(), depth+1)
	}
	return true
}

func (c *Content) addElements(f *form, first unsafe.Pointer, n, depth int) bool {
	size := int(f.typ.Size())
	if f.isNumber {
		c.bytes = append(c.bytes, unsafe.Slice((*byte)(first), n*size)...)
		return true
	}
	for i := range n {
		if !c.add(f, unsafe.Add(first, i*size), depth) {
			return false
		}
	}
	return true
}

// addTarget appends what a value that may be nil refers to.
func (c *Content) addTarget(f *form, v reflect.Value, depth int) bool {
	// Empty bytes differ from none, as in an optional field of Protobuf.
	isCollection := v.Kind() == reflect.Map || v.Kind() == reflect.Slice && v.Type().Elem().Kind() != reflect.Uint8
	if v.IsNil() || isCollection && v.Len() == 0 {
		c.bytes = append(c.bytes, 0)
		return true
	}
	c.bytes = append(c.bytes, 1)
	switch v.Kind() {
	case reflect.Pointer:
		return c.add(f.elem, v.UnsafePointer(), depth)
	case reflect.Slice:
		c.addNumber(uint64(v.Len()))
		return c.addElements(f.elem, v.UnsafePointer(), v.Len(), depth)
	case reflect.Map:
		return c.addEntries(f, v, depth)
	case reflect.Interface:
		dynamic := c.formOf(v.Elem().Type())
		variable := dynamic.borrow()
		defer dynamic.giveBack(variable)
		variable.Set(v.Elem())
		c.addNumber(uint64(dynamic.id))
		return c.add(dynamic, unsafe.Pointer(variable.UnsafeAddr()), depth)
	}
	return false
}

// addEntries appends the sums of the entries' hashes, which do not depend on their order.
func (c *Content) addEntries(f *form, v reflect.Value, depth int) bool {
	key, elem := f.key.borrow(), f.elem.borrow()
	defer f.key.giveBack(key)
	defer f.elem.giveBack(elem)
	var first, second uint64
	start := len(c.bytes)
	for it := v.MapRange(); it.Next(); {
		key.SetIterKey(it)
		elem.SetIterValue(it)
		if !c.add(f.key, unsafe.Pointer(key.UnsafeAddr()), depth) ||
			!c.add(f.elem, unsafe.Pointer(elem.UnsafeAddr()), depth) {
			return false
		}
		first += maphash.Bytes(seed, c.bytes[start:])
		second += maphash.Bytes(secondSeed, c.bytes[start:])
		c.bytes = c.bytes[:start]
	}
	c.addNumber(first)
	c.addNumber(second)
	return true
}

// borrow returns a variable for a value that has no address.
func (f *form) borrow() reflect.Value {
	last := len(f.spare) - 1
	if last < 0 {
		return reflect.New(f.typ).Elem()
	}
	variable := f.spare[last]
	f.spare = f.spare[:last]
	return variable
}

func (f *form) giveBack(variable reflect.Value) {
	variable.SetZero()
	f.spare = append(f.spare, variable)
}
