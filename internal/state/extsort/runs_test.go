package extsort

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"testing"
)

// The sorter has so little memory that it merges runs into larger ones more than once.
func TestSorter(t *testing.T) {
	for _, limit := range []int64{1, 200, 2000, 1 << 30} {
		t.Run(fmt.Sprint(limit), func(t *testing.T) {
			dir := filepath.Join(t.TempDir(), "runs")
			s := Sorter{Dir: dir, Memory: limit}
			rng := rand.New(rand.NewPCG(uint64(limit), 1))
			want := map[string]string{} // "-" stands for a delete
			n := 5000
			if limit == 1<<30 {
				n = 50_000
			}
			for i := range n {
				key, value := fmt.Sprint(rng.IntN(n/2)), fmt.Sprint("value", i)
				if rng.IntN(20) == 0 {
					key = ""
				}
				switch rng.IntN(8) {
				case 0:
					want["p"+key] = "-"
					if err := s.Add([]byte("p"), []byte(key), nil); err != nil {
						t.Fatal(err)
					}
					continue
				case 1:
					value = ""
				}
				want["p"+key] = value
				if err := s.Add([]byte("p"), []byte(key), []byte(value)); err != nil {
					t.Fatal(err)
				}
			}
			rows, err := s.Rows()
			if len(s.runs) > 3*mergeRuns {
				t.Errorf("%d runs were left", len(s.runs))
			}
			if err != nil {
				t.Fatal(err)
			}
			for _, key := range slices.Sorted(maps.Keys(want)) {
				row, err := rows.Next()
				if err != nil || row == nil || string(row.Key()) != key {
					t.Fatalf("row %q, %v, want key %q", row, err, key)
				}
				v := row.Value()
				if w := want[key]; (v == nil) != (w == "-") || v != nil && string(v) != w {
					t.Fatalf("key %q: value %q (nil: %v), want %q", key, v, v == nil, w)
				}
			}
			if row, err := rows.Next(); row != nil || err != nil {
				t.Fatalf("a row too many: %q, %v", row, err)
			}
			if part := s.Progress(); limit < 1<<30 && (part < 0.5 || part > 1) {
				t.Errorf("at the end, a part of %v was merged", part)
			}
			if err := rows.Close(); err != nil {
				t.Fatal(err)
			}
			if err := s.Discard(); err != nil {
				t.Fatal(err)
			}
			if _, err := os.Stat(dir); !os.IsNotExist(err) {
				t.Fatalf("files are left: %v", err)
			}
		})
	}
}

// There can be hundreds of runs, and a merge has a row of each in memory.
func TestMergeHoldsOneLongValueAtATime(t *testing.T) {
	const n, length = 30, 1 << 20
	s := Sorter{Dir: filepath.Join(t.TempDir(), "runs"), Memory: 1}
	value := func(i int) []byte { return bytes.Repeat([]byte{byte(i)}, length) }
	for i := range 2 * n { // each key twice
		if err := s.Add([]byte("p"), []byte{byte(i % n)}, value(i)); err != nil {
			t.Fatal(err)
		}
	}
	rows, err := s.Rows()
	if err != nil {
		t.Fatal(err)
	}
	for i := range n {
		row, err := rows.Next()
		if err != nil || !bytes.Equal(row.Key(), []byte{'p', byte(i)}) || !bytes.Equal(row.Value(), value(n+i)) {
			t.Fatalf("row %d: key %q, %d bytes, %v", i, row.Key(), len(row.Value()), err)
		}
		held := len(row)
		for _, h := range rows.heap {
			held += len(h.row)
		}
		if held > 3*length { // the row, and the last one that was added, which is in no run
			t.Fatalf("at row %d, the merge holds %d bytes", i, held)
		}
	}
	if row, err := rows.Next(); row != nil || err != nil {
		t.Fatalf("a row too many: %q, %v", row.Key(), err)
	}
	if err := errors.Join(rows.Close(), s.Discard()); err != nil {
		t.Fatal(err)
	}
}
