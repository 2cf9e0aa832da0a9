//go:build scenarios

package engine

import (
	"errors"
	"testing"

	"github.com/kolkstreams/kolk/internal/engine/graph"
)

// These types stand for the public types that embed the types of embed.go.
type (
	holder struct{ graph.GraphField }
	bound  struct {
		ContextNode
		ContextOutput[string, int]
		Check[string]
	}
	fixed   struct{ FixedKey[string] }
	headers struct{ Headers }
	topic   struct{ TopicCodecs[string, int] }
	policy  struct{ graph.PolicyField }
)

func TestHeldGraph(t *testing.T) {
	var h holder
	if graph.GraphOf(&h) != nil {
		t.Error("a topology that was never built has a graph")
	}
	g := &graph.Graph{}
	if graph.SetGraph(&h, g); graph.GraphOf(&h) != g {
		t.Error("the graph is lost")
	}
	if p := graph.PolicyOf(policy{}); p != (graph.Policy{}) {
		t.Errorf("policy %+v", p)
	}
	if p := graph.PolicyOf(policy{graph.NewPolicyField(graph.Policy{Kind: graph.Skip})}); p.Kind != graph.Skip {
		t.Errorf("policy %+v", p)
	}
}

func TestContexts(t *testing.T) {
	var c bound
	task, node, sum := new(Context), new(graph.Node), 0
	other := Receive[string, int](func(*Rec, string, int) {})
	Bind(&c, task, node, func(_ *Rec, _ string, v int) { sum += v }, map[string]any{"other": other})
	if TaskOf(&c.ContextNode) != task || NodeOf(&c.ContextNode) != node {
		t.Error("bound to another place")
	}
	if Next(&c.ContextOutput)(nil, "k", 3); sum != 3 {
		t.Errorf("sum %d", sum)
	}
	if _, ok := OutputOf(&c.ContextNode, "other").(Receive[string, int]); !ok || OutputOf(&c.ContextNode, "none") != nil {
		t.Error("outputs are mixed up")
	}
	wrong := errors.New("wrong partition")
	if err := CheckOf(&c.Check, "a"); err != nil {
		t.Errorf("unchecked: %v", err)
	}
	SetCheck(&c, func(k string) error {
		if k == "a" {
			return nil
		}
		return wrong
	})
	if CheckOf(&c.Check, "a") != nil || CheckOf(&c.Check, "b") != wrong {
		t.Error("the check is not asked")
	}
}

func TestRecordHooks(t *testing.T) {
	var r fixed
	if _, _, set := KeyOf(&r.FixedKey); set || HasKey(&r) {
		t.Error("a literal has a key")
	}
	SetFixedKey(&r, "k", true)
	if k, null, set := KeyOf(&r.FixedKey); k != "k" || !null || !set || !HasKey(&r) {
		t.Errorf("key %q, null %v, set %v", k, null, set)
	}
	var h headers
	list := []Header{{Key: "a"}}
	if SetHeaders(&h, list); len(HeadersOf(&h)) != 1 || len(ListOf(&h.Headers)) != 1 {
		t.Error("headers are lost")
	}
	codecs := TopicCodecs[string, int]{Partition: func(string, int, int) int { return 7 }}
	if e := TopicCodecsOf(topic{codecs}); e.Key != nil || e.Partition("", 0, 0) != 7 {
		t.Error("ends are lost")
	}
}
