package graph_test

import (
	"maps"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/kolkstreams/kolk/internal/engine/graph"
)

func user(name string) *graph.Input { return &graph.Input{Topic: graph.Topic{Name: name}} }

func again(name string, partitions int32) *graph.Input {
	return &graph.Input{Topic: graph.Topic{Name: name, Repartition: true}, Partitions: partitions}
}

// sub returns a sub-topology that reads inputs and writes repartition topics.
func sub(inputs []*graph.Input, writes ...string) *graph.Sub {
	s := &graph.Sub{Inputs: inputs}
	for _, w := range writes {
		s.Outputs = append(s.Outputs, &graph.Output{Topic: graph.Topic{Name: w, Repartition: true}})
	}
	return s
}

func alike(s *graph.Sub, inputs ...int) *graph.Sub {
	s.Copartitioned = append(s.Copartitioned, graph.Copartition{Node: &graph.Node{Name: "join", Place: "main.go:7"},
		Inputs: inputs})
	return s
}

// follower returns the internal topic of a foreign-key join that has as many partitions as another
// input.
func follower(name, ending string, of *graph.Input) *graph.Input {
	return &graph.Input{Topic: graph.Topic{Name: name, Repartition: true, Ending: ending}, Follows: of}
}

// foreign returns the two sub-topologies of a foreign-key join. The left one also reads more.
// leftWrites and rightWrites are repartition topics that they write.
func foreign(left, right *graph.Input, more *graph.Input, leftWrites, rightWrites string) []*graph.Sub {
	l := sub([]*graph.Input{left, follower("f", "response", left)}, leftWrites)
	if more != nil {
		l.Inputs = append(l.Inputs, more)
		l = alike(l, 1, 2)
	}
	r := sub([]*graph.Input{right, follower("f", "registration", right)}, rightWrites)
	l.Outputs = append(l.Outputs, &graph.Output{Topic: r.Inputs[1].Topic})
	r.Outputs = append(r.Outputs, &graph.Output{Topic: l.Inputs[1].Topic})
	return []*graph.Sub{l, r}
}

// The inputs of a foreign-key join may have different partition counts. Each of the join's internal
// topics follows one of the two inputs.
func TestPartitionCountsOfForeignJoins(t *testing.T) {
	for _, c := range []struct {
		name                string
		subs                []*graph.Sub
		left, right         string // topics with the counts of the response and registration topics
		wantLeft, wantRight int32
	}{
		{"users' topics", foreign(user("a"), user("b"), nil, "", ""), "a", "b", 4, 6},
		{"repartition topics", append(foreign(again("l", 0), again("r", 0), nil, "", ""),
			sub([]*graph.Input{user("a")}, "l"), sub([]*graph.Input{user("b")}, "r")),
			"app-l-repartition", "app-r-repartition", 4, 6},
		{"the left side writes the right one's", foreign(user("a"), again("r", 0), nil, "r", ""), "a", "app-r-repartition", 4, 4},
		{"the right side writes the left one's", foreign(again("l", 0), user("b"), nil, "", "l"), "app-l-repartition", "b", 6, 6},
		{"the result is joined with a repartition topic",
			append(foreign(user("a"), user("b"), again("z", 0), "", ""), sub([]*graph.Input{user("b")}, "z")),
			"a", "app-z-repartition", 4, 4},
		{"both are repartition topics", append(foreign(again("l", 0), user("b"), again("z", 0), "", ""),
			sub([]*graph.Input{user("a")}, "l"), sub([]*graph.Input{user("b")}, "z")),
			"app-l-repartition", "app-z-repartition", 6, 6},
	} {
		t.Run(c.name, func(t *testing.T) {
			got, bad := graph.PartitionCounts(&graph.Graph{Subs: c.subs}, "app", map[string]int32{"a": 4, "b": 6})
			if len(bad) > 0 {
				t.Fatalf("misfits %+v", bad)
			}
			if got[c.left] != c.wantLeft || got["app-f-response"] != c.wantLeft || got[c.right] != c.wantRight {
				t.Errorf("got %v", got)
			}
			if n := got["app-f-registration"]; n != got[c.subs[1].Inputs[0].Full("app")] {
				t.Errorf("%d partitions of the registration topic: %v", n, got)
			}
		})
	}
	subs := foreign(user("a"), user("b"), user("c"), "", "")
	if _, bad := graph.PartitionCounts(&graph.Graph{Subs: subs}, "app",
		map[string]int32{"a": 4, "b": 6, "c": 5}); len(bad) != 1 || bad[0].Topic != "c" ||
		!strings.Contains(bad[0].Problem, "a has 4") {
		t.Errorf("misfits %+v", bad)
	}
}

func TestPartitionCounts(t *testing.T) {
	for _, c := range []struct {
		name  string
		subs  []*graph.Sub
		count map[string]int32
		want  map[string]int32
		bad   string // words in the topic, problem and remedy of the misfit
	}{
		{"the largest source", []*graph.Sub{sub([]*graph.Input{user("a"), user("b")}, "r"),
			sub([]*graph.Input{again("r", 0)})},
			map[string]int32{"a": 3, "b": 5}, map[string]int32{"a": 3, "b": 5, "app-r-repartition": 5}, ""},
		{"what is there does not count", []*graph.Sub{sub([]*graph.Input{user("a")}, "r"),
			sub([]*graph.Input{again("r", 0)})},
			map[string]int32{"a": 3, "app-r-repartition": 9}, map[string]int32{"a": 3, "app-r-repartition": 3}, ""},
		{"asked for", []*graph.Sub{sub([]*graph.Input{user("a")}, "r"), sub([]*graph.Input{again("r", 7)})},
			map[string]int32{"a": 3}, map[string]int32{"a": 3, "app-r-repartition": 7}, ""},
		{"a chain, in any order", []*graph.Sub{sub([]*graph.Input{again("s", 0)}), sub([]*graph.Input{again("r", 0)}, "s"),
			sub([]*graph.Input{user("a")}, "r")},
			map[string]int32{"a": 4}, map[string]int32{"a": 4, "app-r-repartition": 4, "app-s-repartition": 4}, ""},
		{"a chain after one that was asked for", []*graph.Sub{sub([]*graph.Input{user("a")}, "r"),
			sub([]*graph.Input{again("r", 2)}, "s"), sub([]*graph.Input{again("s", 0)})},
			map[string]int32{"a": 4}, map[string]int32{"a": 4, "app-r-repartition": 2, "app-s-repartition": 2}, ""},
		{"joined with a topic of the user's", []*graph.Sub{sub([]*graph.Input{user("a")}, "r"),
			alike(sub([]*graph.Input{again("r", 0), user("b")}), 0, 1)},
			map[string]int32{"a": 4, "b": 6}, map[string]int32{"a": 4, "b": 6, "app-r-repartition": 6}, ""},
		{"two repartition topics joined", []*graph.Sub{sub([]*graph.Input{user("a")}, "r"),
			sub([]*graph.Input{user("b")}, "s"), alike(sub([]*graph.Input{again("r", 0), again("s", 0)}), 0, 1)},
			map[string]int32{"a": 4, "b": 6}, map[string]int32{"a": 4, "b": 6, "app-r-repartition": 6, "app-s-repartition": 6}, ""},
		{"joined behind two chains, as in earlier releases", []*graph.Sub{
			alike(sub([]*graph.Input{user("x"), again("A", 0), again("B", 0)}), 1, 2),
			sub([]*graph.Input{user("a")}, "r"), sub([]*graph.Input{again("r", 0)}, "A"),
			sub([]*graph.Input{user("b")}, "s"), sub([]*graph.Input{again("s", 0)}, "B")},
			map[string]int32{"x": 1, "a": 2, "b": 6}, map[string]int32{"x": 1, "a": 2, "b": 6, "app-r-repartition": 2,
				"app-s-repartition": 6, "app-A-repartition": 6, "app-B-repartition": 6}, ""},
		{"one of them asked for", []*graph.Sub{sub([]*graph.Input{user("a")}, "r"), sub([]*graph.Input{user("b")}, "s"),
			alike(sub([]*graph.Input{again("r", 3), again("s", 0)}), 0, 1)},
			map[string]int32{"a": 4, "b": 6}, map[string]int32{"a": 4, "b": 6, "app-r-repartition": 3, "app-s-repartition": 3}, ""},
		{"topics of the user's that differ", []*graph.Sub{alike(sub([]*graph.Input{user("a"), user("b")}), 0, 1)},
			map[string]int32{"a": 4, "b": 6}, nil, `b it has 6 partitions and a has 4 at "join" (main.go:7)`},
		{"asked for against the user's", []*graph.Sub{sub([]*graph.Input{user("a")}, "r"),
			alike(sub([]*graph.Input{user("b"), again("r", 3)}), 0, 1)},
			map[string]int32{"a": 4, "b": 6}, nil, "app-r-repartition it has 3 partitions and b has 6 same topology.Partitions"},
		{"a circle", []*graph.Sub{sub([]*graph.Input{again("r", 0)}, "s"), sub([]*graph.Input{again("s", 0)}, "r")},
			nil, nil, "app-r-repartition cannot be derived give topology.Partitions"},
		{"a circle of two with a way in", []*graph.Sub{sub([]*graph.Input{user("a"), again("s", 0)}, "r"),
			sub([]*graph.Input{again("r", 0)}, "s")},
			map[string]int32{"a": 4}, map[string]int32{"a": 4, "app-r-repartition": 4, "app-s-repartition": 4}, ""},
		{"a circle with a way in", []*graph.Sub{sub([]*graph.Input{user("a"), again("r", 0)}, "r")},
			map[string]int32{"a": 4}, map[string]int32{"a": 4, "app-r-repartition": 4}, ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			got, bad := graph.PartitionCounts(&graph.Graph{Subs: c.subs}, "app", c.count)
			if c.bad == "" {
				if len(bad) > 0 {
					t.Fatalf("misfits %+v", bad)
				}
				if d := cmp.Diff(c.want, got); d != "" {
					t.Error(d)
				}
				return
			}
			if len(bad) == 0 {
				t.Fatalf("no misfit: %v", got)
			}
			text := bad[0].Topic + " " + bad[0].Problem + " " + bad[0].Remedy
			for word := range strings.FieldsSeq(c.bad) {
				if !strings.Contains(text, word) {
					t.Errorf("misfit %q lacks %q", text, word)
				}
			}
		})
	}
}

func TestTasks(t *testing.T) {
	s := sub([]*graph.Input{user("a"), user("b")})
	s.ID = 3
	if n := s.Tasks("app", map[string]int32{"a": 2, "b": 5}); n != 5 {
		t.Errorf("%d tasks", n)
	}
	if id := s.TaskID(4); id != "3_4" {
		t.Errorf("id %s", id)
	}
}

func TestTopicNames(t *testing.T) {
	for want, topic := range map[string]graph.Topic{"orders": {Name: "orders"},
		"app-words-repartition":    {Name: "words", Repartition: true},
		"app-words-v2-repartition": {Name: "words", Repartition: true, Version: 2}} {
		if got := topic.Full("app"); got != want {
			t.Errorf("%s, not %s", got, want)
		}
	}
}

// chained has the topics a and b joined, b and c joined, and d and e alone. An internal topic with
// 7 partitions is joined with f.
func chained() *graph.Graph {
	in := func(name string) *graph.Input { return &graph.Input{Topic: graph.Topic{Name: name}} }
	internal := &graph.Input{Topic: graph.Topic{Name: "x", Repartition: true}, Partitions: 7}
	return &graph.Graph{Subs: []*graph.Sub{
		{Inputs: []*graph.Input{in("a"), in("b"), in("d")}, Copartitioned: []graph.Copartition{{Inputs: []int{0, 1}}}},
		{Inputs: []*graph.Input{in("b"), in("c")}, Copartitioned: []graph.Copartition{{Inputs: []int{0, 1}}}},
		{Inputs: []*graph.Input{internal, in("f")}, Copartitioned: []graph.Copartition{{Inputs: []int{0, 1}}},
			Outputs: []*graph.Output{
				{Topic: graph.Topic{Name: "e"}}, {Topic: graph.Topic{Name: "each"}, Dynamic: true}, {Topic: internal.Topic},
			}},
	}, DeadLetters: []string{"dead"}}
}

func TestMissingTopicsGetThePartitionsOfThoseTheyAreJoinedWith(t *testing.T) {
	for _, c := range []struct{ count, want map[string]int32 }{
		{nil, map[string]int32{"a": 3, "b": 3, "c": 3, "d": 3, "e": 3, "f": 7, "dead": 3}},
		{map[string]int32{"c": 4, "d": 5, "dead": 1},
			map[string]int32{"a": 4, "b": 4, "c": 4, "d": 5, "e": 3, "f": 7, "dead": 1}},
		// The existing topics do not fit together.
		{map[string]int32{"a": 4, "c": 5}, map[string]int32{"a": 4, "b": 4, "c": 5, "d": 3, "e": 3, "f": 7, "dead": 3}},
	} {
		got := graph.FillPartitionCounts(chained(), "app", c.count, 3)
		delete(got, "app-x-repartition")
		if !maps.Equal(got, c.want) {
			t.Errorf("%v: got %v, want %v", c.count, got, c.want)
		}
	}
}
