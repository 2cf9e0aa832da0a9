package jsonplan

import (
	"encoding"
	"encoding/json/v2"
	"reflect"
	"slices"
	"strings"
	"time"
	"unsafe"
)

type kind uint8

const (
	kindForeign kind = iota // left to json/v2
	kindBool
	kindInt
	kindUint
	kindFloat
	kindString
	kindBytes
	kindTime
	kindPointer
	kindStruct
	kindSlice
	kindArray
	kindMap
)

const (
	maxDepth  = 200 // of values; it also ends cycles
	maxFields = 256
)

// node is the plan of one type.
type node struct {
	kind      kind
	size      uintptr
	typ       reflect.Type
	key, elem *node

	fields    []field
	hashes    []uint32 // of the names of the fields
	unwritten []field  // unexported, or tagged "-"; only their type, size and offset are set
}

type field struct {
	*node
	offset              uintptr
	name                string
	prefix              string // ,"name":
	omitZero, omitEmpty bool
}

// sliceHeader is the memory of any slice.
type sliceHeader struct {
	data         unsafe.Pointer
	length, room int
}

var (
	timeType     = reflect.TypeFor[time.Time]()
	durationType = reflect.TypeFor[time.Duration]()
	zeroerType   = reflect.TypeFor[interface{ IsZero() bool }]()
	streamers    = []reflect.Type{reflect.TypeFor[json.MarshalerTo](), reflect.TypeFor[json.UnmarshalerFrom]()}
	marshalers   = append([]reflect.Type{
		reflect.TypeFor[json.Marshaler](), reflect.TypeFor[json.Unmarshaler](), reflect.TypeFor[encoding.TextAppender](),
		reflect.TypeFor[encoding.TextMarshaler](), reflect.TypeFor[encoding.TextUnmarshaler](),
	}, streamers...)
)

func implements(t reflect.Type, interfaces ...reflect.Type) bool {
	return slices.ContainsFunc(interfaces, t.Implements) ||
		slices.ContainsFunc(interfaces, reflect.PointerTo(t).Implements)
}

func compile(t reflect.Type) *Plan {
	p, c := &Plan{typ: t}, compiler{}
	if root := c.node(t); root.kind != kindForeign && !streams(t, map[reflect.Type]bool{}) {
		p.root = root
	}
	for _, n := range c {
		p.hasForeign = p.hasForeign || n.kind == kindForeign
	}
	return p
}

// streams reports whether a part of a type gets the encoder or decoder itself. It could tell its
// place in the text, so it must not be given a part alone.
func streams(t reflect.Type, seen map[reflect.Type]bool) bool {
	if seen[t] {
		return false
	}
	seen[t] = true
	if implements(t, streamers...) {
		return true
	}
	switch t.Kind() {
	case reflect.Map:
		return streams(t.Key(), seen) || streams(t.Elem(), seen)
	case reflect.Pointer, reflect.Slice, reflect.Array:
		return streams(t.Elem(), seen)
	case reflect.Struct:
		for f := range t.Fields() {
			if (f.IsExported() || f.Anonymous) && streams(f.Type, seen) {
				return true
			}
		}
	}
	return false
}

type compiler map[reflect.Type]*node

func (c compiler) node(t reflect.Type) *node {
	if n := c[t]; n != nil {
		return n
	}
	n := &node{typ: t, size: t.Size()}
	c[t] = n
	switch k := t.Kind(); {
	case t == timeType:
		n.kind = kindTime
	case k != reflect.Pointer && implements(t, marshalers...):
	case k == reflect.Bool:
		n.kind = kindBool
	case k >= reflect.Int && k <= reflect.Int64:
		n.kind = kindInt
	case k >= reflect.Uint && k <= reflect.Uintptr:
		n.kind = kindUint
	case k == reflect.Float32 || k == reflect.Float64:
		n.kind = kindFloat
	case k == reflect.String:
		n.kind = kindString
	case k == reflect.Pointer:
		n.kind, n.elem = kindPointer, c.node(t.Elem())
	case k == reflect.Slice && t.Elem() == reflect.TypeFor[byte]():
		n.kind = kindBytes
	case k == reflect.Slice:
		n.kind, n.elem = kindSlice, c.node(t.Elem())
	case k == reflect.Array && t.Elem().Kind() != reflect.Uint8:
		n.kind, n.elem = kindArray, c.node(t.Elem())
	case k == reflect.Map:
		if n.key = c.node(t.Key()); n.key.kind == kindString || n.key.kind == kindInt || n.key.kind == kindUint {
			n.kind, n.elem = kindMap, c.node(t.Elem())
		}
	case k == reflect.Struct:
		if c.addFields(n, t, 0) && len(n.fields) <= maxFields {
			n.kind = kindStruct
		}
	}
	return n
}

// addFields adds the fields of t, which lies at an offset in n. It is true if all are ordinary.
func (c compiler) addFields(n *node, t reflect.Type, offset uintptr) bool {
	isUsable := t.NumField() == 0
	for sf := range t.Fields() {
		tag, hasTag := sf.Tag.Lookup("json")
		switch {
		case tag == "-", !sf.IsExported() && !sf.Anonymous && !hasTag:
			of := &node{typ: sf.Type, size: sf.Type.Size()}
			n.unwritten = append(n.unwritten, field{node: of, offset: offset + sf.Offset})
			continue
		case sf.Anonymous && !hasTag:
			if sf.Type.Kind() != reflect.Struct || implements(sf.Type, marshalers...) ||
				!c.addFields(n, sf.Type, offset+sf.Offset) {
				return false
			}
		default:
			f, ok := parseField(sf, tag)
			if !ok || slices.ContainsFunc(n.fields, func(g field) bool { return g.name == f.name }) {
				return false
			}
			f.node, f.offset = c.node(sf.Type), offset+sf.Offset
			n.fields, n.hashes = append(n.fields, f), append(n.hashes, hashOf([]byte(f.name)))
		}
		isUsable = true
	}
	return isUsable
}

func parseField(sf reflect.StructField, tag string) (f field, isOrdinary bool) {
	words := strings.Split(tag, ",")
	if f.name = words[0]; f.name == "" {
		f.name = sf.Name
	}
	for _, option := range words[1:] {
		switch {
		case option == "omitzero" && !f.omitZero:
			f.omitZero = true
		case option == "omitempty" && !f.omitEmpty:
			f.omitEmpty = true
		default:
			return f, false
		}
	}
	isOdd := func(r rune) bool { return r < ' ' || r > '~' || strings.ContainsRune("\\'\"`", r) }
	isTime := sf.Type == timeType || sf.Type == reflect.PointerTo(timeType)
	f.prefix = `,"` + f.name + `":`
	return f, sf.IsExported() && (!sf.Anonymous || words[0] != "") && f.name != "-" &&
		!strings.ContainsFunc(f.name, isOdd) && (!f.omitZero || isTime || !implements(sf.Type, zeroerType))
}
