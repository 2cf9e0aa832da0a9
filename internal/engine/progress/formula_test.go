package progress_test

import (
	"testing"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/progress"
)

func TestFormulaIsTheLeastOfParentsAndHolds(t *testing.T) {
	const never = progress.Never
	type times = map[string]int64
	for _, c := range []struct {
		graph string
		own   times // of sources, and of the nodes that hold
		want  int64
		by    string
		terms int
	}{
		{"a > map1 > map2 > end", times{"a": 50}, 50, "a", 1},
		{"a > map1 > end, a > map2 > end", times{"a": 50}, 50, "a", 1},
		{"a > end, b > end, c > map", times{"a": 50, "b": 40, "c": 1}, 40, "b", 3},
		{"a > hold > end", times{"a": 50, "hold": 20}, 20, "hold", 2},
		{"a > hold > end", times{"a": 50, "hold": 70}, 50, "a", 2},
		{"a > hold, a > end", times{"a": 50, "hold": 20}, 50, "a", 1},
		{"a > final1 > final2 > end", times{"a": 50}, 30, "a", 3},
		{"a > hold > final > end", times{"a": 50, "hold": 25, "final": 20}, 15, "hold", 3},
		{"a > final > end", times{"a": 50, "final": 20}, 20, "final", 2},
		{"a > final > end", times{"a": never}, never, "", 2},
		{"a > wait > end, rows > wait", times{"a": 50, "rows": 1}, 50, "a", 1},
	} {
		holds := func(n *graph.Node) bool { _, ok := c.own[n.Name]; return ok }
		f := progress.NewFormula([]*graph.Node{plan(c.graph, 1).node("end")}, holds)
		var values []progress.Value
		for _, term := range f.Terms {
			if values = append(values, progress.Value{At: never}); holds(term.Node) {
				values[len(values)-1].At = c.own[term.Node.Name]
			}
		}
		got, by := f.Least(values), ""
		if got.By >= 0 {
			by = f.Terms[got.By].Node.Name
		}
		if got.At != c.want || by != c.by || len(f.Terms) != c.terms {
			t.Errorf("%+v: %d by %q, with %d terms", c, got.At, by, len(f.Terms))
		}
	}
}
