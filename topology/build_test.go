package topology_test

import (
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/window"
)

// An application may run a topology while the program calls Build again. So a second Build must not
// write to the result of the first one.
func TestSecondBuildReturnsTheSameTopology(t *testing.T) {
	b := topology.NewUnordered()
	s := b.Stream(words)
	s.GroupByKey().Count("counts", few)
	first, err := b.Build()
	if err != nil {
		t.Fatal(err)
	}
	if again, err := b.Build(); again != first || err != nil {
		t.Errorf("got %p and %v, want %p", again, err, first)
	}
	s.GroupByKey().Count("more", few)
	if again, err := b.Build(); again != nil || err == nil {
		t.Errorf("got %p and %v after a declaration that came too late", again, err)
	}
}

// A serde that cannot be bound must be found before a task moves to the instance.
func TestSerdesOfAGroupedTableAreBoundBeforeTheStart(t *testing.T) {
	var binds []serde.Target
	orders := topology.NewTopic[string, string]("orders", serde.String(), marked{binds: &binds})
	b := topology.NewUnordered()
	b.Table("rows", orders, few).GroupBy(func(_, v string) (string, string) { return v, v }).Count("by-value", few)
	top, err := b.Build()
	if err != nil {
		t.Fatal(err)
	}
	for _, bind := range graph.GraphOf(top).Bind {
		if err := bind(t.Context(), "app"); err != nil {
			t.Fatal(err)
		}
	}
	if want := (serde.Target{Topic: "app-by-value-repartition", Use: serde.Owns}); !slices.Contains(binds, want) {
		t.Errorf("got %+v, want %+v among them", binds, want)
	}
}

// At-least-once, the changes of a store are written after those of the stores downstream: else a
// crash in between could lose what one operator has sent to another.
func TestStoresAreWrittenAfterThoseDownstream(t *testing.T) {
	b := topology.NewUnordered()
	pairs := b.Stream(words).OuterJoin("join", b.Stream(more), window.Within(time.Second),
		func(_, _ *string) string { return "" })
	pairs.GroupByKey().Count("counts", few)
	pairs.Deduplicate("seen", time.Second, func(k, _ string) string { return k }).
		GroupByKey().Count("distinct", few)
	top, err := b.Build()
	if err != nil {
		t.Fatal(err)
	}
	sub := graph.GraphOf(top).Subs[0]
	got := make(map[string]int)
	for i, d := range sub.Stores {
		got[d.Name] = sub.Rounds[i]
	}
	want := map[string]int{"counts": 0, "distinct": 0, "seen": 1, "join-outer-shared-join-store": 2,
		"join-outer-this-join-store": 3, "join-outer-other-join-store": 3}
	if !maps.Equal(got, want) {
		t.Errorf("rounds %v, want %v", got, want)
	}
}
