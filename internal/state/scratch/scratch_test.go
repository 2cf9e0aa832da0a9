package scratch

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"os"
	"runtime"
	"strings"
	"testing"

	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/store/memstore"
)

func must(t *testing.T, err error) {
	if t.Helper(); err != nil {
		t.Fatal(err)
	}
}

func open(t *testing.T) *backend {
	b, err := New(t.TempDir(), 1<<10)
	must(t, err)
	t.Cleanup(func() { must(t, b.Close(false)) })
	return b.(*backend)
}

// key ascends with i. The first key is empty.
func key(i int) []byte { return bytes.TrimRight(fmt.Appendf(nil, "%06d", i), "0") }

const fewKeys = 40

func randomRows(r *rand.Rand) (rows []state.Row) {
	oneIn, deletes := 1<<r.IntN(6), r.IntN(4)
	for i := range fewKeys {
		row := state.Row{Key: key(i)}
		if r.IntN(3) >= deletes {
			row.Value = bytes.Repeat([]byte{byte(r.Int())}, r.IntN(3))
		}
		if r.IntN(oneIn) == 0 {
			rows = append(rows, row)
		}
	}
	return rows
}

// transcript makes seeded writes, and returns all that reads have seen.
func transcript(t *testing.T, b state.SegmentedBackend, seed uint64) (seen []string) {
	r := rand.New(rand.NewPCG(seed, 0))
	see := func(what ...any) { seen = append(seen, fmt.Sprint(what...)) }
	segment := func() state.Segment { return state.Segment{Slot: 2, Number: r.Int64N(3) - 1} }
	bound := func() []byte { return [][]byte{nil, nil, {}, key(r.IntN(fewKeys)), key(r.IntN(fewKeys))}[r.IntN(5)] }
	visit := func(k, v []byte) bool { see(k, v); return r.IntN(fewKeys) > 0 }
	read := func(s state.Snapshot) {
		defer s.Release()
		for i := range fewKeys {
			see(s.Get(2, key(i), []byte{7}))
			see(s.GetSegment(segment(), key(i), nil))
		}
		see(s.Segments(2), s.Segments(0), s.Scan(0, nil, nil, false, visit))
		see(s.Scan(2, bound(), bound(), r.IntN(2) == 0, visit))
		see(s.ScanSegment(segment(), bound(), bound(), r.IntN(2) == 0, visit))
	}
	l, err := b.Load()
	must(t, err)
	for range seed {
		for _, row := range randomRows(r) {
			must(t, l.(state.SegmentLoader).PutSegment(segment(), row.Key, row.Value))
			must(t, l.Put(uint16(r.IntN(3)), row.Key, row.Value))
		}
	}
	must(t, l.Finish([]byte("loaded")))
	for turn := range 40 {
		see(b.Data())
		rows := randomRows(r)
		for i := range rows[:len(rows)/2] {
			rows[i].Known, rows[i].Was = true, -1
			if old, ok, _ := b.Get(2, rows[i].Key, nil); ok {
				rows[i].Was = int64(len(rows[i].Key) + len(old))
			}
		}
		must(t, b.ApplySegments([]state.Batch{{Slot: 2, Rows: rows}},
			[]state.SegmentBatch{{Segment: segment(), Rows: randomRows(r)}},
			[]state.Segment{segment()}[:r.IntN(5)/4], key(turn+1)))
		before := b.Snapshot()
		b.Switch()
		read(before)
		read(b.Snapshot())
		see(b.Count(2))
	}
	return seen
}

func TestReadsAreThoseOfTheBackendInMemory(t *testing.T) {
	for seed := range uint64(10) {
		got := transcript(t, open(t), seed)
		for i, want := range transcript(t, memstore.New(), seed) {
			if got[i] != want {
				t.Fatalf("seed %d, read %d: got %s, want %s", seed, i, got[i], want)
			}
		}
	}
}

func heap() int64 {
	var m runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc)
}

func TestManyRowsTakeFewFilesAndNoHeap(t *testing.T) {
	const turns, keys = 16, 4 * pageRows
	b, before := open(t), heap()
	for turn := range turns {
		var rows []state.Row
		for i := turn; i < keys; i += turns {
			rows = append(rows, state.Row{Key: key(i), Value: key(i + 1)})
		}
		must(t, b.Apply([]state.Batch{{Rows: rows}}, nil))
		b.Switch()
	}
	files, err := os.ReadDir(b.dir)
	if grown := heap() - before; err != nil || len(files) > 4 || grown > keys {
		t.Errorf("%d files and %d bytes of heap; %v", len(files), grown, err)
	}
	left := keys
	must(t, b.Scan(0, nil, nil, true, func(k, v []byte) bool {
		found, _, _ := b.Get(0, k, nil)
		if left--; !bytes.Equal(k, key(left)) || !bytes.Equal(v, key(left+1)) || !bytes.Equal(found, v) {
			t.Fatalf("row %d is %q with %q, and Get finds %q", left, k, v, found)
		}
		return true
	}))
	if left != 0 {
		t.Errorf("%d rows are missing", left)
	}
}

func TestFailedWriteNamesTheRemedy(t *testing.T) {
	b := open(t)
	must(t, os.Remove(b.dir))
	err := b.Apply([]state.Batch{{Rows: []state.Row{{Key: key(1), Value: key(1)}}}}, nil)
	if err == nil || !strings.Contains(err.Error(), "set TMPDIR") {
		t.Errorf("got %v", err)
	}
}
