package topologytest_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/topology/topologytest"
)

func TestCatchUpReturnsWhileRecordsWaitBetweenRepartitionTopics(t *testing.T) {
	in, out := topology.JSONTopic[string]("in"), topology.JSONTopic[string]("out")
	swap := func(key, value string) (string, string) { return value, key }
	for seed := range uint64(6) {
		b := topology.New()
		b.DefaultJSON()
		b.Stream(in).Map(swap).Repartition("there").Map(swap).ToTable("back", store.FiniteKeys(10)).To(out)
		top, err := b.Build()
		if err != nil {
			t.Fatal(err)
		}
		d := topologytest.New(t, top, topologytest.Partitions(4), topologytest.RandomSpeeds(seed),
			topologytest.MaxIdle(2*time.Second))
		for i := range 500 {
			d.Input(in).Send("a", fmt.Sprint(i))
		}
		d.CatchUp()
		results := d.Output(out)
		results.None() // the other partitions may have earlier records on their way
		d.End()
		if got := results.Map()["a"]; got != "499" {
			t.Errorf("seed %d: got %q, want 499", seed, got)
		}
	}
}
