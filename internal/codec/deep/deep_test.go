package deep

import (
	"log/slog"
	"math"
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
		if !reflect.DeepEqual(copied, original) || !p.Equal(v, reflect.ValueOf(original)) {
			t.Fatalf("the copy is %+v", copied)
		}
		if change(&copied); !reflect.DeepEqual(original, sample()) || p.Equal(v, reflect.ValueOf(original)) {
			t.Errorf("change %d has reached the original, or Equal misses it", i)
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

func TestChecks(t *testing.T) {
	for i, c := range []struct {
		change              func(o *order)
		nilMap, valid, tree bool
	}{
		{func(*order) {}, false, true, true},
		{func(o *order) { o.ByName["b"].Users = nil }, true, true, true},
		{func(o *order) { *o.Lines[0].Price = math.NaN() }, false, false, true},
		{func(o *order) { o.Counts["\xff"] = 1 }, false, false, true},
		{func(o *order) { o.At = o.At.AddDate(9000, 0, 0) }, false, false, true},
		{func(o *order) { o.ByName["c"] = o.ByName["b"] }, false, true, false},
		{func(o *order) { o.Pair[0] = make([]byte, 4); o.Pair[1] = o.Pair[0][2:] }, false, true, false},
	} {
		o := sample()
		c.change(&o)
		if p, v := of(&o); p.HasNilMap(v) != c.nilMap || p.IsValid(v) != c.valid || p.IsTree(v) != c.tree {
			t.Errorf("case %d: nil map %t, valid %t, tree %t", i, p.HasNilMap(v), p.IsValid(v), p.IsTree(v))
		}
	}
	if !For(reflect.TypeFor[order]()).HasTwins() || For(reflect.TypeFor[map[string][]int]()).HasTwins() {
		t.Error("only an order has lines in two places")
	}
}

func TestMarshalersAndOddKeysHaveOwnRules(t *testing.T) {
	for typ, want := range map[reflect.Type]bool{
		reflect.TypeFor[order](): false, reflect.TypeFor[*time.Time](): false, reflect.TypeFor[map[time.Time]int](): true,
		reflect.TypeFor[[]struct{ Level *slog.Level }](): true, reflect.TypeFor[map[slog.Level]int](): true,
	} {
		if For(typ).HasOwnRules() != want {
			t.Errorf("%v: want %t", typ, want)
		}
	}
}

func TestSizeGrowsWithContent(t *testing.T) {
	o := sample()
	p, v := of(&o)
	before := p.Size(v)
	o.ByName["b"].Tags[0] = string(make([]byte, 1001))
	if got := p.Size(v) - before; got != 1000 {
		t.Errorf("1000 bytes more count as %d", got)
	}
}

func TestAdoptCopiesOnlyForeignMemory(t *testing.T) {
	type lists struct{ Own, Foreign []int }
	scratch := []int{1, 2}
	before := lists{Own: make([]int, 2, 8)}
	after := lists{append(before.Own[1:], 3), scratch}
	p, v := of(&after)
	if !p.Adopt(v, reflect.ValueOf(before)) || &after.Own[0] != &before.Own[1] || &after.Foreign[0] == &scratch[0] {
		t.Errorf("adopted as %v", after)
	}
	if after.Own = nil; p.Adopt(v, reflect.ValueOf(before)) {
		t.Error("a list that has become nil was adopted")
	}
}
