package badgerstore

import (
	"bytes"
	"errors"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/testing/tier"
)

var histories = flag.Int("histories", 2, "number of histories of TestStoreEqualsAMap")

// TestStoreEqualsAMap compares a store with a map, through compactions of several levels, failed
// compactions, torn checkpoints, sweeps, snapshots and other sizes of memtables.
func TestStoreEqualsAMap(t *testing.T) {
	for seed := range tier.Seeds(*histories) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) { modelHistory(t, uint64(seed)) })
	}
}

// modelRows has the plain rows, and those of two segments.
type modelRows [3]map[string]string

type modelReader interface {
	Get(uint16, []byte, []byte) ([]byte, bool, error)
	Scan(uint16, []byte, []byte, bool, func(k, v []byte) bool) error
	GetSegment(state.Segment, []byte, []byte) ([]byte, bool, error)
	ScanSegment(state.Segment, []byte, []byte, bool, func(k, v []byte) bool) error
}

func nthSegment(n int) state.Segment { return state.Segment{Slot: 2, Number: int64(n - 2)} }

// modelKey returns keys that begin with one another, and whose bytes look like versions.
func modelKey(r *rand.Rand) string {
	key := []byte(strings.Repeat("p", r.IntN(8)/7*700))
	for range 1 + r.IntN(7) {
		key = append(key, "\x00\x01\xfe\xff"[r.IntN(4)])
	}
	return string(key)
}

func (m modelRows) compare(s modelReader, r *rand.Rand) error {
	for n, rows := range m {
		for range 40 {
			key := modelKey(r)
			got, ok, err := s.Get(1, []byte(key), nil)
			if n > 0 {
				got, ok, err = s.GetSegment(nthSegment(n), []byte(key), nil)
			}
			if want, has := rows[key]; err != nil || ok != has || string(got) != want {
				return fmt.Errorf("part %d, key %q: %.20q %t, want %.20q %t; %v", n, key, got, ok, want, has, err)
			}
		}
		var from, to []byte
		if r.IntN(3) > 0 {
			from, to = []byte(modelKey(r)), []byte(modelKey(r))
		}
		want := slices.DeleteFunc(slices.Sorted(maps.Keys(rows)), func(k string) bool {
			return k < string(from) || to != nil && k >= string(to)
		})
		reverse := r.IntN(2) == 0
		if reverse {
			slices.Reverse(want)
		}
		var got []string
		var err error
		isSame := true
		visit := func(k, v []byte) bool {
			got, isSame = append(got, string(k)), rows[string(k)] == string(v)
			return isSame
		}
		if n == 0 {
			err = s.Scan(1, from, to, reverse, visit)
		} else {
			err = s.ScanSegment(nthSegment(n), from, to, reverse, visit)
		}
		if err != nil || !isSame || !slices.Equal(got, want) {
			return fmt.Errorf("part %d: scan has %d rows, want %d; same values: %t; %v", n, len(got), len(want), isSame, err)
		}
	}
	return nil
}

func modelHistory(t *testing.T, seed uint64) {
	r, dir, torn := rand.New(rand.NewPCG(seed, 5)), t.TempDir(), errors.New("torn")
	var compactions atomic.Int64
	var tears, levels, tearIn int
	var s *Store
	reopen := func() {
		var err error
		s, err = Open(dir, Config{Memory: 1 << 14, MinFree: -1, OpenSegments: 1 + r.IntN(3),
			memtable:  []int64{64 << 10, 100 << 10, 512 << 10, 600 << 10}[r.IntN(2+2*int(seed%2))],
			baseLevel: 16 << 10, slack: 1, Logger: quiet, segmentRows: 300, segmentMemtable: 64 << 10,
			compacting: func(step string) error {
				if step == "manifest" && compactions.Add(1)%37 == 0 {
					return torn
				}
				return nil
			},
			fault: func(string) error {
				tearIn--
				if tearIn == 0 {
					return torn
				}
				return nil
			}})
		if err != nil || s.Opened().Wiped {
			t.Fatal("lost the store:", err)
		}
	}
	reopen()
	var readers sync.WaitGroup
	defer func() { readers.Wait(); s.Close(true) }()
	want, held := modelRows{{}, {}, {}}, func() {}
	for turn := range 120 {
		next, data := modelRows{}, fmt.Append(nil, turn)
		var batches []state.Batch
		var segments []state.SegmentBatch
		var drop []state.Segment
		for n := range next {
			next[n] = maps.Clone(want[n])
			if n > 0 && r.IntN(60) == 0 {
				drop, next[n] = append(drop, nthSegment(n)), map[string]string{}
			}
			keys := map[string]bool{}
			for range []int{2, 30, 100, 900}[r.IntN(4)] / (1 + n*n) {
				keys[modelKey(r)] = true
			}
			var rows []state.Row
			for _, key := range slices.Sorted(maps.Keys(keys)) {
				row := state.Row{Key: []byte(key)}
				delete(next[n], key)
				if r.IntN(10) >= []int{1, 1, 4, 9}[turn/30%4] {
					size := r.IntN(200)
					if r.IntN(40) == 0 {
						size = r.IntN(15_000)
					}
					row.Value = append([]byte{}, bytes.Repeat(data, size)...)
					next[n][key] = string(row.Value)
				}
				rows = append(rows, row)
			}
			if n == 0 {
				batches = []state.Batch{{Slot: 1, Rows: rows}}
			} else {
				segments = append(segments, state.SegmentBatch{Segment: nthSegment(n), Rows: rows})
			}
		}
		if turn > 0 && r.IntN(15) == 0 {
			tearIn = 1 + r.IntN(7)
		}
		err := s.ApplySegments(batches, segments, drop, data)
		tearIn = 0
		if err != nil && !errors.Is(err, torn) {
			t.Fatal(err)
		}
		if err != nil || r.IntN(12) == 0 {
			held()
			readers.Wait()
			if err := s.Close(r.IntN(2) == 0); err != nil {
				t.Fatal(err)
			}
			reopen()
		}
		s.Switch()
		if bytes.Equal(s.Data(), data) {
			want = next
		} else if err != nil {
			tears++
		} else {
			t.Fatal("lost checkpoint", turn)
		}
		if n, _ := s.Count(1); n != int64(len(want[0])) {
			t.Fatalf("turn %d: counts %d of %d rows", turn, n, len(want[0]))
		}
		if turn%3 == 0 {
			if err := want.compare(s, r); err != nil {
				t.Fatalf("turn %d: %v", turn, err)
			}
		}
		if r.IntN(8) == 0 { // a snapshot is read some checkpoints later, beside the next one
			held()
			x, then, own := s.Snapshot(), want, rand.New(rand.NewPCG(r.Uint64(), 0))
			held = sync.OnceFunc(func() {
				readers.Go(func() {
					defer x.Release()
					if err := then.compare(x.(modelReader), own); err != nil {
						t.Errorf("snapshot of turn %d: %v", turn, err)
					}
				})
			})
		}
		used := 0
		for _, l := range guardOf(s.db).levels {
			used += min(1, l.count())
		}
		levels = max(levels, used)
	}
	held()
	wantNoValueLog(t, dir)
	t.Logf("%d compactions, %d levels, %d torn checkpoints", compactions.Load(), levels, tears)
}
