package serde_test

import (
	"fmt"
	"strconv"
	"strings"
	"testing"

	"github.com/kolkstreams/kolk/serde"
)

func ExampleConverted() {
	type TotalV1 struct{ Cents int64 }
	type Total struct{ Amount int64 }
	totals := serde.Converted(serde.JSON[Total](), serde.JSON[TotalV1](),
		func(old TotalV1) Total { return Total{Amount: old.Cents} })

	total, _ := totals.Decode([]byte(`{"Cents":492}`))
	row, _ := totals.Encode(nil, total)
	fmt.Println(string(row))
	// Output: {"Amount":492}
}

func ExampleRemoved() {
	type Total struct{ Cents int64 }
	totals := serde.Removed(serde.JSON[Total](), "Note")

	fmt.Println(totals.Decode([]byte(`{"Cents":492,"Note":"paid"}`)))
	// Output: {492} <nil>
}

func TestEachValuePassesItsOwnConversions(t *testing.T) {
	type first struct{ Euros int }
	type second struct{ Cents int }
	type third struct{ Cents string }
	s := serde.Converted(serde.JSON[third](),
		serde.Converted(serde.JSON[second](), serde.JSON[first](), func(v first) second { return second{100 * v.Euros} }),
		func(v second) third { return third{strconv.Itoa(v.Cents)} })
	for _, row := range []string{`{"Euros":2}`, `{"Cents":200}`, `{"Cents":"200"}`, ` {"x":{"Cents":1}, "\u0043ents": "200"}`} {
		if got, err := s.Decode([]byte(row)); got.Cents != "200" || err != nil {
			t.Errorf("%s: got %v, %v", row, got, err)
		}
	}
	for _, row := range []string{"", `{"Cents":`, `{"Euros":"2"}`, "\x00\x00\x00\x00\x01{}"} {
		if got, err := s.Decode([]byte(row)); err == nil {
			t.Errorf("%q: got %v, want an error", row, got)
		}
	}
	if name := serde.Name(serde.Removed(s, "x")); name != "json" {
		t.Errorf("the name is %q, which changes the format of a store", name)
	}
}

func TestWrongDeclarationsOfChangesFail(t *testing.T) {
	text, number := serde.JSON[string](), serde.JSON[int]()
	for want, s := range map[string]serde.Serde[string]{
		"needs a JSON serde": serde.Removed(serde.String(), "x"),
		"needs JSON serdes":  serde.Converted(nil, number, strconv.Itoa),
		"give it a function": serde.Converted(text, number, nil),
		"cannot tell":        serde.Converted(text, text, strings.ToUpper),
		"as the old serde":   serde.Converted(serde.Converted(text, number, strconv.Itoa), number, strconv.Itoa),
	} {
		_, bind := serde.Bind(t.Context(), s, serde.Target{})
		_, encode := s.Encode(nil, "a")
		_, decode := s.Decode([]byte(`"a"`))
		if got := fmt.Sprint(bind, encode, decode); strings.Count(got, want) != 3 {
			t.Errorf("got %s, want %q three times", got, want)
		}
	}
}
