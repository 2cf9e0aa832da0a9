package seen

import (
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/state/bloom"
	"github.com/kolkstreams/kolk/internal/testing/statetest"
	"pgregory.net/rapid"
)

const retention = 100_000

func openSet(env state.Env) *Set {
	return Open(&state.Decl{Name: "ids", Layout: state.Layout{Form: state.ByWindow}, Retention: retention - 1,
		Beyond: 1}, env)
}

func newFixture(t testing.TB, open statetest.Open, budget *state.Budget) *statetest.Fixture[*Set] {
	return statetest.New(t, budget, open, openSet)
}

// has returns the entry that a set has for a key in a cell.
func has(s *Set, key string, cell int64) (string, bool) {
	s.Seek([]byte(key))
	at, value, ok := s.Find(cell)
	if !ok {
		return "", false
	}
	return fmt.Sprintf("%s@%d", value, at), true
}

// After any sequence of steps, the set has exactly the committed entries and its own new ones,
// except those that have expired. This holds with little memory too.
func TestSetAgainstModel(t *testing.T) {
	statetest.Check(t, 400, checkSet)
}

// entry is a key in a cell.
type entry struct {
	key  string
	cell int64
}

func checkSet(rt *rapid.T, open statetest.Open) {
	// A filter takes at least 16 KiB.
	budget := state.NewBudget(rapid.SampledFrom([]int64{0, 1, 20_000, 400_000}).Draw(rt, "budget"))
	f := statetest.New(rt, budget, open, openSet)
	defer func() {
		f.Store.Close()
		if err := f.Backend.Close(false); err != nil {
			rt.Error(err)
		}
	}()
	committed, dirty := map[entry]string{}, map[entry]string{}
	observed, settled, now := int64(-1), int64(-1), int64(0)
	keys := []string{"", "a", "aa", "a\x00\x00\x00\x00\x00\x00\x00\x00", "b", strings.Repeat("long", 1000)}
	check := func(x entry) bool {
		want, known := dirty[x]
		if !known {
			want, known = committed[x]
		}
		if x.cell <= observed-retention {
			known = false
		}
		got, ok := has(f.Store, x.key, x.cell)
		if ok != known || ok && got != want {
			rt.Fatalf("%.9q in %d is %q, %t; want %q, %t (observed %d)", x.key, x.cell, got, ok, want, known, observed)
		}
		return ok
	}
	draw := func() entry {
		late := rapid.SampledFrom([]int64{0, 0, 10_000, 50_000, 90_000, 100_000, 110_000}).Draw(rt, "late")
		return entry{rapid.SampledFrom(keys).Draw(rt, "key"), max(0, now-late)}
	}
	for i := range rapid.IntRange(1, 100).Draw(rt, "steps") {
		step := rapid.SampledFrom([]string{"add", "add", "add", "many", "find", "commit", "commit", "flush", "rollback", "checkpoint", "freeze", "restart", "lose"}).Draw(rt, "step")
		switch step {
		case "add":
			now += rapid.SampledFrom([]int64{0, 0, 10_000, 60_000, 300_000}).Draw(rt, "later")
			x := draw()
			if check(x) {
				break
			}
			f.Store.Add(x.cell, int64(i), []byte(fmt.Sprint("v", i)))
			if x.cell > observed-retention {
				observed = max(observed, x.cell)
				dirty[x] = fmt.Sprintf("v%d@%d", i, i)
			}
			check(x)
		case "many":
			for j := range 200 {
				x := entry{fmt.Sprint("m", j), now}
				if !check(x) {
					f.Store.Add(x.cell, int64(i), []byte{})
					if x.cell > observed-retention {
						observed = max(observed, x.cell)
						dirty[x] = fmt.Sprintf("@%d", i)
					}
				}
			}
		case "find":
			check(draw())
		case "commit":
			f.Commit()
			maps.Copy(committed, dirty)
			settled = observed
			clear(dirty)
		case "flush":
			f.Flush()
		case "rollback":
			f.Rollback()
			observed = settled
			clear(dirty)
		case "checkpoint", "freeze":
			if f.Finish == nil {
				f.Freeze()
			}
			if step == "checkpoint" {
				f.Finish()
			}
		case "restart", "lose":
			f.Stop()
			observed = settled
			clear(dirty)
			// Another program may have written to the changelog: another value, or a delete.
			for range rapid.IntRange(0, 3).Draw(rt, "foreign") {
				x := draw()
				name := append(binary.BigEndian.AppendUint64([]byte(x.key), uint64(x.cell)), 0, 0, 0, 0)
				if rapid.Bool().Draw(rt, "null") {
					f.Log = append(f.Log, statetest.Record{Key: name, At: 7})
					delete(committed, x)
				} else {
					f.Log = append(f.Log, statetest.Record{Key: name, Value: []byte("other"), At: 7})
					committed[x] = "other@7"
				}
				// The cell of a delete also counts as observed, except in a bulk load that reads
				// the delete after later records.
				observed, settled = max(observed, x.cell), max(settled, x.cell)
			}
			f.Resume(step == "lose")
		}
	}
	for x := range maps.Keys(committed) {
		check(x)
	}
	for _, key := range keys {
		for cell := range slices.Values([]int64{0, now, max(0, now-10_000), max(0, now-90_000)}) {
			check(entry{key, cell})
		}
	}
}

// Rows have the format of a window store. In the backend, the value begins with the time.
func TestSetChangelog(t *testing.T) {
	f := newFixture(t, statetest.InMemory(), nil)
	f.Store.Seek([]byte("k"))
	if _, _, ok := f.Store.Find(5); ok {
		t.Fatal("found what was never added")
	}
	f.Store.Add(5, 6, []byte("v"))
	f.Commit()
	r := f.Log[0]
	if got := fmt.Sprintf("%x = %s at %d", r.Key, r.Value, r.At); got != "6b000000000000000500000000 = v at 6" {
		t.Errorf("the changelog has %s", got)
	}
	f.Checkpoint()
	row, ok, err := f.Backend.GetSegment(state.Segment{}, f.Log[0].Key, nil)
	if err != nil || !ok || string(row) != "\x00\x00\x00\x00\x00\x00\x00\x06v" {
		t.Errorf("the backend has %q, %t, %v", row, ok, err)
	}
	if st := f.Store.Stats(); st.Entries != 1 || st.Bytes != 14 || st.Dirty != 0 || st.Pending != 0 {
		t.Errorf("%+v", st)
	}
}

// Each expired entry is counted once, whether the backend had it or not. No row and no memory of it
// is left.
func TestSetExpires(t *testing.T) {
	budget := state.NewBudget(10 << 20)
	f := newFixture(t, statetest.InMemory(), budget)
	add := func(n int, cell int64) {
		for i := range n {
			f.Store.Seek(fmt.Append(nil, i))
			f.Store.Find(cell)
			f.Store.Add(cell, cell, []byte{})
		}
		f.Commit()
	}
	add(1000, 0)
	f.Checkpoint()
	add(500, 1)
	add(10, 1_000_000)
	if st := f.Store.Stats(); st.Entries != 1010 || st.Expired != 0 {
		t.Errorf("before the checkpoint: %+v", st)
	}
	f.Checkpoint()
	if st := f.Store.Stats(); st.Entries != 10 || st.Expired != 1500 || st.Memory > 150_000 {
		t.Errorf("after the checkpoint: %+v", st)
	}
	add(0, 0)
	add(20, 2_000_000)
	add(5, 4_000_000)
	f.Checkpoint()
	if st := f.Store.Stats(); st.Entries != 5 || st.Expired != 1530 {
		t.Errorf("at the end: %+v", st)
	}
}

// With little memory, rows are dropped from memory. Even then, lookups of new keys seldom read the
// backend.
func TestSetLeavesMemory(t *testing.T) {
	const n = 20_000
	budget := state.NewBudget(200_000)
	disk := statetest.InMemory()
	asked := &counting{}
	f := newFixture(t, func(fresh bool) state.Backend {
		asked.SegmentedBackend = disk(fresh).(state.SegmentedBackend)
		return asked
	}, budget)
	look := func(from, to int) (found int) {
		for i := from; i < to; i++ {
			f.Store.Seek(fmt.Appendf(nil, "id-%d", i))
			if _, _, ok := f.Store.Find(7); ok {
				found++
			} else {
				f.Store.Add(7, 7, []byte{})
			}
			if i%1000 == 0 {
				f.Commit()
				f.Checkpoint()
			}
		}
		f.Commit()
		f.Checkpoint()
		return found
	}
	if found := look(0, n); found != 0 {
		t.Errorf("%d of %d new keys are known", found, n)
	}
	if asked.gets > n/50 {
		t.Errorf("the backend was asked %d times for %d new keys", asked.gets, n)
	}
	if held := budget.Used(); held > 400_000 {
		t.Errorf("%d bytes in memory, the limit for all is %d", held, budget.Limit())
	}
	if found := look(0, n); found != n {
		t.Errorf("%d of %d keys are found again", found, n)
	}
	// A key that is looked up repeatedly is read only once.
	asked.gets = 0
	for range 100 {
		if _, ok := has(f.Store, "id-1", 7); !ok {
			t.Fatal("it is gone")
		}
	}
	if asked.gets > 1 {
		t.Errorf("it was read %d times", asked.gets)
	}

	// After a restart, the store reads the backend's rows into its filter, once there were enough
	// lookups.
	f.Stop()
	f.Resume(false)
	asked.gets = 0
	for i := range 3 * bloom.FillEvery {
		if _, ok := has(f.Store, fmt.Sprint("new-", i), 7); ok {
			t.Fatalf("new-%d is known", i)
		}
	}
	if asked.gets < bloom.FillEvery || asked.gets > bloom.FillEvery+bloom.FillEvery/10 {
		t.Errorf("after a start the backend was asked %d times for %d new keys", asked.gets, 3*bloom.FillEvery)
	}
	if found := look(0, n); found != n {
		t.Errorf("after a start %d of %d keys are found", found, n)
	}
}

// While the filter of an existing segment is being filled, new rows are added to the segment. Some
// come before the point up to which the filter is filled, others after it. The filter must not
// exclude any of them.
func TestSetCatchesUp(t *testing.T) {
	f := newFixture(t, statetest.InMemory(), state.NewBudget(1<<20))
	add := func(from, to int) {
		for i := from; i < to; i++ {
			f.Store.Seek(fmt.Appendf(nil, "%06d", i*7919%1_000_000))
			if _, _, ok := f.Store.Find(7); ok {
				t.Fatalf("new key %d is known", i)
			}
			f.Store.Add(7, 7, []byte{})
			if i%500 == 0 {
				f.Commit()
				f.Checkpoint()
			}
		}
		f.Commit()
		f.Checkpoint()
	}
	const n = bloom.FillRows * 3 / 2
	add(0, n)
	f.Stop()
	f.Resume(false)
	add(n, n+5*bloom.FillEvery)
	for i := range n + 5*bloom.FillEvery {
		if _, ok := has(f.Store, fmt.Sprintf("%06d", i*7919%1_000_000), 7); !ok {
			t.Fatalf("key %d is denied", i)
		}
	}
}

type counting struct {
	state.SegmentedBackend
	gets int
}

func (c *counting) GetSegment(s state.Segment, key, dst []byte) ([]byte, bool, error) {
	c.gets++
	return c.SegmentedBackend.GetSegment(s, key, dst)
}

// A record in the changelog deletes an entry, and the entry is added again before the next
// checkpoint. The backend already has its row, so the number of rows stays the same.
func TestSetCountsRows(t *testing.T) {
	f := newFixture(t, statetest.OnDisk(t), nil)
	defer f.Stop()
	add := func(want bool) {
		t.Helper()
		f.Store.Seek([]byte("k"))
		if _, _, ok := f.Store.Find(7); ok != want {
			t.Fatalf("found %t", ok)
		} else if !ok {
			f.Store.Add(7, 7, []byte{})
		}
		f.Commit()
	}
	add(false)
	f.Checkpoint()
	f.Stop()
	f.Log = append(f.Log, statetest.Record{Key: f.Log[0].Key, At: 7})
	f.Resume(false)
	add(false)
	f.Checkpoint() // this checkpoint counts the rows
	add(true)
	if st := f.Store.Stats(); st.Entries != 1 || st.Bytes != 13 {
		t.Errorf("%+v", st)
	}
}

// Invalid changelog records return an error that names the problem.
func TestSetRefuses(t *testing.T) {
	f := newFixture(t, statetest.InMemory(), nil)
	for name, want := range map[string]string{
		"short": "a key of 5 bytes, at least 12 are needed for its place in time",
		"k\xff\x00\x00\x00\x00\x00\x00\x05\x00\x00\x00\x00":                                 "lies before 1970",
		"k\x00\x00\x00\x00\x00\x00\x00\x05\x00\x00\x00\x01":                                 "has a sequence number",
		strings.Repeat("long", 1<<14) + "k\x00\x00\x00\x00\x00\x00\x00\x05\x00\x00\x00\x00": "a key of 65549 bytes",
	} {
		if err := f.Store.Restore([]byte(name), nil, 5); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("restore %q: %v", name, err)
		}
	}
	broken := errors.New("disk")
	f.Store.Seek([]byte("new"))
	f.Store.Add(5, 5, []byte{})
	if err := f.Store.Flush(func(_, _ []byte, _ int64) error { return broken }); !errors.Is(err, broken) {
		t.Errorf("flush: %v", err)
	}
	n := len(f.Log)
	if f.Commit(); len(f.Log) != n+1 {
		t.Errorf("a flush that failed lost its row")
	}
}
