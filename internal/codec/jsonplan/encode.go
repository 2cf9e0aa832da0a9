package jsonplan

import (
	"bytes"
	"encoding/base64"
	"encoding/json/jsontext"
	"encoding/json/v2"
	"math"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"
	"unsafe"
)

// encode appends the value at v. It returns nil to decline, as do the functions that it calls.
func (n *node) encode(b []byte, v unsafe.Pointer, depth int) []byte {
	switch n.kind {
	case kindBool:
		return strconv.AppendBool(b, *(*bool)(v))
	case kindInt:
		shift := 64 - 8*n.size
		return strconv.AppendInt(b, int64(load(v, n.size)<<shift)>>shift, 10)
	case kindUint:
		return strconv.AppendUint(b, load(v, n.size), 10)
	case kindFloat:
		if n.size == 4 {
			return appendFloat(b, float64(*(*float32)(v)), 32)
		}
		return appendFloat(b, *(*float64)(v), 64)
	case kindString:
		return appendString(b, *(*string)(v))
	case kindBytes:
		return append(base64.StdEncoding.AppendEncode(append(b, '"'), *(*[]byte)(v)), '"')
	case kindTime:
		b, err := (*time.Time)(v).AppendText(append(b, '"'))
		if err != nil {
			return nil
		}
		return append(b, '"')
	}
	if depth++; depth > maxDepth {
		return nil
	}
	switch n.kind {
	case kindPointer:
		if to := *(*unsafe.Pointer)(v); to != nil {
			return n.elem.encode(b, to, depth)
		}
		return append(b, "null"...)
	case kindStruct:
		return n.encodeStruct(b, v, depth)
	case kindSlice:
		return n.elem.encodeList(b, (*sliceHeader)(v).data, (*sliceHeader)(v).length, depth)
	case kindArray:
		return n.elem.encodeList(b, v, n.typ.Len(), depth)
	case kindMap:
		return n.encodeMap(b, at(n.typ, v), depth)
	}
	return n.encodeForeign(b, v)
}

func load(v unsafe.Pointer, size uintptr) uint64 {
	switch size {
	case 8:
		return *(*uint64)(v)
	case 4:
		return uint64(*(*uint32)(v))
	case 2:
		return uint64(*(*uint16)(v))
	}
	return uint64(*(*uint8)(v))
}

func appendFloat(b []byte, f float64, bits int) []byte {
	if math.IsNaN(f) || math.IsInf(f, 0) {
		return nil
	}
	return jsontext.AppendFloat(b, f, bits)
}

func appendString(b []byte, s string) []byte {
	text := unsafe.Slice(unsafe.StringData(s), len(s))
	if plainUntil(text, 0) == len(s) {
		return append(append(append(b, '"'), s...), '"')
	}
	b, err := jsontext.AppendQuote(b, text)
	if err != nil {
		return nil
	}
	return b
}

func (n *node) encodeForeign(b []byte, v unsafe.Pointer) []byte {
	text, err := json.Marshal(reflect.NewAt(n.typ, hide(v)).Interface(), Defaults)
	const levels = 10000 - maxDepth // json/v2's limit also counts the levels around this part
	if err != nil || len(text) > levels && bytes.Count(text, []byte("["))+bytes.Count(text, []byte("{")) > levels {
		return nil
	}
	return append(b, text...)
}

func (n *node) encodeStruct(b []byte, v unsafe.Pointer, depth int) []byte {
	open := len(b)
	for i := range n.fields {
		f := &n.fields[i]
		v := unsafe.Add(v, f.offset)
		if f.omitZero && f.isZero(v) {
			continue
		}
		start := len(b)
		if b = f.encode(append(b, f.prefix...), v, depth); b == nil {
			return nil
		}
		if f.omitEmpty {
			switch string(b[start+len(f.prefix):]) {
			case "null", `""`, "{}", "[]":
				b = b[:start]
			}
		}
	}
	return enclose(b, open, '{', '}')
}

// enclose puts brackets around the elements in b[open:]. Each element begins with a comma.
func enclose(b []byte, open int, left, right byte) []byte {
	if len(b) == open {
		return append(b, left, right)
	}
	b[open] = left
	return append(b, right)
}

func (n *node) isZero(v unsafe.Pointer) bool {
	switch n.kind {
	case kindBool, kindInt, kindUint:
		return load(v, n.size) == 0
	case kindString:
		return *(*string)(v) == ""
	case kindTime:
		return (*time.Time)(v).IsZero()
	case kindPointer:
		to := *(*unsafe.Pointer)(v)
		return to == nil || n.elem.kind == kindTime && n.typ.Name() == "" && n.elem.isZero(to)
	}
	return at(n.typ, v).IsZero()
}

// encodeList appends count values of the node's type.
func (n *node) encodeList(b []byte, first unsafe.Pointer, count, depth int) []byte {
	open := len(b)
	for i := range uintptr(count) {
		if b = n.encode(append(b, ','), unsafe.Add(first, i*n.size), depth); b == nil {
			return nil
		}
	}
	return enclose(b, open, '[', ']')
}

// encodeMap writes the members in the map's order, and then sorts their bytes.
func (n *node) encodeMap(b []byte, m reflect.Value, depth int) []byte {
	if m.Len() == 0 {
		return append(b, "{}"...)
	}
	s := scratches.Get().(*scratch)
	defer s.release()
	k, v := reflect.New(n.key.typ), reflect.New(n.elem.typ)
	key, elem, open := k.Elem(), v.Elem(), len(b)
	var entries reflect.MapIter
	for entries.Reset(m); entries.Next(); {
		key.SetIterKey(&entries)
		elem.SetIterValue(&entries)
		e := member{start: len(b) - open}
		if n.key.kind == kindString {
			e.name = key.String()
			if b = appendString(append(b, ','), e.name); b == nil {
				return nil
			}
		} else {
			b = n.key.encode(append(b, ',', '"'), k.UnsafePointer(), depth)
			e.name, b = view(b[open+e.start+2:]), append(b, '"')
		}
		if b = n.elem.encode(append(b, ':'), v.UnsafePointer(), depth); b == nil {
			return nil
		}
		e.end = len(b) - open
		s.members = append(s.members, e)
	}
	slices.SortFunc(s.members, func(a, b member) int { return strings.Compare(a.name, b.name) })
	s.text, b = append(s.text[:0], b[open:]...), b[:open]
	for _, e := range s.members {
		b = append(b, s.text[e.start:e.end]...)
	}
	return enclose(b, open, '{', '}')
}

// member is the place of an entry of a map in a text.
type member struct {
	name       string
	start, end int
}

type scratch struct {
	text    []byte
	members []member
}

var scratches = sync.Pool{New: func() any { return &scratch{text: make([]byte, 0, 512)} }}

func (s *scratch) release() {
	if cap(s.text) <= 1<<20 {
		clear(s.members)
		s.members = s.members[:0]
		scratches.Put(s)
	}
}
