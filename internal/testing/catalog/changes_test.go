//go:build scenarios

package catalog

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/kolkstreams/kolk/internal/engine/graph"
)

func TestGrowingInputIsPlacedByTheCountOfItsBurstAndNeverLate(t *testing.T) {
	for seed := range uint64(8) {
		c := Draw(seed).Growing(rand.New(rand.NewPCG(seed, 0)))
		g := c.Growth()
		if !c.Grows() || g.To <= g.From || c.old != nil {
			t.Fatalf("seed %d has the growth %+v:\n%v", seed, g, c)
		}
		c.eachRecord(func(n *node, burst int, r Record) {
			count := n.width
			if n.grows() && burst >= g.Burst {
				count = g.To
			}
			if want := place(string(r.Key), count, n.uses("written by librdkafka")); int(r.Partition) != want {
				t.Errorf("seed %d, burst %d: %s is in %s/%d, want %d", seed, burst, r.Key, r.Topic, r.Partition, want)
			}
		})
	}
}

func TestCheckExtraFindsLostAndRepeatedRecords(t *testing.T) {
	of := func(values ...int64) (all []Record) {
		for _, v := range values {
			all = append(all, Record{Key: []byte("a"), Value: bytesOf(v)})
		}
		return all
	}
	for _, c := range []struct {
		kind    ExtraKind
		results []Record
		isRight bool
	}{
		{MergedInput, of(7), false}, {MergedInput, of(7, 7), true}, {MergedInput, of(7, 7, 7, 7), false},
		{CountEvents, nil, false}, {CountEvents, of(1, 3), true}, {CountEvents, of(3, 4), false},
		{CountRows, of(0), false}, {CountRows, of(1), true}, {CountRows, of(2), false},
	} {
		err := CheckExtra(Extra{Kind: c.kind}, c.results, of(7, 7), of(7, 7, 7))
		if (err == nil) != c.isRight {
			t.Errorf("%s with %v: %v", c.kind, c.results, err)
		}
	}
}

// A restore from before the deploy must find the partitions of the rows, and a function hides them.
func TestGrownStreamOfLibrdkafkaIsRepartitionedAsTheRefusalSays(t *testing.T) {
	c := example("Builder.Stream Stream.GroupByKey Grouped.Count", "0/a@1")
	source := c.nodes[0]
	source.growsTo, source.isForeign = 2, true
	top, err := c.Build(Hooks{Repartitions: true})
	if err != nil {
		t.Fatal(err)
	}
	inputs := graph.GraphOf(top).Inputs()
	grown := inputs[slices.IndexFunc(inputs, func(in *graph.Input) bool { return in.Repartition })]
	if p := grown.Node.Placing("app"); p.IsByValue || p.Hash.Code() != "topology.Librdkafka" {
		t.Errorf("keys are placed by %+v", p)
	}
}
