package global

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/input"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/store/badgerstore"
	"github.com/kolkstreams/kolk/store/memstore"
)

var palette = store.NewKeyValue("palette", serde.String(), serde.String(), store.FiniteKeys(1000))

func newGlobal(t *testing.T, env state.Env) *Table {
	t.Helper()
	table := &graph.GlobalTable{Topic: "colors", Node: &graph.Node{Name: "palette"}, Store: state.Of(palette),
		Check: func(context.Context) (graph.RowCheck, error) {
			return func(key, value []byte) ([]byte, []byte, error) {
				if string(value) == "bad" {
					return nil, nil, errors.New("bad")
				}
				return key, value, nil
			}, nil
		}}
	g, err := Open(t.Context(), table, env)
	if err != nil {
		t.Fatal(err)
	}
	return g
}

func configOf(g *Table) Config {
	return Config{Nodes: []*graph.Node{{Globals: []string{"palette"}}}, Tables: map[string]*Table{"palette": g}}
}

func readerOf(t *testing.T, g *Table) (*Readers, store.KeyValue[string, string]) {
	task := new(Readers)
	if err := task.Open(configOf(g)); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(task.Close)
	return task, task.Store("palette").(state.Opener).Opened().(store.KeyValue[string, string])
}

func saveGlobal(t *testing.T, g *Table) {
	batches, err := g.Freeze()
	if err = errors.Join(err, g.backend.Apply(batches, []byte("{}")), g.Applied(g.backend.Switch)); err != nil {
		t.Fatal(err)
	}
}

func put(t *testing.T, g *Table, pairs ...string) {
	t.Helper()
	var batch []input.Record
	for i := 0; i < len(pairs); i += 2 {
		r := input.Record{Key: []byte(pairs[i])}
		if pairs[i+1] != "" {
			r.Value = []byte(pairs[i+1])
		}
		batch = append(batch, r)
	}
	if err := g.Apply(batch); err != nil {
		t.Fatal(err)
	}
}

// While a record is processed, it sees the global table as it was at the beginning. It sees a batch
// of changes as a whole or not at all.
func TestGlobalSnapshot(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	g, now := newGlobal(t, state.Env{Backend: memstore.New(), Budget: state.NewBudget(1)}), map[string]string{}
	var (
		tasks  [3]*Readers
		stores [3]store.KeyValue[string, string]
		wants  [3]map[string]string
	)
	for i := range tasks {
		tasks[i], stores[i] = readerOf(t, g)
		tasks[i].Pin()
	}
	key := func() string { return strconv.Itoa(r.IntN(300))[1:] } // some are empty
	for step := range 5000 {
		i := r.IntN(len(tasks))
		switch k, n := key(), r.IntN(20); {
		case n < 10:
			now[k] = strconv.Itoa(step)
			put(t, g, k, "replaced", k, now[k])
		case n < 16:
			delete(now, k)
			put(t, g, k, "")
		case n < 19:
			tasks[i].Pin()
			wants[i] = maps.Clone(now)
		default:
			saveGlobal(t, g)
		}
		s, from, to := stores[i], key(), key()
		var want, forward, backward []string
		for _, k := range slices.Sorted(maps.Keys(wants[i])) {
			if k >= from && k <= to {
				want = append(want, k+"="+wants[i][k])
			}
		}
		for k, v := range s.Range(from, to) {
			forward = append(forward, k+"="+v)
		}
		for k, v := range s.RangeBackward(from, to) {
			backward = slices.Insert(backward, 0, k+"="+v)
		}
		v, _ := s.Get(from)
		if got, want := fmt.Sprintln(v, s.Len(), forward, backward), fmt.Sprintln(wants[i][from], len(wants[i]), want, want); got != want {
			t.Fatalf("step %d: got %swant %s", step, got, want)
		}
	}
	tasks[0].Unpin()
	tasks[1].Unpin()
	tasks[2].Close()
	if err := g.ApplyPending(); err != nil || g.Pending() != 0 {
		t.Errorf("with nobody reading, %d rows are above the store: %v", g.Pending(), err)
	}
}

func TestGlobalStoreFollowsTheSlowestReader(t *testing.T) {
	g := newGlobal(t, state.Env{Backend: memstore.New()})
	one, _ := readerOf(t, g)
	two, _ := readerOf(t, g)
	stored := func(want string) {
		t.Helper()
		err := g.ApplyPending()
		a, _, _ := g.live.Get([]byte("a"))
		b, _, _ := g.live.Get([]byte("b"))
		if got := fmt.Sprintf("a=%s b=%s, %d rows, %d pending", a, b, g.live.Len(), g.Pending()); got != want || err != nil {
			t.Errorf("%s, %v; want %s", got, err, want)
		}
	}
	if put(t, g, "a", "1", "b", "1"); g.Pending() != 0 {
		t.Errorf("with nobody reading, %d rows are above the store", g.Pending())
	}
	stored("a=1 b=1, 2 rows, 0 pending")
	one.Pin()
	put(t, g, "a", "2", "c", "2")
	two.Pin()
	put(t, g, "a", "3", "b", "", "a", "4")
	one.Unpin()
	stored("a=2 b=1, 3 rows, 2 pending")
	two.Close()
	stored("a=4 b=, 2 rows, 0 pending")
}

// Most rows are on disk only, and the table changes between their reads and their way into memory.
func TestGlobalLookupsBesideCheckpoints(t *testing.T) {
	disk, err := badgerstore.Open(t.TempDir(), badgerstore.Config{})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { disk.Close(false) })
	g := newGlobal(t, state.Env{Backend: disk, Budget: state.NewBudget(1)})
	write := func(version int) {
		var pairs []string
		for k := range 2000 {
			pairs = append(pairs, strconv.Itoa(k), fmt.Sprintf("%100d", version))
		}
		put(t, g, pairs...)
		saveGlobal(t, g)
	}
	write(1)
	var all sync.WaitGroup
	var isDone atomic.Bool
	for seed := range uint64(3) {
		task, s := readerOf(t, g)
		all.Go(func() {
			for r := rand.New(rand.NewPCG(seed, 0)); !isDone.Load(); task.Unpin() {
				task.Pin()
				a, _ := s.Get(strconv.Itoa(r.IntN(2000)))
				k := strconv.Itoa(r.IntN(2000))
				b, _ := s.Get(k)
				if r.IntN(8) == 0 {
					b = maps.Collect(s.Range(k, k+"1"))[k]
				}
				if least := fmt.Sprintf("%100d", task.list[0].pin.Load()); a != b || a < least {
					t.Errorf("a record of version %s sees %s and %s", least, a, b)
					return
				}
			}
		})
	}
	for version := 2; version < 15; version++ {
		write(version)
	}
	isDone.Store(true)
	all.Wait()
}

func TestGlobalLookupsWaitForNoOtherReader(t *testing.T) {
	env := state.Env{Backend: memstore.New()}
	g := newGlobal(t, env)
	put(t, g, "a", "1")
	saveGlobal(t, g)
	g = newGlobal(t, env)
	other, first := readerOf(t, g)
	if first.Len() != int64(len(maps.Collect(first.Range("a", "b")))) { // counts, and builds the index
		t.Fatal("Len differs from the range")
	}
	_, s := readerOf(t, g)
	read := func() (isCached bool) {
		for range mostColdRows {
			if v, _ := s.Get("a"); v != "1" {
				t.Fatalf("got %q", v)
			}
		}
		if got := fmt.Sprint(s.Len(), maps.Collect(s.Range("a", "b"))); got != "1 map[a:1]" {
			t.Fatalf("got %s", got)
		}
		_, isCached = g.live.Peek([]byte("a"))
		return isCached
	}
	g.mu.Lock()
	other.list[0].mu.Lock()
	wasCached := read()
	other.list[0].mu.Unlock()
	g.mu.Unlock()
	if wasCached || !read() {
		t.Error("the row must enter memory when nobody has the lock, and only then")
	}
}

func TestGlobalCheck(t *testing.T) {
	g := newGlobal(t, state.Env{Backend: memstore.New()})
	if why, err := g.Check(0, &input.Record{Value: []byte("x")}); why != "null_key" || err != nil {
		t.Errorf("without a key: %q, %v", why, err)
	}
	if why, err := g.Check(0, &input.Record{Key: []byte("k"), Value: []byte("x")}); why != "" || err != nil {
		t.Errorf("a row: %q, %v", why, err)
	}
	bad := &input.Record{Key: []byte("k"), Value: []byte("bad"), Offset: 7}
	if _, err := g.Check(0, bad); err == nil {
		t.Error("what cannot be read is taken")
	}
	g.decl.Node.OnError = graph.Policy{Kind: graph.Skip}
	if why, err := g.Check(0, bad); why != "skipped" || err != nil {
		t.Errorf("what cannot be read, to be skipped: %q, %v", why, err)
	}
	g.Close()
	if err := g.Apply([]input.Record{{Key: []byte("k")}}); !errors.As(err, new(state.Broken)) {
		t.Errorf("a store that fails: %v", err)
	}
}

func TestTaskHasOneReaderOfAGlobalTable(t *testing.T) {
	g := newGlobal(t, state.Env{Backend: memstore.New()})
	var task Readers
	if err := task.Open(configOf(nil)); err == nil {
		t.Error("a global table that is not open is read")
	}
	for range 2 { // as after a rollback
		if err := task.Open(configOf(g)); err != nil || len(g.readers) != 1 {
			t.Errorf("%d readers: %v", len(g.readers), err)
		}
	}
	task.Close()
	if len(g.readers) != 0 || g.disk != nil {
		t.Errorf("%d readers and the snapshot %v without a task", len(g.readers), g.disk)
	}
}
