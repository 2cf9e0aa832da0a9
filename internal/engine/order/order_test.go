package order

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func stampAt(writer int32, time int64) *Stamp {
	return &Stamp{Place: Place{Time: time}, Writer: writer}
}

func drain(t *testing.T, q *Queue) (offsets []int64) {
	for q.Len() > 0 {
		e, _ := q.Head()
		offsets = append(offsets, e.At)
		must(t, q.Pop())
	}
	return offsets
}

func TestQueueSortsByPlaceAndKeepsTheOrderOfAWriter(t *testing.T) {
	q := NewQueue(t.TempDir())
	for offset, s := range []*Stamp{stampAt(0, 5), stampAt(0, 20), stampAt(0, 2), stampAt(1, 1), stampAt(1, 10), nil,
		stampAt(0, 4), stampAt(1, 3)} {
		must(t, q.Push(int64(offset), s, nil))
	}
	if got, want := drain(t, q), []int64{3, 0, 4, 1, 2, 5, 7, 6}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

// Places go back, tie or are missing. Owners change and brokers lose records at any moment.
func TestEachRecordIsTakenOnce(t *testing.T) {
	dir := t.TempDir()
	for seed := range uint64(400) {
		r := rand.New(rand.NewPCG(seed, 0))
		var topic []*Stamp
		var writers []int32
		grow := func() {
			for len(topic) < 80 {
				s := stampAt(r.Int32N(3), int64(len(topic)/8+r.IntN(4)))
				writers = append(writers[:len(topic)], s.Writer)
				if seed%3 == 0 && r.IntN(15) == 0 {
					s = nil
				}
				topic = append(topic, s)
			}
		}
		grow()
		q, position, taken := NewQueue(dir), int64(0), []int64{}
		q.SetMemory(100 << r.IntN(10))
		for position < 80 || q.Len() > 0 {
			cursor := q.Cursor()
			switch move := r.IntN(40); {
			case move < 2:
				if q.Len() > 0 {
					position = q.First()
				}
				committed, _ := ParseCursor(cursor.Append(nil))
				q.Reset(committed)
			case move == 2 && position > 3 && !slices.ContainsFunc(taken, func(at int64) bool { return at >= position-3 }):
				position -= 3
				must(t, q.Truncate(position))
				topic = topic[:position]
				grow()
			case move < 26 && position < 80:
				must(t, q.Push(position, topic[position], fmt.Appendf(nil, "%40d", position)))
				position++
			case q.Len() > 0 && position >= cursor.Seen:
				e, payload := q.Head()
				isBefore := func(at int64) bool { return at == e.At || at > e.At && writers[at] == writers[e.At] }
				if string(payload) != fmt.Sprintf("%40d", e.At) || slices.ContainsFunc(taken, isBefore) {
					t.Fatalf("seed %d: offset %d with %q after %v", seed, e.At, payload, taken)
				}
				taken = append(taken, e.At)
				must(t, q.Pop())
			}
		}
		if inMemory, inFiles := q.Bytes(); len(taken) != 80 || inMemory != 0 || inFiles != 0 || !q.IsExact() {
			t.Fatalf("seed %d: took %d of 80; %d and %d bytes are left", seed, len(taken), inMemory, inFiles)
		}
	}
}

func TestBacklogGoesToFiles(t *testing.T) {
	const memory, n = 64 << 10, 20_000
	dir := t.TempDir()
	q := NewQueue(dir)
	q.SetMemory(memory)
	for offset := range int64(n) {
		must(t, q.Push(offset, stampAt(int32(offset/(n/2)), offset%(n/2)), make([]byte, 1000)))
	}
	for i := range int64(n) {
		e, _ := q.Head()
		if inMemory, _ := q.Bytes(); e.Time != i/2 || inMemory > memory*3/2 {
			t.Fatalf("record %d has the time %d, and %d bytes are in memory", i, e.Time, inMemory)
		}
		must(t, q.Pop())
	}
	if left, _ := os.ReadDir(dir); len(left)+len(q.blocks.files) > 0 {
		t.Errorf("files are left: %v, %v", left, q.blocks.files)
	}
}

func TestQueueReportsADiskThatFails(t *testing.T) {
	q := NewQueue(filepath.Join(t.TempDir(), "missing"))
	q.SetMemory(1)
	var err error
	for offset := int64(0); offset < 10 && err == nil; offset++ {
		err = q.Push(offset, stampAt(0, offset), make([]byte, 300))
	}
	if !strings.Contains(fmt.Sprint(err), "scratch file") {
		t.Errorf("got %v", err)
	}
}

func TestPathsSortDepthFirst(t *testing.T) {
	var paths []Path
	for a := range uint64(20) {
		for _, b := range []uint64{0, 1, 2, 3, 7, 1000, 1 << 40} {
			paths = append(paths, Path(0).Result(a).Result(b).Result(0))
		}
	}
	if !slices.IsSorted(paths) || len(slices.Compact(slices.Clone(paths))) != len(paths) {
		t.Errorf("%x", paths)
	}
}

func TestStoredBytes(t *testing.T) {
	s := Stamp{Place: Place{Time: 1000, Source: 2 << 32, Partition: 3, Offset: 4, Path: Path(0).Result(0)}, Writer: 5,
		Flags: SetBack}
	c := Cursor{Last: Entry{Stamp: s, At: 6}, Seen: 7}
	if got := fmt.Sprintf("%x", c.Append(nil)); got != "07060205d00f02030402" {
		t.Errorf("the cursor is %s", got)
	}
	if got, ok := ParseStamp(s.Append(nil)); got != s || !ok {
		t.Errorf("got %+v, want %+v", got, s)
	}
	if _, ok := ParseStamp([]byte{0, 1}); ok {
		t.Error("a short stamp is accepted")
	}
}

func TestWaitIsAFieldAtTheEndOfTheStamp(t *testing.T) {
	s := Stamp{Place: Place{Time: 1000}}
	plain := s.Append(nil)
	s.Waited = 2000
	if got, want := fmt.Sprintf("%x", s.Append(nil)), fmt.Sprintf("%xd00f", plain); got != want {
		t.Errorf("the stamp is %s, want %s", got, want)
	}
	if got, ok := ParseStamp(append(s.Append(nil), 9)); got != s || !ok {
		t.Errorf("with a later field: got %+v, want %+v", got, s)
	}
	var stamper Stamper
	stamper.Begin(&s.Place, s.Flags, s.Waited)
	if before, after := stamper.OfClock(1000, 5000), stamper.OfClock(1001, 5000); before.Waited != 2000 || after.Waited != 0 {
		t.Errorf("results of a clock have waited %d ms up to the record, and %d after it", before.Waited, after.Waited)
	}
}

func TestLoadedRowsComeFirst(t *testing.T) {
	s := Source{Time: Beginning, LoadEnd: 2}
	if first, second := s.TimeOf(0, 5000), s.TimeOf(1, 6000); first >= second || second >= -1 {
		t.Errorf("loaded rows have the times %d and %d", first, second)
	}
	s.Time = s.TimeOf(2, 7000)
	if got := s.TimeOf(3, 10); got != 7000 {
		t.Errorf("a row with lag has the time %d", got)
	}
}

func TestOldPermitNeedsLessFetching(t *testing.T) {
	var ps Permits
	for i := range int64(1000) {
		ps.Add(&Permit{Known: []int64{10 * (i + 1)}, Ends: []int64{10 * (i + 1)}, Frontier: i + 1})
	}
	unfetched := func(p *Permit) int { return slices.IndexFunc(p.Ends, func(end int64) bool { return end > 10 }) }
	for _, c := range []struct {
		offset, time int64
		mayGo        bool
		toFetch      int
	}{{9, 0, true, -1}, {10, 0, false, 0}, {9, 1, false, 0}, {9, 1000, false, -1}} {
		if p, toFetch := ps.Find(0, c.offset, c.time, 0, unfetched); (p != nil) != c.mayGo || toFetch != c.toFetch {
			t.Errorf("%+v: got %v, %d", c, p, toFetch)
		}
	}
	if len(ps.all) > mostPermits {
		t.Errorf("%d permits are kept", len(ps.all))
	}
}

func TestPeekShowsTheNextRecords(t *testing.T) {
	q := NewQueue(t.TempDir())
	for offset := range int64(600) {
		writer := offset / 300
		time := offset%300*2 + writer
		must(t, q.Push(offset, stampAt(int32(writer), time), fmt.Append(nil, time)))
	}
	for i := range 600 {
		if payload, ok := q.Peek(50); ok != (i < 550) || ok && string(payload) != fmt.Sprint(i+50) {
			t.Fatalf("after %d records: %q, %v", i, payload, ok)
		}
		must(t, q.Pop())
	}
}

func TestResultOfAClockHasItsOwnTime(t *testing.T) {
	for _, c := range []struct{ cause, at, reached, want int64 }{
		{10, 5, 10, 5}, {10, 50, 60, 50}, {10, 1000, 60, 60}, {Beginning, 50, 60, 50}, {Beginning + 9, 9, 9, Beginning + 9},
	} {
		var s Stamper
		s.Begin(&Place{Time: c.cause}, 0, 0)
		if got := s.OfClock(c.at, c.reached).Time; got != c.want {
			t.Errorf("%+v: got %d", c, got)
		}
	}
}
