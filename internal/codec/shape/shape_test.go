package shape

import (
	"encoding/json/jsontext"
	"encoding/json/v2"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"net/netip"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"
)

func of(v any) *Type { return Of(reflect.TypeOf(v)) }

func text(all []Loss) string {
	var out []string
	for _, l := range all {
		out = append(out, l.Text)
	}
	return strings.Join(out, ", ")
}

type (
	cents  struct{ Cents int64 }
	amount struct{ Amount int64 }
	both   struct{ Cents, Amount int64 }
	tree   struct {
		Cents int64
		Kids  []*tree
	}
	bareTree struct{ Kids []*bareTree }
	migrates struct{ Amount int64 }
	loop     *loop
	tagged   struct {
		Amount int64 `json:"Cents"`
	}
	sparse struct {
		Cents  int64
		Amount int64 `json:",omitzero"`
	}
	quoted struct {
		Cents int64 `json:",string"`
	}
	anyCase struct {
		Cents int64 `json:"c_ents,case:ignore"`
	}
	keepsRest struct {
		Rest jsontext.Value `json:",embed"`
	}
)

func (*migrates) UnmarshalJSON([]byte) error { return nil }

func TestLossesNameTheMembers(t *testing.T) {
	for _, c := range []struct {
		was, is any
		want    string
	}{
		{cents{}, both{}, ""},
		{cents{}, tagged{}, ""},
		{&cents{}, struct{ cents }{}, ""},
		{cents{}, anyCase{}, ""},
		{cents{}, keepsRest{}, ""},
		{cents{}, map[string]int64{}, ""},
		{cents{}, migrates{}, ""},
		{cents{}, struct{ Cents *int64 }{}, ""},
		{"", netip.Addr{}, ""},
		{uint32(0), int64(0), ""},
		{int32(0), 0.0, ""},
		{[2]int{}, []int{}, ""},
		{map[int]int{}, map[string]int{}, ""},
		{loop(nil), loop(nil), ""},
		{cents{}, amount{}, `field "Cents" is gone`},
		{both{}, struct{}{}, `field "Cents" is gone, field "Amount" is gone`},
		{struct{ A, B []cents }{}, struct{ A, B []amount }{}, `field "A.Cents" is gone, field "B.Cents" is gone`},
		{map[string]*cents{}, map[string]*amount{}, `field "Cents" is gone`},
		{tree{}, bareTree{}, `field "Cents" is gone, field "Kids.Cents" is gone`},
		{map[string]int64{}, cents{}, `field "*" is gone`},
		{cents{}, struct{ Cents string }{}, `field "Cents" was int64 and is string`},
		{cents{}, struct{ Cents int32 }{}, `field "Cents" was int64 and is int32`},
		{cents{}, struct{ Cents float64 }{}, `field "Cents" was int64 and is float64`},
		{cents{}, struct{ Cents time.Time }{}, `field "Cents" was int64 and is time`},
		{cents{}, quoted{}, `field "Cents" was int64 and is quoted int64`},
		{struct{ Cents *int64 }{}, cents{}, `field "Cents" was int64 or null and is int64`},
		{"", []byte{}, "the type was string and is bytes"},
		{[]int{}, [2]int{}, "the type was list and is list of length 2"},
		{map[string]int{}, map[int64]int{}, "the type was string and is int64"},
	} {
		if got := text(of(c.is).Losses(of(c.was))); got != c.want {
			t.Errorf("%T to %T: got %q, want %q", c.was, c.is, got, c.want)
		}
	}
}

func TestKeysMustKeepTheirBytes(t *testing.T) {
	type empties struct {
		Text string    `json:",omitempty"`
		N    int       `json:",omitempty"`
		At   time.Time `json:",omitempty"`
	}
	for _, c := range []struct {
		was, is *Type
		want    string
	}{
		{of(cents{}), of(tagged{}), ""},
		{of(cents{}), of(sparse{}), ""},
		{of(cents{}), of(both{}), `field "Amount" is new`},
		{of(struct{}{}), of(empties{}), `field "N" is new, field "At" is new`},
		{of(cents{}), of(anyCase{}), `field "c_ents" is new`},
		{of(both{}), of(struct{ Amount, Cents int64 }{}), `field "Cents" has moved`},
		{of(both{}), of(sparse{}), `field "Amount" has gained or lost omitzero or omitempty`},
		{of(both{}), of(cents{}).Without([]string{"Amount"}), `field "Amount" is gone`},
		{of(cents{}), of(amount{}).From(of(cents{})), `field "Cents" is gone, field "Amount" is new`},
	} {
		if got := text(c.is.KeyLosses(c.was)); got != c.want {
			t.Errorf("got %q, want %q", got, c.want)
		}
	}
}

func TestDeclarationsAreComparedWithEveryStoredType(t *testing.T) {
	type noted struct{ Cents, Note int64 }
	const lacks = "rows were written after a serde.Converted that this build lacks"
	second := of(amount{}).From(of(cents{}))
	third := of(struct{ Amount string }{}).From(second)
	for i, c := range []struct {
		was, is *Type
		want    string
	}{
		{of(both{}), of(struct{}{}).Without([]string{"Cents"}), `field "Amount" is gone`},
		{of(cents{}), third, ""},
		{second, third, ""},
		{third, third, ""},
		{of(amount{}), second, ""},
		{of(noted{}), second, `field "Note" is gone`},
		{of(noted{}), second.Without([]string{"Note"}), ""},
		{of(noted{}), of(amount{}).From(of(cents{}).Without([]string{"Note"})), ""},
		{of(sparse{}), second, `field "Amount" tells new rows from old ones, but old rows may have it too`},
		{second, of(amount{}), lacks},
		// Without its mark, a row would be converted twice.
		{of(both{}).From(of(cents{})), of(noted{}).From(of(cents{})).Without([]string{"Amount"}), lacks},
	} {
		if got := text(c.is.Losses(c.was)); got != c.want || c.is.Err != nil {
			t.Errorf("case %d: got %q and %v, want %q", i, got, c.is.Err, c.want)
		}
	}
}

func TestMembersAreThoseThatAreWritten(t *testing.T) {
	type left struct{ Twice, Hidden, Cents int }
	type right struct {
		Twice int
		tagged
	}
	v := struct {
		left
		*right
		tagged
		Hidden  int
		Skipped int    `json:"-"`
		Flat    amount `json:",embed"`
		cents   `json:"named"`
		_       int
	}{right: &right{}}
	var got []string
	for _, m := range of(v).Nodes[0].Members {
		got = append(got, fmt.Sprintf("%q:0", m.Name))
	}
	b, err := json.Marshal(v)
	if want := strings.ReplaceAll(string(b), `{"Cents":0}`, "0"); err != nil || "{"+strings.Join(got, ",")+"}" != want {
		t.Errorf("got %v, want %s, %v", got, want, err)
	}
}

func TestUnknownFindsMembersBetweenOtherBytes(t *testing.T) {
	type order struct {
		Items  []amount
		ByName map[string]amount
	}
	found := make(map[string]bool)
	of(order{}).Without([]string{"Note"}).Unknown([]byte("\x01\x00{"+`{"Items":[{"Cents":1}],"Note":1}`+
		"\x00["+`{"ByName":{"a":{"Amount":1,"Tax":2}}}`+"\xff"), found)
	of(amount{}).From(of(cents{})).Unknown([]byte(`{"Cents":1}`), found)
	if got := slices.Sorted(maps.Keys(found)); !slices.Equal(got, []string{"ByName.Tax", "Items.Cents"}) {
		t.Errorf("got %q", got)
	}
}

var leaves = []any{true, "text", int32(math.MinInt32), int64(math.MaxInt64), uint32(math.MaxUint32), 0.1, []byte{1}}

// randomTypes returns two Go types that are mostly alike.
func randomTypes(r *rand.Rand, depth int) (a, b reflect.Type) {
	switch n := r.IntN(10); {
	case n == 0:
		a, _ = randomTypes(r, depth)
		_, b = randomTypes(r, depth)
		return a, b
	case depth == 0 || n < 3:
		a = reflect.TypeOf(leaves[r.IntN(len(leaves))])
		return a, a
	case n < 6:
		wrap := []func(reflect.Type) reflect.Type{reflect.PointerTo, reflect.SliceOf,
			func(t reflect.Type) reflect.Type { return reflect.MapOf(reflect.TypeFor[string](), t) }}[n-3]
		a, b = randomTypes(r, depth-1)
		return wrap(a), wrap(b)
	}
	var fields [2][]reflect.StructField
	for _, name := range []string{"A", "B", "C"} {
		a, b = randomTypes(r, depth-1)
		tag := []reflect.StructTag{"", "", `json:",omitzero"`, `json:",omitempty"`}[r.IntN(4)]
		for i, t := range []reflect.Type{a, b} {
			if r.IntN(6) > 0 {
				fields[i] = append(fields[i], reflect.StructField{Name: name, Type: t, Tag: tag})
			}
		}
	}
	return reflect.StructOf(fields[0]), reflect.StructOf(fields[1])
}

func randomValue(r *rand.Rand, t reflect.Type) reflect.Value {
	v := reflect.New(t).Elem()
	switch leaf := slices.IndexFunc(leaves, func(x any) bool { return reflect.TypeOf(x) == t }); {
	case r.IntN(5) == 0:
	case leaf >= 0:
		v.Set(reflect.ValueOf(leaves[leaf]))
	case t.Kind() == reflect.Pointer:
		v.Set(randomValue(r, t.Elem()).Addr())
	case t.Kind() == reflect.Slice:
		v.Set(reflect.Append(v, randomValue(r, t.Elem())))
	case t.Kind() == reflect.Map:
		v.Set(reflect.MakeMap(t))
		v.SetMapIndex(reflect.ValueOf("A"), randomValue(r, t.Elem()))
	default:
		for i := range t.NumField() {
			v.Field(i).Set(randomValue(r, t.Field(i).Type))
		}
	}
	return v
}

// Package json is the judge: a change that is accepted reads every member, and a conversion that is
// accepted tells all old values from all new ones.
func TestAcceptedChangesHoldForRandomTypes(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	changes, conversions := 0, 0
	for range 3000 {
		a, b := randomTypes(r, 3)
		was, is := Of(a), Of(b)
		if lost := append(was.Losses(was), was.KeyLosses(was)...); len(lost) > 0 || !was.IsValid() {
			t.Fatalf("%v does not read itself: %v", a, lost)
		}
		old, _ := json.Marshal(randomValue(r, a).Interface())
		now, _ := json.Marshal(randomValue(r, b).Interface())
		if a != b && len(is.Losses(was)) == 0 {
			changes++
			if err := json.Unmarshal(old, reflect.New(b).Interface(), json.RejectUnknownMembers(true)); err != nil {
				t.Fatalf("%v to %v is accepted: %v", a, b, err)
			}
		}
		if c := is.From(was); c.Err == nil && string(now) != "null" {
			conversions++
			if !c.IsOld(old) || c.IsOld(now) || len(c.Losses(was))+len(c.Losses(c)) > 0 {
				t.Fatalf("the conversion from %v to %v confuses %s and %s", a, b, old, now)
			}
		}
	}
	if changes < 100 || conversions < 100 {
		t.Errorf("only %d changes and %d conversions were accepted", changes, conversions)
	}
}
