package jsonplan

import (
	"bytes"
	"encoding/base64"
	"encoding/json/v2"
	"reflect"
	"strconv"
	"time"
	"unsafe"
)

// value reads into the zero value at v. i may be declined.
func (d *decoder) value(n *node, v unsafe.Pointer, i int) int {
	if i = d.space(i); d.peek(i) == 'n' && n.kind != kindForeign {
		return d.word(i, "null")
	}
	if i < 0 {
		return declined
	}
	switch n.kind {
	case kindBool:
		if d.peek(i) == 't' {
			*(*bool)(v) = true
			return d.word(i, "true")
		}
		return d.word(i, "false")
	case kindInt, kindUint:
		end := d.integer(n, v, i)
		if d.peek(end) == '.' {
			return d.zeroFraction(n, i, end)
		}
		return end
	case kindFloat:
		return d.float(n, v, i)
	case kindString:
		s, isCopy, end := d.text(i)
		if isCopy {
			*(*string)(v) = view(s)
		} else {
			*(*string)(v) = string(s)
		}
		return end
	case kindBytes:
		return d.binary((*[]byte)(v), i)
	case kindTime:
		return d.time((*time.Time)(v), i)
	}
	if d.depth++; d.depth > maxDepth {
		return declined
	}
	switch n.kind {
	case kindPointer:
		to := reflect.New(n.elem.typ).UnsafePointer()
		*(*unsafe.Pointer)(v) = to
		i = d.value(n.elem, to, i)
	case kindStruct:
		i = d.object(n, v, i)
	case kindSlice:
		i = d.slice(n, v, i)
	case kindArray:
		i = d.array(n, v, i)
	case kindMap:
		i = d.entries(n, v, i)
	default:
		i = d.foreign(n, v, i)
	}
	d.depth--
	return i
}

func (d *decoder) foreign(n *node, v unsafe.Pointer, i int) int {
	end := d.skip(i)
	if end < 0 || d.isWary && bytes.IndexByte(d.src[i:end], '{') >= 0 {
		return declined
	}
	if json.Unmarshal(d.src[i:end], reflect.NewAt(n.typ, hide(v)).Interface(), d.mode.opts) != nil {
		return declined
	}
	return end
}

// integer leaves a fraction or an exponent unread, so that its caller declines.
func (d *decoder) integer(n *node, v unsafe.Pointer, i int) int {
	src, limit := d.src, ^uint64(0)>>(64-8*n.size)
	isNegative := n.kind == kindInt && d.peek(i) == '-'
	if isNegative {
		limit, i = limit/2+1, i+1
	} else if n.kind == kindInt {
		limit /= 2
	}
	x, start := uint64(0), i
	for ; uint(i) < uint(len(src)) && src[i]-'0' <= 9; i++ {
		x = x*10 + uint64(src[i]-'0')
	}
	if i-start >= 20 { // it may have overflowed
		if _, err := strconv.ParseUint(view(src[start:i]), 10, 64); err != nil {
			return declined
		}
	}
	if i == start || x > limit || src[start] == '0' && i > start+1 {
		return declined
	}
	if isNegative {
		x = -x
	}
	switch n.size {
	case 8:
		*(*uint64)(v) = x
	case 4:
		*(*uint32)(v) = uint32(x)
	case 2:
		*(*uint16)(v) = uint16(x)
	default:
		*(*uint8)(v) = uint8(x)
	}
	return i
}

// zeroFraction reads the point and the zeros after an integer that begins at start.
func (d *decoder) zeroFraction(n *node, start, point int) int {
	const exactDigits = 15 // 2^53 has 16
	if !d.mode.takesWholeFloats || n.typ == durationType || point-start > exactDigits || d.peek(point+1) != '0' {
		return declined
	}
	end := point + 1
	for d.peek(end) == '0' {
		end++
	}
	return end
}

func (d *decoder) float(n *node, v unsafe.Pointer, i int) int {
	end := d.number(i)
	if end < 0 {
		return declined
	}
	f, err := strconv.ParseFloat(view(d.src[i:end]), 8*int(n.size))
	switch {
	case err != nil:
		return declined
	case n.size == 4:
		*(*float32)(v) = float32(f)
	default:
		*(*float64)(v) = f
	}
	return end
}

func (d *decoder) binary(v *[]byte, i int) int {
	s, _, end := d.text(i)
	b, err := base64.StdEncoding.AppendDecode([]byte{}, s)
	if err != nil || len(s) != base64.StdEncoding.EncodedLen(len(b)) { // base64 ignores line breaks
		return declined
	}
	*v = b
	return end
}

// time takes RFC 3339. Package time alone would also take a short hour, a comma and odd zones.
func (d *decoder) time(v *time.Time, i int) int {
	s, _, end := d.text(i)
	if len(s) < len("2006-01-02T15:04:05Z") || s[13] != ':' || s[19] == ',' {
		return declined
	}
	if zone := s[len(s)-5:]; zone[4] != 'Z' && (string(zone[:2]) > "23" || zone[3] > '5') {
		return declined
	}
	if v.UnmarshalText(s) != nil {
		return declined
	}
	return end
}

func (d *decoder) slice(n *node, v unsafe.Pointer, i int) int {
	s, start := (*sliceHeader)(v), i
	i, hasMore := d.open(i, '[', ']')
	if !hasMore {
		*(*[]struct{})(v) = []struct{}{} // empty, but not nil
	}
	for hasMore {
		if s.length == s.room {
			// Grow fourfold, unless the rest of the text is too short for so many elements.
			at(n.typ, v).Grow(1 + min(3*s.length, (len(d.src)-i)/((i-start)/max(s.length, 1))))
		}
		s.length++
		i, hasMore = d.next(d.value(n.elem, unsafe.Add(s.data, uintptr(s.length-1)*n.elem.size), i), ']')
	}
	return i
}

func (d *decoder) array(n *node, v unsafe.Pointer, i int) int {
	i, hasMore := d.open(i, '[', ']')
	for index := range uintptr(n.typ.Len()) {
		if !hasMore {
			return declined
		}
		i, hasMore = d.next(d.value(n.elem, unsafe.Add(v, index*n.elem.size), i), ']')
	}
	if hasMore {
		return declined
	}
	return i
}

func (d *decoder) entries(n *node, v unsafe.Pointer, i int) int {
	m := reflect.MakeMap(n.typ)
	*(*unsafe.Pointer)(v) = m.UnsafePointer()
	i, hasMore := d.open(i, '{', '}')
	if !hasMore {
		return i
	}
	k, e := reflect.New(n.key.typ), reflect.New(n.elem.typ)
	key, elem := k.Elem(), e.Elem()
	for count := 1; hasMore; count++ {
		if d.peek(i) != '"' {
			return declined
		}
		if n.key.kind == kindString {
			i = d.value(n.key, k.UnsafePointer(), i)
		} else if i = d.integer(n.key, k.UnsafePointer(), i+1); d.peek(i) == '"' {
			i++
		} else {
			return declined
		}
		elem.SetZero()
		i, hasMore = d.next(d.value(n.elem, e.UnsafePointer(), d.colon(i)), '}')
		if m.SetMapIndex(key, elem); m.Len() != count { // a duplicate
			return declined
		}
	}
	return i
}
