package progress_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/progress"
	"github.com/kolkstreams/kolk/internal/testing/sketch"
)

// planned is a graph with its plan.
type planned struct {
	*progress.Plan
	*graph.Graph
}

// plan returns the plan of some sub-topologies with "; " between them. With 0 tasks, they do not race.
func plan(text string, tasks int32) planned {
	g := sketch.Graph(strings.Split(text, "; ")...)
	if tasks == 0 {
		return planned{progress.New(g, nil), g}
	}
	return planned{progress.New(g, func(*graph.Sub) int32 { return tasks }), g}
}

func (p planned) node(name string) *graph.Node { return sketch.Node(name, p.Subs...) }

// clock returns the clock of a node, and its sub-topology.
func (p planned) clock(name string) (*progress.Clock, *graph.Sub) {
	n := p.node(name)
	s := p.Subs[slices.IndexFunc(p.Subs, func(s *graph.Sub) bool { return slices.Contains(s.Nodes, n) })]
	switch {
	case n.IsProcessor:
		return p.OfProcessor(s, n), s
	case sketch.Kind(n) == "ttl":
		return p.OfStore(s, name), s
	}
	return p.OfOperator(n), s
}

func TestClockHasALimitIfItsRecordsMayLoseTheirOrder(t *testing.T) {
	for _, c := range []struct {
		graph, clock string
		tasks        int32
		want         bool
	}{
		{"a > window", "window", 2, false},
		{"a > window, b > window", "window", 2, false},
		{"a > hold > window", "hold", 2, false},
		{"a > hold > window", "window", 0, true},
		{"a > commit > window", "window", 1, true},
		{"a > hold, a > window", "window", 2, false},
		{"a > @r; r > window", "window", 0, false},
		{"a > @r; r > window", "window", 1, false},
		{"a > @r; r > window", "window", 2, true},
		{"a > !r; r > window", "window", 2, true},
		{"a > @r; b > @r; r > window", "window", 1, true},
		{"a > hold > @r; r > @s; s > window", "window", 1, true},
		{"a > @r; r > window, b > window", "window", 1, true},
		{"a > @r; r > window, b > window", "window", 0, false},
		{"a > @r, r > window, a > window", "window", 1, true},
		{"a > @r; r > map1 > window, r > map2 > window", "window", 1, false},
		{"a > window > !a", "window", 2, false},
		{"a > call > window", "window", 1, false},
		{"a > timer > window", "window", 1, false},
		{"a > ttl > window", "window", 1, false},
		{"a > timer > window, b > window", "window", 1, true},
		{"a > wait, rows > wait", "wait", 1, false},
		{"a > wait > window, rows > wait", "wait", 1, true},
		{"a > timer, b > timer", "timer", 2, false},
		{"a > call > timer", "timer", 1, false},
		{"a > hold > ttl", "ttl", 1, true},
		{"a > @r; r > ttl", "ttl", 1, false},
		{"a > @r; r > ttl", "ttl", 2, true},
		{"a > @r; r > ttl, b > map", "ttl", 1, true},
	} {
		p := plan(c.graph, c.tasks)
		if clock, s := p.clock(c.clock); clock.HasLimit != c.want || c.want && !p.HasLimits(s) {
			t.Errorf("%+v: the clock has a limit: %v; its task: %v", c, clock.HasLimit, p.HasLimits(s))
		}
	}
}

// A star marks a lender that counts with all its partitions.
func TestLendersAreTheSourcesThatReachAClock(t *testing.T) {
	for _, c := range []struct{ graph, clock, want, withBehind string }{
		{"a > window, b > window, c > map", "window", "a b", "a b"},
		{"a > @r; r > window, b > window", "window", "a* b", "a* b"},
		{"a > timer > @r; r > window", "window", "a* timer*", "a* timer*"},
		{"a > hold > window, b > window", "hold", "a", "a b"},
		{"a > hold > @r; b > @r; r > window", "hold", "a", "a a* b*"},
		{"a > hold > @r; b > @r; r > map", "hold", "a", "a"},
		{"a > hold > regroup > @r; r > window", "hold", "a", "a"},
		{"a > hold > timer > window", "hold", "a", "a"},
		{"a > wait, rows > wait", "wait", "a rows", "a rows"},
		{"a > wait > window, rows > wait", "wait", "a", "a"},
		{"a > timer, b > map", "timer", "a b", "a b"},
		{"a > hold > timer, b > map", "timer", "a", "a"},
	} {
		clock, _ := plan(c.graph, 2).clock(c.clock)
		for withBehind, want := range map[bool]string{false: c.want, true: c.withBehind} {
			var names []string
			for _, l := range clock.Lenders(withBehind) {
				names = append(names, l.Node.Name+map[bool]string{true: "*"}[l.IsRemote])
			}
			if slices.Sort(names); strings.Join(names, " ") != want {
				t.Errorf("%s, with those behind %v: %q, want %q", c.graph, withBehind, names, want)
			}
		}
	}
}

func TestHoldKeepsOnlyAClockThatHasSomethingDue(t *testing.T) {
	const hold = 1000
	for _, c := range []struct {
		graph  string
		newest int64
		want   bool
	}{
		{"a > hold > map > !out", 9000, false},
		{"a > hold > hold2", hold, false},
		{"a > hold > hold2", hold + 1, true},
		{"a > hold > @r; r > map > final", hold + 1, true},
		{"a > hold > window", 9e9, false},
		{"a > hold > window, b > window", 9000, false},
		{"a > hold > window, b > window", 9e9, true},
		{"a > hold > regroup > @r; r > final", 9000, true},
		{"a > hold > timer", hold + 1, true},
		{"a > hold > timer2", 9000, false},
		{"a > hold > timer2 > hold2", hold + 1, true},
		{"a > hold, a > hold2", 9000, false},
	} {
		p := plan(c.graph, 2)
		hasTimers := func(n *graph.Node) bool { return n.Name == "timer" }
		if got := p.Keeps(p.node("hold"), hold, c.newest, true, hasTimers); got != c.want {
			t.Errorf("%+v: %v", c, got)
		}
	}
}

func TestSourcesMeetInClocksWithoutALimit(t *testing.T) {
	for _, c := range []struct {
		graph string
		tasks int32
		want  string
	}{
		{"a > window, b > window, c > map", 2, "a b"},
		{"a > map, b > map", 2, ""},
		{"a > @r, b > @r; r > window", 1, "a b"},
		{"a > @r, b > @r; r > window", 2, ""},
		{"a > commit > window, b > window", 1, ""},
		{"a > wait, rows > wait", 1, "a rows"},
		{"a > process, b > process", 1, ""}, // the task knows whether it has timers
		{"a > @r, b > @r; r > process", 1, "a b"},
	} {
		p := plan(c.graph, c.tasks)
		var names []string
		for _, in := range p.Inputs() {
			if p.Meets(in) && !in.HasUpstream() {
				names = append(names, in.Name)
			}
		}
		if strings.Join(names, " ") != c.want {
			t.Errorf("%+v: %q", c, names)
		}
	}
}

func TestSinkCommitsAHoldOnlyBehindAHolder(t *testing.T) {
	for text, want := range map[string]bool{"a > map > @r": false, "a > commit > @r": false, "a > hold, a > @r": false,
		"a > hold > @r": true, "a > call > @r": true, "a > timer > @r": true, "a > ttl > map > @r": true} {
		p := plan(text+", a > !out; r > window", 1)
		if sinks := p.Sinks(p.Subs[0]); len(sinks) != 1 || sinks[0].Hold.IsZero() == want {
			t.Errorf("%s: sinks %+v", text, sinks)
		}
	}
}

// drawGraph returns sub-topologies whose nodes form a cycle only through the topic "loop".
func drawGraph(t *rapid.T) string {
	subs, topics := make([][]string, rapid.IntRange(1, 4).Draw(t, "subs")), []string{"a", "b", "loop"}
	for i := 0; i < len(topics); i++ {
		path := topics[i] + rapid.SampledFrom([]string{"", fmt.Sprint(" > window", i)}).Draw(t, "state")
		to := rapid.IntRange(0, len(subs)-1).Draw(t, "sub")
		subs[to] = append(subs[to], path)
		for range rapid.IntRange(0, 2).Draw(t, "sinks") {
			next := rapid.IntRange(max(i+1, 3), max(i+1, 8)).Draw(t, "next")
			sink := fmt.Sprint([]string{"@", "!"}[next%2], "t", next)
			if next == 8 {
				sink = "!loop"
			}
			subs[to] = append(subs[to], path[strings.LastIndex(path, " ")+1:]+" > "+sink)
		}
		if len(topics) < 8 {
			topics = append(topics, fmt.Sprint("t", len(topics)))
		}
	}
	var texts []string
	for _, paths := range slices.DeleteFunc(subs, func(paths []string) bool { return paths == nil }) {
		texts = append(texts, strings.Join(paths, ", "))
	}
	return strings.Join(texts, "; ")
}

// hadWatermark is the rule of release 0.3.0, for a graph without Regroup and rows.
func hadWatermark(g *graph.Graph, s *graph.Sub, tasks int32) bool {
	flow := graph.NewFlow(graph.Parents|graph.Repartitions|graph.Rereads, g.Subs...)
	writers := func(s *graph.Sub) (all []*graph.Sub) {
		for _, in := range s.Inputs {
			var from []*graph.Sub
			for _, sink := range flow.Before[in.Node] {
				from = append(from, flow.Sub[sink])
			}
			isLoop := slices.ContainsFunc(flow.Downstream(nil, in.Node), func(n *graph.Node) bool {
				return slices.Contains(from, flow.Sub[n])
			})
			if in.Repartition || in.Linked && !isLoop {
				all = append(all, from...)
			}
		}
		slices.SortFunc(all, func(a, b *graph.Sub) int { return a.ID - b.ID })
		return slices.Compact(all)
	}
	return slices.ContainsFunc(graph.Walk(writers, s), func(x *graph.Sub) bool { return len(writers(x))*int(tasks) > 1 })
}

// The offsets of 0.3.0 have a watermark only where this rule holds.
func TestHasWatermarkFollowsTheRuleOfTheRelease(t *testing.T) {
	check := func(t interface{ Fatalf(string, ...any) }, text string, tasks int32) {
		p := plan(text, tasks)
		for _, s := range p.Subs {
			if got := p.HasWatermark(s); got != hadWatermark(p.Graph, s, tasks) {
				t.Fatalf("%s, with %d tasks: sub-topology %d had a watermark: %v", text, tasks, s.ID, got)
			}
		}
	}
	check(t, "a > !t; b > !t, t > window", 2)
	check(t, "t > window > @r; r > map, a > @s; s > !t", 1)
	rapid.Check(t, func(t *rapid.T) { check(t, drawGraph(t), rapid.Int32Range(1, 2).Draw(t, "tasks")) })

	p := plan("a > final > regroup > @r; r > @s; s > window; b > window2", 1)
	p.Subs[3].Inputs[0].AwaitsRows = true
	p.Plan = progress.New(p.Graph, func(*graph.Sub) int32 { return 1 })
	for id, want := range []bool{false, true, true, true} {
		if got := p.HasWatermark(p.Subs[id]); got != want {
			t.Errorf("with a Regroup and rows: sub-topology %d had a watermark: %v", id, got)
		}
	}
}

// Tasks share the plan, and may have inputs that it has never seen.
func TestPlanHoldsForTheMatchesOfAPattern(t *testing.T) {
	p := plan("*a > hold > ttl > @r; r > window", 2)
	s := p.Resolve([]graph.Match{{Anchor: p.Subs[0].Inputs[0], Topic: "a1"}}).Subs[0]
	if len(s.Inputs) != 2 || !p.HasLimits(s) || !p.OfStore(s, "ttl").HasLimit || !p.Plan.IsOrdered(s.Inputs[1]) ||
		!p.Meets(s.Inputs[1]) || !p.Waits(s) || len(p.Sinks(s)) != 1 {
		t.Error("the plan takes the sub-topology with a match for another one")
	}
}
