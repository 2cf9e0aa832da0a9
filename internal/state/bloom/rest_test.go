package bloom

import (
	"errors"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/kolkstreams/kolk/internal/state"
)

// backend has the names of the rows that a test keeps outside of memory, in order.
type backend []string

func (b *backend) add(name string) {
	if i, ok := slices.BinarySearch(*b, name); !ok {
		*b = slices.Insert(*b, i, name)
	}
}

func (b *backend) scan(from []byte, visit func([]byte, uint64) bool) error {
	i, _ := slices.BinarySearch(*b, string(from))
	for _, name := range (*b)[i:] {
		if !visit([]byte(name), hashOf(name)) {
			break
		}
	}
	return nil
}

// Rows leave memory while the filter is being filled, before and after the point that Fill has
// reached. Rest must never deny a row that the backend has.
func TestNoRowIsDeniedWhileTheFilterIsFilled(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		var rows backend
		for _, i := range rapid.SliceOfN(rapid.IntRange(0, 99), 0, 20).Draw(rt, "rows before") {
			rows.add(name(i))
		}
		budget := state.NewBudget(rapid.SampledFrom([]int64{0, 1, 100_000}).Draw(rt, "budget"))
		r := NewRest(budget, len(rows) > 0)
		for range 60 {
			at := name(rapid.IntRange(0, 99).Draw(rt, "row"))
			if rapid.Bool().Draw(rt, "leaves memory") {
				rows.add(at)
				r.Add(hashOf(at))
				continue
			}
			_, has := slices.BinarySearch(rows, at)
			if has && r.Lacks(hashOf(at)) {
				rt.Fatalf("%s is denied, the backend has %q", at, rows)
			}
			if !has && r.IsDue(2) {
				if err := r.Fill(3, rows.scan); err != nil {
					rt.Fatal(err)
				}
			}
			if r.IsEmpty() && len(rows) > 0 {
				rt.Fatalf("memory lacks %q, and Rest says nothing", rows)
			}
		}
		if r.Close(); budget.Reserved() != 0 {
			rt.Fatalf("%d bytes are held after Close", budget.Reserved())
		}
	})
}

func TestFilterOfAnOpenedStoreIsCompleted(t *testing.T) {
	var rows backend
	for i := range 1000 {
		rows.add(name(i))
	}
	r := NewRest(nil, true)
	misses := 0
	for ; !r.IsComplete() && misses < 1000; misses++ {
		if r.IsDue(10) {
			if err := r.Fill(100, rows.scan); err != nil {
				t.Fatal(err)
			}
		}
	}
	if misses != 100 {
		t.Errorf("complete after %d lookups", misses)
	}
	if r.Lacks(hashOf(name(7))) || !r.Lacks(hashOf("never seen")) {
		t.Error("the filter does not have what the backend has")
	}
	unreadable := func([]byte, func([]byte, uint64) bool) error { return errors.New("disk") }
	if r.isBehind = true; r.Fill(1, unreadable) == nil || r.IsComplete() {
		t.Error("a filter is complete whose rows could not be read")
	}
}

// When other filters have taken all memory, a store has no filter. It gets one when there is room.
func TestFilterIsMadeWhenThereIsMemory(t *testing.T) {
	budget := state.NewBudget(20_000) // room for one filter
	other, r := NewRest(budget, false), NewRest(budget, false)
	var rows backend
	other.Add(1)
	rows.add("a")
	r.Add(hashOf("a"))
	if r.IsComplete() || r.Lacks(hashOf("b")) || r.IsDue(1) {
		t.Fatalf("there is a second filter, with %d bytes reserved", budget.Reserved())
	}
	other.Close()
	if !r.IsDue(1) {
		t.Fatal("there is memory, and no new filter")
	}
	if err := r.Fill(10, rows.scan); err != nil {
		t.Fatal(err)
	}
	if !r.Lacks(hashOf("b")) || r.Lacks(hashOf("a")) {
		t.Error("the new filter does not have what the backend has")
	}
}
