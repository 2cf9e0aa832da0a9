package hotkeys

import (
	"encoding/binary"
	"fmt"
	"testing"

	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/state/element"
)

var mapStore = &state.Decl{Layout: state.Layout{Form: state.ByElement}, Elements: new(state.Elements)}

func elementName(key string, i int) []byte {
	return binary.BigEndian.AppendUint32(element.Prefix(nil, []byte(key)), uint32(i))
}

func topOf(r *Rows) []Key { return r.Top(func(key []byte) string { return string(key) }) }

func TestKeyOfManySmallRowsIsFoundUntilTheyAreDeleted(t *testing.T) {
	const n = 50_000
	r, value := NewRows(mapStore), make([]byte, 91)
	for range 3 { // a row counts once, however often it is written
		for i := range n {
			r.Wrote(elementName("bot", i), value)
			r.Wrote(elementName("busy", i%3), value)
			r.Wrote(elementName(fmt.Sprint(i), 0), value)
		}
	}
	// The key has some 150 samples, so these bounds are six standard deviations away.
	top := topOf(r)
	if len(top) != 1 || top[0].Key != "bot" || top[0].Rows < n/2 || top[0].Rows > 2*n ||
		(top[0].Bytes+50)/100 != top[0].Rows || len(r.samples) > mostSamples {
		t.Errorf("got %v from %d samples", top, len(r.samples))
	}
	for i := range n {
		r.Wrote(elementName("bot", i), nil)
	}
	if top := topOf(r); len(top) > 0 || len(r.places) != len(r.samples) {
		t.Errorf("after the deletes: %v, %d places of %d samples", top, len(r.places), len(r.samples))
	}
}

func TestSmallerKeyIsFoundAfterAHugeOneIsDeleted(t *testing.T) {
	r := NewRows(mapStore)
	for _, value := range [][]byte{make([]byte, 100_000), nil} {
		for i := range 20_000 {
			r.Wrote(elementName("bot", i), value)
		}
		topOf(r)
	}
	for i := range 12 {
		r.Wrote(elementName("next", i), make([]byte, leastStride))
	}
	if top := topOf(r); len(top) != 1 || top[0].Key != "next" || top[0].Rows != 12 {
		t.Errorf("got %v at a stride of %v", top, r.stride)
	}
}

func TestExpiredWindowsDoNotCount(t *testing.T) {
	d := &state.Decl{Layout: state.Layout{Form: state.ByWindow}, Segmented: true}
	r := NewRows(d)
	for start := range int64(30) {
		r.Wrote(d.Join([]byte("a"), start, 0), make([]byte, 10_000-13))
	}
	for i, want := range []string{"[{a 30 300000}]", "[{a 15 150000}]", "[]"} {
		r.Expire(15 * int64(i))
		if got := fmt.Sprint(topOf(r)); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

func TestSampledRowsAllocateNothing(t *testing.T) {
	r, name, value := NewRows(mapStore), elementName("a", 1), make([]byte, leastStride)
	if n := testing.AllocsPerRun(100, func() { r.Wrote(name, value); r.Wrote(name, nil) }); n > 0 {
		t.Errorf("%v allocations", n)
	}
}

func BenchmarkRows(b *testing.B) {
	r, name, value := NewRows(mapStore), elementName("customer-123456", 0), make([]byte, 100)
	for i := uint32(0); b.Loop(); i++ {
		binary.BigEndian.PutUint32(name[len(name)-4:], i)
		r.Wrote(name, value)
	}
}
