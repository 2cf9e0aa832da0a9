// Package job is the flights job: how late do flights arrive, by airport, and by state and day?
//
// The key of a flight is the airport where it departed. The job changes the key to the destination,
// joins the flights with the table of airports, and adds up the delays twice:
//
//	flights -> by destination -> join airports -> sum by airport       -> airport-delays
//	                                           -> sum by state and day -> state-delays
//
// Batch computes the same results in a loop over the file. The demo and the kill tests compare the
// two. Both must be equal to the last flight, whichever process was killed.
package job

import (
	"time"

	"github.com/kolkstreams/kolk/examples/flights/data"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
)

// Arrival is a flight that has landed.
type Arrival struct {
	State string // where it landed
	Day   string // when it departed, such as 2001-03-31
	Delay int64  // minutes; negative if it was early
}

// StateDay is a day in a state.
type StateDay struct{ State, Day string }

// Delay adds up the delays of some flights. It has no pointers, so kolk keeps it decoded between
// two flights.
type Delay struct{ Flights, Minutes int64 }

// Average returns the delay per flight, in minutes; 0 without flights.
func (d Delay) Average() float64 {
	if d.Flights == 0 {
		return 0
	}
	return float64(d.Minutes) / float64(d.Flights)
}

func add[K any](_ K, a Arrival, sum Delay) Delay {
	return Delay{sum.Flights + 1, sum.Minutes + a.Delay}
}

// Topics are the topics that the job reads and writes.
type Topics struct {
	Flights  topology.Topic[string, data.Flight]  // by origin
	Airports topology.Topic[string, data.Airport] // by code

	AirportDelays topology.Topic[string, Delay] // by code
	StateDelays   topology.Topic[StateDay, Delay]
}

// The stores of the job.
const (
	AirportStore = "delay-by-airport"
	StateStore   = "delay-by-state-and-day"
)

var (
	text         = serde.String()
	flightJSON   = serde.JSON[data.Flight]()
	airportJSON  = serde.JSON[data.Airport]()
	stateDayJSON = serde.JSON[StateDay]()
	delayJSON    = serde.JSON[Delay]()
	arrivalJSON  = serde.JSON[Arrival]()
	// airports are older than the first flight, so that each flight finds its airport
	airportsSince = time.Date(2000, 12, 31, 0, 0, 0, 0, time.UTC)
)

// NewTopics returns the topics of an application. Their names are `<application>-flights` and so
// on, like those of the internal topics.
func NewTopics(application string) Topics {
	return Topics{
		Flights:       topology.NewTopic(application+"-flights", text, flightJSON),
		Airports:      topology.NewTopic(application+"-airports", text, airportJSON),
		AirportDelays: topology.NewTopic(application+"-airport-delays", text, delayJSON),
		StateDelays:   topology.NewTopic(application+"-state-delays", stateDayJSON, delayJSON),
	}
}

// Inputs returns the names of the topics that the job reads.
func (t Topics) Inputs() []string { return []string{t.Flights.Name(), t.Airports.Name()} }

// Outputs returns the names of the topics that the job writes.
func (t Topics) Outputs() []string { return []string{t.AirportDelays.Name(), t.StateDelays.Name()} }

// Topology returns the topology of the job. It starts only if flights and airports have the same
// number of partitions.
func Topology(t Topics) (*topology.Topology, error) {
	b := topology.New()
	b.Default(arrivalJSON)
	b.Default(stateDayJSON)

	airports := b.Table("airports", t.Airports, store.FiniteKeys(4000))
	arrivals := b.Stream(t.Flights).
		SelectKey(func(_ string, f data.Flight) string { return f.Destination }).
		Repartition("flights-by-destination").
		JoinTable(airports, func(f data.Flight, a data.Airport) Arrival {
			return Arrival{State: a.State, Day: f.Day(), Delay: f.Delay}
		})

	// A sum is the same in any order.
	arrivals.GroupByKey(topology.AnyOrder()).
		Aggregate(AirportStore, delayJSON, store.FiniteKeys(1000), add[string]).
		To(t.AirportDelays)

	// A new day comes every day, so the store needs a time to live: a day is deleted a year after
	// its last flight.
	arrivals.GroupBy(func(_ string, a Arrival) StateDay { return StateDay{a.State, a.Day} }, topology.AnyOrder()).
		Aggregate(StateStore, delayJSON, store.TTL(366*24*time.Hour).Expect(20_000), add[StateDay]).
		To(t.StateDelays)
	return b.Build()
}
