package topology_test

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/topology/topologytest"
)

func TestInOrderSendsByEventTime(t *testing.T) {
	in := topology.NewTopic("in", serde.String(), serde.Optional(serde.String()))
	w := run(t, func(b *topology.Builder) {
		b.Stream(in).InOrder("ordered", 3*time.Millisecond).To(topology.NewTopic("joined", serde.String(), serde.Optional(serde.String())))
	})
	if got := w.say("in a=1@10", "in b=2@8", "in a=∅@9", "in c=3@12", "in c=4@5", "in d=5@20"); got != "|||b=2@8 a=∅@9|c=4@5|a=1@10 c=3@12" {
		t.Error(got)
	}
}

// The table has the value with the latest event time for each key, in whatever order the partitions
// before the repartition topic are read.
func TestTableOfARepartitionedStreamHasTheLatestRows(t *testing.T) {
	out := topology.NewTopic("out", serde.String(), serde.String())
	b := topology.NewUnordered()
	b.Stream(words).SelectKey(func(_, v string) string { return v[:1] }).InOrder("ordered", 0).ToTable("last", few).To(out)
	top, err := b.Build()
	if err != nil {
		t.Fatal(err)
	}
	for seed := range uint64(100) {
		d := topologytest.New(t, top, topologytest.Partitions(3), topologytest.RandomSpeeds(seed))
		r := rand.New(rand.NewPCG(seed, 0))
		want := make(map[string]string)
		for i := range 200 {
			v := fmt.Sprint(string("abcde"[r.IntN(5)]), i)
			d.Input(words).SendAt(d.At(time.Duration(i)*time.Second), fmt.Sprint(r.IntN(20)), v)
			want[v[:1]] = v
		}
		got := d.Output(out)
		d.CatchUp()
		if got := got.Map(); fmt.Sprint(got) != fmt.Sprint(want) {
			t.Fatalf("seed %d: got %v, want %v", seed, got, want)
		}
	}
}
