package sst

import (
	"bytes"
	"cmp"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"testing"

	"github.com/dgraph-io/badger/v4/options"
	"github.com/dgraph-io/badger/v4/table"
	"github.com/dgraph-io/badger/v4/y"

	"github.com/kolkstreams/kolk/internal/state"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// randomKey gives keys that begin one another, and have the bytes of a version.
func randomKey(r *rand.Rand) []byte {
	key := make([]byte, 1+r.IntN(10))
	for i := range key {
		key[i] = "\x00a\xff"[r.IntN(3)]
	}
	return key
}

func randomRows(r *rand.Rand, n int) (rows []Row) {
	for range n {
		rows = append(rows, Row{randomKey(r), y.ValueStruct{Meta: byte(r.IntN(2)), UserMeta: byte(r.IntN(2)),
			Version: 1 + r.Uint64N(9), Value: bytes.Repeat([]byte{byte(r.Int())}, r.IntN(150))}})
	}
	order := func(a, b Row) int { return cmp.Or(bytes.Compare(a.Key, b.Key), cmp.Compare(b.Version, a.Version)) }
	slices.SortFunc(rows, order)
	return slices.CompactFunc(rows, func(a, b Row) bool { return order(a, b) == 0 })
}

func optionsOf(isCompressed bool) table.Options {
	return table.Options{BlockSize: 256, BloomFalsePositive: 0.01, TableSize: 1 << 20, ChkMode: options.OnBlockRead,
		Compression: map[bool]options.CompressionType{true: options.Snappy}[isCompressed]}
}

var builders = map[string]func(rows []Row, isCompressed bool) []byte{
	"Badger": func(rows []Row, isCompressed bool) []byte {
		b := table.NewTableBuilder(optionsOf(isCompressed))
		defer b.Close()
		for _, r := range rows {
			b.Add(y.KeyWithTs(r.Key, r.Version), r.ValueStruct, 0)
		}
		return b.Finish()
	},
	"Writer": func(rows []Row, isCompressed bool) []byte {
		var file bytes.Buffer
		w := Writer{IsCompressed: isCompressed, BlockSize: 256, FalsePositive: 0.01}
		w.Begin(&file)
		for i := range rows {
			w.Add(&rows[i])
		}
		_ = w.End()
		return file.Bytes()
	},
}

func open(t *testing.T, content []byte, isCompressed bool, budget *state.Budget) *Table {
	f, err := os.Create(filepath.Join(t.TempDir(), "table"))
	must(t, err)
	t.Cleanup(func() { f.Close() })
	_, err = f.Write(content)
	must(t, err)
	opened, err := Open(f, int64(len(content)), isCompressed, &Shared{Budget: budget})
	must(t, err)
	return opened
}

func read(from *Table, low, high []byte, isReverse bool) (rows []Row, err error) {
	c := NewCursor()
	defer c.Close()
	err = c.Seek(from, low, high, isReverse)
	for ok := err == nil; ok; {
		if ok, err = c.Next(); ok {
			r := c.Row
			r.Key, r.Value = bytes.Clone(r.Key), bytes.Clone(r.Value)
			rows = append(rows, r)
		}
	}
	if isReverse {
		slices.Reverse(rows)
	}
	return rows, err
}

func TestCursorFindsEachRange(t *testing.T) {
	for name, build := range builders {
		for seed, n := range []int{1, 5, 200, 1500, 1500, 1500} {
			r, isCompressed, budget := rand.New(rand.NewPCG(uint64(seed), 1)), seed%2 == 1, state.NewBudget(int64(seed%3)<<11)
			rows := randomRows(r, n)
			opened := open(t, build(rows, isCompressed), isCompressed, budget)
			must(t, cmp.Or(opened.Check(), opened.CheckEnd(), opened.KeepFilter(Always)))
			for i, row := range rows {
				low, high := row.Key, append(bytes.Clone(row.Key), 0)
				if i%20 == 1 {
					low, high = randomKey(r), randomKey(r)
				}
				var want []Row
				for _, r := range rows {
					if bytes.Compare(low, r.Key) <= 0 && bytes.Compare(r.Key, high) < 0 {
						want = append(want, r)
					}
				}
				for _, isReverse := range []bool{false, true} {
					if got, err := read(opened, low, high, isReverse); err != nil || !reflect.DeepEqual(got, want) {
						t.Fatalf("%s, seed %d: %q to %q has %d rows, want %d: %v", name, seed, low, high, len(got), len(want), err)
					}
				}
				if !opened.MayHave(y.Hash(row.Key)) {
					t.Fatalf("%s, seed %d: the filter lacks %q", name, seed, row.Key)
				}
			}
			if opened.Close(); budget.Reserved() != 0 {
				t.Errorf("%s, seed %d: %d bytes stay reserved", name, seed, budget.Reserved())
			}
		}
	}
}

func TestBadgerReadsWhatWriterWrites(t *testing.T) {
	rows := randomRows(rand.New(rand.NewPCG(1, 1)), 1500)
	for _, isCompressed := range []bool{false, true} {
		theirs, err := table.OpenInMemoryTable(builders["Writer"](rows, isCompressed), 1, new(optionsOf(isCompressed)))
		must(t, err)
		must(t, theirs.VerifyChecksum())
		it, back := theirs.NewIterator(0), theirs.NewIterator(table.REVERSED)
		for _, r := range rows {
			it.Seek(y.KeyWithTs(r.Key, r.Version))
			got := Row{y.ParseKey(it.Key()), it.Value()}
			if got.Version = y.ParseTs(it.Key()); fmt.Sprint(got) != fmt.Sprint(r) || theirs.DoesNotHave(y.Hash(r.Key)) {
				t.Fatalf("Badger finds %v, want %v", got, r)
			}
			if back.Seek(it.Key()); !bytes.Equal(back.Key(), it.Key()) {
				t.Fatalf("in reverse, Badger finds %q, want %q", back.Key(), it.Key())
			}
		}
		if theirs.MaxVersion() != 9 || int(theirs.KeyCount()) != len(rows) {
			t.Errorf("Badger sees %d rows up to version %d", theirs.KeyCount(), theirs.MaxVersion())
		}
	}
}

func TestIndexStaysOnDiskWithoutABudgetAndIsChecked(t *testing.T) {
	rows := randomRows(rand.New(rand.NewPCG(1, 1)), 1500)
	for name, build := range builders {
		content := build(rows, false)
		opened := open(t, content, false, state.NewBudget(1))
		for n := 1; n < len(opened.groups); n++ {
			key, at := append(bytes.Clone(opened.firstKey(n)), 0), opened.groups[n].at+30
			_, err := read(opened, key, nil, false)
			must(t, err)
			_, err = opened.file.WriteAt([]byte{^content[at]}, int64(at))
			must(t, err)
			if _, err := read(opened, key, nil, false); err == nil {
				t.Errorf("%s: group %d was not read again, or not checked", name, n)
			}
		}
	}
}

func TestDamagedFilterIsNotUsed(t *testing.T) {
	content := builders["Writer"](randomRows(rand.New(rand.NewPCG(1, 1)), 50), false)
	opened := open(t, content, false, nil)
	_, err := opened.file.WriteAt([]byte{^content[opened.bloom.at]}, int64(opened.bloom.at))
	if must(t, err); opened.KeepFilter(Always) == nil || opened.HasFilter() {
		t.Error("the filter was not checked")
	}
}

func TestFirstKeyOfABlockNeedsNoOtherBlock(t *testing.T) {
	var rows []Row
	for i := range groupSize {
		rows = append(rows, Row{[]byte{byte(i)}, y.ValueStruct{Version: uint64(1 + i%5), Value: make([]byte, 300)}})
	}
	opened, c := open(t, builders["Writer"](rows, false), false, nil), NewCursor()
	for i, r := range rows {
		if must(t, c.Seek(opened, r.Key, nil, false)); c.block != i {
			t.Fatalf("the search for row %d begins in block %d", i, c.block)
		}
	}
}

func TestIndexGivesWayIfItIsIdleOrDenied(t *testing.T) {
	rows, budget := randomRows(rand.New(rand.NewPCG(1, 1)), 1500), state.NewBudget(1<<20)
	opened := open(t, builders["Writer"](rows, false), false, budget)
	least := opened.reserved
	for _, c := range []struct {
		others          int64
		sheds           int
		isDenied, stays bool
	}{{0, 2, false, true}, {1 << 20, 1, false, true}, {1 << 20, 2, false, false}, {0, 1, true, false}} {
		_, err := read(opened, rows[len(rows)-1].Key, nil, false)
		must(t, err)
		budget.Charge(c.others)
		budget.Deny(c.isDenied)
		for range c.sheds {
			opened.Shed()
		}
		if budget.Charge(-c.others); budget.Reserved() > least != c.stays {
			t.Errorf("%+v: %d bytes are reserved, at first %d", c, budget.Reserved(), least)
		}
	}
}
