package recipes

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/kolkstreams/kolk/processor"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/topology/topologytest"
)

var seen = store.NewKeyValue("seen", serde.String(), serde.Int64(), store.FiniteKeys(100_000))

type tally struct{}

func (tally) Process(ctx *processor.Context[string, string], r processor.Record[string, scan]) error {
	ctx.Store(seen).Update(r.Key, func(n int64, _ bool) (int64, bool) { return n + 1, true })
	return nil
}

type reset struct{}

func (reset) Process(ctx *processor.Context[string, int64], r processor.Record[string, int]) error {
	counts := ctx.Store(seen)
	for parcel, n := range counts.All() {
		counts.Delete(parcel)
		ctx.Forward(r.WithKey(parcel).WithValue(n))
	}
	return nil
}

func Example_commandToAllTasks() {
	b := builder()
	const partitions = 4 // of scans and of resets
	resets := topology.JSONTopic[int]("resets").PartitionedBy(func(_ string, partition, _ int) int { return partition })
	cleared := topology.JSONTopic[int64]("cleared")
	b.Stream(scans).Process("tally", func() tally { return tally{} }, seen, topology.PerTask())
	b.Stream(resets).Process("reset", func() reset { return reset{} }, seen, topology.PerTask()).To(cleared)
	top, err := b.Build()
	d := topologytest.Must(top, err, topologytest.Partitions(partitions))
	for i := range 200 {
		d.Input(scans).Send(fmt.Sprint("p", i), scan{At: at(9, 0)})
	}
	for partition := range partitions {
		d.Input(resets).Send("all", partition) // in a service: app.Send
	}
	fmt.Println(len(d.Output(cleared).Map()), "parcels")
	// Output: 200 parcels
}

var (
	waiting = store.NewList("waiting", serde.String(), serde.String(), store.FiniteKeys(100_000))
	flushes = store.NewTimers("flushes", serde.String())
)

type batchContext = processor.FixedKeyContext[string, []string]

type batcher struct {
	size   int
	timers *store.Timers[string]
}

func (p *batcher) Init(ctx *batchContext) error {
	p.timers = ctx.Timers(flushes, processor.WallTime, func(key, _ string, _ time.Time) error {
		p.flush(ctx, key, ctx.StreamTime())
		return nil
	})
	return nil
}

func (p *batcher) Process(ctx *batchContext, r processor.FixedKeyRecord[string, string]) error {
	list := ctx.Store(waiting)
	list.Append(r.Key(), r.Value)
	switch n := list.Len(r.Key()); {
	case n >= p.size:
		p.flush(ctx, r.Key(), r.Time) // stream time may still be zero
	case n == 1:
		p.timers.Set(r.Key(), "flush", ctx.WallTime().Add(time.Second))
	}
	return nil
}

func (p *batcher) flush(ctx *batchContext, key string, at time.Time) {
	var batch []string
	for _, parcel := range ctx.Store(waiting).All(key) {
		batch = append(batch, parcel)
	}
	ctx.Store(waiting).Clear(key)
	p.timers.Cancel(key, "flush")
	ctx.Forward(ctx.Record(key, batch, at))
}

func Example_callsInBatches() {
	b := builder()
	checked := topology.JSONTopic[string]("checked")
	check := func(_ context.Context, depot string, parcels []string) ([]string, error) {
		fmt.Println("call for", depot, parcels) // your service
		return parcels, nil
	}
	b.Stream(scans).
		Map(func(parcel string, s scan) (string, string) { return s.Depot, parcel }).
		Repartition("by-depot").
		ProcessValues("batch", func() *batcher { return &batcher{size: 2} }, waiting, flushes).
		LookUpAsync("check", topology.Calls{AtOnce: 8, Timeout: 5 * time.Second}, check).
		FlatMapValues(slices.Values[[]string]).
		To(checked)
	d := topologytest.Must(b.Build())
	for _, parcel := range []string{"p1", "p2", "p3"} {
		d.Input(scans).Send(parcel, scan{Depot: "north", At: at(9, 0)})
	}
	d.Advance(time.Second)
	fmt.Println(len(d.Output(checked).Take()), "results")
	// Output:
	// call for north [p1 p2]
	// call for north [p3]
	// 3 results
}
