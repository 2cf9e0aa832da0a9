package topologytest_test

import (
	"testing"
	"time"

	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/topology/topologytest"
	"github.com/kolkstreams/kolk/window"
)

// Each join holds the record for a second of event time, and gets no other.
func TestOneAdvanceNudgesEachOperatorOfAChain(t *testing.T) {
	in, out := topology.JSONTopic[string]("in"), topology.JSONTopic[string]("out")
	b := topology.NewStrict(0)
	b.DefaultJSON()
	all := b.Stream(in)
	none := all.Filter(func(_, _ string) bool { return false })
	chain := all.Filter(func(_, v string) bool { return v != "tick" })
	for _, name := range []string{"a", "b", "c"} {
		chain = chain.LeftJoin(name, none, window.Within(time.Second), func(v string, _ *string) string {
			return v + name
		}).Repartition("after-" + name)
	}
	chain.To(out)
	top, err := b.Build()
	if err != nil {
		t.Fatal(err)
	}
	d := topologytest.New(t, top)
	d.Input(in).SendAt(d.At(0), "k", "-")
	d.Input(in).SendAt(d.At(30*time.Minute), "k", "tick")
	d.Advance(time.Hour)
	if got := d.Output(out).Map()["k"]; got != "-abc" {
		t.Errorf("got %q, want -abc", got)
	}
}
