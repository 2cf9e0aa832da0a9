package topologytest_test

import (
	"testing"
	"time"

	"github.com/kolkstreams/kolk/processor"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/topology/topologytest"
)

type postdater struct{}

func (postdater) Process(c *processor.Context[string, string], r processor.Record[string, string]) error {
	r.Time = r.Time.Add(time.Minute)
	c.Forward(r)
	return nil
}

// The repartition topic has later times than the former input, as if its successor had run already.
func TestUpgradeReplacesAnInputWhoseProcessorSendsLaterTimes(t *testing.T) {
	count := func(in topology.Topic[string, string]) *topology.Topology {
		return topologyOf(t, func(b *topology.Builder) {
			b.Stream(in).Process("later", func() postdater { return postdater{} }).Repartition("keys").
				GroupByKey().Count("counts", store.FiniteKeys(100)).To(saleCounts)
		})
	}
	successor := topology.NewTopic("successor", serde.String(), serde.String())
	d := topologytest.New(t, count(purchases))
	d.Input(purchases).Send("ann", "tea")
	if err := d.Upgrade(count(successor)); err != nil {
		t.Fatal(err)
	}
	d.Input(successor).Send("ann", "tea")
	if got := d.Output(saleCounts).Map()["ann"]; got != 2 {
		t.Errorf("got the count %d, want 2", got)
	}
}
