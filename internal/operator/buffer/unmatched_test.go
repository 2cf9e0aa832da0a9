package buffer

import (
	"bytes"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/store/memstore"
	"pgregory.net/rapid"
)

// unmatchedFixture is an Unmatched with its backend and changelog.
type unmatchedFixture struct {
	t       testing.TB
	disk    *memstore.Disk
	backend state.Backend
	budget  *state.Budget
	rows    *Unmatched
	log     []state.Row
	applied int // length of log at the last checkpoint
	finish  func()
}

func newUnmatchedFixture(t testing.TB) *unmatchedFixture {
	f := &unmatchedFixture{t: t, disk: memstore.NewDisk(), budget: state.NewBudget(1 << 40)}
	f.start()
	return f
}

func (f *unmatchedFixture) start() {
	d := &state.Decl{Name: "unmatched"}
	DeclareUnmatched(d, nil)
	f.backend, f.finish = f.disk.Open(), nil
	f.rows = d.Open(state.Env{Backend: f.backend, Budget: f.budget, KeepsAborted: true}).(*Unmatched)
	for _, r := range f.log[f.applied:] {
		if err := f.rows.Restore(r.Key, r.Value, 0); err != nil {
			f.t.Fatal(err)
		}
	}
}

func (f *unmatchedFixture) commit() {
	f.flush()
	f.rows.Committed()
}

func (f *unmatchedFixture) flush() {
	if err := f.rows.Flush(func(name, value []byte, _ int64) error {
		f.log = append(f.log, state.Row{Key: bytes.Clone(name), Value: bytes.Clone(value)})
		return nil
	}); err != nil {
		f.t.Fatal(err)
	}
}

// freeze starts a checkpoint. The function in finish completes it.
func (f *unmatchedFixture) freeze() {
	batches, upTo := f.rows.Freeze(), len(f.log)
	f.finish = func() {
		if err := f.backend.Apply(batches, []byte("data")); err != nil {
			f.t.Fatal(err)
		}
		f.backend.Switch()
		f.rows.Applied()
		f.applied, f.finish = upTo, nil
	}
}

// restart opens the store again from the last checkpoint and the changelog.
func (f *unmatchedFixture) restart() {
	f.rows.Close()
	if used := f.budget.Used(); used != 0 {
		f.t.Fatalf("a closed store holds %d bytes of the budget", used)
	}
	f.start()
}

// there returns the rows of the store as text: time, side, key and values.
func (f *unmatchedFixture) there() []string {
	out := []string{}
	for _, r := range f.rows.Sorted() {
		text := fmt.Sprint(r.Time, " ", r.Side(), " ", string(r.Key()))
		for v, err := range unmatchedValues(f.rows.Get(r.Name)) {
			if err != nil {
				f.t.Fatal(err)
			}
			text += fmt.Sprintf(" %d*%d", len(v), v[0])
		}
		out = append(out, text)
	}
	return out
}

// After any sequence of steps, the store has the same rows as a simple model. The values are large,
// so that rows move often.
func TestUnmatchedAgainstModel(t *testing.T) {
	type row struct {
		at   int64
		side Side
		key  string
	}
	rapid.Check(t, func(rt *rapid.T) {
		f := newUnmatchedFixture(t)
		now, committed := map[row]string{}, map[row]string{}
		same := func(what string) {
			for side := range Side(2) { // before Sorted, which tidies the queues
				var first []byte
				for r := range now {
					if name := f.rows.rowName(r.at, side, []byte(r.key)); r.side == side &&
						(first == nil || bytes.Compare(name, first) < 0) {
						first = bytes.Clone(name)
					}
				}
				if got, _ := f.rows.First(side); !bytes.Equal(got.Name, first) {
					rt.Fatalf("%s: the first row of side %d is %x, want %x", what, side, got.Name, first)
				}
			}
			if !rapid.Bool().Draw(rt, "all rows") {
				return
			}
			want := []string{}
			for r, values := range now {
				want = append(want, fmt.Sprint(r.at, " ", r.side, " ", r.key, values))
			}
			slices.Sort(want)
			got := f.there()
			slices.Sort(got)
			if diff := cmp.Diff(want, got); diff != "" {
				rt.Fatalf("%s: model (-), store (+):\n%s", what, diff)
			}
		}
		for range rapid.IntRange(1, 60).Draw(rt, "steps") {
			r := row{rapid.Int64Range(0, 3).Draw(rt, "at"), Side(rapid.IntRange(0, 1).Draw(rt, "side")),
				rapid.SampledFrom([]string{"", "a", "b"}).Draw(rt, "key")}
			what := rapid.SampledFrom([]string{"add", "add", "add", "remove", "remove", "commit", "commit", "roll back", "failed commit",
				"freeze", "finish", "crash"}).Draw(rt, "step")
			switch what {
			case "add":
				value := bytes.Repeat([]byte{byte(rapid.IntRange(1, 9).Draw(rt, "value"))}, rapid.SampledFrom([]int{1, 100_000, 300_000}).Draw(rt, "size"))
				f.rows.Add(r.at, r.side, []byte(r.key), value, 7)
				now[r] += fmt.Sprintf(" %d*%d", len(value), value[0])
			case "remove":
				f.rows.Remove(r.at, r.side, []byte(r.key), 7)
				delete(now, r)
			case "commit":
				f.commit()
				committed = maps.Clone(now)
			case "roll back":
				f.rows.Rollback()
				now = maps.Clone(committed)
			case "failed commit": // the changelog keeps its rows, until the next commit
				f.flush()
				f.rows.Rollback()
				f.commit()
				now = maps.Clone(committed)
			case "freeze":
				if f.finish == nil {
					f.freeze()
				}
			case "finish":
				if f.finish != nil {
					f.finish()
				}
			case "crash":
				f.restart()
				now = maps.Clone(committed)
			}
			same(what)
		}
		f.rows.Close()
		if used := f.budget.Used(); used != 0 {
			rt.Fatalf("a closed store holds %d bytes of the budget", used)
		}
	})
}

// At-least-once, the changelog keeps what a commit has written that fails later. The records are
// processed again, perhaps in another order. Then a restore gives the rows of the last commit.
func TestRestoreForgetsUnmatchedRecordsOfFailedCommit(t *testing.T) {
	for what, replay := range map[string]func(*unmatchedFixture){
		"the partner comes in the same commit": func(f *unmatchedFixture) {
			f.rows.Add(1, Left, []byte("a"), []byte("1"), 7)
			f.rows.Remove(1, Left, []byte("a"), 7)
		},
		"the partner comes first": func(*unmatchedFixture) {},
	} {
		f := newUnmatchedFixture(t)
		f.rows.Add(0, Right, []byte("b"), []byte("2"), 7)
		f.commit()
		f.rows.Add(1, Left, []byte("a"), []byte("1"), 7)
		f.rows.Remove(0, Right, []byte("b"), 7)
		f.flush()
		f.rows.Rollback()
		replay(f)
		f.commit()
		f.restart()
		if got := f.there(); len(got) != 1 || !strings.Contains(got[0], "b") {
			t.Errorf("%s: restored %q, want only b", what, got)
		}
	}
}

// With transactions, an aborted commit leaves nothing in the changelog. If its rows were written
// again, a transaction that is too large would never get smaller.
func TestAbortedTransactionIsNotWrittenAgain(t *testing.T) {
	d := &state.Decl{Name: "unmatched"}
	DeclareUnmatched(d, nil)
	rows := d.Open(state.Env{Backend: memstore.NewDisk().Open(), Budget: state.NewBudget(1 << 40)}).(*Unmatched)
	flush := func() (written int) {
		if err := rows.Flush(func(_, _ []byte, _ int64) error { written++; return nil }); err != nil {
			t.Fatal(err)
		}
		return written
	}
	rows.Add(1, Left, []byte("a"), []byte("1"), 7)
	if n := flush(); n != 1 {
		t.Errorf("%d rows were written, want 1", n)
	}
	rows.Rollback()
	if n := flush(); n != 0 {
		t.Errorf("%d rows of an aborted transaction were written again", n)
	}
}

// One record in a hundred waits for long, the others find a partner at once. The memory of those
// others is freed. The budget always has the store's real size, and almost nothing once the last
// row is deleted.
func TestUnmatchedMemory(t *testing.T) {
	f := newUnmatchedFixture(t)
	const rows, size = 200_000, 100
	const maxUnused, maxUnusedRows, rowSize = 1 << 20, 4096, 192
	value := make([]byte, size)
	waits := 0
	for i := range rows {
		key := fmt.Appendf(nil, "key%08d", i)
		f.rows.Add(int64(i), Left, key, value, int64(i))
		if i%100 == 0 {
			waits++
		} else {
			f.rows.Remove(int64(i), Left, key, int64(i))
		}
		if i%1000 == 999 {
			f.commit()
		}
		if i%20_000 == 19_999 {
			f.freeze()
			f.finish()
		}
	}
	st := f.rows.Stats()
	if st.Entries != int64(waits) || st.Bytes != int64(waits*(8+1+11+5+5+size)) {
		t.Errorf("%d entries of %d bytes, want %d of %d each", st.Entries, st.Bytes, waits, 8+1+11+5+5+size)
	}
	used := f.budget.Used()
	if most := 2*st.Bytes + maxUnused + (st.Entries+maxUnusedRows)*rowSize; used > most || used < st.Bytes ||
		used != st.Memory {
		t.Errorf("the budget was told of %d bytes, want %d to %d; Stats has %d", used, st.Bytes, most, st.Memory)
	}
	for i := 0; i < rows; i += 100 {
		f.rows.Remove(int64(i), Left, fmt.Appendf(nil, "key%08d", i), rows)
	}
	f.commit()
	f.freeze()
	f.finish()
	if used := f.budget.Used(); used > maxUnused+maxUnusedRows*rowSize || f.rows.Stats().Entries != 0 {
		t.Errorf("%d bytes are held for %d rows", used, f.rows.Stats().Entries)
	}
}
