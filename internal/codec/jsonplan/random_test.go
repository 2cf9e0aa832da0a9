package jsonplan

import (
	"bytes"
	"encoding/json/jsontext"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
)

// Types that reflection cannot make.
type (
	word  string
	octet uint8
	blob  []byte
	stamp *time.Time
	level int8 // a text
	cents struct{ N int64 }
	odd   int // zero if odd
	place int // tells where in the text it stands
	tree  struct {
		Name string
		Kids []tree `json:",omitempty"`
		Next *tree  `json:",omitzero"`
	}
	inner  struct{ A, B int16 }
	Outer  struct{ A string }
	secret struct{ n int }
	embeds struct {
		X bool
		inner
		secret `json:"-"`
		Outer  `json:"outer"`
		n      int
	}
	hides struct {
		inner
		A string
	}
	byPointer struct {
		*Outer
		B int
	}
)

func (l level) MarshalText() ([]byte, error) {
	if l == -1 {
		return nil, errors.New("no level")
	}
	return fmt.Appendf(nil, "L%d", int8(l)), nil
}

func (l *level) UnmarshalText(text []byte) error {
	n, err := strconv.ParseInt(strings.TrimPrefix(string(text), "L"), 10, 8)
	*l = level(n)
	return err
}

func (c *cents) MarshalJSON() ([]byte, error)    { return fmt.Appendf(nil, " [ %d ]", c.N), nil }
func (c *cents) UnmarshalJSON(text []byte) error { c.N = int64(len(text)); return nil }
func (o odd) IsZero() bool                       { return o%2 != 0 }

func (place) MarshalJSONTo(e *jsontext.Encoder) error {
	return e.WriteToken(jsontext.Int(int64(e.StackDepth())))
}

func (p *place) UnmarshalJSONFrom(d *jsontext.Decoder) error {
	*p = place(d.InputOffset())
	return d.SkipValue()
}

func typesOf(values ...any) (all []reflect.Type) {
	for _, v := range values {
		all = append(all, reflect.TypeOf(v))
	}
	return all
}

var (
	keyTypes = typesOf("", word(""), 0, int8(0), int16(0), int32(0), int64(0), uint(0), uint8(0), uint16(0), uint32(0),
		uint64(0), uintptr(0), time.Second)
	plainTypes = append(typesOf("", "", false, 0.0, 0.0, float32(0), time.Time{}, time.Time{}, []byte{}, blob{}, octet(0),
		struct{}{}, stamp(nil), tree{}, embeds{secret: secret{n: 0}, n: 0}), keyTypes...)
	oddTypes = append(typesOf(level(0), cents{}, odd(0), place(0), hides{}, byPointer{}, secret{}, [2]byte{}, 1i,
		jsontext.Value{}, map[level]int{}, map[float64]bool{}, map[bool]int{}), reflect.TypeFor[any]())

	names    = []string{"", "", "", "", "id", "ID", "user_id", "userId", "a-b", "k", "s", "x y", "<&>", "_"}
	oddNames = []string{"-", "é", "\u212a", "'a'", `a\b`}
	tags     = []string{"", "", "", ",omitzero", ",omitempty", ",omitempty,omitzero"}
	oddTags  = []string{",string", ",case:ignore", ",case:strict", ",embed", ",", ",omitzero,omitzero", ",omitEmpty", ",x"}

	pieces = []string{"", "a", "plain text", "0123456789abcdef", `"`, `\`, "/", "<&>", "\n", "\x00", "\x1f", "\x7f", " ",
		"é", "\u2028", "\ufffd", "😀", "null", "ll", "{}"}
	floats = []float64{0, math.Copysign(0, -1), 1, 0.1, 1e-6, 1e-7, 1e20, 1e21, 5e-324, math.MaxFloat32, 1 << 53}
	tokens = strings.Fields(`null true false nul tru 0 -0 1 -1 01 -01 - +1 1. .5 1.0 1e3 1E+3 1e 1e999 1e39 -1e-999 127 128
		-128 -129 255 256 32768 65536 2147483648 4294967296 9223372036854775807 9223372036854775808 -9223372036854775808
		-9223372036854775809 18446744073709551615 18446744073709551616 36893488147419103233 NaN Infinity "" "0" "-0" "01"
		"1" "1.0" "\u0031" "a" "\u0061" "\ud83d\ude00" "\ud83d" "\ude00x" "\u12" "\x" "\/" "\\" "YQ==" "YQ" "YR==" "Y\nQ=="
		"ID" "id" "Id" "USER_ID" "userid" "UserID" "user-id" "_id" "\u212a" "ſ" "K" "f0" "F_1" "a_b" [] {} [1] [1,] [[]]
		[null,null] {"a":1,} {"a":1,"a":2} {"a":1,"\u0061":2} {"a":{"a":1},"b":{"a":1}} {"0":1,"-0":2} {1:1} , : [ ] { }
		"2024-03-05T10:15:00Z" "2024-03-05T1:15:00.5Z" "2024-03-05T10:15:00,5Z" "2024-03-05T10:15:00+24:00"
		"2024-03-05T10:15:00+01:60" "2024-03-05T10:15:00-23:59" "2024-03-05T10:15:00.123456789123+00:00" "2024-03-05"
		"2024-02-30T10:15:00Z" "2024-03-05t10:15:00z" "2024-03-05T10:15:60Z" "2024-03-05T10:15:00\u005a"`)
	token = regexp.MustCompile(`"(?:[^"\\]|\\.)*"|[-+.\w]+|[][{},:]`)
)

type source struct{ *rand.Rand }

func pick[T any](r source, from []T) T { return from[r.IntN(len(from))] }

// mostly picks from the second list once in n times.
func mostly[T any](r source, n int, usual, rare []T) T {
	if r.IntN(n) == 0 {
		return pick(r, rare)
	}
	return pick(r, usual)
}

func (r source) typ(depth int) reflect.Type {
	switch n := r.IntN(10); {
	case depth == 0 || n < 2:
		return mostly(r, 15, plainTypes, oddTypes)
	case n == 2:
		return reflect.PointerTo(r.typ(depth - 1))
	case n == 3:
		return reflect.SliceOf(r.typ(depth - 1))
	case n == 4:
		return reflect.ArrayOf(r.IntN(3), r.typ(depth-1))
	case n == 5:
		return reflect.MapOf(pick(r, keyTypes), r.typ(depth-1))
	}
	fields := make([]reflect.StructField, mostly(r, 30, []int{1, 2, 3, 4}, []int{13, 70, maxFields + 1}))
	for i := range fields {
		f := reflect.StructField{Name: fmt.Sprint("F", i)}
		if f.Type = pick(r, keyTypes); i < 4 {
			f.Type = r.typ(depth - 1)
			f.Tag = reflect.StructTag("json:" + strconv.Quote(mostly(r, 50, names, oddNames)+mostly(r, 40, tags, oddTags)))
		}
		fields[i] = f
	}
	return reflect.StructOf(fields)
}

func (r source) text() string {
	return pick(r, pieces) + mostly(r, 100, pieces, []string{"\xff", "\xed\xa0\x80", "\xc3"}) + pick(r, pieces)
}

func (r source) fill(v reflect.Value, depth int) {
	if !v.CanSet() && v.Kind() != reflect.Struct || depth == 0 || r.IntN(6) == 0 {
		return
	}
	number := mostly(r, 4, []uint64{r.Uint64() >> r.IntN(64)}, []uint64{1 << 63, 1<<63 - 1, 1<<64 - 1, 1 << 31, 128})
	switch t := v.Type(); {
	case t == timeType:
		zone := time.FixedZone("", mostly(r, 40, []int{0, 3600, -19800}, []int{1, 24 * 3600}))
		seconds := mostly(r, 40, []int64{r.Int64N(4e9), time.Time{}.Unix()}, []int64{-1e11, 1e12})
		v.Set(reflect.ValueOf(time.Unix(seconds, pick(r, []int64{0, 5e8, r.Int64N(1e9)})).In(zone)))
	case t == reflect.TypeFor[jsontext.Value]():
		v.SetBytes([]byte(pick(r, tokens)))
	case v.CanInt():
		v.SetInt(int64(number))
	case v.CanUint():
		v.SetUint(number)
	case v.CanFloat():
		v.SetFloat(mostly(r, 3, floats, []float64{r.NormFloat64(), mostly(r, 9, floats, []float64{math.NaN(), 1e300})}))
	case t.Kind() == reflect.Bool:
		v.SetBool(true)
	case t.Kind() == reflect.String:
		v.SetString(r.text())
	case t.Kind() == reflect.Interface:
		v.Set(r.value(pick(r, plainTypes), depth-1))
	case t.Kind() == reflect.Pointer:
		v.Set(r.value(t.Elem(), depth-1).Addr())
	case t.Kind() == reflect.Struct:
		for i := range t.NumField() {
			r.fill(v.Field(i), depth-1)
		}
	case t.Kind() == reflect.Map:
		v.Set(reflect.MakeMap(t))
		for range r.IntN(4) {
			v.SetMapIndex(r.value(t.Key(), 1), r.value(t.Elem(), depth-1))
		}
	case t.Kind() == reflect.Slice:
		v.Set(reflect.MakeSlice(t, mostly(r, 10, []int{0, 1, 2, 3}, []int{20}), 20))
		fallthrough
	case t.Kind() == reflect.Array:
		for i := range v.Len() {
			r.fill(v.Index(i), depth-1)
		}
	}
}

func (r source) value(t reflect.Type, depth int) reflect.Value {
	v := reflect.New(t).Elem()
	r.fill(v, depth)
	return v
}

// mutate changes a text at one of its tokens, whose places are given.
func (r source) mutate(text []byte, places [][]int) []byte {
	p, other := pick(r, places), pick(r, places)
	before, own, after := text[:p[0]], text[p[0]:p[1]], text[p[1]:]
	switch r.IntN(10) {
	case 0:
		own = append([]byte(pick(r, []string{" ", "\t\r\n ", "\f", "\x00", "\ufeff"})), own...)
	case 1:
		own = text[other[0]:other[1]]
	case 2:
		own = bytes.ToLower(own)
	case 3:
		own = slices.Clone(own)
		own[r.IntN(len(own))] = byte(r.Uint32())
	case 4:
		own, after = own[:r.IntN(len(own))], pick(r, [][]byte{nil, after})
	case 5, 6:
		if at := bytes.IndexByte(text[p[0]:], '{'); at >= 0 {
			name := mostly(r, 2, []string{`"new"`, string(text[other[0]:other[1]])}, tokens)
			member := strings.Repeat(name+" : "+pick(r, tokens)+" , ", mostly(r, 5, []int{1}, []int{2}))
			before, own, after = text[:p[0]+at+1], []byte(member), text[p[0]+at+1:]
		}
	default:
		own = []byte(pick(r, tokens))
	}
	return slices.Concat(before, own, after)
}
