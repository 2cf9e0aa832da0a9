// Fraud finds stolen cards by the order of their payments.
//
// The problem: a thief with many card numbers tries each card with some small payments. If they
// succeed, a large payment follows at once. No single payment is suspicious. The order of the
// payments is, together with an event that is missing: the owner has not just changed the PIN.
//
// The first pattern describes this: at least two small payments, then a large one, all within a
// minute, and no change of the PIN before the large payment. Sequence keeps, for each card, the
// part of the pattern that has matched so far. It keeps this part for a minute of event time. A
// restart in the middle changes nothing.
//
// The second pattern ends with an event that does not come: the owner does not confirm a large
// payment within ten minutes. The alert is sent when later events, of any card in the partition,
// show that the ten minutes are over.
//
// The example needs the topics card-events and card-alerts.
package main

import (
	"time"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/cli"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/topology"
)

// cardEvent is something that happened to a card; the key is the card.
type cardEvent struct {
	Kind  string // "payment", "confirmation" or "pin-change"
	Cents int64
	Shop  string
}

func (e cardEvent) small() bool        { return e.Kind == "payment" && e.Cents < 200 }
func (e cardEvent) large() bool        { return e.Kind == "payment" && e.Cents >= 50_000 }
func (e cardEvent) confirmation() bool { return e.Kind == "confirmation" }
func (e cardEvent) pinChange() bool    { return e.Kind == "pin-change" }

type alert struct {
	Why     string
	Shop    string
	Cents   int64
	Seconds float64 // from the first record to the last
}

var (
	events = topology.NewTopic("card-events", serde.String(), serde.JSON[cardEvent]())
	alerts = topology.NewTopic("card-alerts", serde.String(), serde.JSON[alert]())
)

// about returns an alert about the large payment of a match.
func about(why string) func(string, topology.Match[cardEvent]) alert {
	return func(_ string, m topology.Match[cardEvent]) alert {
		first, last := m.Times()
		large := m.At("large")
		return alert{Why: why, Shop: large.Shop, Cents: large.Cents, Seconds: last.Sub(first).Seconds()}
	}
}

func fraud() (*topology.Topology, error) {
	cardTest := topology.First("small", cardEvent.small).Times(2).
		ThenNot("pin-change", cardEvent.pinChange).
		Then("large", cardEvent.large).
		Within(time.Minute)
	unconfirmed := topology.First("large", cardEvent.large).
		ThenNot("confirmation", cardEvent.confirmation).
		Within(10 * time.Minute)

	b := topology.New()
	cards := b.Stream(events)
	tested := cards.Sequence("card-tests", cardTest, about("tested with small payments"))
	open := cards.Sequence("unconfirmed", unconfirmed, about("not confirmed"))
	tested.Merge(open).To(alerts)
	return b.Build()
}

func main() {
	cli.Main(cli.Service{
		Topology: fraud,
		Config:   kolk.Config{Application: "fraud", Brokers: []string{"localhost:9092"}, StateDir: "state"},
	})
}
