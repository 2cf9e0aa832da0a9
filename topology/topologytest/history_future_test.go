package topologytest_test

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/topology/topologytest"
	"github.com/kolkstreams/kolk/window"
)

// Whatever the speeds, aborts and crashes, windows are those of a batch: if records of the future
// are filtered out, and if the others go through a topic of the user, or are of the future as well.
func TestWindowsIgnoreFilteredFutureRecords(t *testing.T) {
	views := topology.NewTopic("views", serde.String(), serde.String())
	through := topology.NewTopic("through", serde.String(), serde.String())
	counts := topology.NewTopic("counts", serde.String(), serde.Int64())
	for seed := range uint64(40) {
		b := topology.NewUnordered()
		s := b.Stream(views).Filter(func(_, page string) bool { return page != "wrong" }).
			SelectKey(func(_, page string) string { return page })
		if seed&1 != 0 {
			s.To(through)
			s = b.Stream(through)
		}
		s.GroupByKey().Windowed(window.Tumbling(time.Minute)).Count("windows").Final().
			Map(func(k window.Key[string], n int64) (string, int64) {
				return fmt.Sprint(k.Key, "@", k.Start().Unix()), n
			}).
			To(counts)
		top, err := b.Build()
		d := topologytest.Must(top, err, topologytest.Partitions(3), topologytest.RandomSpeeds(seed))
		began := d.At(-time.Hour)
		if seed&2 != 0 {
			began = d.At(time.Hour)
		}
		in, rng, want := d.Input(views), rand.New(rand.NewPCG(seed, 1)), make(map[string]int64)
		for i := range 120 {
			at, key, page := began.Add(time.Duration(i)*10*time.Second), fmt.Sprint(rng.IntN(9)), fmt.Sprint(rng.IntN(3))
			if rng.IntN(10) == 0 {
				in.SendAt(at.AddDate(1, 0, 0), key, "wrong")
			}
			in.SendAt(at, key, page)
			want[fmt.Sprint(page, "@", at.Truncate(time.Minute).Unix())]++
			if rng.IntN(50) == 0 {
				d.CatchUp()
			}
		}
		for page := range 3 {
			in.SendAt(began.Add(30*time.Minute), "last", fmt.Sprint(page))
		}
		d.CatchUp()
		if got := d.Output(counts).Map(); !maps.Equal(got, want) {
			t.Fatalf("seed %d: got %v, want %v", seed, got, want)
		}
	}
}

// A watermark makes results wait. So a topic of the user gets one only where it helps.
func TestWhichOwnTopicsHaveAWatermark(t *testing.T) {
	type stream = topology.Stream[string, string]
	views := topology.NewTopic("views", serde.String(), serde.String())
	through := topology.NewTopic("through", serde.String(), serde.String())
	timed := through.TimedBy(func(_, _ string) time.Time { return time.Unix(1, 0) })
	windows := func(s stream) { s.GroupByKey().Windowed(window.Tumbling(time.Minute)).Count("n") }
	for name, c := range map[string]struct {
		topic topology.Topic[string, string]
		then  func(stream)
		want  bool
	}{
		"windows":           {through, windows, true},
		"windows, two hops": {through, func(s stream) { windows(s.Repartition("again")) }, true},
		"InOrder":           {through, func(s stream) { s.InOrder("sorted", time.Second) }, true},
		"a TTL":             {through, func(s stream) { s.GroupByKey().Count("n", store.TTL(time.Hour)) }, true},
		"a plain count":     {through, func(s stream) { s.GroupByKey().Count("n", store.FiniteKeys(9)) }, false},
		"other event times": {timed, windows, false},
		"a loop":            {through, func(s stream) { windows(s); s.To(views) }, false},
	} {
		b := topology.NewUnordered()
		b.Stream(views).To(c.topic)
		c.then(b.Stream(c.topic))
		top, err := b.Build()
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		if got := graph.GraphOf(top).Subs[1].Inputs[0].HasUpstream(); got != c.want {
			t.Errorf("%s: the topic has a watermark: %v", name, got)
		}
	}
}
