package packed

import (
	"encoding/binary"
	"fmt"
	"slices"
	"testing"

	"pgregory.net/rapid"
)

func withTail(key string, tail int) []byte {
	return binary.BigEndian.AppendUint16([]byte(key), uint16(tail))
}

func tailOf(row Row) int { return int(binary.BigEndian.Uint16(row.Key()[len(row.Key())-2:])) }

// tailsOf returns the tails of a list in its order.
func tailsOf(table *Table, key string) (tails []int) {
	for ref := table.Find(Hash([]byte(key)), []byte(key)); ref != 0; ref = table.Next(ref) {
		tails = append(tails, tailOf(table.Row(ref)))
	}
	return tails
}

// The rows of a list stay in order and keep their values, whatever is added, moved or removed.
func TestListsAgainstModel(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		table := Table{Tail: 2}
		want := map[string]bool{}
		size := rapid.SampledFrom([]int{1, 300, 30_000, ownChunk - 20, 70_000}).Draw(rt, "size")
		for range rapid.IntRange(1, 200).Draw(rt, "steps") {
			x := rapid.IntRange(0, 9).Draw(rt, "tail")
			key := withTail(fmt.Sprint("key-", rapid.IntRange(0, 30).Draw(rt, "key")), x)
			ref := table.Lookup(key)
			if (ref != 0) != want[string(key)] || ref != 0 && table.Row(ref).Value()[size-1] != byte(x) {
				rt.Fatalf("key %q is at %d, and should exist: %t", key, ref, want[string(key)])
			}
			switch step := rapid.IntRange(0, 9).Draw(rt, "step"); {
			case step == 9:
				table.Evict(func(_ uint64, row Row) bool {
					want[string(row.Key())] = tailOf(row)%2 == 0
					return want[string(row.Key())]
				})
			case ref == 0:
				_, row := table.Insert(table.HashOf(key), key, size)
				row.Value()[size-1], want[string(key)] = byte(x), true
			case step%2 == 0:
				_, row := table.Replace(ref, size)
				row.Value()[size-1] = byte(x)
			default:
				table.Remove(ref)
				delete(want, string(key))
				table.Compact()
			}
		}
		keys, rows := 0, 0
		for i := range 31 {
			key := fmt.Sprint("key-", i)
			var tails []int
			for x := 9; x >= 0; x-- {
				if want[string(withTail(key, x))] {
					tails = append(tails, x)
				}
			}
			if got := tailsOf(&table, key); !slices.Equal(got, tails) {
				rt.Fatalf("key %s has %v, want %v", key, got, tails)
			}
			keys, rows = keys+min(len(tails), 1), rows+len(tails)
		}
		visited := 0
		table.Each(false, func(Ref, Row) { visited++ })
		if table.Count() != keys || table.Rows() != rows || visited != rows {
			rt.Fatalf("%d keys, want %d; %d rows and %d visited, want %d", table.Count(), keys, table.Rows(), visited, rows)
		}
	})
}

// A key may have a million rows. After a restart, earlier ones are added in ascending order. A
// checkpoint looks for them in descending order. Neither walks through all later rows each time.
func TestManyRowsBehindManyOthers(t *testing.T) {
	table := Table{Tail: 2}
	const rows = 1000
	check := func(first int) {
		t.Helper()
		if table.steps > 5*rows {
			t.Errorf("%d steps for %d rows", table.steps, rows)
		}
		table.steps = 0
		tails := tailsOf(&table, "key")
		slices.Reverse(tails)
		if len(tails) != 2*rows-first || tails[0] != first || !slices.IsSorted(tails) {
			t.Errorf("the rows are %v, want %d to %d", tails, first, 2*rows-1)
		}
	}
	for x := range 2 * rows {
		key := withTail("key", (rows+x)%(2*rows))
		table.Insert(table.HashOf(key), key, 0)
	}
	check(0)
	for x := range rows {
		table.Remove(table.Lookup(withTail("key", rows-1-x)))
	}
	check(rows)
}
