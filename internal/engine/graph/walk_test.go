package graph

import (
	"slices"
	"strings"
	"testing"

	"github.com/kolkstreams/kolk/internal/state"
)

func TestWalkEndsInCycles(t *testing.T) {
	got := Walk(func(i int) []int { return []int{(i + 1) % 4, (i + 2) % 4} }, 1, 1)
	if want := []int{1, 2, 3, 0}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestFlowFollowsOnlyItsEdges(t *testing.T) {
	source := &Node{Name: "source"}
	writer := &Node{Name: "writer", Parents: []*Node{source}, WrittenStore: "rows"}
	first := &Sub{Stores: []*state.Decl{{Name: "rows"}},
		Nodes: []*Node{source, writer, {Name: "reader", Lookups: []string{"rows"}}}}
	second := new(Sub)
	for _, name := range []string{"internal", "linked", "plain", "chosen"} {
		topic := Topic{Name: name, Repartition: name == "internal"}
		sink, next := &Node{Name: "sink", Parents: []*Node{writer}}, &Node{Name: name}
		first.Nodes, second.Nodes = append(first.Nodes, sink), append(second.Nodes, next)
		first.Outputs = append(first.Outputs, &Output{Topic: topic, Node: sink, Dynamic: name == "chosen"})
		second.Inputs = append(second.Inputs, &Input{Topic: topic, Node: next, Linked: name == "linked"})
	}
	names := func(all []*Node) (s string) {
		for _, n := range all {
			s += n.Name + " "
		}
		return strings.TrimSpace(strings.ReplaceAll(s, "sink ", ""))
	}
	for edges, want := range map[Edges]string{
		0:                           "source",
		Parents:                     "source writer",
		Parents | SharedStores:      "source writer reader",
		Parents | Repartitions:      "source writer internal",
		Parents | Links:             "source writer linked",
		Parents | Rereads:           "source writer linked plain",
		Parents | Rereads | Choices: "source writer linked plain chosen",
	} {
		if got := names(NewFlow(edges, first, second).Downstream(nil, source)); got != want {
			t.Errorf("edges %b: got %q, want %q", edges, got, want)
		}
	}
	isWriter := func(n *Node) bool { return n == writer }
	if got := names(NewFlow(Parents|Repartitions, first, second).Upstream(isWriter,
		second.Nodes[0])); got != "internal writer" {
		t.Errorf("up to the writer: %q", got)
	}
}
