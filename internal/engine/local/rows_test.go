//go:build scenarios

package local_test

import (
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/local"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/topology"
)

// The row goes first, and wakes the task of the stream. That task takes its earliest record, which
// is the stream's last one.
func TestRowsMayUseUpTheStreamWhoseTurnItIs(t *testing.T) {
	b, text := topology.NewUnordered(), serde.String()
	rows := b.Stream(topology.NewTopic("rows", text, text)).Repartition("moved")
	in := topology.NewTopic("in", text, text).TimedBy(func(_, _ string) time.Time { return time.UnixMilli(1) })
	b.Stream(in).Merge(rows).To(topology.NewTopic("out", text, text))
	top, err := b.Build()
	if err != nil {
		t.Fatal(err)
	}
	c, _ := config(t)
	c.Graph, c.Order = graph.GraphOf(top), local.Order{Rows: []string{"rows"}, Streams: []string{"in"}}
	c.Ranges = map[local.Partition]local.Range{{Topic: "in"}: {End: 1}, {Topic: "rows"}: {End: 1}}
	goal := local.Goal{Offsets: map[local.Partition]int64{{Topic: "in"}: 1, {Topic: "rows"}: 1}}
	c.Fetch = func(p local.Partition, _ local.Range) ([]engine.Record, int64, error) {
		key := []byte("a") // which stays in partition 0
		return []engine.Record{{Key: key, Value: []byte(p.Topic), Time: 1000}}, 1, nil
	}
	var got []string
	c.Output = func(_ string, rec engine.Record) error {
		got = append(got, string(rec.Value))
		return nil
	}
	r, err := local.Open(c)
	if err == nil {
		err = errors.Join(r.Advance(goal), r.Close())
	}
	if want := []string{"in", "rows"}; err != nil || !slices.Equal(got, want) {
		t.Errorf("got %v, want %v; %v", got, want, err)
	}
}
