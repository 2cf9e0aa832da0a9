package topology_test

import (
	"fmt"
	"time"

	"github.com/kolkstreams/kolk/processor"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/topology/topologytest"
)

var (
	heartbeats = topology.NewTopic("heartbeats", serde.String(), serde.String())
	pauses     = topology.NewTopic("pauses", serde.String(), serde.String())
	firstSeen  = topology.NewTopic("first-seen", serde.String(), serde.String())

	lastSeen = store.NewKeyValue("last-seen", serde.String(), serde.Int64(), store.TTL(24*time.Hour))
	newcomer = processor.NewOutput[string, string]("newcomer")
)

// watch sends how much time has passed since the last record of the same key. It sends new keys to
// another output.
type watch struct{ seen store.KeyValue[string, int64] }

func (w *watch) Init(ctx *processor.Context[string, string]) error {
	w.seen = ctx.Store(lastSeen)
	return nil
}

func (w *watch) Process(ctx *processor.Context[string, string], r processor.Record[string, string]) error {
	if before, ok := w.seen.Get(r.Key); ok {
		ctx.Forward(r.WithValue(r.Time.Sub(time.UnixMilli(before)).String()))
	} else {
		ctx.ForwardTo(newcomer, r)
	}
	w.seen.Put(r.Key, r.Time.UnixMilli())
	return nil
}

// Write an operator of your own, with a store and two outputs.
func ExampleStream_Process() {
	b := topology.NewUnordered()
	watched := b.Stream(heartbeats).Process("watch", func() *watch { return new(watch) }, lastSeen)
	watched.To(pauses)
	watched.Output(newcomer).To(firstSeen)

	d := topologytest.Must(b.Build())
	d.Input(heartbeats).SendAt(d.At(0), "pump 1", "on")
	d.Input(heartbeats).SendAt(d.At(3*time.Minute), "pump 1", "on")
	fmt.Println(d.Output(firstSeen).Map(), d.Output(pauses).Map())
	// Output: map[pump 1:on] map[pump 1:3m0s]
}

// changes forwards only values that differ from the last one.
type changes struct {
	last store.KeyValue[string, string]
}

var lastValue = store.NewKeyValue("last-value", serde.String(), serde.String(), store.TTL(24*time.Hour))

func (c *changes) Init(ctx *processor.FixedKeyContext[string, string]) error {
	c.last = ctx.Store(lastValue)
	return nil
}

func (c *changes) Process(
	ctx *processor.FixedKeyContext[string, string], r processor.FixedKeyRecord[string, string],
) error {
	if last, ok := c.last.Get(r.Key()); !ok || last != r.Value {
		c.last.Put(r.Key(), r.Value)
		ctx.Forward(r)
	}
	return nil
}

// Leave out values that do not change. The processor cannot change the keys, so Count needs no
// repartition topic.
func ExampleStream_ProcessValues() {
	switches := topology.NewTopic("switches", serde.String(), serde.Int64())
	b := topology.NewUnordered()
	b.Stream(heartbeats).
		ProcessValues("changes", func() *changes { return new(changes) }, lastValue).
		GroupByKey().
		Count("switches", store.FiniteKeys(1000)).
		To(switches)

	d := topologytest.Must(b.Build())
	for _, value := range []string{"on", "on", "off", "off", "on"} {
		d.Input(heartbeats).Send("pump 1", value)
	}
	fmt.Println(d.Output(switches).Map())
	// Output: map[pump 1:3]
}
