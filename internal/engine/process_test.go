//go:build scenarios

package engine_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/current"
	"github.com/kolkstreams/kolk/internal/engine/graph"
)

func TestRecordContext(t *testing.T) {
	var got []engine.Rec
	w := newWorld(t, 2, func(w *world) {
		w.env.MaxIdle = -1
		w.process = func(w *world, r *engine.Rec, key, value string) { got = append(got, *r) }
	})
	r := rec(7, "k=v@5")
	r.Headers = []engine.Header{{Key: "h", Value: []byte("1")}}
	w.Add(1, []engine.Record{r, {Value: []byte("w"), Time: 6, Offset: 9}}, 10, 10)
	w.run()
	if len(got) != 2 {
		t.Fatalf("%d records", len(got))
	}
	if a := got[0]; a.Time != 5 || a.NullKey || a.Input != 1 || a.Offset != 7 || string(a.RawKey) != "k" || string(a.RawValue) != "v" || len(a.Headers) != 1 {
		t.Errorf("first %+v", a)
	}
	if b := got[1]; !b.NullKey || b.RawKey != nil || b.Offset != 9 || b.Headers != nil {
		t.Errorf("second %+v", b)
	}
}

func TestPanicsAreErrorsOfTheNode(t *testing.T) {
	w := newWorld(t, 1, func(w *world) {
		w.process = func(w *world, r *engine.Rec, key, value string) {
			w.context().Current().SetNode(w.operator())
			panic(errBad)
		}
	})
	w.add(0, 4, "k=v@1")
	_, err := w.Process(0)
	failed, ok := errors.AsType[*current.RecordError](err)
	if !ok || failed.Node != "operator" || failed.Offset != 4 || failed.Stage != "process" {
		t.Fatalf("error %v", err)
	}
	p, ok := errors.AsType[*current.PanicError](err)
	if !ok || !errors.Is(err, errBad) || !strings.Contains(string(p.Stack), "process_test.go") {
		t.Errorf("panic %v", p)
	}
	if _, err := w.Process(0); err == nil {
		t.Error("went on after a failure")
	}
	if err := w.Prepare(); err == nil {
		t.Error("prepared a commit after a failure")
	}
	if err := w.Flush(nil); err == nil {
		t.Error("flushed after a failure")
	}
}

func TestPanicInDecoder(t *testing.T) {
	w := newWorld(t, 1, nil)
	w.add(0, 4, "k=panic@1")
	_, err := w.Process(0)
	if failed, ok := errors.AsType[*current.RecordError](err); !ok || failed.Node != "in0" || failed.Offset != 4 {
		t.Errorf("error %v", err)
	}
}

// Two guarded nodes are one above the other. Each failure belongs to the node whose code has
// failed.
func TestGuard(t *testing.T) {
	skip := graph.Policy{Kind: graph.Skip}
	child := &graph.Node{Name: "child", OnError: skip}
	w := newWorld(t, 1, func(w *world) {
		w.operator().OnError = skip
		w.process = func(w *world, r *engine.Rec, key, value string) {
			if !w.context().Drops().Guarded(w.operator()) || !w.context().Drops().Guarded(child) || w.context().Drops().Guarded(w.nodes[0]) {
				t.Error("wrong nodes are guarded")
			}
			ended := w.context().Drops().Guard(w.operator(), r, func() {
				if value == "above" {
					panic(value)
				}
				done := w.context().Drops().Guard(child, r, func() {
					if value == "below" {
						panic(value)
					}
					if value == "unguarded" {
						w.context().Current().SetNode(w.nodes[0])
						panic(value)
					}
					if value == "abort" {
						current.Fatal(errBad)
					}
				})
				if done != (value == "fine") {
					t.Errorf("%s: child ended %v", value, done)
				}
				if value == "below" {
					w.Emit("out", -1, nil, []byte("parent goes on"), 0, nil)
				}
			})
			if ended != (value != "above") {
				t.Errorf("%s: parent ended %v", value, ended)
			}
		}
	})
	w.add(0, 0, "k=above@1", "k=below@1", "k=fine@1")
	w.run()
	var nodes []string
	for _, d := range w.drops {
		nodes = append(nodes, d.Node)
	}
	equal(t, "dropped at", nodes, []string{"operator", "child"})
	equal(t, "sent", w.took(), []string{"out/-1 =parent goes on@0"})

	w.add(0, 3, "k=unguarded@1")
	_, err := w.Process(0)
	if failed, ok := errors.AsType[*current.RecordError](err); !ok || failed.Node != "in0" {
		t.Errorf("error %v", err)
	}
	if err := w.Rollback(); err != nil {
		t.Fatal(err)
	}
	w.add(0, 0, "k=abort@1")
	if _, err := w.Process(0); !errors.Is(err, errBad) || !strings.HasPrefix(err.Error(), "task 2_3: ") {
		t.Errorf("error %v", err)
	}
}

func TestBrokenStore(t *testing.T) {
	w := newWorld(t, 1, func(w *world) {
		w.operator().OnError = graph.Policy{Kind: graph.Skip}
		w.process = func(w *world, r *engine.Rec, key, value string) {
			w.context().Drops().Guard(w.operator(), r, func() { w.store.get(key) })
		}
	})
	w.store.broken = errBad
	w.add(0, 0, "k=v@1")
	if _, err := w.Process(0); !errors.Is(err, errBad) || !strings.Contains(err.Error(), `task 2_3: store "rows" failed`) {
		t.Errorf("error %v", err)
	}
	if err := w.Rollback(); !errors.Is(err, errBad) {
		t.Errorf("rolled back a task whose store is broken: %v", err)
	}
}

func TestErrorTexts(t *testing.T) {
	e := &current.RecordError{Stage: "decode", Task: "0_1", Node: "orders", Topic: "orders", Partition: 1, Offset: 42, Err: errBad}
	if got := e.Error(); got != `decode at "orders", task 0_1, record orders/1@42: cannot be decoded` {
		t.Error(got)
	}
}
