package local_test

import (
	"errors"
	"fmt"
	"log/slog"
	"strconv"
	"testing"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/local"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/store/memstore"
	"github.com/kolkstreams/kolk/topology"
)

const keys, memory = 20_000, 1 << 20

// config has two partitions with each key once. The job joins the numbers of a key's partitions.
func config(t *testing.T) (local.Config, local.Goal) {
	b, text := topology.New(), serde.String()
	b.Stream(topology.NewTopic("in", text, text)).Repartition("moved").GroupByKey().
		Reduce("joined", store.FiniteKeys(keys), func(a, b string) string { return a + b }).
		To(topology.NewTopic("out", text, text))
	top, err := b.Build()
	if err != nil {
		t.Fatal(err)
	}
	first, second := local.Partition{Topic: "in"}, local.Partition{Topic: "in", Number: 1}
	return local.Config{
		Graph: graph.GraphOf(top), Memory: memory,
		Env: engine.Env{App: "app", Context: t.Context(), Log: slog.New(slog.DiscardHandler),
			Partitions: func(string) int32 { return 2 }, Wall: func() int64 { return 1 << 40 }},
		Disk:   func() (state.Backend, error) { return memstore.New(), nil },
		Ranges: map[local.Partition]local.Range{first: {End: keys}, second: {End: keys}},
		Fetch: func(p local.Partition, r local.Range) (recs []engine.Record, next int64, _ error) {
			for next = r.From; next < min(r.End, r.From+100); next++ {
				recs = append(recs, engine.Record{Key: fmt.Append(nil, next), Value: fmt.Append(nil, p.Number),
					Time: 2*next + (next+int64(p.Number))%2, Offset: next})
			}
			return recs, next, nil
		},
	}, local.Goal{Offsets: map[local.Partition]int64{first: keys, second: keys}}
}

func TestReplayKeepsItsOrderAndItsMemory(t *testing.T) {
	backward := func(p local.Partition) int { return -int(p.Number) }
	for want, order := range map[[2]string]local.Order{{"01", "10"}: {}, {"10", "10"}: {Stage: backward, Rank: backward}} {
		c, goal := config(t)
		var r *local.Replay
		var right, queued, mostQueued, mostUsed int64
		c.Order = order
		c.Sent = func(*graph.Input, engine.Record, local.Origin) { queued++ }
		c.Output = func(_ string, rec engine.Record) error {
			if key, _ := strconv.Atoi(string(rec.Key)); string(rec.Value) == want[key%2] {
				right++
			}
			queued, mostQueued, mostUsed = queued-1, max(mostQueued, queued), max(mostUsed, r.Env.Budget.Used())
			return nil
		}
		r, err := local.Open(c)
		if err == nil {
			err = errors.Join(r.Advance(goal), r.Close())
		}
		if err != nil || right != keys || mostQueued > 1000 || mostUsed > memory/2 {
			t.Errorf("%v: %d right keys, %d queued records, %d bytes of state; %v", want, right, mostQueued, mostUsed, err)
		}
	}
}

func TestNoPolicySkipsTheErrorOfAHook(t *testing.T) {
	c, goal := config(t)
	full := errors.New("the disk is full")
	c.Env.OnProduce.Kind, c.Env.OnProcess.Kind = graph.Skip, graph.Skip
	c.Output = func(string, engine.Record) error { return full }
	r, err := local.Open(c)
	if err == nil {
		err = errors.Join(r.Advance(goal), r.Close())
	}
	if !errors.Is(err, full) {
		t.Errorf("got %v", err)
	}
}
