//go:build scenarios

package engine_test

import (
	"errors"
	"fmt"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/meta"
)

func TestRestore(t *testing.T) {
	w := newWorld(t, 1, nil)
	for _, r := range []struct{ key, value []byte }{{[]byte("a"), []byte("1")}, {nil, []byte("x")}, {[]byte("b"), []byte("2")}, {[]byte("a"), nil}, {[]byte{}, []byte("empty")}} {
		if err := w.Restore(0, r.key, r.value, 5); err != nil {
			t.Fatal(err)
		}
	}
	if a, b, empty := w.store.get("a"), w.store.get("b"), w.store.get(""); a != "" || b != "2" || empty != "empty" {
		t.Errorf("a %q, b %q, empty key %q", a, b, empty)
	}
	w.store.broken = errBad
	if err := w.Restore(0, []byte("a"), nil, 0); !errors.Is(err, errBad) {
		t.Errorf("error %v", err)
	}
}

func TestClockWithoutCommittedOffsetIsOfTheRestoredRecords(t *testing.T) {
	w := newWorld(t, 1, func(w *world) {
		w.build = func(_ *world, t *engine.Context) error {
			t.Clocks().TakeTimeFrom("rows", t.Clocks().Time("rows", ":time"), 2)
			return nil
		}
	})
	clock, sent := w.context().Carried().OperatorClock("rows:time"), w.context().Carried().OperatorClock("rows")
	if *clock != -1 {
		t.Errorf("after a first start the clock is %d, not -1", *clock)
	}
	if err := w.Restore(0, []byte("a"), []byte("1"), 5); err != nil {
		t.Fatal(err)
	}
	w.Start(0, 0, 0, meta.Meta{PartitionTime: -1})
	if *clock != 5 || *sent != 3 {
		t.Errorf("after a record of time 5 was restored the clock is %d, and results were sent up to %d", *clock, *sent)
	}
}

// A watermark can hold the operator back, so the store can have records of later times.
func TestClocksOfAFormerInputAreThoseOfTheOperator(t *testing.T) {
	w := newWorld(t, 1, func(w *world) {
		w.build = func(_ *world, t *engine.Context) error {
			t.Clocks().TakeTimeFrom("rows", t.Clocks().Time("rows", ":time"), 2)
			return nil
		}
		w.env.KeepsAborted = true
		w.env.Former.Parts = []meta.Part{{Name: meta.NameHash("rows"), Clocks: [7]int64{1, 4, -1, -1, -1, -1, -1},
			Since: -1, Left: -1}}
	})
	task, err := engine.Open(w.Sub, 3, w.env)
	if err != nil {
		t.Fatal(err)
	}
	if at := *w.store.env.Keep.Clock; at != 4 {
		t.Errorf("during the restore, entries expire by the time %d, want 4", at)
	}
	if err := task.Restore(0, []byte("a"), []byte("1"), 5); err != nil {
		t.Fatal(err)
	}
	task.Start(0, 0, 0, meta.Meta{PartitionTime: -1})
	if at, sent := *(*engine.Context)(task).Carried().OperatorClock("rows:time"), *(*engine.Context)(task).Carried().OperatorClock("rows"); at != 4 ||
		sent != 1 {
		t.Errorf("the clock is %d, and results were sent up to %d; want 4 and 1", at, sent)
	}
}

func TestExpiry(t *testing.T) {
	w := newWorld(t, 1, nil)
	w.Sub.Stores[0].TTL = 80 // entries expire in steps of 10 ms of stream time
	task, err := engine.Open(w.Sub, 3, w.env)
	if err != nil {
		t.Fatal(err)
	}
	w.Task = task
	w.Start(0, 0, 0, meta.Meta{PartitionTime: -1})
	w.add(0, 0, "k=1@3", "k=2@9", "k=3@10", "k=4@8", "k=5@19", "k=6@45", "k=7@50")
	w.run()
	if want := []int64{10, 45, 50}; !cmp.Equal(want, w.store.expired) {
		t.Errorf("looked at %v, not %v", w.store.expired, want)
	}
	w.commit()
	w.store.expired = nil
	if err := w.Rollback(); err != nil {
		t.Fatal(err)
	}
	w.add(0, 7, "k=8@59", "k=9@60")
	w.run()
	if want := []int64{60}; !cmp.Equal(want, w.store.expired) {
		t.Errorf("after a rollback: looked at %v, not %v", w.store.expired, want)
	}
}

// A record of a source topic is restored as the row that the source made of it. A record that a
// policy dropped gives no row and is not counted again. With the policy Stop, such a record is an
// error that names it.
func TestSourceRow(t *testing.T) {
	row := func(w *world, text string) string {
		r := rec(3, text)
		ok, err := w.SourceRow(0, &r, 50)
		if !ok {
			r = engine.Record{} // it is no row
		}
		key, value, at := r.Key, r.Value, r.Time
		if err != nil {
			return err.Error()
		}
		return fmt.Sprintf("%s=%s@%d %v", key, value, at, ok)
	}
	for kind, bad := range map[graph.PolicyKind]string{
		graph.Skip: "=@0 false", graph.DeadLetter: "=@0 false", graph.Stop: `decode at "in0", task 2_3, record topic0/3@3: cannot be decoded`,
	} {
		w := newWorld(t, 1, func(w *world) {
			w.env.OnDecode = graph.Policy{Kind: kind, Topic: "dead"}
			w.env.MaxAhead = 10
		})
		for _, c := range [][2]string{{"a=1@5", "a=1@5 true"}, {"a=1@50", "a=1@50 true"}, {"a=1@51", "=@0 false"}, {"a=1@-5", "=@0 false"}, {"a=bad@5", bad}} {
			if got := row(w, c[0]); got != c[1] {
				t.Errorf("policy %v, %s: got %s, want %s", kind, c[0], got, c[1])
			}
		}
		if len(w.drops) > 0 || len(w.sent) > 0 {
			t.Errorf("policy %v: dropped %v, sent %v", kind, w.drops, w.sent)
		}
	}
}

// A partition has no time if its first records were dropped, and the next one still waits.
func TestSourceRecordWithAWrongDateIsNoRowBeforeThePartitionHasATime(t *testing.T) {
	w := newWorld(t, 1, func(w *world) { w.env.MaxAhead = 10 })
	w.Sub.Inputs[0].DropsWrongDates = true
	for text, want := range map[string]bool{"a=1@500": true, "a=ahead@500": false, "a=1@1010": true, "a=1@1011": false} {
		if isRow, err := w.SourceRow(0, new(rec(3, text)), -1); isRow != want || err != nil {
			t.Errorf("%s at the wall clock %d: got %v, %v", text, w.wall, isRow, err)
		}
	}
}

func TestSourceRecordThatCannotBeEncodedIsNoRow(t *testing.T) {
	if ok, err := newWorld(t, 1, nil).SourceRow(0, new(rec(3, "a=no row@5")), 50); ok || !errors.Is(err, errBad) {
		t.Errorf("got %v, %v", ok, err)
	}
}
