package buffer

import (
	"fmt"
	"strings"
	"testing"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store/memstore"
)

// suppressedFixture is the store of a suppression with its backend.
type suppressedFixture struct {
	*Suppressed
	disk *memstore.Disk
	back state.Backend
}

func openSuppressed(disk *memstore.Disk) suppressedFixture {
	d := &state.Decl{Name: "s"}
	DeclareSuppressed(d, serde.String(), serde.String())
	back := disk.Open()
	return suppressedFixture{d.Open(state.Env{Backend: back, Budget: state.NewBudget(0)}).(*Suppressed), disk, back}
}

func (f suppressedFixture) add(key string, since int64, value string) {
	f.Put([]byte(key), &Value{Since: since, New: []byte(value)})
}

func (f suppressedFixture) takeFirst() Value {
	r, _ := f.First()
	return f.Take(r.Name)
}

func (f suppressedFixture) order() string {
	var out []string
	for r, ok := f.First(); ok; r, ok = f.First() {
		out = append(out, string(r.Name)+string(f.Take(r.Name).New))
	}
	f.Rollback()
	return strings.Join(out, " ")
}

// flushed returns the changelog records that Flush writes.
func (f suppressedFixture) flushed(t *testing.T) string {
	t.Helper()
	var out []string
	if err := f.Flush(func(key, value []byte, at int64) error {
		out = append(out, fmt.Sprintf("%s %t %d", key, value != nil, at))
		return nil
	}); err != nil {
		t.Fatal(err)
	}
	return strings.Join(out, ", ")
}

func TestSuppressedRowsSurviveCommitsAndCheckpoints(t *testing.T) {
	disk := memstore.NewDisk()
	f := openSuppressed(disk)
	f.add("b", 5, "1")
	f.add("a", 5, "1")
	f.add("c", 1, "1")
	f.add("b", 5, "2")
	if got := f.flushed(t); got != "b true -1, a true -1, c true -1" {
		t.Errorf("flushed %s", got)
	}
	if got := f.flushed(t); got != "" {
		t.Errorf("flushed again %s", got)
	}
	f.Committed()
	if got := f.order(); got != "c1 a1 b2" {
		t.Errorf("order %s", got)
	}
	f.add("a", 5, "9")
	batch := f.Freeze()[0] // the committed rows
	if len(batch.Rows) != 3 {
		t.Fatalf("%d rows", len(batch.Rows))
	}
	if err := f.back.Apply([]state.Batch{batch}, nil); err != nil {
		t.Fatal(err)
	}
	f.back.Switch()
	f.Applied()
	if s := f.Stats(); s.Entries != 3 || s.Dirty == 0 || s.Pending != 0 {
		t.Errorf("stats %+v", s)
	}
	f.Rollback()
	f.takeFirst()
	f.add("d", 0, "1")
	f.takeFirst() // d was never committed; its delete is written nevertheless, as in Kafka Streams
	if got := f.flushed(t); got != "c false -1, d false -1" {
		t.Errorf("flushed %s", got)
	}
	f.Rollback()
	f.Close()
	if again := openSuppressed(disk); again.order() != "c1 a1 b2" {
		t.Errorf("after a restart %s", again.order())
	}
}

// A row in an old format gets the prior value of the waiting row that it replaces, even if that
// value is null. This holds for Restore and for Load.
func TestOldRowGetsPriorValueOfRowThatItReplaces(t *testing.T) {
	for _, prior := range [][]byte{[]byte("p"), nil} {
		first := (&Value{priorUnknown: true, Old: prior, New: []byte("1"), Since: 3}).Append(nil)
		second := (&Value{priorUnknown: true, Old: []byte("1"), New: []byte("2"), Since: 3}).Append(nil)
		f := openSuppressed(memstore.NewDisk())
		for _, value := range [][]byte{first, second} {
			if err := f.Restore([]byte("k"), value, 0); err != nil {
				t.Fatal(err)
			}
		}
		if v, ok := f.Find([]byte("k")); !ok || string(v.Prior) != string(prior) || (v.Prior == nil) != (prior == nil) ||
			string(v.New) != "2" {
			t.Errorf("restored %+v, prior %q", v, prior)
		}
		loaded := openSuppressed(memstore.NewDisk())
		to, err := loaded.back.Load()
		if err != nil {
			t.Fatal(err)
		}
		for _, value := range [][]byte{first, second} {
			if err := loaded.Load(to, []byte("k"), value, 0); err != nil {
				t.Fatal(err)
			}
		}
		if err := to.Finish([]byte("x")); err != nil {
			t.Fatal(err)
		}
		if v, ok := loaded.Find([]byte("k")); !ok || string(v.Prior) != string(prior) ||
			(v.Prior == nil) != (prior == nil) || string(v.New) != "2" {
			t.Errorf("loaded %+v, prior %q", v, prior)
		}
	}
}

// Operators downstream may keep the headers of an update, while the store uses its memory again.
func TestHeadersOfATakenUpdateDoNotChange(t *testing.T) {
	f := openSuppressed(memstore.NewDisk())
	var taken []Value
	for _, value := range []string{"1", "2"} {
		f.Put([]byte("k"), &Value{Headers: []engine.Header{{Key: "h", Value: []byte(value)}}})
		taken = append(taken, f.takeFirst())
		f.flushed(t)
		f.Committed()
	}
	if got := string(taken[0].Headers[0].Value); got != "1" {
		t.Errorf("the first header has become %s", got)
	}
}

// A row whose time changes has one turn, at its present time.
func TestSuppressedRowMovesWithItsTime(t *testing.T) {
	f := openSuppressed(memstore.NewDisk())
	f.add("a", 1, "1")
	f.add("b", 5, "1")
	f.add("c", 7, "1")
	f.add("a", 6, "2")
	f.add("c", 2, "2")
	f.flushed(t)
	f.Committed()
	f.add("b", 0, "2")
	if got := f.order(); got != "b2 c2 a2" {
		t.Errorf("order %s", got)
	}
	if got := f.order(); got != "c2 b1 a2" {
		t.Errorf("order after an abort %s", got)
	}
}

// A promoted standby passes its rows on if the backend has the same. They stay in memory, however
// small the budget is.
func TestAdoptedRowsAreNotReadAgain(t *testing.T) {
	for isSaved, want := range map[bool]string{true: "b1 a1", false: ""} {
		former := openSuppressed(memstore.NewDisk())
		former.Env().Budget = state.NewBudget(1)
		former.add("a", 2, "1")
		former.add("b", 1, "1")
		former.flushed(t)
		if former.Committed(); isSaved {
			former.Freeze()
			former.Applied()
		}
		former.Close()
		f := openSuppressed(memstore.NewDisk()) // so rows can only come from former
		f.Adopt(former.Suppressed)
		if got, used := f.order(), f.Env().Budget.Used(); got != want || used != f.Stats().Memory {
			t.Errorf("saved %t: order %q, want %q; %d bytes in the budget, %+v", isSaved, got, want, used, f.Stats())
		}
	}
}
