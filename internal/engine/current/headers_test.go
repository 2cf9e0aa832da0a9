package current

import (
	"strings"
	"testing"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/input"
)

func TestOnlyHeadersThatCameInNameASchema(t *testing.T) {
	for name, want := range map[string][]any{
		"__key_schema_id": {true, false}, "__value_schema_id": {false, true},
		"trace": {false, false}, "apicurio.key.other": {false, false},
	} {
		equal(t, name, results(SchemaOf(input.Header{Key: name})), want)
		equal(t, "own "+name, OwnHeader(name, []byte("1")), input.Header{Key: name, Value: []byte("1")})
	}
	for _, what := range strings.Fields("globalId contentId contentHash groupId artifactId version encoding msgType") {
		for _, part := range []string{"key", "value"} {
			name := "apicurio." + part + "." + what
			own := OwnHeader(name, []byte("1"))
			equal(t, name, results(SchemaOf(input.Header{Key: name})), results(part == "key", part == "value"))
			equal(t, "own "+name, own, input.Header{Key: name, Value: []byte("1")})
			equal(t, "schema of own "+name, results(SchemaOf(own)), results(false, false))
		}
	}
}

func TestErasureIsMarkedByTheFirstHeader(t *testing.T) {
	headers, mark := []input.Header{{Key: "a"}}, input.Header{Key: "kolk.erasure", Value: []byte("x y")}
	erasure := &Erasure{Outputs: []string{"x", "y"}}
	marked := erasure.Mark(headers)
	equal(t, "marked", marked, []input.Header{mark, {Key: "a"}})
	equal(t, "cut", results(CutErasure(marked)), results(headers, erasure))
	equal(t, "the mark of 0.7.0", results(CutErasure([]input.Header{{Key: mark.Key, Value: []byte{}}})),
		results([]input.Header{}, &Erasure{Outputs: []string{}}))
	for _, others := range [][]input.Header{nil, headers, {{Key: "a"}, mark}} {
		equal(t, "not marked", results(CutErasure(others)), results(others, (*Erasure)(nil)))
	}
}

func TestReplayedRecordGoesOnlyToItsNode(t *testing.T) {
	child := func(parent *graph.Node) *graph.Node { return &graph.Node{Parents: []*graph.Node{parent}} }
	source := new(graph.Node)
	middle, side := child(source), child(source)
	failed, sibling := child(middle), child(middle)
	after := child(failed)
	header := input.Header{Key: ReentryHeader, Value: []byte(ReentryValue(ordersID, "my node"))}
	equal(t, "header", header.Key+"="+string(header.Value), "kolk.replay.node=01020300000000000000000000000000 my node")

	way, lacking := NewReentry(header, failed), NewReentry(header, nil)
	equal(t, "kept headers", results(way.Header(), lacking.Header()), results(header, header))
	for name, n := range map[string]*graph.Node{
		"middle": middle, "side": side, "failed": failed, "sibling": sibling, "after": after,
	} {
		equal(t, name+" is before", way.IsBefore(n), n == middle)
		equal(t, name+" is skipped", way.Skips(n.Parents[0], n), n == side || n == sibling)
		for _, none := range []*Reentry{nil, lacking} {
			equal(t, name+" without a way", none.IsBefore(n) || none.Skips(n.Parents[0], n), false)
		}
	}
}
