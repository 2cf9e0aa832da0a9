package topology_test

import (
	"testing"
	"time"

	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/topology/topologytest"
	"github.com/kolkstreams/kolk/window"
)

func TestShorterGraceSendsTheWindowsThatItCloses(t *testing.T) {
	spec, in := window.Tumbling(time.Minute), topology.NewTopic("in", serde.String(), serde.String())
	results := topology.NewTopic("out", window.KeySerde(serde.String(), spec), serde.Int64())
	version := func(grace time.Duration) *topology.Topology {
		b := topology.NewUnordered()
		b.Stream(in).GroupByKey().Windowed(spec.Grace(grace)).Count("views").Final().To(results)
		top, err := b.Build()
		if err != nil {
			t.Fatal(err)
		}
		return top
	}
	d := topologytest.New(t, version(time.Hour))
	d.Input(in).SendAt(d.At(0), "k", "1")
	d.Input(in).SendAt(d.At(10*time.Minute), "k", "2")
	if err := d.Upgrade(version(0)); err != nil {
		t.Fatal(err)
	}
	d.Input(in).SendAt(d.At(10*time.Minute), "k", "3")
	d.Input(in).SendAt(d.At(11*time.Minute), "k", "4")
	out := d.Output(results)
	out.Next(window.Of("k", d.At(0), d.At(time.Minute)), 1)
	out.Next(window.Of("k", d.At(10*time.Minute), d.At(11*time.Minute)), 2)
	out.None()
}
