//go:build scenarios

package rows

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/state/packed"
	"github.com/kolkstreams/kolk/internal/testing/statetest"
)

const joinRetention = 100_000

func newJoinFixture(t rapid.TB, open statetest.Open, budget *state.Budget) *statetest.Fixture[*Join] {
	return statetest.New(t, budget, open, func(env state.Env) *Join {
		return NewJoin(&state.Decl{Name: "rows", Retention: joinRetention, Beyond: 1}, env)
	})
}

// Names and values have the format of Kafka Streams. Numbers begin at 1. A null value takes a
// number too, and records that are too old are written as well.
func TestJoinWritesKafkaStreamsChangelog(t *testing.T) {
	f := newJoinFixture(t, statetest.InMemory(), nil)
	f.Store.Put([]byte("k"), []byte("v"), 1)
	f.Store.Skip([]byte("k"), 1)
	f.Store.Put([]byte("k"), []byte{}, 1)
	f.Store.Put([]byte{}, []byte("w"), 500_000)
	kept, expired := f.Store.Put([]byte("k"), []byte("x"), 399_999)
	if kept || expired {
		t.Errorf("a record that is just too old: kept %t, expired %t", kept, expired)
	}
	if kept, expired = f.Store.Put([]byte("k"), []byte("y"), 2); kept || !expired {
		t.Errorf("a record of an old segment: kept %t, expired %t", kept, expired)
	}
	if kept, _ = f.Store.Put([]byte("k"), []byte("z"), 400_000); !kept {
		t.Error("a record that is as old as may be was not kept")
	}
	f.Flush()
	if got := f.Store.Stats().Entries; got != 4 { // records that are only written to the changelog do not count
		t.Errorf("%d entries, want 4", got)
	}
	f.Commit()
	for i, want := range []string{
		"6b 0000000000000001 00000001 = v",
		"6b 0000000000000001 00000002 = null",
		"6b 0000000000000001 00000003 = ",
		" 000000000007a120 00000004 = w",
		"6b 0000000000061a7f 00000005 = x",
		"6b 0000000000000002 00000006 = y",
		"6b 0000000000061a80 00000007 = z",
	} {
		name, value := f.Log[i].Key, string(f.Log[i].Value)
		if f.Log[i].Value == nil {
			value = "null"
		}
		n := len(name) - joinSuffix
		if got := fmt.Sprintf("%x %x %x = %s", name[:n], name[n:n+8], name[n+8:], value); got != want {
			t.Errorf("record %d is %s, want %s", i, got, want)
		}
	}
}

// After a restart, Kafka Streams counts from 1 again. A record with the name of an
// earlier one then replaces it. Our numbers continue from the last changelog record.
func TestJoinNumbersContinueAfterRestore(t *testing.T) {
	f := newJoinFixture(t, statetest.InMemory(), nil)
	name := []byte("k\x00\x00\x00\x00\x00\x00\x00\x05\x00\x00\x00\x01")
	for _, v := range []string{"old", "new"} {
		if err := f.Store.Restore(name, []byte(v), 5); err != nil {
			t.Fatal(err)
		}
	}
	if partners := f.Store.Find([]byte("k"), 0, 9); len(partners) != 1 || string(partners[0].Value) != "new" {
		t.Errorf("found %v", partners)
	}
	f.Checkpoint()
	f.Store.Put([]byte("k"), []byte("next"), 5)
	f.Commit()
	if number := f.Log[0].Key[12]; number != 2 {
		t.Errorf("the next number is %d, want 2", number)
	}
	if got := f.Store.Stats().Entries; got != 2 {
		t.Errorf("%d entries, want 2", got)
	}
	for _, bad := range []string{"short", "k\xff\x00\x00\x00\x00\x00\x00\x05\x00\x00\x00\x01"} {
		if err := f.Store.Restore([]byte(bad), []byte("v"), 5); err == nil {
			t.Errorf("the key %q was taken", bad)
		}
	}
}

// After any sequence of steps, Find returns the committed records and those of the open
// transaction, within the given times and in order. No name is written twice. A small memory budget
// does not change the results. Nothing stays counted that is gone.
func TestJoinAgainstModel(t *testing.T) {
	statetest.Check(t, 200, checkJoin)
}

func checkJoin(rt *rapid.T, open statetest.Open) {
	m := newJoinModel(rt, open)
	defer func() {
		m.Store.Close()
		if err := m.Backend.Close(false); err != nil {
			rt.Error(err)
		}
	}()
	for i := range rapid.IntRange(1, 120).Draw(rt, "steps") {
		m.step(i)
		m.checkFound()
		checkJoinSizes(rt, m.Store)
	}
	seen := map[string]bool{}
	for _, r := range m.Log {
		if seen[string(r.Key)] {
			rt.Fatalf("the changelog has %x twice", r.Key)
		}
		seen[string(r.Key)] = true
	}
	// A record that expires all others takes their memory with it.
	m.clock = m.now + 1<<40
	m.Store.Put([]byte("last"), nil, m.clock)
	m.commit()
	if m.Finish != nil {
		m.Finish()
	}
	m.Checkpoint()
	st, list := m.Store.Stats(), int64(cap(m.Store.open.list))*changeSize
	if len(m.Store.parts) != 1 || st.Memory > 2000+list || st.Dirty != 0 || st.Pending != 0 {
		rt.Fatalf("%d parts for one record: %+v", len(m.Store.parts), st)
	}
}

type joinRecord struct {
	key, value string
	at         int64
}

// joinModel has what a store must have.
type joinModel struct {
	*statetest.Fixture[*Join]
	rt                    *rapid.T
	keep                  *state.Keep // nil if there are no watermarks
	clock                 int64       // the watermark
	now                   int64
	committed, dirty      []joinRecord
	observed, committedAt int64 // latest time of a record: now, and at the last commit

	found []Partner // the result of the last Find
	want  []joinRecord
}

func newJoinModel(rt *rapid.T, open statetest.Open) *joinModel {
	m := &joinModel{rt: rt, clock: -1, observed: -1, committedAt: -1}
	if rapid.Bool().Draw(rt, "watermarks") {
		m.keep = &state.Keep{Floor: -1, Clock: &m.clock, Committed: -1}
	}
	budget := state.NewBudget(rapid.SampledFrom([]int64{0, 1, 200_000, 400_000}).Draw(rt, "budget"))
	m.Fixture = statetest.New(rt, budget, open, func(env state.Env) *Join {
		env.Keep = m.keep
		return NewJoin(&state.Decl{Name: "rows", Retention: joinRetention, Beyond: 1}, env)
	})
	return m
}

// horizon returns the earliest time that has not expired.
func (m *joinModel) horizon() int64 {
	if m.keep != nil {
		return min(m.observed, m.clock) - joinRetention
	}
	return m.observed - joinRetention
}

func (m *joinModel) step(i int) {
	// One of the keys lies between the names of another one, and one is as long as possible.
	key := rapid.SampledFrom([]string{"", "a", "aa", "a\x00\x00\x00\x00\x00\x00\x00\x00", "b",
		strings.Repeat("k", state.MaxKey-joinSuffix)}).Draw(m.rt, "key")
	switch step := rapid.SampledFrom([]string{"put", "put", "put", "put", "skip", "find", "find", "commit", "commit",
		"flush", "rollback", "checkpoint", "freeze", "restart", "lose", "full", "watermark"}).Draw(m.rt, "step"); step {
	case "put":
		m.put(key, i)
	case "skip":
		m.Store.Skip([]byte(key), m.now)
	case "find":
		m.find(key)
	case "watermark":
		m.clock = max(m.clock, m.now-rapid.SampledFrom([]int64{0, 30_000, 100_000}).Draw(m.rt, "behind"))
	case "commit":
		m.commit()
	case "flush":
		m.FlushUpTo(rapid.IntRange(0, 50).Draw(m.rt, "entries"))
	case "checkpoint", "freeze":
		if m.Finish == nil {
			m.Freeze()
		}
		if step == "checkpoint" {
			m.Finish()
		}
	case "full": // it takes 4 GiB to fill a part
		for _, p := range m.Store.parts {
			p.Most = 1
		}
	case "rollback":
		m.Rollback()
		m.forget()
	case "restart", "lose":
		m.Stop()
		m.forget()
		m.Resume(step == "lose")
	}
}

// put stores records of the same key and time.
func (m *joinModel) put(key string, step int) {
	m.now += rapid.SampledFrom([]int64{0, 1, 500, 20_000, 60_000, 300_000}).Draw(m.rt, "later")
	late := rapid.SampledFrom([]int64{0, 0, 1, 30_000, 99_999, 100_000, 100_001, 400_000}).Draw(m.rt, "late")
	size := rapid.SampledFrom([]int{0, 0, 0, 300, 70_000}).Draw(m.rt, "size")
	for n := range rapid.SampledFrom([]int{1, 1, 1, 20}).Draw(m.rt, "records") {
		x := joinRecord{key, fmt.Sprint(step, n, strings.Repeat("v", size)), max(0, m.now-late)}
		kept, _ := m.Store.Put([]byte(key), []byte(x.value), x.at)
		if kept != (x.at >= m.horizon()) {
			m.rt.Fatalf("kept %t at %d, observed %d, clock %d", kept, x.at, m.observed, m.clock)
		}
		if kept {
			m.observed = max(m.observed, x.at)
			m.dirty = append(m.dirty, x)
		}
	}
}

func (m *joinModel) find(key string) {
	lo := m.now - rapid.SampledFrom([]int64{0, 5, 60_000, 120_000, 500_000}).Draw(m.rt, "from")
	hi := lo + rapid.SampledFrom([]int64{-1, 0, 70_000, 1 << 40}).Draw(m.rt, "to")
	m.want = nil
	for _, x := range slices.Concat(m.committed, m.dirty) {
		if x.key == key && x.at >= lo && x.at <= hi && x.at >= m.horizon() {
			m.want = append(m.want, x)
		}
	}
	slices.SortStableFunc(m.want, func(a, b joinRecord) int { return cmp.Compare(a.at, b.at) })
	m.found = m.Store.Find([]byte(key), lo, hi)
}

// checkFound checks the result of the last Find, which must stay the same until the next one.
func (m *joinModel) checkFound() {
	if !slices.EqualFunc(m.found, m.want, func(p Partner, x joinRecord) bool {
		return p.Time == x.at && string(p.Value) == x.value
	}) {
		m.rt.Fatalf("found %.200v, want %.200v", m.found, m.want)
	}
}

func (m *joinModel) commit() {
	m.Commit()
	m.committed, m.dirty, m.committedAt = append(m.committed, m.dirty...), nil, m.observed
	if m.keep != nil {
		m.keep.Committed = m.clock
	}
}

// forget forgets the open transaction.
func (m *joinModel) forget() {
	m.dirty, m.observed = nil, m.committedAt
	if m.keep != nil {
		m.clock = m.keep.Committed
	}
}

// checkJoinSizes fails the test if the store counts other rows as unsaved than it has.
func checkJoinSizes(rt *rapid.T, s *Join) {
	var dirty, rows, waiting int64
	for _, p := range s.parts {
		p.Each(false, func(_ packed.Ref, row packed.Row) {
			if row.Has(open) {
				dirty++
			} else if row.Link() < 0 {
				rows++
			}
			if row.Has(waits) {
				waiting += int64(row.Size())
			}
		})
	}
	if s.open.rows != dirty {
		rt.Fatalf("%d rows are counted as dirty, and %d are", s.open.rows, dirty)
	}
	if s.size.rows != rows || s.size.waiting != waiting {
		rt.Fatalf("%d rows and %d bytes are counted as unsaved, and %d and %d are", s.size.rows, s.size.waiting, rows,
			waiting)
	}
}

// A row takes little more than its bytes, and expired rows leave memory without a checkpoint.
func TestJoinMemory(t *testing.T) {
	budget := state.NewBudget(0)
	f := newJoinFixture(t, statetest.InMemory(), budget)
	const rows, step, size = 100_000, 10, 100
	value := make([]byte, size)
	for i := range rows {
		f.Store.Put(fmt.Appendf(nil, "key-%08d", i), value, int64(i)*step)
		if i%1000 == 999 {
			f.Commit()
			f.Log = nil
		}
	}
	const live = joinRetention / step * (12 + joinSuffix + size)
	st := f.Store.Stats()
	if st.Pending < live || st.Pending > live*3/2 || st.Memory < live || st.Memory > live*2 || st.Memory != budget.Used() {
		t.Errorf("%d bytes have not expired, %d are pending, %d in memory, %d in the budget", live, st.Pending, st.Memory,
			budget.Used())
	}
	if want := int64(rows - joinRetention/step); st.Expired > want || st.Expired < want*9/10 {
		t.Errorf("%d rows have expired, want %d", st.Expired, want)
	}
}

// A segment on disk lives longer than the first of its rows. Rows that have expired are not read
// into memory again with the others, and are counted once.
func TestExpiredRowsOfAJoinStayOutOfMemory(t *testing.T) {
	budget := state.NewBudget(1 << 20)
	f := newJoinFixture(t, statetest.InMemory(), budget)
	const early = 10
	for range early {
		f.Store.Put([]byte("k"), []byte("early"), 0)
	}
	f.Store.Put([]byte("k"), []byte("late"), 50_000)
	f.Commit()
	f.Freeze()
	f.Store.Put([]byte("k"), []byte("now"), 130_000)
	f.Commit()
	var others state.Share
	others.Hold(budget, 2<<20) // so the late row leaves memory
	f.Finish()
	others.Hold(budget, 0)
	if partners := f.Store.Find([]byte("k"), 0, 60_000); len(partners) != 1 || string(partners[0].Value) != "late" {
		t.Errorf("found %v", partners)
	}
	f.Commit()
	if got := f.Store.Stats().Expired; got != early {
		t.Errorf("%d records have expired, want %d", got, early)
	}
}

// The engine moves the committed clock right after a commit. A checkpoint in the next transaction
// does not write what has expired by then.
func TestExpiredRowsOfAJoinAreNotWritten(t *testing.T) {
	keep := &state.Keep{Floor: -1, Clock: new(int64)}
	f := statetest.New(t, nil, statetest.InMemory(), func(env state.Env) *Join {
		env.Keep = keep
		return NewJoin(&state.Decl{Name: "rows", Retention: joinRetention, Beyond: 1}, env)
	})
	f.Store.Put([]byte("k"), []byte("old"), 0)
	f.Store.Put([]byte("k"), []byte("new"), 500_000)
	f.Commit()
	*keep.Clock, keep.Committed = 500_000, 500_000
	f.Store.Put([]byte("k"), []byte("open"), 500_000)
	f.Store.Freeze()
	batches, _ := f.Store.FreezeSegments()
	if len(batches) != 1 || len(batches[0].Rows) != 1 || string(batches[0].Rows[0].Value) != "new" {
		t.Errorf("the checkpoint writes %v", batches)
	}
}

// A changelog of another application may have keys that no backend takes.
func TestJoinRestoresNoKeyThatIsTooLarge(t *testing.T) {
	f := newJoinFixture(t, statetest.InMemory(), nil)
	name := appendJoinName(nil, make([]byte, 70_000), 5, 1)
	if err := f.Store.Restore(name, []byte("v"), 5); !errors.Is(err, state.ErrTooLarge) {
		t.Errorf("restoring a key of 70,000 bytes: %v", err)
	}
}

// Aborted transactions leave nothing in memory, however many there are.
func TestAbortsDoNotFillTheMemoryOfAJoin(t *testing.T) {
	f := newJoinFixture(t, statetest.InMemory(), nil)
	f.Store.Put([]byte("k"), []byte("v"), 0)
	f.Commit()
	for range 100 {
		for i := range 1000 {
			f.Store.Put([]byte{'k', byte(i)}, make([]byte, 100), int64(i*7%10))
		}
		f.Rollback()
	}
	if st := f.Store.Stats(); st.Memory > 1<<20 || st.Entries != 1 || st.Dirty != 0 {
		t.Errorf("%d bytes, %d of them dirty, for %d entries", st.Memory, st.Dirty, st.Entries)
	}
	if partners := f.Store.Find([]byte("k"), 0, 9); len(partners) != 1 || string(partners[0].Value) != "v" {
		t.Errorf("found %v", partners)
	}
}

// Records come during each checkpoint, committed and not. The rows on disk leave memory all the same.
func TestSteadyTrafficDoesNotFillTheMemoryOfAJoin(t *testing.T) {
	const limit = 1 << 20
	f := newJoinFixture(t, statetest.InMemory(), state.NewBudget(limit))
	value := make([]byte, 4000)
	for round := range int64(40) {
		for range 50 {
			f.Store.Put([]byte("before"), value, round)
		}
		f.Commit()
		f.Freeze()
		f.Store.Put([]byte("committed"), value, round)
		f.Commit()
		f.Store.Put([]byte("open"), value, round)
		f.Finish()
		if held := f.Store.Stats().Memory; held > limit {
			t.Fatalf("%d bytes are in memory after checkpoint %d", held, round)
		}
		if round%4 == 0 {
			f.Rollback()
		}
	}
	for key, want := range map[string]int{"before": 2000, "committed": 40, "open": 30} {
		if got := len(f.Store.Find([]byte(key), 0, 40)); got != want {
			t.Errorf("%d records of key %q, want %d", got, key, want)
		}
	}
}

// scanCounter counts the scans of a backend's segments.
type scanCounter struct {
	state.SegmentedBackend
	scans int
}

func (c *scanCounter) ScanSegment(s state.Segment, from, to []byte, reverse bool, visit func(_, _ []byte) bool) error {
	c.scans++
	return c.SegmentedBackend.ScanSegment(s, from, to, reverse, visit)
}

// When records have left memory, only their keys make a join read the backend. After many reads the
// records come back, if there is room.
func TestJoinReadsTheBackendOnlyWhereItPays(t *testing.T) {
	const limit, reads = 1 << 20, 4
	for room, want := range map[int64]int{limit: reads, 1000: 3 * reads} {
		budget := state.NewBudget(limit)
		f := newJoinFixture(t, statetest.InMemory(), budget)
		for range reads * rowsPerRead {
			f.Store.Put([]byte("k"), []byte("v"), 1)
		}
		f.Commit()
		var others state.Share
		others.Hold(budget, limit)
		f.Checkpoint()
		others.Hold(budget, limit-room)
		c := &scanCounter{SegmentedBackend: f.Backend}
		f.Store.segments = c
		if n := len(f.Store.Find([]byte("other"), 0, 9)); n != 0 || c.scans != 0 {
			t.Errorf("%d records of another key after %d scans", n, c.scans)
		}
		for range 3 * reads {
			if n := len(f.Store.Find([]byte("k"), 0, 9)); n != reads*rowsPerRead {
				t.Errorf("%d records, want %d", n, reads*rowsPerRead)
			}
		}
		if c.scans != want {
			t.Errorf("%d scans with room for %d bytes, want %d", c.scans, room, want)
		}
	}
}
