// Fees charges each flight the fee that its airport asked for at the time of the flight.
//
// The problem: an ordinary table only has the current fees. Assume that a flight of Tuesday is
// processed on Thursday, because a program was down or because somebody computes the whole year
// again. The flight must still pay Tuesday's fee.
//
// A versioned table keeps older versions of its rows. Each fee is valid from the time of its record
// on, and JoinAsOf finds the fee that was valid at the time of the flight. So the result does not
// depend on when flights and fees are read. The history limits how far back fees can be found, and
// bounds the state. The newest fee of each airport always stays.
//
// Some fees are announced late, after the flights that they are for. WaitFor holds each flight back
// until the partition has a flight that left three hours later. Fees that come in this time are
// found.
//
// The example needs the topics flights, fees and charges. flights has data, and fees has as many
// partitions as flights:
//
//	go run ./flights/load fees charges
//	go run ./fees
package main

import (
	"cmp"
	"os"
	"time"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/cli"
	"github.com/kolkstreams/kolk/examples/flights/data"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
)

type (
	// fee is the price of a departure, from the time of the record on.
	fee struct{ Cents, CentsPerMile int64 }
	// charge is the sum that a flight has to pay.
	charge struct {
		To       string
		Departed time.Time
		Cents    int64
	}
)

var (
	flights = topology.NewTopic("flights", serde.String(), serde.JSON[data.Flight]()) // by origin
	fees    = topology.NewTopic("fees", serde.String(), serde.JSON[fee]())            // by airport
	charges = topology.NewTopic("charges", serde.String(), serde.JSON[charge]())      // by origin
)

// month is longer than any fee was announced late so far.
const month = 31 * 24 * time.Hour

func bill(f data.Flight, x fee) charge {
	return charge{f.Destination, f.Departed, x.Cents + f.Miles*x.CentsPerMile}
}

func charging() (*topology.Topology, error) {
	b := topology.New()
	list := b.VersionedTable("fees", fees, store.FiniteKeys(4000), month)
	b.Stream(flights).
		JoinAsOf(list, bill, topology.WaitFor("flights-waiting", 3*time.Hour)).
		To(charges)
	return b.Build()
}

func main() {
	cli.Main(cli.Service{
		Topology: charging,
		Config: kolk.Config{Application: "fees", StateDir: "state",
			Brokers: []string{cmp.Or(os.Getenv("KAFKA"), "localhost:9092")}, // as in flights/load
		},
	})
}
