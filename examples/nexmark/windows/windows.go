// Package windows has the Nexmark queries with windows of some seconds.
package windows

import (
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

// highest keeps the values with the highest score in each window: several if they are equal.
func highest[V any](w topology.Windowed[int64, V], score func(V) int64) topology.Stream[int64, []V] {
	add := func(_ int64, v V, best []V) []V {
		switch {
		case len(best) == 0 || score(v) > score(best[0]):
			return []V{v}
		case score(v) == score(best[0]):
			return append(best, v)
		}
		return best
	}
	merge := func(k int64, best, more []V) []V {
		for _, v := range more {
			best = add(k, v, best)
		}
		return best
	}
	return w.AggregateWithMerge("highest", serde.JSON[[]V](), add, merge).
		Final().
		ByKey(func(_ window.Key[int64], best []V) []V { return best })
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
		WithoutValues().
		Sliced(window.Hopping(10*time.Second, hop).Grace(nexmark.Delay)).
		Count("bids").
		Final().
		Regroup(func(k window.Key[int64], n int64) (int64, hot) {
			return 0, hot{k.Key, n, k.Start().UnixMilli()}
		}, topology.HotKeys())
	highest(counts, func(h hot) int64 { return h.Bids }).To(j.Output[[]hot](serde.Int64()))
}

// q7 finds the highest bids of each ten seconds.
func q7(j nexmark.Job) {
	bids := j.Bids[nexmark.Entry]().
		GroupBy(func(nexmark.None, nexmark.Entry) int64 { return 0 }, topology.HotKeys()).
		Windowed(tenSeconds)
	highest(bids, func(b nexmark.Entry) int64 { return b.Price }).To(j.Output[[]nexmark.Entry](serde.Int64()))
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
		WithoutValues().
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
		WithoutValues().
		Windowed(tenSeconds).
		Count("bids").
		OnCommit().
		Stream().
		MapWithKey(func(k window.Key[int64], n int64) activity {
			return activity{Bidder: k.Key, Bids: n, Since: k.Start().UnixMilli()}
		}).
		To(j.Output[activity](window.KeySerde(serde.Int64(), tenSeconds)))
}
