//go:build scenarios

package engine_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/clocks"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/state"
)

// summing appends each value to the row of its key, and keeps the largest event time in a clock.
func summing(w *world, r *engine.Rec, key, value string) {
	sum := w.store.get(key) + value
	w.store.put(key, sum)
	c := w.context().Carried().OperatorClock("sums")
	*c = max(*c, r.Time)
	w.Emit("out", -1, []byte(key), []byte(sum), *c, nil)
}

func TestCommit(t *testing.T) {
	w := newWorld(t, 1, func(w *world) { w.process = summing; w.env.TransactionalID = "tx" })
	w.Start(0, 0, 0, meta.Meta{PartitionTime: -1})
	if w.HasUncommitted() {
		t.Error("moved before the first record")
	}
	w.add(0, 0, "a=1@5", "b=2@9", "a=3@7")
	w.run()
	w.context().RequestCommit()
	if !w.HasUncommitted() || !w.WantsCommit() {
		t.Error("nothing to commit")
	}
	cut := w.Offsets()
	m, err := meta.DecodeMeta(cut[0].Metadata)
	if err != nil {
		t.Fatal(err)
	}
	if len(cut) != 1 || cut[0].Next != 3 || m.PartitionTime != 9 || m.Clocks[meta.OperatorClock("sums")] != 9 ||
		m.Part(meta.NameHash("rows")) == nil || m.TransactionalID != "tx" {
		t.Errorf("cut %+v: %+v", cut, m)
	}
	dirty, _, _ := w.Stores().UnwrittenBytes()
	equal(t, "staged", w.commit(), []string{"rows a=13@7", "rows b=2@7"})
	after, pending, _ := w.Stores().UnwrittenBytes()
	if dirty != 2 || after != 0 || pending != 2 || w.HasUncommitted() || w.WantsCommit() {
		t.Errorf("dirty %d, then %d, pending %d", dirty, after, pending)
	}
}

// The first offset of an input may be after records that are not read. It must be committed even if
// no record comes, and again after a failed transaction.
func TestTaskCommitsBeforeItsFirstRecord(t *testing.T) {
	w := newWorld(t, 1, func(w *world) { w.process = summing })
	w.Start(0, 7, 7, meta.Meta{PartitionTime: -1})
	w.CommitFirst()
	if !w.HasUncommitted() {
		t.Error("nothing to commit")
	}
	if err := w.Rollback(); err != nil {
		t.Fatal(err)
	}
	if next := w.Offsets()[0].Next; !w.HasUncommitted() || next != 7 {
		t.Errorf("after a failed commit: moved %v, next %d", w.HasUncommitted(), next)
	}
	w.add(0, 7, "a=1@5")
	if did, err := w.Process(w.wall); did || err != nil {
		t.Errorf("a record was taken before the commit: %v, %v", did, err)
	}
	w.commit()
	if w.HasUncommitted() {
		t.Error("something to commit after the commit")
	}
	w.run()
	if !w.HasUncommitted() {
		t.Error("no record was taken after the commit")
	}
}

// The first commit only says which stores and topics are complete. After a crash in the middle of
// it, changes in a changelog would look like those of another version of the application.
func TestFirstCommitHasNoChanges(t *testing.T) {
	w := newWorld(t, 1, func(w *world) {
		w.build = func(w *world, task *engine.Context) error {
			task.OnBegin(func() error { w.store.put("begin", "1"); return nil })
			task.BeforeCommit(func() { w.store.put("commit", "1") })
			_, err := task.Clocks().Every(10, clocks.PeriodicWallTimers, w.operator(),
				func(int64) error { w.store.put("timer", "1"); return nil })
			return err
		}
	})
	w.CommitFirst()
	if err := w.Begin(); err != nil {
		t.Fatal(err)
	}
	for _, want := range [][]string{nil, {"rows begin=1@0", "rows commit=1@0", "rows timer=1@0"}} {
		if !w.HasUncommitted() {
			t.Error("nothing to commit")
		}
		w.wall += 10
		if err := w.Punctuate(w.wall); err != nil {
			t.Fatal(err)
		}
		equal(t, "staged", w.commit(), want)
	}
	if w.HasUncommitted() {
		t.Error("something to commit after two commits")
	}
}

func TestBeforeCommit(t *testing.T) {
	w := newWorld(t, 1, func(w *world) {
		w.build = func(w *world, task *engine.Context) error {
			for _, name := range []string{"first", "second"} {
				task.BeforeCommit(func() {
					w.store.put(name, w.store.get("first"))
					task.Emit("out", -1, nil, []byte(name), 0, nil)
				})
			}
			return nil
		}
	})
	equal(t, "staged", w.commit(), []string{"rows first=@0", "rows second=@0"})
	equal(t, "sent", w.took(), []string{"out/-1 =first@0", "out/-1 =second@0"})
}

func TestFlushThatFails(t *testing.T) {
	w := newWorld(t, 1, func(w *world) { w.process = summing })
	w.add(0, 0, "a=1@5")
	w.run()
	err := w.Flush(func(*state.Decl, []byte, []byte, int64) error { return errBad })
	if !errors.Is(err, errBad) || !strings.Contains(err.Error(), `produce at "rows", task 2_3, record app-rows-changelog`) {
		t.Errorf("error %v", err)
	}
}

// A task that commits and rolls back at random has the same results as a task that runs without
// interruption.
func TestRollback(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		var texts [2][]string
		for i := range texts {
			for range rapid.IntRange(0, 8).Draw(rt, "records") {
				texts[i] = append(texts[i], fmt.Sprintf("%s=%d@%d", rapid.SampledFrom([]string{"a", "b", "c"}).Draw(rt, "key"), rapid.IntRange(0, 9).Draw(rt, "value"), rapid.IntRange(0, 20).Draw(rt, "time")))
			}
		}
		feed := func(w *world) {
			for i, all := range texts {
				at := w.Inputs().Position(i)
				w.add(i, at, all[at:]...)
			}
		}
		straight := newWorld(t, 2, func(w *world) { w.process = summing })
		feed(straight)
		straight.run()
		want, wantRows := straight.took(), straight.commit()

		w := newWorld(t, 2, func(w *world) { w.process = summing })
		for i := range texts {
			w.Start(i, 0, int64(len(texts[i])), meta.Meta{PartitionTime: -1})
		}
		var committed []string
		rows := map[string]string{}
		commit := func() {
			committed = append(committed, w.took()...)
			for _, r := range w.commit() {
				key, _, _ := strings.Cut(r, "=")
				rows[key] = r
			}
		}
		feed(w)
		for {
			did, err := w.Process(0)
			if err != nil {
				rt.Fatal(err)
			}
			if !did {
				break
			}
			switch rapid.IntRange(0, 4).Draw(rt, "then") {
			case 0:
				commit()
			case 1:
				if err := w.Rollback(); err != nil {
					rt.Fatal(err)
				}
				w.took()
				feed(w)
			}
		}
		commit()
		if !slices.Equal(committed, want) {
			rt.Fatalf("committed %q\nwant %q", committed, want)
		}
		for _, r := range wantRows {
			key, rest, _ := strings.Cut(r, "=")
			value, _, _ := strings.Cut(rest, "@")
			if got := w.store.get(strings.TrimPrefix(key, "rows ")); got != value {
				rt.Fatalf("row %s is %q, not %q", key, got, value)
			}
		}
		if w.Clocks().StreamTime() != straight.Clocks().StreamTime() || *w.context().Carried().OperatorClock("sums") != *straight.context().Carried().OperatorClock("sums") {
			rt.Fatalf("stream time %d, clock %d", w.Clocks().StreamTime(), *w.context().Carried().OperatorClock("sums"))
		}
	})
}

func TestRollbackAfterFailure(t *testing.T) {
	failed := false
	w := newWorld(t, 1, func(w *world) {
		w.process = func(w *world, r *engine.Rec, key, value string) {
			summing(w, r, key, value)
			if value == "2" && !failed {
				failed = true
				panic("once")
			}
		}
	})
	w.add(0, 0, "a=1@5")
	w.run()
	w.commit()
	w.add(0, 1, "a=2@50")
	if _, err := w.Process(0); err == nil {
		t.Fatal("no error")
	}
	if err := w.Rollback(); err != nil {
		t.Fatal(err)
	}
	if w.Inputs().Position(0) != 1 || w.Clocks().StreamTime() != 5 || *w.context().Carried().OperatorClock("sums") != 5 || w.store.get("a") != "1" ||
		w.HasUncommitted() {
		t.Errorf("position %d, stream time %d, clock %v, row %q", w.Inputs().Position(0), w.Clocks().StreamTime(),
			*w.context().Carried().OperatorClock("sums"), w.store.get("a"))
	}
	w.add(0, 1, "a=2@50")
	w.run()
	equal(t, "staged", w.commit(), []string{"rows a=12@50"})
}

func TestClocksComeBack(t *testing.T) {
	w := newWorld(t, 2, nil)
	x, y := meta.OperatorClock("x"), meta.OperatorClock("y")
	w.Start(0, 4, 4, meta.Meta{PartitionTime: 30, Clocks: map[meta.Clock]int64{x: 20, y: 7}})
	w.Start(1, 9, 9, meta.Meta{PartitionTime: 10, Clocks: map[meta.Clock]int64{x: 25}})
	if w.Clocks().StreamTime() != 30 || *w.context().Carried().OperatorClock("x") != 25 || *w.context().Carried().OperatorClock("y") != 7 ||
		*w.context().Carried().OperatorClock("z") != -1 {
		t.Errorf("stream time %d, clocks %d, %d, %d", w.Clocks().StreamTime(), *w.context().Carried().OperatorClock("x"), *w.context().Carried().OperatorClock("y"),
			*w.context().Carried().OperatorClock("z"))
	}
	*w.context().Carried().OperatorClock("z") = 3
	if err := w.Rollback(); err != nil {
		t.Fatal(err)
	}
	if *w.context().Carried().OperatorClock("x") != 25 || *w.context().Carried().OperatorClock("z") != -1 {
		t.Errorf("clocks %d, %d after a rollback", *w.context().Carried().OperatorClock("x"), *w.context().Carried().OperatorClock("z"))
	}
	for i, c := range w.Offsets() {
		m, err := meta.DecodeMeta(c.Metadata)
		if err != nil {
			t.Fatal(err)
		}
		if m.PartitionTime != []int64{30, 10}[i] || m.Clocks[x] != 25 || c.Next != []int64{4, 9}[i] {
			t.Errorf("input %d: %+v, %+v", i, c, m)
		}
	}
}

func TestClose(t *testing.T) {
	var closed []string
	w := newWorld(t, 1, func(w *world) {
		w.build = func(w *world, task *engine.Context) error {
			task.OnClose(func() error { closed = append(closed, "first"); return errBad })
			task.OnClose(func() error { closed = append(closed, "second"); panic("in close") })
			task.OnClose(func() error { closed = append(closed, "third"); return nil })
			return nil
		}
	})
	if err := w.Rollback(); err != nil { // new operators are built even if the old ones fail to close
		t.Fatal(err)
	}
	equal(t, "closed", closed, []string{"first", "second", "third"})
	closed = nil
	if err := w.Close(); !errors.Is(err, errBad) {
		t.Errorf("error %v", err)
	}
	equal(t, "closed", closed, []string{"first", "second", "third"})
}

func TestOpenThatFails(t *testing.T) {
	open := func(build func(*engine.Context) error) error {
		_, err := engine.Open(&graph.Sub{Inputs: []*graph.Input{{Topic: graph.Topic{Name: "orders"}, Node: &graph.Node{}}},
			Build: build}, 0, engine.Env{})
		return err
	}
	if err := open(func(*engine.Context) error { return errBad }); !errors.Is(err, errBad) {
		t.Errorf("error %v", err)
	}
	if err := open(func(*engine.Context) error { return nil }); err == nil ||
		!strings.Contains(err.Error(), "nothing reads input orders") {
		t.Errorf("error %v", err)
	}
	if err := open(func(*engine.Context) error { panic("in init") }); err == nil ||
		!strings.Contains(err.Error(), "in init") {
		t.Errorf("error %v", err)
	}
}
