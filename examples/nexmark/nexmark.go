// Package nexmark has the events of the Nexmark benchmark, an online auction. The packages below it
// have its queries, all but q10, which writes files. "make nexmark" runs them beside Flink.
//
// One topic has all events, as JSON and without keys: {"Person": {...}}, {"Auction": {...}} and
// {"Bid": {...}}. Times are milliseconds since 1970, and a record has the time of its event.
package nexmark

import (
	"time"

	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/topology"
)

type (
	// Person sells and bids.
	Person struct {
		ID         int64  `json:"id"`
		Name       string `json:"name"`
		Email      string `json:"email_address"`
		CreditCard string `json:"credit_card"`
		City       string `json:"city"`
		State      string `json:"state"`
		Time       int64  `json:"date_time"`
		Extra      string `json:"extra"`
	}
	// Auction takes bids from Time until Expires.
	Auction struct {
		ID          int64  `json:"id"`
		Item        string `json:"item_name"`
		Description string `json:"description"`
		InitialBid  int64  `json:"initial_bid"`
		Reserve     int64  `json:"reserve"`
		Time        int64  `json:"date_time"`
		Expires     int64  `json:"expires"`
		Seller      int64  `json:"seller"`
		Category    int64  `json:"category"`
		Extra       string `json:"extra"`
	}
	// Bid may come a little before its auction, or after the auction's end.
	Bid struct {
		Auction int64  `json:"auction"`
		Bidder  int64  `json:"bidder"`
		Price   int64  `json:"price"`
		Channel string `json:"channel"`
		URL     string `json:"url"`
		Time    int64  `json:"date_time"`
		Extra   string `json:"extra"`
	}
	// Offer is a Bid without its texts. Queries that need none of them read less this way.
	Offer struct {
		Auction int64 `json:"auction"`
		Bidder  int64 `json:"bidder"`
		Price   int64 `json:"price"`
		Time    int64 `json:"date_time"`
	}
	// Entry is a Bid without its channel and URL.
	Entry struct {
		Auction int64  `json:"auction"`
		Bidder  int64  `json:"bidder"`
		Price   int64  `json:"price"`
		Time    int64  `json:"date_time"`
		Extra   string `json:"extra"`
	}
	// None is the key of records that have none.
	None = struct{}
)

// Delay is how far the events of a partition may be out of order.
const Delay = 4 * time.Second

// Class returns the class of a price in q15 to q17: 0 is low, 1 is middle, and 2 is high.
func Class(price int64) int {
	switch {
	case price < 10_000:
		return 0
	case price < 1_000_000:
		return 1
	}
	return 2
}

// Job is what a query is declared in: a builder, and the names of its topics.
type Job struct {
	*topology.Builder
	Events  string
	Side    string // the table of q13
	Results string
}

// Read returns all events. E has the kinds of events, and of them the members, that a query needs.
func (j Job) Read[E any]() topology.Stream[None, E] {
	return j.Stream(topology.NewTopic(j.Events, serde.None(), serde.JSON[E]()))
}

type bidEvent[B any] struct{ Bid *B }

// Bids returns the bids, each read as a B.
func (j Job) Bids[B any]() topology.Stream[None, B] {
	return Only(j.Read[bidEvent[B]](), func(e bidEvent[B]) *B { return e.Bid })
}

// Only returns the events of one kind. pick returns nil for the others.
func Only[E, V any](events topology.Stream[None, E], pick func(E) *V) topology.Stream[None, V] {
	return events.
		FilterValues(func(e E) bool { return pick(e) != nil }).
		MapValues(func(e E) V { return *pick(e) }).
		WithValue(serde.JSON[V]())
}

// Output returns the topic of the results.
func (j Job) Output[V any, K comparable](key serde.Serde[K]) topology.Topic[K, V] {
	return topology.NewTopic(j.Results, key, serde.JSON[V]())
}
