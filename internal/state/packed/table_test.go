package packed

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"
)

const (
	pinned Marks = 1 << iota
	other
)

type entry struct {
	value string
	link  int32
	marks Marks
}

// world is a table, and what it should have.
type world struct {
	*rapid.T
	table Table
	want  map[string]entry
	size  int // of values
}

func (w *world) key() string { return fmt.Sprint("key-", rapid.IntRange(0, 60).Draw(w.T, "key")) }

func (w *world) value() string {
	return strings.Repeat("v", rapid.SampledFrom([]int{0, 1, 8, 9, 253, 254, 255, 256, 300, w.size}).Draw(w.T, "length"))
}

func (w *world) find(key string) Ref { return w.table.Find(Hash([]byte(key)), []byte(key)) }

func (w *world) step() {
	key := w.key()
	ref, e := w.find(key), w.want[key]
	switch rapid.SampledFrom([]string{"set", "set", "set", "set", "mark", "remove", "evict", "compact"}).Draw(w.T, "op") {
	case "set":
		v := w.value()
		var row Row
		switch {
		case ref == 0:
			e = entry{link: int32(len(w.want)) - 5}
			_, row = w.table.Insert(Hash([]byte(key)), []byte(key), len(v))
			row.SetLink(e.link)
		case w.table.Fit(w.table.Row(ref), len(v)):
			row = w.table.Row(ref)
		default:
			_, row = w.table.Replace(ref, len(v))
		}
		copy(row.Value(), v)
		e.value = v
		w.want[key] = e
	case "mark":
		if ref != 0 {
			set := Marks(rapid.IntRange(0, 3).Draw(w.T, "marks"))
			w.table.Mark(ref, set, pinned|other)
			e.marks = set
			w.want[key] = e
		}
	case "remove":
		if ref != 0 {
			w.table.Remove(ref)
			delete(w.want, key)
		}
	case "evict":
		w.table.Evict(func(hash uint64, row Row) bool {
			key := string(row.Key())
			if hash != Hash(row.Key()) || row.Has(pinned) {
				w.Fatalf("%s, with the marks %b, is to be given up", key, row[0])
			}
			if row.Has(other) {
				return true
			}
			delete(w.want, key)
			return false
		})
	case "compact":
		w.table.Compact()
	}
}

func (w *world) check() {
	got := map[string]entry{}
	w.table.Each(false, func(ref Ref, row Row) {
		key := string(row.Key())
		if w.find(key) != ref {
			w.Fatalf("%s is at %d, and is found at %d", key, ref, w.find(key))
		}
		got[key] = entry{string(row.Value()), row.Link(), Marks(row[0])}
	})
	if !maps.Equal(got, w.want) || w.table.Count() != len(w.want) {
		w.Fatalf("%d rows %v, want %v", w.table.Count(), got, w.want)
	}
	var some []string
	w.table.Each(true, func(_ Ref, row Row) { some = append(some, string(row.Key())) })
	for key, e := range w.want {
		if e.marks&pinned != 0 != slices.Contains(some, key) {
			w.Fatalf("the pinned rows are %q, of %v", some, w.want)
		}
	}
	if w.table.Pinned() != len(some) {
		w.Fatalf("%d pinned rows, not %d", w.table.Pinned(), len(some))
	}
	var pieces []string
	see := func(row Row) { pieces = append(pieces, string(row.Key())) }
	for n := w.table.EachPinned(0, see); n > 0; {
		n = w.table.EachPinned(n, see)
	}
	if !slices.Equal(pieces, some) {
		w.Fatalf("chunk by chunk, the pinned rows are %q, not %q", pieces, some)
	}
}

func TestTable(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		w := &world{T: rt, table: Table{Pins: pinned}, want: map[string]entry{},
			size: rapid.SampledFrom([]int{10, 20_000, 70_000, 300_000}).Draw(rt, "large")}
		for range rapid.IntRange(1, 150).Draw(rt, "steps") {
			w.step()
		}
		w.check()
	})
}

func TestRowsTakeLittleMoreThanTheirBytes(t *testing.T) {
	var table Table
	const n = 200_000
	for i := range n {
		key := fmt.Appendf(nil, "key-%08d", i)
		if ref, _ := table.Insert(Hash(key), key, 16); ref == 0 {
			t.Fatal("no place")
		}
	}
	if size := table.Held() / n; size < 36 || size > 50 {
		t.Errorf("a row of 28 bytes takes %d", size)
	}
	// Values that change their length leave holes. They take no more than the rows themselves.
	for i := range 3 * n {
		key := fmt.Appendf(nil, "key-%08d", i%n)
		table.Replace(table.Find(Hash(key), key), 16)
		if i%10_000 == 0 {
			table.Compact()
		}
	}
	if size := table.Held() / n; size > 100 {
		t.Errorf("a row of 28 bytes takes %d after changes", size)
	}
}
