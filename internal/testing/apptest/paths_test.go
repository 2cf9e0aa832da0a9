package apptest

import (
	"testing"
	"time"

	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/window"
)

type pathStream = topology.Stream[string, string]

// twoPaths returns two streams that are to meet. s reads words.
type twoPaths func(b *topology.Builder, s pathStream) (left, right pathStream)

// detour sends a stream through a repartition topic, slowly.
func detour(s pathStream, name string) pathStream {
	return s.Peek(func(_, _ string) { <-time.After(50 * time.Millisecond) }).Repartition(name)
}

// meeting counts by minute what an operator makes of two paths.
func (paths twoPaths) meeting(operator string, from time.Time) *topology.Builder {
	b := topology.New()
	left, right := paths(b, b.Stream(words))
	switch add := func(_, v, all string) string { return all + v }; operator {
	case "merge":
		left = left.Merge(right)
	case "join":
		left = left.Join("pairs", right, window.Within(time.Second), func(x, y string) string { return x + y })
	case "cogroup":
		left = left.GroupByKey().Cogroup(add).And(right.GroupByKey(), add).Windowed(window.Tumbling(time.Minute)).
			Aggregate("pairs", serde.String()).Final().ByKey(func(_ window.Key[string], v string) string { return v }).
			FilterValues(func(v string) bool { return v == "xx" })
	}
	countViews(left.GroupByKey(), from, time.Minute)
	return b
}

// sendMinutes sends a record to words and texts for each of 20 minutes.
func (w *World) sendMinutes(from time.Time) {
	for i := range int64(20) {
		for _, topic := range []string{"words", "texts"} {
			w.produce(topic, []byte("p"), []byte("x"), from.UnixMilli()+60_000*i)
		}
	}
}

// The cases are those of "Paths meet" in docs/event-time.md, with their remedies.
func TestBacklogOnTwoPathsIsComplete(t *testing.T) {
	t.Parallel()
	direct := func(b *topology.Builder, s pathStream) (_, _ pathStream) { return b.Stream(texts), detour(s, "a") }
	both := func(b *topology.Builder, s pathStream) (_, _ pathStream) {
		return b.Stream(texts).Repartition("b"), detour(s, "a")
	}
	split := func(_ *topology.Builder, s pathStream) (_, _ pathStream) { return s, detour(s, "a") }
	far := func(_ *topology.Builder, s pathStream) (_, _ pathStream) { return s, detour(s.Repartition("b"), "a") }
	ended := func(_ *topology.Builder, s pathStream) (_, _ pathStream) {
		s = s.Repartition("c")
		return s.Repartition("b"), detour(s, "a")
	}
	for name, x := range map[string]struct {
		paths      twoPaths
		partitions int32
		maxIdle    time.Duration
	}{
		"direct":                                 {direct, 2, 0},
		"direct, one partition":                  {direct, 1, 5 * time.Second},
		"both repartitioned, one partition":      {both, 1, 0},
		"split":                                  {split, 2, 0},
		"split, two hops":                        {far, 2, 0},
		"split and repartitioned":                {ended, 2, 0},
		"split and repartitioned, one partition": {ended, 1, 5 * time.Second},
	} {
		for operator, want := range map[string]map[string]int64{
			"merge": viewCounts(19, 2), "join": viewCounts(19, 1), "cogroup": viewCounts(18, 1),
		} {
			t.Run(name+", "+operator, func(t *testing.T) {
				Run(t, map[string]int32{"words": x.partitions, "texts": x.partitions, "totals": 1}, func(w *World) {
					c, began := w.Config("app"), time.Now().Add(-time.Hour)
					c.MaxIdle = x.maxIdle
					w.sendMinutes(began)
					w.Start(x.paths.meeting(operator, began), c).Ready()
					w.Wait(15 * time.Second)
					w.Same("windows", w.Counts("totals"), want)
				})
			})
		}
	}
}

// The remedy of the notice works on the state that the application has.
func TestRemedyForSplitStreamKeepsState(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"words": 1, "texts": 1, "totals": 1}, func(w *World) {
		c, began := w.Config("app"), time.Now().Add(-time.Hour)
		paths := twoPaths(func(_ *topology.Builder, s pathStream) (_, _ pathStream) { return s, s.Repartition("a") })
		w.sendMinutes(began)
		r := w.Start(paths.meeting("merge", began), c).Ready()
		w.Wait(15 * time.Second)
		r.wantNotice("raise Config.MaxIdle", "end each path with Repartition")
		w.OK(r.Stop())
		want := viewCounts(39, 2)
		for minute := range viewCounts(19, 0) {
			want[minute] = w.Counts("totals")[minute]
		}
		c.MaxIdle = 5 * time.Second
		paths = func(_ *topology.Builder, s pathStream) (_, _ pathStream) {
			return s.Repartition("b"), s.Repartition("a")
		}
		w.sendMinutes(began.Add(20 * time.Minute))
		w.Start(paths.meeting("merge", began), c).Ready()
		w.Wait(15 * time.Second)
		w.Same("windows", w.Counts("totals"), want)
	})
}
