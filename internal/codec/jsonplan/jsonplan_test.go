package jsonplan

import (
	"bytes"
	jsonv1 "encoding/json"
	"encoding/json/jsontext"
	"encoding/json/v2"
	"flag"
	"fmt"
	"math/rand/v2"
	"reflect"
	"strings"
	"testing"
	"time"
	"unsafe"

	"github.com/kolkstreams/kolk/internal/testing/tier"
)

var typeCount = flag.Int("types", tier.Pick(200, 1000), "how many random types to compare")

var modes = []*Mode{
	Strict,
	NewMode(json.JoinOptions(Defaults, json.RejectUnknownMembers(true))),
	NewMode(json.JoinOptions(Defaults, json.MatchCaseInsensitiveNames(true))),
	NewMode(json.JoinOptions(Defaults, json.MatchCaseInsensitiveNames(true), jsonv1.MatchCaseSensitiveDelimiter(true))),
	NewMode(json.JoinOptions(Defaults, json.StringifyNumbers(true))),
}

// sameEncoding compares with json/v2. It returns the text, or nil for an error, and whether the
// plan wrote it.
func sameEncoding(t *testing.T, v reflect.Value) (text []byte, isOwn bool) {
	t.Helper()
	p := Of(v.Type())
	want, wantErr := json.Marshal(v.Interface(), Defaults)
	if wantErr != nil {
		want = nil
	}
	for _, dst := range [][]byte{nil, append(make([]byte, 0, 16), "head"...)} {
		got, err := p.Append(dst, v.Addr().UnsafePointer())
		// Which entry of a map fails first is left to chance.
		isSameErr := fmt.Sprint(err) == fmt.Sprint(wantErr) || err != nil && wantErr != nil &&
			strings.Contains(v.Type().String(), "map[")
		if string(got) != string(dst)+string(want) || !isSameErr {
			t.Fatalf("%#v:\ngot  %s, %v\nwant %s, %v", v, got, err, want, wantErr)
		}
	}
	return want, p.tryAppend(nil, v.Addr().UnsafePointer()) != nil
}

// sameDecoding compares with json/v2. It reports whether the text is valid, and whether the plan
// read it.
func sameDecoding(t *testing.T, typ reflect.Type, text []byte, m *Mode) (isValid, isOwn bool) {
	t.Helper()
	got, want, src := reflect.New(typ), reflect.New(typ), bytes.Clone(text)
	err, wantErr := Of(typ).Decode(src, got.UnsafePointer(), m), json.Unmarshal(text, want.Interface(), m.opts)
	problem := fmt.Sprint(err)
	clear(src) // the value must not refer to it
	gotText, _ := json.Marshal(got.Interface(), Defaults)
	wantText, _ := json.Marshal(want.Interface(), Defaults) // it tells 0 from -0
	if problem != fmt.Sprint(wantErr) || !reflect.DeepEqual(got.Interface(), want.Interface()) ||
		err == nil && !bytes.Equal(gotText, wantText) {
		t.Fatalf("%q with %+v:\ngot  %#v, %v\nwant %#v, %v", text, *m, got.Elem(), problem, want.Elem(), wantErr)
	}
	exact, folded := reflect.New(typ), reflect.New(typ)
	if !Of(typ).DecodeIfExact(text, exact.UnsafePointer(), m) {
		want = folded
	} else if err := json.Unmarshal(text, folded.Interface(), modes[2].opts); err != nil || wantErr != nil {
		t.Fatalf("%q was taken as exact for %v: %v, %v", text, typ, err, wantErr)
	}
	if e := exact.Interface(); !reflect.DeepEqual(e, folded.Interface()) || !reflect.DeepEqual(e, want.Interface()) {
		t.Fatalf("%q, if exact:\ngot  %#v\nwant %#v", text, exact.Elem(), folded.Elem())
	}
	return err == nil, Of(typ).tryDecode(text, reflect.New(typ).UnsafePointer(), m, false)
}

func TestRandomTypesValuesAndTextsGiveTheResultsOfJSONv2(t *testing.T) {
	type share struct{ valid, own int }
	var written, read share
	count := func(s *share, isValid, isOwn bool) {
		if isValid {
			s.valid++
		}
		if isOwn {
			s.own++
		}
	}
	for seed := range uint64(*typeCount) {
		r := source{rand.New(rand.NewPCG(seed, 0))}
		typ := r.typ(r.IntN(4))
		for range 3 {
			text, isOwn := sameEncoding(t, r.value(typ, 6))
			if count(&written, text != nil, isOwn); text == nil {
				text = []byte(pick(r, tokens))
			}
			sameDecoding(t, typ, text, Strict)
			places := token.FindAllIndex(text, -1)
			for range 20 {
				isValid, isOwn := sameDecoding(t, typ, r.mutate(text, places), pick(r, modes))
				count(&read, isValid, isOwn)
			}
		}
	}
	if t.Logf("written %+v, read %+v", written, read); written.own < written.valid*2/3 || read.own < read.valid/2 {
		t.Error("the plans decline so often that little is compared")
	}
}

func TestEachTokenForEachTypeGivesTheResultOfJSONv2(t *testing.T) {
	for _, typ := range append(append(typesOf(map[int8]int{}, map[uint]any{}, [1]int{}), plainTypes...), oddTypes...) {
		for _, text := range tokens {
			sameDecoding(t, typ, []byte(text), Strict)
			sameDecoding(t, reflect.SliceOf(typ), []byte("["+text+"]"), Strict)
			sameDecoding(t, typ, []byte(`{"unknown":`+text+`}`), Strict)
			sameDecoding(t, typ, []byte(`{`+text+`:1}`), Strict)
		}
	}
}

func TestEachByteAtEachPlaceOfAString(t *testing.T) {
	for c := range 256 {
		for at := range 18 {
			s := strings.Repeat("x", at) + string([]byte{byte(c)}) + strings.Repeat("!", 17-at)
			sameEncoding(t, reflect.ValueOf(&s).Elem())
			sameDecoding(t, reflect.TypeFor[string](), []byte(`"`+s+`"`), Strict)
		}
	}
}

func TestDeepWideAndCyclicValues(t *testing.T) {
	for _, depth := range []int{maxDepth / 2, maxDepth + 1, 9999, 10000} {
		lists := strings.Repeat("[", depth) + strings.Repeat("]", depth)
		sameDecoding(t, reflect.TypeFor[tree](), []byte(`{"unknown":`+lists+`}`), Strict)
		sameDecoding(t, reflect.TypeFor[tree](), []byte(strings.Repeat(`{"Next":`, depth)+"{}"+strings.Repeat("}", depth)),
			Strict)
		sameEncoding(t, reflect.ValueOf(&[]jsontext.Value{jsontext.Value(lists)}).Elem())
	}
	var wide string
	for i := range 200 {
		wide += fmt.Sprintf(`"u%d":0,`, i)
		sameDecoding(t, reflect.TypeFor[tree](), []byte("{"+wide+`"Name":"a"}`), Strict)
		sameDecoding(t, reflect.TypeFor[tree](), []byte("{"+wide+fmt.Sprintf(`"u%d":0}`, i)), Strict)
	}
	ring := new(tree)
	ring.Next = ring
	if _, err := Of(reflect.TypeFor[tree]()).Append(nil, unsafe.Pointer(ring)); err == nil {
		t.Error("a cycle was written")
	}
}

type row struct {
	ID      int64            `json:"id"`
	Name    string           `json:"name"`
	Price   float64          `json:"price,omitzero"`
	At      time.Time        `json:"created_at,omitzero"`
	Tags    []string         `json:"tags,omitempty"`
	Stock   map[string]int32 `json:"stock"`
	Raw     []byte           `json:"raw"`
	Level   level            `json:"level"`
	Details any              `json:"details"`
	Before  *row             `json:"before"`
	After   *row             `json:"after"`
}

// written are texts as other programs write them.
var written = map[string]string{
	"Python": `{"id": 7, "name": "Zo\u00eb \ud83d\ude00 \"x\"", "price": 1e-05, "created_at": ` +
		`"2024-03-05T10:15:00.123456+00:00", "tags": [], "stock": {"K\u00f6ln": 3}, "details": {"a": [1.0, null]}}`,
	"Python, indented": "{\n  \"tags\": [\n    \"a\",\n    \"b\"\n  ],\n  \"id\": -7,\n  \"price\": 12.0\n}\n",
	"Debezium": `{"before":null,"after":{"id":1001,"name":"Zoë","raw":"B9A=","created_at":"2024-03-05T10:15:00.5Z"},` +
		`"source":{"version":"3.0.0.Final","connector":"postgresql","ts_ms":1709633700000,"snapshot":"false",` +
		`"sequence":"[null,\"24023128\"]","txId":555,"xmin":null},"transaction":null,"op":"c","ts_ms":1709633700123}`,
	"Connect's wrapper": `{"schema":{"type":"struct","fields":[{"type":"int32","optional":false,"field":"id"},` +
		`{"type":"string","optional":true,"field":"name"}],"optional":false},"payload":{"id":1,"name":null}}`,
}

func TestThePlanItselfReadsWhatOthersWrite(t *testing.T) {
	for by, text := range written {
		if _, isOwn := sameDecoding(t, reflect.TypeFor[row](), []byte(text), Strict); !isOwn {
			t.Errorf("declined the text of %s", by)
		}
	}
	for _, m := range modes[2:4] {
		if _, isOwn := sameDecoding(t, reflect.TypeFor[row](), []byte(`{"Name":"a","ID":1,"createdAt":null}`), m); !isOwn {
			t.Errorf("declined names in another case with %+v", *m)
		}
	}
}

func TestPlainValuesStayOnTheStack(t *testing.T) {
	type key struct {
		Auction int64
		Day     time.Time
	}
	p, buf := Of(reflect.TypeFor[key]()), make([]byte, 0, 100)
	if n := testing.AllocsPerRun(100, func() {
		in, out := key{7, time.Unix(1e9, 0).UTC()}, key{}
		text, _ := p.Append(buf, unsafe.Pointer(&in))
		if err := p.Decode(text, unsafe.Pointer(&out), Strict); err != nil || out != in {
			t.Fatal("the value has changed")
		}
	}); n > 0 {
		t.Errorf("%v allocations", n)
	}
}

func FuzzPlan(f *testing.F) {
	for _, text := range written {
		f.Add([]byte(text), uint8(0))
	}
	for i, text := range tokens {
		f.Add([]byte(text), uint8(i))
	}
	f.Fuzz(func(t *testing.T, text []byte, seed uint8) {
		r := source{rand.New(rand.NewPCG(uint64(seed), 0))}
		for _, typ := range []reflect.Type{reflect.TypeFor[row](), r.typ(2)} {
			sameDecoding(t, typ, text, modes[int(seed)%len(modes)])
			if v := reflect.New(typ); json.Unmarshal(text, v.Interface(), Defaults) == nil {
				sameEncoding(t, v.Elem())
			}
		}
	})
}
