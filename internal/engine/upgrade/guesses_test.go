package upgrade_test

import (
	"context"
	"testing"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/engine/upgrade"
	"github.com/kolkstreams/kolk/internal/state"
)

// counted has offsets for the first partitions of "in", with these values of TaskCount; 0 is none.
type counted struct {
	run
	stored []int64
}

func (c counted) At(topic string, partition int32) meta.Committed {
	if topic != "in" || int(partition) >= len(c.stored) {
		return meta.NotCommitted()
	}
	n := c.stored[partition]
	return meta.Committed{Known: true, Meta: meta.Meta{Source: meta.Source{TaskCount: meta.Number{Value: n, IsSet: n > 0}}}}
}

func (counted) Group(context.Context) ([]upgrade.Offset, error) { return nil, nil }

// The input has 5 partitions, and the internal topics have 4. Only two tasks have committed.
func TestPartitionCountIsGuessedOnlyForOffsetsOfEarlierReleases(t *testing.T) {
	in, moved := &graph.Input{Topic: graph.Topic{Name: "in"}}, &graph.Input{Topic: graph.Topic{Name: "m", Repartition: true}}
	alone, merged := &graph.Sub{Inputs: []*graph.Input{in}}, &graph.Sub{Inputs: []*graph.Input{in, moved}}
	stateful := &graph.Sub{Inputs: alone.Inputs, Stores: []*state.Decl{numbers("counts")}}
	counts := map[string]int32{"in": 5, "app-m-repartition": 4, "app-counts-changelog": 4}
	for name, c := range map[string]struct {
		sub    *graph.Sub
		stored []int64
		want   int32
	}{
		"one task has committed since a growth": {alone, []int64{2, 3}, 3},
		"the count wins over a changelog":       {stateful, []int64{3, 3}, 3},
		"0.5.0 has left no count":               {alone, []int64{0, 0}, 2},
		"0.5.0 has left a changelog":            {stateful, []int64{0, 0}, 4},
		"0.5.0 has committed after a rollback":  {stateful, []int64{3, 0}, 4},
		"a rolling deploy from 0.5.0":           {alone, []int64{0, 3}, 3},
		"0.5.0 has kept its first count":        {merged, []int64{2, 2}, 4},
	} {
		starts := upgrade.NewStarts(nil, "app", func(topic string) int32 { return counts[topic] }, counted{stored: c.stored})
		if got, err := starts.RanWith(t.Context(), c.sub, in); err != nil || got != c.want {
			t.Errorf("%s: got %d (%v), want %d", name, got, err, c.want)
		}
	}
}
