package progress_test

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/watermark"
	"github.com/kolkstreams/kolk/internal/state"
)

// build returns a graph of sub-topologies that texts such as "orders, back -> regions" describe:
// this one reads two topics and writes one. A topic that any of them writes is a repartition topic.
// For an output such as "~sums", records are sent up to 10 ms after their event time.
func build(subs ...string) *graph.Graph {
	g := new(graph.Graph)
	written := strings.Join(subs, "\n")
	for i, text := range subs {
		s := &graph.Sub{ID: i}
		from, to, _ := strings.Cut(text, " -> ")
		for _, name := range strings.Split(from, ", ") {
			n := &graph.Node{Name: name}
			s.Nodes = append(s.Nodes, n)
			s.Inputs = append(s.Inputs, &graph.Input{Topic: topic(name, written), Node: n})
		}
		for _, name := range strings.Split(to, ", ") {
			if name == "" {
				continue
			}
			n := &graph.Node{Name: "to " + name, Parents: slices.Clone(s.Nodes)}
			if bare, holds := strings.CutPrefix(name, "~"); holds {
				name, n.Earliest = bare, func(at int64) int64 { return at - 10 }
			}
			s.Outputs = append(s.Outputs, &graph.Output{Topic: graph.Topic{Name: name, Repartition: true}, Node: n})
		}
		g.Subs = append(g.Subs, s)
	}
	return g
}

func topic(name, written string) graph.Topic {
	for line := range strings.Lines(written) {
		_, to, _ := strings.Cut(strings.TrimSpace(line), " -> ")
		if slices.Contains(strings.Split(strings.ReplaceAll(to, "~", ""), ", "), name) {
			return graph.Topic{Name: name, Repartition: true}
		}
	}
	return graph.Topic{Name: name}
}

// reads returns a partition with more records to read.
func reads(at int64) watermark.Partition { return watermark.Partition{Time: at, Clock: at, Sent: at} }

// ended returns a partition that was read to its end.
func ended(at int64) watermark.Partition {
	return watermark.Partition{Time: at, Clock: at, Sent: at, Read: true}
}

// held returns a partition that was read to its end, by a task whose stream time is earlier.
func held(at, clock int64) watermark.Partition {
	return watermark.Partition{Time: at, Clock: clock, Sent: at, Read: true}
}

type partitions map[string][]watermark.Partition

func TestWatermark(t *testing.T) {
	two := []string{"orders -> regions", "regions -> sums", "sums"}
	holds := []string{"orders -> regions", "regions -> ~sums", "sums"}
	circle := []string{"orders -> regions", "regions, back -> counts", "counts -> back", "regions"}
	for name, x := range map[string]struct {
		subs  []string
		of    int
		input partitions
		want  int64
		by    string
	}{
		"the slowest partition":                                   {two, 1, partitions{"orders": {reads(500), reads(300), reads(400)}}, 300, "orders/1"},
		"a partition that has been read does not count":           {two, 1, partitions{"orders": {reads(500), ended(300), ended(-1)}}, 500, "orders/0"},
		"a topic with few records: results may still come of it":  {[]string{"orders, refunds -> sums", "sums"}, 1, partitions{"orders": {reads(500)}, "refunds": {reads(300)}}, 300, "refunds/0"},
		"nothing is left":                                         {two, 1, partitions{"orders": {ended(500), ended(300)}}, 500, ""},
		"a partition of which nothing has been read":              {two, 1, partitions{"orders": {reads(500), reads(-1)}}, -1, "orders/1"},
		"two hops: the task between is slower":                    {two, 2, partitions{"orders": {reads(500)}, "regions": {reads(200), reads(300)}}, 200, "regions/0"},
		"two hops: the source is slower":                          {two, 2, partitions{"orders": {reads(100)}, "regions": {ended(100), ended(100)}}, 100, "orders/0"},
		"two hops: a task has results that come without a record": {two, 2, partitions{"orders": {ended(500)}, "regions": {held(400, 250), ended(500)}}, 250, "regions/0"},
		"two hops: nothing is left":                               {two, 2, partitions{"orders": {ended(500)}, "regions": {ended(400), ended(500)}}, 500, ""},
		"an operator holds results back":                          {holds, 2, partitions{"orders": {reads(500)}, "regions": {ended(500)}}, 490, "orders/0"},
		"nobody in a circle waits for himself":                    {circle, 1, partitions{"orders": {ended(500)}, "regions": {held(500, 100)}, "back": {held(400, 100)}, "counts": {held(400, 50)}}, 500, ""},
		"a circle waits for its source":                           {circle, 1, partitions{"orders": {reads(300)}, "regions": {reads(100)}, "back": {reads(100)}, "counts": {reads(50)}}, 300, "orders/0"},
	} {
		t.Run(name, func(t *testing.T) {
			g := build(x.subs...)
			at, by := watermark.New(g).Watermark(g.Subs[x.of],
				func(in *graph.Input) []watermark.Partition { return x.input[in.Name] })
			holder := ""
			if by.Input != nil {
				holder = fmt.Sprint(by.Input.Name, "/", by.Partition)
			}
			if at != x.want || holder != x.by {
				t.Errorf("%d because of %q, want %d because of %q", at, holder, x.want, x.by)
			}
		})
	}
}

func TestWatermarkWherePathsMeet(t *testing.T) {
	check := func(what string, g *graph.Graph, of int, input partitions, want int64) {
		look := func(in *graph.Input) []watermark.Partition { return input[in.Name] }
		if at, _ := watermark.New(g).Watermark(g.Subs[of], look); at != want {
			t.Errorf("%s: %d, want %d", what, at, want)
		}
	}
	input := partitions{"orders": {ended(100)}, "regions": {ended(100)}, "visits": {held(500, 200)}}
	check("results of a direct input wait", build("orders -> regions", "regions, visits -> ~sums", "sums"), 2, input, 190)
	check("nothing waits", build("orders -> regions", "regions, visits -> sums", "sums"), 2, input, 500)

	g := build("orders, back -> out", "out -> back")
	input = partitions{"orders": {held(500, 50)}, "out": {reads(100)}, "back": {held(100, 50)}}
	for _, s := range g.Subs {
		s.Stores = []*state.Decl{{Retention: 100}}
	}
	check("a loop", g, 0, input, 500)
	g.Subs[0].Inputs[1].Outputs = []int{}
	check("the end of a detour", g, 0, input, 100)
	check("within a detour", g, 1, input, 500)
	g.Subs[0].Stores = nil
	check("a detour to no window", g, 0, input, 500)
}

// If only one task writes a topic, its records cannot overtake each other. Then the largest event
// time received is as good as a watermark.
func TestNeeded(t *testing.T) {
	g := build("orders -> regions", "regions -> sums", "sums", "visits")
	p := watermark.New(g)
	for _, x := range []struct {
		tasks int32
		want  []bool
	}{{1, []bool{false, false, false, false}}, {2, []bool{false, true, true, false}}} {
		for i, want := range x.want {
			if got := p.Needed(g.Subs[i], func(s *graph.Sub) int32 {
				if s.ID == 0 {
					return x.tasks
				}
				return 1
			}); got != want {
				t.Errorf("%d tasks: sub-topology %d needs a watermark: %v", x.tasks, i, got)
			}
		}
	}
}

// What a sub-topology writes may meet other records several hops later.
func TestRecordsMeetOverAllHops(t *testing.T) {
	g := build("orders -> regions", "regions -> sums", "sums", "visits")
	p := watermark.New(g)
	for tasks, want := range map[int32][]bool{1: {false, false, false, false}, 2: {true, true, false, false}} {
		for i, want := range want {
			if got := p.Meets(g.Subs[i], func(*graph.Sub) int32 { return tasks }); got != want {
				t.Errorf("%d tasks: the records of sub-topology %d meet others: %v", tasks, i, got)
			}
		}
	}
}

func TestSourcesWaitForTheSlowestThatTheyMeet(t *testing.T) {
	const never = math.MaxInt64
	g := build("orders, refunds -> regions", "visits -> regions", "regions", "prices")
	g.Subs[2].Stores = []*state.Decl{{Retention: 100}}
	p := watermark.New(g)
	still := func(at int64) watermark.Partition {
		x := reads(at)
		x.Still = time.Minute
		return x
	}
	for name, x := range map[string]struct {
		orders, refunds, visits []watermark.Partition
		order, visit            []int64 // limits by partition
	}{
		"the slowest one waits for the next": {
			orders: []watermark.Partition{reads(700)}, visits: []watermark.Partition{reads(300), reads(400)},
			order: []int64{400}, visit: []int64{500, 400}},
		"a source that was read to its end does not count": {
			orders: []watermark.Partition{reads(700)}, visits: []watermark.Partition{ended(300), reads(400)},
			order: []int64{500}, visit: []int64{500, 800}},
		"a source that is stuck does not count": {
			orders: []watermark.Partition{reads(700)}, visits: []watermark.Partition{still(200), reads(400)},
			order: []int64{500}, visit: []int64{500, 800}},
		"a source that waits for the slowest one is not stuck": {
			orders: []watermark.Partition{still(700)}, visits: []watermark.Partition{reads(300), still(800)},
			order: []int64{400}, visit: []int64{800, 400}},
		"a source that is alone waits for nobody": {
			orders: []watermark.Partition{ended(700)}, visits: []watermark.Partition{ended(300), reads(400)},
			order: []int64{500}, visit: []int64{500, never}},
		"nothing is left": {
			orders: []watermark.Partition{ended(700)}, visits: []watermark.Partition{ended(300)},
			order: []int64{never}, visit: []int64{never}},
		"the next refund comes much later": {
			orders: []watermark.Partition{reads(500), reads(600)}, refunds: []watermark.Partition{still(-1)},
			visits: []watermark.Partition{reads(700)}, order: []int64{700, 600}, visit: []int64{600}},
	} {
		t.Run(name, func(t *testing.T) {
			of := partitions{"orders": x.orders, "refunds": x.refunds, "visits": x.visits, "prices": {reads(1)}}
			look := func(in *graph.Input) []watermark.Partition { return of[in.Name] }
			if got := p.Limits(g.Subs[0], look); !slices.Equal(got, x.order) {
				t.Errorf("limits of orders: %d, want %d", got, x.order)
			}
			if got := p.Limits(g.Subs[1], look); !slices.Equal(got, x.visit) {
				t.Errorf("limits of visits: %d, want %d", got, x.visit)
			}
		})
	}
}

// While the partitions only move on, the watermark must never go back.
func TestWatermarkGoesOn(t *testing.T) {
	g := build("orders -> regions", "regions -> ~sums", "sums")
	p, last := watermark.New(g), int64(math.MinInt64)
	for step := range int64(20) {
		orders, regions := reads(100+10*step), held(90+10*step, 80+10*step)
		if step > 15 {
			orders.Read = true
		}
		at, _ := p.Watermark(g.Subs[2], func(in *graph.Input) []watermark.Partition {
			return map[string][]watermark.Partition{"orders": {orders}, "regions": {regions}}[in.Name]
		})
		if at < last {
			t.Errorf("step %d: %d after %d", step, at, last)
		}
		last = at
	}
}
