//go:build scenarios

package engine_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/meta"
)

// losses returns the task's losses as text, without the operators that have lost nothing.
func (w *world) losses() (out []string) {
	for _, l := range w.Losses() {
		if l.Lost > 0 {
			out = append(out, fmt.Sprintf("%s %s %d/%d behind %d, goes on %v", l.Node.Name, l.Reason, l.Lost, l.RecordsIn,
				l.MaxLateness, l.Forwarded))
		}
	}
	slices.Sort(out)
	return out
}

func TestLossesCountRecordsAndNotWindows(t *testing.T) {
	var taken *int64
	w := newWorld(t, 1, func(w *world) {
		w.build = func(w *world, task *engine.Context) error {
			task.Drops().Of(w.operator(), "late")
			taken = task.Drops().Node(w.operator()).RecordsIn()
			return nil
		}
		w.process = func(w *world, r *engine.Rec, key, value string) {
			*taken++
			failing(w, r, key, value)
		}
	})
	w.add(0, 0, "k=go@100", "k=drop@10", "k=drop@40", "k=go@100")
	w.run()
	equal(t, "losses", w.losses(), []string{"operator late 2/4 behind 90, goes on false"})
	equal(t, "losses without news", w.losses(), []string{"operator late 2/4 behind 0, goes on false"})
	if err := w.Rollback(); err != nil {
		t.Fatal(err)
	}
	equal(t, "losses after a rollback", w.losses(), []string{"operator late 2/4 behind 0, goes on false"})
}

func TestCommittedTotalsCountEachDroppedRecordOnce(t *testing.T) {
	now, join := int64(5000), new(graph.Node)
	join.LooksUpRows = true
	open := func() *world {
		return newWorld(t, 1, func(w *world) {
			w.env.Wall = func() int64 { return now }
			w.process = func(w *world, r *engine.Rec, _, _ string) {
				w.context().Drops().Of(w.operator(), "late").Drop(r)
				w.context().Drops().Of(w.operator(), "duplicate").Drop(r)
				w.context().Drops().Misses(join, "no_row", "").Miss(r)
			}
		})
	}
	committed := func(w *world) meta.Meta {
		m, err := meta.DecodeMeta(w.Offsets()[0].Metadata)
		if w.commit(); err != nil {
			t.Fatal(err)
		}
		return m
	}
	w := open()
	w.add(0, 0, "k=drop@10", "k=drop@40")
	w.run()
	if err := w.Rollback(); err != nil {
		t.Fatal(err)
	}
	w.add(0, 0, "k=drop@10", "k=drop@40")
	w.run()
	committed(w)
	now = 6000
	m := committed(w)
	if got, want := m.Lost["late"], (meta.Lost{Records: 2, Last: 5000}); got != want || len(m.Lost) != 1 {
		t.Errorf("after an abort: got %+v, want only %+v", m.Lost, want)
	}
	w = open()
	w.Start(0, 2, -1, m)
	w.add(0, 2, "k=drop@50")
	w.run()
	next := committed(w)
	if got, want := next.Lost["late"], (meta.Lost{Records: 3, Last: 6000}); got != want {
		t.Errorf("the next owner: got %+v, want %+v", got, want)
	}
	if m.Unjoined != 2 || next.Unjoined != 3 {
		t.Errorf("records without a row: %d, and %d for the next owner; want 2 and 3", m.Unjoined, next.Unjoined)
	}
}

func TestLossesOfAnUncountedNodeAreAShareOfItsParents(t *testing.T) {
	w := newWorld(t, 2, func(w *world) {
		w.operator().Parents = w.nodes[:2]
		w.env.OnDecode = graph.Policy{Kind: graph.Skip}
		w.process = func(w *world, r *engine.Rec, key, value string) {
			w.context().Drops().Misses(w.operator(), "no_row", "").Miss(r)
			w.context().Drops().Misses(w.operator(), "row_newer", "late").Harmless().Miss(r)
		}
	})
	w.add(0, 0, "k=a@1", "k=bad@2")
	w.add(1, 0, "k=b@1", "k=c@2")
	w.run()
	want := []string{"in0 skipped 1/2 behind 0, goes on false", "operator no_row 3/4 behind 0, goes on true"}
	equal(t, "losses", w.losses(), want)
	if err := w.Rollback(); err != nil {
		t.Fatal(err)
	}
	equal(t, "losses after a rollback", w.losses(), want)
}
