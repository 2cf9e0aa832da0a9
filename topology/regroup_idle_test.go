package topology_test

import (
	"testing"
	"time"

	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/topology/topologytest"
	"github.com/kolkstreams/kolk/window"
)

// The result is later than all records that any task has read.
func TestRegroupedWindowClosesAfterCloseIdleHasClosedTheLastOne(t *testing.T) {
	for partitions := 1; partitions <= 2; partitions++ {
		w, b := window.Tumbling(time.Minute), topology.NewUnordered()
		in := topology.NewTopic("in", serde.String(), serde.Int64())
		out := topology.NewTopic("out", window.KeySerde(serde.String(), w), serde.Int64())
		b.Stream(in).GroupByKey().Windowed(w).Count("counts").Final().
			Regroup(func(_ window.Key[string], n int64) (string, int64) { return "all", n }).Count("keys").Final().To(out)
		top, err := b.Build()
		if err != nil {
			t.Fatal(err)
		}
		d := topologytest.New(t, top, topologytest.Partitions(partitions), topologytest.CloseIdle(time.Second))
		keys := d.Output(out)
		for i, key := range []string{"a", "b", "c", "d"} {
			d.Input(in).SendAt(d.At(time.Duration(i)*time.Second), key, 1)
		}
		d.Advance(time.Hour)
		keys.Next(window.Of("all", d.At(0), d.At(time.Minute)), 4)
		keys.None()
	}
}
