//go:build scenarios

package rows

import (
	"encoding/binary"
	"maps"
	"math"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/state/element"
	"github.com/kolkstreams/kolk/store/memstore"
)

func plainIndex(at int64) []byte { return binary.BigEndian.AppendUint64([]byte{1}, uint64(at)) }

func checkpointAll(t rapid.TB, s *Table, b state.Backend) {
	if err := b.Apply(s.Freeze(), nil); err != nil {
		t.Fatal(err)
	}
	b.Switch()
	s.Applied()
}

// The first row is that of a sorted set, whatever is written, deleted and rolled back, and memory
// has only a few names.
func TestQueueAgainstAModel(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		index, earliest := plainIndex, int64(0)
		if queue := rapid.SampledFrom([]int{-1, 0, element.Queues - 1}).Draw(rt, "queue"); queue >= 0 {
			index, earliest = func(at int64) []byte { return element.Index(nil, queue, at) }, -3
		}
		backend := memstore.New()
		s := openBlobs(backend)
		for _, neighbour := range []byte{index(0)[0] - 1, index(0)[0] + 1} {
			s.Set([]byte{neighbour}, []byte{}, 0)
		}
		commitAll(t, s)
		q := NewQueue(s, index(0))
		q.pageSize = rapid.IntRange(1, 4).Draw(rt, "page")
		model, committed := map[string]int64{}, map[string]int64{}
		takeFirst := func(deletes bool) {
			want, wantAt := "", int64(math.MaxInt64)
			if len(model) > 0 {
				want = slices.Min(slices.Collect(maps.Keys(model)))
				wantAt = model[want]
			}
			at, name := q.First()
			if deletes && name != nil {
				q.Set(name, nil, 0)
				delete(model, want)
			}
			if at != wantAt || string(name) != want {
				rt.Fatalf("the first row is %x at %d, want %x at %d", name, at, want, wantAt)
			}
		}
		for range rapid.IntRange(1, 150).Draw(rt, "steps") {
			at := earliest + rapid.Int64Range(0, 6).Draw(rt, "time")
			name := append(index(at), rapid.SampledFrom([]string{"", "\x00", "a", "a\x00", "b", "c"}).Draw(rt, "rest")...)
			switch step := rapid.IntRange(0, 11).Draw(rt, "step"); step {
			case 0, 1, 2:
				takeFirst(step > 0)
			case 3:
				q.Set(name, nil, 0)
				delete(model, string(name))
			case 4:
				commitAll(t, s)
				if committed = maps.Clone(model); at%2 == 0 {
					checkpointAll(rt, s, backend)
				}
			case 5:
				s.Rollback()
				q.Reset()
				model = maps.Clone(committed)
			default:
				q.Set(name, []byte{}, 0)
				model[string(name)] = at
			}
			for _, at := range model {
				if at < q.Bound {
					rt.Fatalf("a row at %d is before the bound %d", at, q.Bound)
				}
			}
			if len(q.names) > 2*q.pageSize+1 {
				rt.Fatalf("%d names are held, with pages of %d", len(q.names), q.pageSize)
			}
		}
		for range len(model) + 1 {
			takeFirst(true)
		}
	})
}

// countedScans counts the rows that ranges read from a backend.
type countedScans struct {
	state.Backend
	rows int
}

func (c *countedScans) Scan(slot uint16, from, to []byte, reverse bool, visit func(key, value []byte) bool) error {
	return c.Backend.Scan(slot, from, to, reverse, func(key, value []byte) bool { c.rows++; return visit(key, value) })
}

// Each row is read about once, whether the rows are due one after the other or all at the same time.
func TestQueueReadsOnce(t *testing.T) {
	const n = 2000
	for _, step := range []int64{1, 0} {
		backend := &countedScans{Backend: memstore.New()}
		s := openBlobs(backend)
		for i := range int64(n) {
			s.Set(binary.BigEndian.AppendUint16(plainIndex(step*i), uint16(i)), []byte{}, 0)
		}
		commitAll(t, s)
		checkpointAll(t, s, backend)
		q, taken := NewQueue(openBlobs(backend), plainIndex(0)), 0
		for _, name := q.First(); name != nil; _, name = q.First() {
			q.Set(name, nil, 0)
			taken++
		}
		if taken != n || backend.rows < n || backend.rows > n+n/10 {
			t.Errorf("step %d: %d of %d rows came out, by %d reads", step, taken, n, backend.rows)
		}
	}
}
