package deep

import (
	"bytes"
	"math"
	"math/big"
	"sync"
	"testing"
	"time"
)

func TestContentIsEqualOnlyForEqualData(t *testing.T) {
	type private struct {
		a, b string
		tags map[string][]int
	}
	type locked struct{ sync.Mutex }
	squares := func() map[int]int {
		all := map[int]int{}
		for i := range 2000 {
			all[i] = i * i
		}
		return all
	}
	now, otherSquares := time.Now().UTC(), squares()
	otherSquares[1999]++
	for name, c := range map[string]struct {
		a, b    any
		isEqual bool
	}{
		"NaN":                 {math.NaN(), math.NaN(), true},
		"minus zero":          {0.0, math.Copysign(0, -1), false},
		"types":               {int64(1), uint64(1), false},
		"pointers":            {new("a"), new("a"), true},
		"targets":             {new("a"), new("b"), false},
		"nil and zero":        {(*int)(nil), new(0), false},
		"nil and empty":       {[]int(nil), []int{}, true},
		"nil and empty maps":  {map[int]int(nil), map[int]int{}, true},
		"no bytes and empty":  {[]byte(nil), []byte{}, false},
		"nil and one zero":    {[]int(nil), []int{0}, false},
		"capacity":            {make([]int, 1, 9), []int{0}, true},
		"arrays":              {[2]string{"a", "b"}, [2]string{"a", "c"}, false},
		"large maps":          {squares(), squares(), true},
		"one entry":           {squares(), otherSquares, false},
		"swapped values":      {map[int]int{1: 2, 3: 4}, map[int]int{1: 4, 3: 2}, false},
		"nested maps":         {map[string]any{"a": map[string]any{"b": 1}}, map[string]any{"a": map[string]any{"b": 1}}, true},
		"keys of outer maps":  {map[string]any{"a": map[string]any{"b": 1}}, map[string]any{"c": map[string]any{"b": 1}}, false},
		"borders of strings":  {private{a: "ab"}, private{a: "a", b: "b"}, false},
		"private maps":        {private{tags: map[string][]int{"a": {1}}}, private{tags: map[string][]int{"a": {1}}}, true},
		"within private maps": {private{tags: map[string][]int{"a": {1}}}, private{tags: map[string][]int{"a": {2}}}, false},
		"big numbers":         {big.NewInt(5), new(big.Int).Add(big.NewInt(2), big.NewInt(3)), true},
		"equal zones":         {now.In(time.FixedZone("CET", 3600)), now.In(time.FixedZone("", 3600)), true},
		"other zones":         {now, now.In(time.FixedZone("", 3600)), false},
		"a nanosecond":        {now, now.Add(1), false},
		"functions":           {func() {}, func() {}, false},
		"locks":               {new(locked), new(locked), false},
		"cycles":              {newWalked(), newWalked(), false},
	} {
		var content Content
		a, isDataA := content.Reader(&c.a)()
		b, isDataB := content.Reader(&c.b)()
		if got := isDataA && isDataB && bytes.Equal(a, b); got != c.isEqual {
			t.Errorf("%s: equal is %v, want %v", name, got, c.isEqual)
		}
	}
}

func TestContentIsReadWithoutAnAllocation(t *testing.T) {
	v := newWalked()
	v.Next, v.Any = nil, map[string]any{"list": []any{"a", 1.5}, "map": map[string]any{"b": 1}}
	read := new(Content).Reader(&v)
	if _, ok := read(); !ok {
		t.Fatal("the value is not data")
	}
	if n := testing.AllocsPerRun(10, func() { read() }); n > 0 {
		t.Errorf("%v allocations", n)
	}
}
