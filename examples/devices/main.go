// Devices sums the energy that the meters of each site report, and reports meters that fall silent.
//
// The problem: readings arrive late, twice or with wrong times, but the results must be exact.
//
//   - Meters upload late, or go offline and upload afterwards. Many share a partition, so it is out
//     of order. JoinAsOf finds the site that a meter had at the time of the reading. InOrder sorts
//     the readings, so that punctual meters do not fire the timers of a late one.
//   - A meter repeats an upload if it gets no response. Deduplicate drops the copies.
//   - Some clocks are wrong. A reading that is dated too far ahead or behind goes to a topic of its
//     own. Without OnDrop, the first one would fire the alert for wrong results.
//   - The table of meters comes from a connector, which lags. NewStrict makes readings wait for it.
//
// The example needs the topics readings, meters, site-energy, silent-meters and misdated-readings.
// readings and meters need equal numbers of partitions. If meters is compacted, set its
// min.compaction.lag.ms to at least the retention of readings.
package main

import (
	"time"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/cli"
	"github.com/kolkstreams/kolk/processor"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/window"
)

const (
	connectorLag = 30 * time.Second // the longest; each reading can wait that long for the table
	maxOffline   = 5 * time.Minute  // how late a meter may upload; all results wait that long
	silentAfter  = 2 * time.Minute
	// history must reach from the newest row of the table back to the oldest of its first load.
	history = 365 * 24 * time.Hour
)

type (
	reading struct {
		Number int64 // counts the readings of a meter
		Wh     int64
		At     time.Time
	}
	// readingID names the meter too, because Deduplicate compares the ids of all keys in a partition.
	readingID struct {
		Meter  string
		Number int64
	}
	meter struct {
		Site  string
		Since time.Time // when the database changed, not when the connector sent the row
	}
	usage struct {
		Site string
		Wh   int64
	}
)

// The key of both inputs is the meter. If their producers use librdkafka, as Python's client does,
// add PartitionedAs(topology.Librdkafka) to both.
var (
	readings = topology.JSONTopic[reading]("readings").TimedBy(func(_ string, r reading) time.Time { return r.At })
	meters   = topology.JSONTopic[meter]("meters").TimedBy(func(_ string, m meter) time.Time { return m.Since })

	energy = topology.NewTopic("site-energy", window.JSONKeySerde[string](), serde.JSON[int64]())
	silent = topology.JSONTopic[time.Time]("silent-meters") // the time of the last reading

	deadlines = store.NewTimers("deadlines", serde.String())
)

func idOf(meter string, r reading) readingID { return readingID{meter, r.Number} }

// watch reports a meter that has taken no reading for silentAfter.
type watch struct{ timers *store.Timers[string] }

func (w *watch) Init(ctx *processor.Context[string, time.Time]) error {
	w.timers = ctx.Timers(deadlines, processor.StreamTime, func(id, _ string, at time.Time) error {
		ctx.Forward(processor.Record[string, time.Time]{Key: id, Value: at.Add(-silentAfter).UTC(), Time: at})
		return nil
	})
	return nil
}

func (w *watch) Process(ctx *processor.Context[string, time.Time], r processor.Record[string, usage]) error {
	if due := r.Time.Add(silentAfter); due.After(ctx.StreamTime()) { // a timer in the past would fire at once
		w.timers.Set(r.Key, "silent", due)
	}
	return nil
}

func build() (*topology.Topology, error) {
	b := topology.NewStrict(connectorLag)
	b.DefaultJSON()
	misdated := topology.OnDrop(topology.DeadLetter("misdated-readings"), processor.Ahead, processor.Late)
	sites := b.VersionedTable("meters", meters, store.FiniteKeys(100_000), history)

	// Deduplicate also drops what is later than its horizon, so InOrder can sort all the rest.
	sorted := b.Stream(readings, misdated).
		Deduplicate("seen", maxOffline, idOf, misdated).
		JoinAsOf(sites, func(r reading, m meter) usage { return usage{m.Site, r.Wh} }).
		InOrder("sorted", maxOffline)

	sorted.Process("watch", func() *watch { return new(watch) }, deadlines).To(silent)
	sorted.Map(func(_ string, u usage) (string, int64) { return u.Site, u.Wh }).
		GroupByKey(topology.AnyOrder()).
		Windowed(window.Tumbling(5*time.Minute)).
		Reduce("energy", func(sum, wh int64) int64 { return sum + wh }).
		Final().
		To(energy)
	return b.Build()
}

var service = cli.Service{
	Topology: build,
	Config: kolk.Config{Application: "devices", Brokers: []string{"localhost:9092"}, StateDir: "state",
		CloseIdle: maxOffline + time.Minute}, // results come even if all meters fall silent
}

func main() { cli.Main(service) }
