package jsonplan

import (
	"bytes"
	"encoding/json/v2"
	"fmt"
	"math"
	"math/rand/v2"
	"reflect"
	"strings"
	"testing"
	"time"
	"unsafe"
)

// dump shows all that a function can see of a value, except capacities and addresses.
func dump(v reflect.Value) string {
	var parts []string
	switch k := v.Kind(); {
	case v.Type() == timeType && v.CanInterface():
		return fmt.Sprintf("%v %q", v.Interface(), v.Interface().(time.Time).Location())
	case (k == reflect.Pointer || k == reflect.Slice || k == reflect.Map) && v.IsNil():
		return "nil"
	case k == reflect.Pointer:
		return "&" + dump(v.Elem())
	case k == reflect.Struct:
		for _, f := range v.Fields() {
			parts = append(parts, dump(f))
		}
	case k == reflect.Slice || k == reflect.Array:
		for _, e := range v.Seq2() {
			parts = append(parts, dump(e))
		}
	case k == reflect.Map:
		entries := map[string]string{}
		for key, e := range v.Seq2() {
			entries[dump(key)] = dump(e)
		}
		return fmt.Sprint(entries)
	default:
		return fmt.Sprintf("%#v", v)
	}
	return "[" + strings.Join(parts, " ") + "]"
}

// places returns the variables in v, also behind references. Those in maps are copies.
func places(v reflect.Value) (all []reflect.Value) {
	if v.CanSet() {
		all = append(all, v)
	}
	switch k := v.Kind(); {
	case k == reflect.Pointer && !v.IsNil():
		all = append(all, places(v.Elem())...)
	case k == reflect.Struct && v.Type() != timeType:
		for _, f := range v.Fields() {
			all = append(all, places(f)...)
		}
	case k == reflect.Slice || k == reflect.Array || k == reflect.Map:
		for _, e := range v.Seq2() {
			all = append(all, places(shallow(e))...)
		}
	}
	return all
}

func shallow(v reflect.Value) reflect.Value {
	if v.CanAddr() || !v.CanInterface() {
		return v
	}
	c := reflect.New(v.Type()).Elem()
	c.Set(v)
	return c
}

// change does to a value what a function may do. It returns what the program keeps of its own.
func (r source) change(v reflect.Value) (foreign reflect.Value) {
	all := places(v)
	to := pick(r, all)
	switch n, k := r.IntN(8), to.Kind(); {
	case n < 2: // two places share memory
		for _, from := range all {
			if from.Type() == to.Type() && r.IntN(2) == 0 {
				to.Set(from)
			}
		}
	case n < 4 && k == reflect.Slice:
		end := r.IntN(to.Cap() + 1)
		to.Set(to.Slice(r.IntN(end+1)*r.IntN(2), end))
	case n < 6 && k == reflect.Slice:
		to.Set(reflect.Append(to, r.value(to.Type().Elem(), 3)))
	case n < 6 && k == reflect.Map && !to.IsNil():
		to.SetMapIndex(r.value(to.Type().Key(), 1), r.value(to.Type().Elem(), 3))
	case n < 6 && to.Type() == timeType:
		to.Set(reflect.ValueOf(pick(r, []time.Time{time.Now(), time.Unix(5, 0), time.Unix(5, 0).UTC()})))
	default:
		foreign = r.value(to.Type(), 4)
		to.Set(foreign)
	}
	return foreign
}

// memories returns the addresses of all that the references in a value lead to.
func memories(t *testing.T, v reflect.Value) (all []uintptr) {
	for _, p := range places(v) {
		switch k := p.Kind(); {
		case k == reflect.Map && !p.IsNil(), k == reflect.Pointer && !p.IsNil() && p.Type().Elem().Size() > 0:
			all = append(all, p.Pointer())
		case k == reflect.Slice && p.Cap() > 0 && p.Type().Elem().Size() > 0:
			whole := p.Slice(0, p.Cap())
			all = append(all, whole.Index(p.Cap()-1).UnsafeAddr())
			for i := p.Len(); t != nil && i < p.Cap(); i++ {
				if !whole.Index(i).IsZero() {
					t.Fatalf("%v has %s in its spare capacity", p.Type(), dump(whole.Index(i)))
				}
			}
		}
	}
	return all
}

func TestTripOfRandomTypesAndChangesEqualsThatOfJSONv2(t *testing.T) {
	var valid, taken, lossless int
	for seed := range uint64(2000) {
		r := source{rand.New(rand.NewPCG(seed, 1))}
		typ := r.typ(1 + r.IntN(3))
		if seed%2 == 0 && typ.Size() < 200 {
			typ = reflect.ArrayOf(2, typ) // so that two places have the same type
		}
		trip := Of(typ).NewTrip()
		if trip == nil || typ.Size() > 400 {
			continue
		}
		cell := reflect.New(typ).Elem()
		for range 8 {
			trip.Lend(cell.Addr().UnsafePointer())
			var foreign []uintptr
			for range 1 + r.IntN(3) {
				if f := r.change(cell); f.IsValid() {
					foreign = append(foreign, memories(nil, f)...)
				}
			}
			returned := reflect.New(typ).Elem()
			returned.Set(cell)
			was, want := dump(returned), reflect.New(typ)
			text, err := json.Marshal(returned.Interface(), Defaults)
			isTaken := trip.Take(cell.Addr().UnsafePointer())
			if got := dump(returned); got != was {
				t.Fatalf("seed %d: Take has changed the function's %v from %s to %s", seed, typ, was, got)
			}
			if err == nil && json.Unmarshal(text, want.Interface(), Defaults) == nil && string(text) != "null" {
				valid++
			} else if isTaken {
				t.Fatalf("seed %d: %v %s was taken, but JSON gives %s, %v", seed, typ, was, text, err)
			}
			if floats, is := Lossless(struct{ plan *Plan }{Of(typ)}); is {
				lossless++
				if floats.AreFinite(returned.Addr().UnsafePointer()) != (err == nil) || err == nil && dump(want.Elem()) != was {
					t.Fatalf("seed %d: %v is lossless, but %s comes back as %s, %v", seed, typ, was, dump(want.Elem()), err)
				}
			}
			if !isTaken {
				cell = want.Elem()
				continue
			}
			taken++
			again, _ := json.Marshal(cell.Interface(), Defaults)
			if dump(cell) != dump(want.Elem()) || !bytes.Equal(again, text) || trip.Text < int64(len(text)) {
				t.Fatalf("seed %d: %v %s\n got %s %s, at most %d bytes\nwant %s %s", seed, typ, was, dump(cell), again,
					trip.Text, dump(want.Elem()), text)
			}
			used := map[uintptr]bool{}
			for _, at := range foreign {
				used[at] = true
			}
			for _, at := range memories(t, cell) {
				if used[at] {
					t.Fatalf("seed %d: %v %s shares memory", seed, typ, was)
				}
				used[at] = true
			}
		}
	}
	if t.Logf("%d of %d valid values taken, %d lossless", taken, valid, lossless); taken < 5000 ||
		taken < valid*9/10 || lossless < 500 {
		t.Error("Take declines so often that little is compared")
	}
}

type tally struct {
	Sets   [2]map[int64]bool
	Counts map[string]int
	Recent []float64
	Last   time.Time
	Empty  []int `json:",omitempty"`
	Note   string
	alert  bool
}

func TestTakeKeepsLentMemoryAndCopiesOnlyTheRest(t *testing.T) {
	v := &tally{Counts: map[string]int{"a": 1}, Recent: make([]float64, 500, 1000)}
	at, trip := unsafe.Pointer(&v), Of(reflect.TypeFor[*tally]()).NewTrip()
	if !trip.Copy(at) {
		t.Fatal("declined")
	}
	allocations := testing.AllocsPerRun(100, func() {
		trip.Lend(at)
		v.Sets[1][7], v.Recent, v.Last = true, append(v.Recent[1:], 1), time.Unix(5, 0).UTC()
		v.Counts["a"]++
		if !trip.Take(at) {
			t.Fatal("declined")
		}
	})
	if allocations > 0 {
		t.Errorf("%v allocations for a change in place", allocations)
	}
	trip.Lend(at)
	before, defaults := v, map[int64]bool{1: true}
	v.Sets[0], v.alert = defaults, true
	trip.Take(at)
	if v.Sets[0][2], v.Sets[1][2] = true, true; len(defaults) != 1 || !before.Sets[1][2] || v.alert || !before.alert {
		t.Errorf("%+v was taken as %+v", before, v)
	}
}

func TestTakeDeclinesWhatJSONRefusesInLentMemory(t *testing.T) {
	for i, change := range []func(v *tally){
		func(v *tally) { delete(v.Counts, "a"); v.Counts["\xff"] = 1 },
		func(v *tally) { v.Recent[0] = math.NaN() },
		func(v *tally) { v.Recent[1] = math.Inf(-1) },
		func(v *tally) { v.Note = "\xed\xa0\x80" },
		func(v *tally) { v.Last = time.Date(10000, 1, 1, 0, 0, 0, 0, time.UTC) },
		func(v *tally) { v.Last = time.Date(0, 1, 1, 0, 0, 0, -1, time.UTC) },
	} {
		v := tally{Counts: map[string]int{"a": 1}, Recent: []float64{1, 2}}
		at, trip := unsafe.Pointer(&v), Of(reflect.TypeFor[tally]()).NewTrip()
		trip.Copy(at)
		trip.Lend(at)
		change(&v)
		if _, err := json.Marshal(v); err == nil || trip.Take(at) {
			t.Errorf("change %d was taken, or JSON does not refuse it", i)
		}
	}
}

func TestOnlyTypesWithoutCodeOfOthersHaveATrip(t *testing.T) {
	for _, typ := range typesOf(tree{}, []level{}, map[level]int{}, map[string]any{}, struct{ C *cents }{}, []place{},
		struct {
			N odd `json:",omitzero"`
		}{}) {
		if Of(typ).NewTrip() != nil {
			t.Errorf("%v has a trip", typ)
		}
	}
}
