//go:build scenarios

package instance

import (
	"testing"
	"time"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
)

var texts = topology.NewTopic("texts", serde.String(), serde.String())

// In a rolling deploy, instances share tasks if their stores and topics are declared alike. The
// order in the source code does not matter.
func TestBuildsShareTasksWithEqualStores(t *testing.T) {
	sub := func(add func(topology.Stream[string, string])) uint64 {
		b := topology.NewUnordered()
		s := b.Stream(topology.NewTopic("words", serde.String(), serde.String()))
		add(s)
		s.To(texts)
		top, err := b.Build()
		if err != nil {
			t.Fatal(err)
		}
		return fingerprint(graph.GraphOf(top).Subs[0])
	}
	a := func(s topology.Stream[string, string]) { s.GroupByKey().Count("a", store.FiniteKeys(10)) }
	c := func(s topology.Stream[string, string]) { s.GroupByKey().Count("c", store.TTL(time.Hour)) }
	was := sub(func(s topology.Stream[string, string]) { a(s); c(s) })
	for name, other := range map[string]struct {
		print uint64
		alike bool
	}{
		"other order": {sub(func(s topology.Stream[string, string]) { c(s); a(s) }), true},
		"one store":   {sub(a), false},
		"other TTL": {sub(func(s topology.Stream[string, string]) {
			a(s)
			s.GroupByKey().Count("c", store.TTL(time.Minute))
		}), false},
		"repartition topic": {sub(func(s topology.Stream[string, string]) { a(s); c(s); s.Repartition("more").To(texts) }),
			false},
	} {
		if (other.print == was) != other.alike {
			t.Errorf("%s: shares tasks %v, want %v", name, !other.alike, other.alike)
		}
	}
}

func TestBuildsShareTasksWithAndWithoutAStoreThatMayLag(t *testing.T) {
	counts, tracked := &state.Decl{Name: "n"}, &state.Decl{Name: "n-tracked-rows", MayLag: true}
	without := &graph.Sub{Stores: []*state.Decl{counts}, Inputs: []*graph.Input{{Stores: []int{0}}}}
	with := &graph.Sub{Stores: []*state.Decl{tracked, counts}, Inputs: []*graph.Input{{Stores: []int{0, 1}}}}
	if fingerprint(with) != fingerprint(without) {
		t.Error("the fingerprints differ")
	}
}
