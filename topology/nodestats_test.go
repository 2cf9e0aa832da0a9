package topology_test

import (
	"strings"
	"testing"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/topology"
)

// The name of an operator with a store, of a source and of a sink does not change when something is
// declared before it. Metrics and alerts go on.
func TestNamesStayWhenTheTopologyIsEdited(t *testing.T) {
	names := func(before func(b *topology.Builder)) string {
		top := build(t, func(b *topology.Builder) {
			before(b)
			b.Stream(words).GroupBy(byValue).Count("by-word", few).To(counts)
			b.Stream(more).GroupByKey().Count("other", few).To(counts)
		})
		var out []string
		for _, s := range graph.GraphOf(top).Subs {
			for _, n := range s.Nodes {
				if !strings.HasPrefix(n.Name, "K") {
					out = append(out, n.Name)
				}
			}
		}
		return strings.Join(out, " ")
	}
	want := "words-source by-word-repartition-filter by-word-repartition-sink by-word-repartition-source " +
		"by-word by-word-stream counts-sink more-source other other-stream counts-sink-2"
	if got := names(func(*topology.Builder) {}); got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
	if got := names(func(b *topology.Builder) { b.Stream(words).Filter(keep).Peek(func(_, _ string) {}) }); got != want {
		t.Errorf("after an edit: got  %s\nwant %s", got, want)
	}
}

// A store may have a name that the user has given to another operator.
func TestNamesOfOperatorsDiffer(t *testing.T) {
	top := build(t, func(b *topology.Builder) {
		b.Stream(words, topology.Named("totals")).GroupByKey().Count("totals", few)
	})
	if text := top.Describe(); !strings.Contains(text, "Source: totals (") ||
		!strings.Contains(text, "Processor: totals-2 (stores: [totals])") {
		t.Error(text)
	}
}
