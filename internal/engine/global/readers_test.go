package global

import (
	"errors"
	"testing"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/input"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/store/memstore"
)

func TestInitAndClosePinOnlyIfAProcessorReadsATable(t *testing.T) {
	join, reading, other := &graph.Node{Globals: []string{"palette"}}, new(graph.Node), new(graph.Node)
	reading.Globals, reading.IsProcessor, other.IsProcessor = join.Globals, true, true
	for name, c := range map[string]struct {
		nodes []*graph.Node
		want  string
	}{
		"a processor that reads no table": {[]*graph.Node{other, join}, "new"},
		"a processor before a join":       {[]*graph.Node{reading, join}, "old"},
		"a processor after a join":        {[]*graph.Node{join, reading}, "old"},
	} {
		g := newGlobal(t, state.Env{Backend: memstore.New()})
		var task Readers
		err := task.Open(Config{Nodes: c.nodes, Tables: map[string]*Table{"palette": g}})
		if err != nil {
			t.Fatal(err)
		}
		put(t, g, "a", "old")
		task.PinForProcessors()
		put(t, g, "a", "new")
		s := task.Store("palette").(state.Opener).Opened().(store.KeyValue[string, string])
		if got, _ := s.Get("a"); got != c.want {
			t.Errorf("%s: sees %q, want %q", name, got, c.want)
		}
		if task.Store("other") != nil {
			t.Errorf("%s: has a table that no node reads", name)
		}
		task.Close()
		task.Close()
		if task.Store("palette") != nil {
			t.Errorf("%s: has a table after Close", name)
		}
	}
}

func TestQueriesSeeABatchOnceAllTasksDo(t *testing.T) {
	g := newGlobal(t, state.Env{Backend: memstore.New()})
	task, _ := readerOf(t, g)
	expect := func(wantLast, wantApplied, wantRows int64) {
		t.Helper()
		err := g.ApplyPending()
		last, applied := g.Versions()
		if rows := g.Stats().Entries; err != nil || last != wantLast || applied != wantApplied || rows != wantRows {
			t.Errorf("batch %d of %d is applied, with %d rows: %v", applied, last, rows, err)
		}
	}
	put(t, g, "a", "1")
	expect(1, 1, 1)
	task.Pin()
	put(t, g, "b", "1")
	put(t, g, "c", "1")
	expect(3, 1, 1)
	task.Unpin()
	expect(3, 3, 3)
}

func TestLoadedRowsAreRead(t *testing.T) {
	backend, red := memstore.New(), &input.Record{Key: []byte("a"), Value: []byte("red")}
	loader, err := backend.Load()
	if err != nil {
		t.Fatal(err)
	}
	err = errors.Join(newGlobal(t, state.Env{Backend: backend}).Load(loader, red), loader.Finish([]byte("{}")))
	if err != nil {
		t.Fatal(err)
	}
	g := newGlobal(t, state.Env{Backend: backend})
	err = g.Load(nil, &input.Record{Key: []byte("b"), Value: []byte("blue")})
	_, s := readerOf(t, g)
	a, _ := s.Get("a")
	b, _ := s.Get("b")
	if a != "red" || b != "blue" || err != nil {
		t.Errorf("%q from the bulk load, and %q after it: %v", a, b, err)
	}
}
