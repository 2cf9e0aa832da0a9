package meta_test

import (
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/engine/order"
)

func TestRestoreFitsNumbersToTheNewOffset(t *testing.T) {
	n := meta.Some
	saved := func() meta.Meta {
		m := meta.Meta{Source: meta.Source{Offset: n(5), FirstCount: n(2), TaskCount: n(3), Began: n(1)},
			Marks: &meta.Marks{LoadEnd: n(8), Order: meta.Order{Place: n(40), NextPlace: n(50), Skew: n(4)}}}
		m.SetClock(meta.OperatorClock("/of a later release"), 6)
		m.Marks.Set(meta.Hold.Of("out"), 30)
		return m
	}
	sub := &graph.Sub{Outputs: []*graph.Output{{Topic: graph.Topic{Name: "out"}}}}
	for name, c := range map[string]struct {
		to                 meta.Restore
		began, place, load meta.Number
	}{
		"same offset":   {meta.Restore{Next: 5, KeepsOffsets: true}, n(1), n(40), n(8)},
		"new partition": {meta.Restore{KeepsOffsets: true, IsNew: true}, meta.Number{}, n(40), n(0)},
		"other topic":   {meta.Restore{Next: 2, End: 9, ForgetsPlaces: true}, meta.Number{}, n(order.Beginning), n(9)},
	} {
		c.to.Sub, c.to.Input, c.to.Stamp, c.to.Now = sub, new(graph.Input), 77, 1000
		want := saved()
		want.Source = meta.Source{Offset: n(c.to.Next), FirstCount: n(2), Began: c.began}
		want.SetBy.Restore = n(77)
		want.SetClock(meta.RestoredClock(), 1000)
		want.Marks.LoadEnd, want.Marks.Order = c.load, meta.Order{Place: c.place, Skew: n(4)}
		want.Marks.Set(meta.Hold.Of("out"), -1)
		from := meta.Committed{Next: 5, Known: true, Meta: saved()}
		if d := cmp.Diff(want, from.Restored(c.to), cmpopts.EquateEmpty()); d != "" {
			t.Errorf("%s: %s", name, d)
		}
		if d := cmp.Diff(saved(), from.Meta); d != "" {
			t.Errorf("%s: the saved metadata has changed: %s", name, d)
		}
	}
}
