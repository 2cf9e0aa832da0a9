package deep

import (
	"reflect"
	"testing"
	"time"
)

type (
	id    int64
	inner struct{ Tags []string }
	line  struct {
		inner
		Price *float64
		Users map[id]bool
	}
	order struct {
		At     time.Time
		Counts map[string]int
		Lines  []line
		ByName map[string]*line
		Pair   [2][]byte
	}
	chain struct{ Next *chain }
)

func sample() order {
	one := func() line { return line{inner{[]string{"a"}}, new(1.5), map[id]bool{1: true}} }
	return order{time.UnixMilli(5), map[string]int{"a": 1}, []line{one()}, map[string]*line{"b": new(one())},
		[2][]byte{{1}, {2}}}
}

func of[T any](v *T) (*Plan, reflect.Value) {
	return For(reflect.TypeFor[T]()), reflect.ValueOf(v).Elem()
}

var changes = []func(o *order){
	func(o *order) { o.Counts["a"]++ },
	func(o *order) { o.Lines[0].Tags[0] = "x" },
	func(o *order) { *o.Lines[0].Price = 2 },
	func(o *order) { o.Lines[0].Users[2] = true },
	func(o *order) { o.ByName["b"].Tags[0] = "x" },
	func(o *order) { delete(o.ByName["b"].Users, 1) },
	func(o *order) { o.Pair[1][0] = 9 },
	func(o *order) { o.At = o.At.In(time.FixedZone("", 1234)) },
	func(o *order) { _, offset := o.At.Zone(); o.At = o.At.In(time.FixedZone("other", offset)) },
}

func TestCopySharesNothing(t *testing.T) {
	for i, change := range changes {
		original := sample()
		copied := original
		p, v := of(&copied)
		p.Copy(v)
		if !reflect.DeepEqual(copied, original) {
			t.Fatalf("the copy is %+v", copied)
		}
		if change(&copied); !reflect.DeepEqual(original, sample()) || reflect.DeepEqual(copied, original) {
			t.Errorf("change %d has reached the original, or has changed nothing", i)
		}
	}
}

func TestOnlyPlainDataHasAPlan(t *testing.T) {
	for _, v := range []any{chain{}, map[string]any{}, struct{ n int }{}, map[*int]int{}, []func(){}, struct {
		N int `json:"-"`
	}{}} {
		if For(reflect.TypeOf(v)) != nil {
			t.Errorf("%T has a plan", v)
		}
	}
}

func TestWhatATypeHasInIt(t *testing.T) {
	type stamp time.Time
	for _, c := range []struct {
		value                                any
		shareable, fixed, pointerFree, exact bool
	}{
		{[2]struct{ n, m int }{}, true, true, true, true},
		{struct{ F [1]float32 }{}, true, true, true, false},
		{struct{ S string }{}, true, false, false, true},
		{struct{ At time.Time }{}, true, true, false, false},
		{stamp{}, true, true, false, false},
		{struct{ x any }{}, false, false, false, false},
		{[1]map[int]int{}, false, false, false, false},
		{chain{}, false, false, false, false},
	} {
		typ := reflect.TypeOf(c.value)
		got := [...]bool{IsShareable(typ), HasFixedSize(typ), IsPointerFree(typ), IsExact(typ)}
		if want := [...]bool{c.shareable, c.fixed, c.pointerFree, c.exact}; got != want {
			t.Errorf("%v: got %v, want %v", typ, got, want)
		}
	}
}

func TestSizeGrowsWithContent(t *testing.T) {
	o := sample()
	before := Size(o)
	o.ByName["b"].Tags[0] = string(make([]byte, 1001))
	if got := Size(o) - before; got != 1000 {
		t.Errorf("1000 bytes more count as %d", got)
	}
}
