// Delays computes final results: how late do flights leave each airport, by hour and by day?
//
// The problem: a running sum changes with every flight. But an alarm, an invoice or a report needs
// one number that never changes again.
//
// Final sends one result for each airport and hour. It waits until event time has passed the end of
// the hour by the grace, which is the time that flights may arrive late. Here it is ten minutes,
// in place of the default of about a minute. Flights that arrive even later are dropped.
//
// Days are more difficult than hours. The day of an airport begins at local midnight, and has 23
// hours when the clocks go forward. window.Daily knows the time zone. Here every flight updates the
// row of its day, for a page that shows the current day.
//
// Event time moves with the flights of a partition. So the last hour of a partition stays open
// until another flight comes. The flights of this example have local times without a zone, as their
// source has. TimedBy converts them.
//
// The example needs the topics flights, delays-by-hour and delays-by-day. These commands create
// them, fill flights with real flights of 2001, and run the example:
//
//	go run ./flights/load delays-by-hour delays-by-day
//	go run ./delays
package main

import (
	"cmp"
	"log"
	"os"
	"time"
	_ "time/tzdata" // time zones, for systems that have none

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/cli"
	"github.com/kolkstreams/kolk/examples/flights/data"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/window"
)

// delay is the sum of some flights' delays.
type delay struct{ Flights, Minutes int64 }

func add(_ string, f data.Flight, sum delay) delay {
	return delay{sum.Flights + 1, sum.Minutes + f.Delay}
}

var (
	pacific = zone("America/Los_Angeles")
	hours   = window.Tumbling(time.Hour).Grace(10 * time.Minute)
	days    = window.Daily(pacific).Grace(10 * time.Minute)

	flights     = topology.NewTopic("flights", serde.String(), serde.JSON[data.Flight]()).TimedBy(departed) // by origin
	delaysHours = topology.NewTopic("delays-by-hour", window.KeySerde(serde.String(), hours), serde.JSON[delay]())
	delaysDays  = topology.NewTopic("delays-by-day", window.KeySerde(serde.String(), days), serde.JSON[delay]())
)

func zone(name string) *time.Location {
	loc, err := time.LoadLocation(name)
	if err != nil {
		log.Fatal(err)
	}
	return loc
}

// onPacificTime has some airports of California. A window has one time zone, so airports elsewhere
// need windows of their own.
var onPacificTime = map[string]bool{"LAX": true, "SFO": true, "SAN": true, "OAK": true, "SJC": true, "SMF": true,
	"ONT": true, "BUR": true}

// departed returns the time at which a flight took off.
func departed(_ string, f data.Flight) time.Time {
	y, m, d := f.Departed.Date()
	return time.Date(y, m, d, f.Departed.Hour(), f.Departed.Minute(), 0, 0, pacific)
}

func delays() (*topology.Topology, error) {
	b := topology.New()
	departures := b.Stream(flights).
		Filter(func(origin string, _ data.Flight) bool { return onPacificTime[origin] }).
		GroupByKey(topology.AnyOrder())

	departures.Windowed(hours).
		Aggregate("delays-by-hour", serde.JSON[delay](), add).
		Final().
		To(delaysHours)

	departures.Windowed(days).
		Aggregate("delays-by-day", serde.JSON[delay](), add).
		OnCommit(). // send the last update of each commit
		To(delaysDays)
	return b.Build()
}

func main() {
	cli.Main(cli.Service{
		Topology: delays,
		Config: kolk.Config{Application: "delays", StateDir: "state",
			Brokers: []string{cmp.Or(os.Getenv("KAFKA"), "localhost:9092")}, // as in flights/load
		},
	})
}
