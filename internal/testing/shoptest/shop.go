// Package shoptest has a typical service for the tests of verbs and page, with its input and a
// batch that computes the same results. It is a package so that the topology is compiled once.
package shoptest

import (
	"time"

	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/window"
)

// Event is a purchase. Its key is its ID.
type Event struct {
	ID       string `json:"id"`
	Customer string `json:"customer"`
	Cents    int64  `json:"cents"`
}

// Total is what a customer has paid.
type Total struct {
	Events int64 `json:"events"`
	Cents  int64 `json:"cents"`
}

// Hours are the windows of the store "hourly".
var Hours = window.Tumbling(time.Hour).Grace(5 * time.Minute)

// Shop is a version of the service. It reads the topics "events" and "plans", and writes "totals"
// and "hourly". Its stores are "seen", "plans", "totals" and "hourly".
type Shop struct {
	Prefix    string      // of the four topics
	Refunds   bool        // without it, the node "price" panics at negative cents
	Cap       int64       // the highest price; 0 means none
	IsOrdered bool        // the topology has New, and not NewUnordered
	Peek      func(Event) // is called by the node "price"; may be nil
}

// Price returns what an event costs. The plan "gold" halves it.
func (s Shop) Price(e Event, plan string) int64 {
	if plan == "gold" {
		e.Cents /= 2
	}
	if s.Cap > 0 {
		return min(e.Cents, s.Cap)
	}
	return e.Cents
}

func (s Shop) price(e Event, plan string) int64 {
	if s.Peek != nil {
		s.Peek(e)
	}
	if e.Cents < 0 && !s.Refunds {
		panic("refunds have no price")
	}
	return s.Price(e, plan)
}

func add(_ string, cents int64, t Total) Total { return Total{t.Events + 1, t.Cents + cents} }

// Builder declares the topology.
func (s Shop) Builder() *topology.Builder {
	b := topology.NewUnordered()
	if s.IsOrdered {
		b = topology.New()
	}
	text, customers := serde.String(), store.FiniteKeys(100_000)
	plans := b.Table("plans", topology.NewTopic(s.Prefix+"plans", text, text), customers)
	prices := b.Stream(topology.NewTopic(s.Prefix+"events", text, serde.JSON[Event]())).
		Deduplicate("seen", 24*time.Hour, func(_ string, e Event) string { return e.ID }).
		SelectKey(func(_ string, e Event) string { return e.Customer }).
		Repartition("by-customer").
		JoinTable(plans, s.price, topology.Named("price")).
		GroupByKey()
	prices.Aggregate("totals", serde.JSON[Total](), customers, add).
		To(topology.NewTopic(s.Prefix+"totals", text, serde.JSON[Total]()))
	prices.Windowed(Hours).
		Reduce("hourly", func(sum, cents int64) int64 { return sum + cents }).
		Final().
		To(topology.NewTopic(s.Prefix+"hourly", window.KeySerde(text, Hours), serde.Int64()))
	return b
}

// Topology builds the topology.
func (s Shop) Topology() (*topology.Topology, error) { return s.Builder().Build() }

// Topics returns the four topics, each with this number of partitions.
func (s Shop) Topics(n int32) map[string]int32 {
	return map[string]int32{s.Prefix + "events": n, s.Prefix + "plans": n, s.Prefix + "totals": n, s.Prefix + "hourly": n}
}
