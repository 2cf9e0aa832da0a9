// Package windows has the Nexmark queries with windows of some seconds.
package windows

import (
	"slices"
	"time"

	"github.com/kolkstreams/kolk/examples/nexmark"
	"github.com/kolkstreams/kolk/processor"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/window"
)

// Queries has the queries by name. In q5-hop100, each bid is in 100 windows instead of 5.
var Queries = map[string]func(nexmark.Job){
	"q5":        func(j nexmark.Job) { q5(j, 2*time.Second) },
	"q5-hop100": func(j nexmark.Job) { q5(j, 100*time.Millisecond) },
	"q7":        q7, "q8": q8, "q11": q11, "q12": q12,
}

var tenSeconds = window.Tumbling(10 * time.Second).Grace(nexmark.Delay)

// highest has the highest of some values: several if they are equal.
type highest[V any] struct {
	Score  int64
	Values []V
}

func (h highest[V]) with(score int64, values ...V) highest[V] {
	switch {
	case score > h.Score:
		return highest[V]{score, slices.Clone(values)}
	case score == h.Score:
		h.Values = append(h.Values, values...)
	}
	return h
}

// q5 finds the auctions with the most bids in the last ten seconds, at each hop.
func q5(j nexmark.Job, hop time.Duration) {
	type hot struct {
		Auction int64 `json:"auction"`
		Bids    int64 `json:"bids"`
		Since   int64 `json:"since"`
	}
	counts := j.Bids[nexmark.Offer]().
		GroupBy(func(_ nexmark.None, b nexmark.Offer) int64 { return b.Auction }, topology.HotKeys()).
		Windowed(window.Hopping(10*time.Second, hop).Grace(nexmark.Delay)).
		Count("bids").
		Final()
	counts.
		ByKey(func(k window.Key[int64], n int64) hot { return hot{k.Key, n, k.Start().UnixMilli()} }).
		MapRecord(func(r processor.Record[int64, hot]) processor.Record[int64, hot] {
			r.Key, r.Time = 0, time.UnixMilli(r.Value.Since+9_999)
			return r
		}).
		WithValue(serde.JSON[hot]()).
		GroupByKey().
		Windowed(window.Tumbling(hop).Grace(nexmark.Delay)).
		Aggregate("hottest", serde.JSON[highest[hot]](), func(_ int64, a hot, h highest[hot]) highest[hot] { return h.with(a.Bids, a) }).
		Final().
		ByKey(func(_ window.Key[int64], h highest[hot]) []hot { return h.Values }).
		To(j.Output[[]hot](serde.Int64()))
}

// q7 finds the highest bids of each ten seconds.
func q7(j nexmark.Job) {
	type best = highest[nexmark.Entry]
	j.Bids[nexmark.Entry]().
		MapValues(func(b nexmark.Entry) best { return best{b.Price, []nexmark.Entry{b}} }).
		WithValue(serde.JSON[best]()).
		GroupBy(func(nexmark.None, best) int64 { return 0 }, topology.HotKeys()).
		Windowed(tenSeconds).
		Reduce("highest", func(a, b best) best { return a.with(b.Score, b.Values...) }).
		Final().
		ByKey(func(_ window.Key[int64], h best) []nexmark.Entry { return h.Values }).
		To(j.Output[[]nexmark.Entry](serde.Int64()))
}

// q8 finds who has opened an auction within the ten seconds in which they registered.
func q8(j nexmark.Job) {
	type person struct {
		ID    int64  `json:"id"`
		Name  string `json:"name"`
		Since int64  `json:"since,omitzero"`
		Sells bool   `json:"sells,omitzero"`
	}
	type auction struct {
		Seller int64 `json:"seller"`
	}
	type event struct {
		Person  *person
		Auction *auction
	}
	events := j.Read[event]()
	nexmark.Only(events, func(e event) *person { return e.Person }).
		Merge(nexmark.Only(events, func(e event) *auction { return e.Auction }).
			MapValues(func(a auction) person { return person{ID: a.Seller, Sells: true} })).
		GroupBy(func(_ nexmark.None, p person) int64 { return p.ID }, topology.HotKeys()).
		Windowed(tenSeconds).
		Reduce("persons", func(a, b person) person {
			return person{ID: a.ID, Name: max(a.Name, b.Name), Sells: a.Sells || b.Sells}
		}).
		Final().
		Filter(func(_ window.Key[int64], p person) bool { return p.Name != "" && p.Sells }).
		ByKey(func(k window.Key[int64], p person) person {
			return person{ID: p.ID, Name: p.Name, Since: k.Start().UnixMilli()}
		}).
		To(j.Output[person](serde.Int64()))
}

type bidder struct {
	ID int64 `json:"bidder"`
}

type activity struct {
	Bidder int64 `json:"bidder"`
	Bids   int64 `json:"bids"`
	Since  int64 `json:"since"`
	Last   int64 `json:"last_bid,omitzero"` // q11
}

// q11 counts the bids of each session of a bidder.
func q11(j nexmark.Job) {
	j.Bids[bidder]().
		GroupBy(func(_ nexmark.None, b bidder) int64 { return b.ID }).
		Sessions(window.Sessions(10 * time.Second).Grace(nexmark.Delay)).
		Count("sessions").
		Final().
		ByKey(func(k window.Key[int64], n int64) activity {
			return activity{k.Key, n, k.Start().UnixMilli(), k.End().UnixMilli()}
		}).
		To(j.Output[activity](serde.Int64()))
}

// q12 counts the bids of each bidder in ten seconds of the clock on the wall.
func q12(j nexmark.Job) {
	j.Bids[bidder]().
		MapRecord(func(r processor.Record[nexmark.None, bidder]) processor.Record[int64, bidder] {
			return processor.Record[int64, bidder]{Key: r.Value.ID, Value: r.Value, Time: time.Now()}
		}).
		GroupByKey(topology.HotKeys()).
		Windowed(tenSeconds).
		Count("bids").
		OnCommit().
		Stream().
		MapWithKey(func(k window.Key[int64], n int64) activity {
			return activity{Bidder: k.Key, Bids: n, Since: k.Start().UnixMilli()}
		}).
		To(j.Output[activity](window.KeySerde(serde.Int64(), tenSeconds)))
}
