// Lowlevel reports machines that have stopped sending, with a processor of its own.
//
// The problem: an operator runs when a record comes. But here the interesting case is that no
// record comes. A processor can use a store and a timer. The store has the time of each machine's
// last beat, and the timer looks for machines whose last beat is too old. The timer runs on event
// time, so results are the same if the records are processed again.
//
// The processor also has a second output with another type, for high loads.
//
// The example needs the topics beats, quiet-machines and high-loads.
package main

import (
	"time"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/cli"
	"github.com/kolkstreams/kolk/processor"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
)

type beat struct{ Load float64 }

const (
	lookEvery  = time.Minute
	quietAfter = 5 * time.Minute
)

var (
	beats = topology.NewTopic("beats", serde.String(), serde.JSON[beat]())
	quiet = topology.NewTopic("quiet-machines", serde.String(), serde.String())
	loads = topology.NewTopic("high-loads", serde.String(), serde.Float64())

	// A machine is deleted from the store when it is reported. The time to live deletes machines of
	// partitions that get no more records.
	lastSeen = store.NewKeyValue("last-seen", serde.String(), serde.Int64(), store.TTL(24*time.Hour))
	high     = processor.NewOutput[string, float64]("high-load")
)

// watch is made once per task, so its fields need no locks.
type watch struct {
	ctx  *processor.Context[string, string]
	last store.KeyValue[string, int64] // time of the last beat in ms, by machine
}

func (w *watch) Init(ctx *processor.Context[string, string]) error {
	w.ctx, w.last = ctx, ctx.Store(lastSeen)
	ctx.Every(lookEvery, processor.StreamTime, w.look)
	return nil
}

func (w *watch) Process(ctx *processor.Context[string, string], r processor.Record[string, beat]) error {
	w.last.Put(r.Key, r.Time.UnixMilli())
	if r.Value.Load > 0.9 {
		ctx.ForwardTo(high, r.WithValue(r.Value.Load))
	}
	return nil
}

func (w *watch) look(now time.Time) error {
	for machine, ms := range w.last.All() {
		if seen := time.UnixMilli(ms); now.Sub(seen) > quietAfter {
			w.ctx.Forward(processor.Record[string, string]{Key: machine,
				Value: "quiet since " + seen.UTC().Format(time.TimeOnly), Time: now})
			w.last.Delete(machine)
		}
	}
	return nil
}

func lowlevel() (*topology.Topology, error) {
	b := topology.New()
	watched := b.Stream(beats).Process("watch", func() *watch { return new(watch) }, lastSeen)
	watched.To(quiet)
	watched.Output(high).To(loads)
	return b.Build()
}

func main() {
	cli.Main(cli.Service{
		Topology: lowlevel,
		Config:   kolk.Config{Application: "lowlevel", Brokers: []string{"localhost:9092"}, StateDir: "state"},
	})
}
