//go:build scenarios

package apptest

import (
	"fmt"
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
	b := topology.NewUnordered()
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

// One path is faster than the other, because that has a repartition topic.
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
	for name, paths := range map[string]twoPaths{
		"direct": direct, "both repartitioned": both, "split": split, "split, two hops": far,
		"split and repartitioned": ended,
	} {
		for i := range 6 {
			operator, partitions, want := []string{"merge", "join", "cogroup"}[i/2], int32(1+i%2), viewCounts(19, 1)
			if operator == "merge" {
				want = viewCounts(19, 2)
			}
			t.Run(fmt.Sprintf("%s, %s, %d", name, operator, partitions), func(t *testing.T) {
				Run(t, map[string]int32{"words": partitions, "texts": partitions, "totals": 1}, func(w *World) {
					c, began := w.Config("app"), time.Now().Add(-time.Hour)
					w.sendMinutes(began)
					w.Start(paths.meeting(operator, began), c).Ready()
					w.Wait(15 * time.Second)
					w.Same("windows", w.Counts("totals"), want)
				})
			})
		}
	}
}
