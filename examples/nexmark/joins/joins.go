// Package joins has the Nexmark queries that join two kinds of events.
package joins

import (
	"cmp"

	"github.com/kolkstreams/kolk/examples/nexmark"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
)

// Queries has the queries by name.
var Queries = map[string]func(nexmark.Job){"q3": q3, "q4": q4, "q6": q6, "q9": q9, "q20": q20}

// The queries forget nothing. A service that runs for years would use store.TTL.
var all = store.FiniteKeys(1_000_000)

// join gives each record the row of its id, also if the row comes a little later.
func join[V, Row, R any](
	records topology.Stream[nexmark.None, V], refersTo func(V) int64,
	rows topology.Stream[nexmark.None, Row], id func(Row) int64, f func(V, Row) R,
) topology.Stream[int64, R] {
	table := rows.SelectKey(func(_ nexmark.None, r Row) int64 { return id(r) }).ToTable("rows", all)
	return records.
		SelectKey(func(_ nexmark.None, v V) int64 { return refersTo(v) }).
		Repartition("records").
		JoinTableWithin("early", table, nexmark.Delay, f).
		WithValue(serde.JSON[R]())
}

// terms is an auction without its texts.
type terms struct {
	ID       int64 `json:"id"`
	Time     int64 `json:"date_time"`
	Expires  int64 `json:"expires"`
	Seller   int64 `json:"seller"`
	Category int64 `json:"category"`
}

// q3 finds who sells in category 10 in three states.
func q3(j nexmark.Job) {
	type seller struct {
		ID    int64  `json:"id"` // in the result, of the auction
		Name  string `json:"name"`
		City  string `json:"city"`
		State string `json:"state"`
	}
	type event struct {
		Person  *seller
		Auction *terms
	}
	events := j.Read[event]()
	persons := nexmark.Only(events, func(e event) *seller { return e.Person }).
		FilterValues(func(p seller) bool { return p.State == "or" || p.State == "id" || p.State == "ca" })
	auctions := nexmark.Only(events, func(e event) *terms { return e.Auction }).
		FilterValues(func(a terms) bool { return a.Category == 10 })
	join(auctions, func(a terms) int64 { return a.Seller }, persons, func(p seller) int64 { return p.ID },
		func(a terms, p seller) seller { return seller{a.ID, p.Name, p.City, p.State} }).
		To(j.Output[seller](serde.Int64()))
}

// sale is a bid with the terms of its auction.
type sale struct {
	terms
	Price int64 `json:"price"`
	At    int64 `json:"at"`
}

// sales returns the bids that came while their auction was open, by auction.
func sales(j nexmark.Job) topology.Stream[int64, sale] {
	type bid struct {
		Auction int64 `json:"auction"`
		Price   int64 `json:"price"`
		Time    int64 `json:"date_time"`
	}
	type event struct {
		Auction *terms
		Bid     *bid
	}
	events := j.Read[event]()
	bids := nexmark.Only(events, func(e event) *bid { return e.Bid })
	auctions := nexmark.Only(events, func(e event) *terms { return e.Auction })
	return join(bids, func(b bid) int64 { return b.Auction }, auctions, func(a terms) int64 { return a.ID },
		func(b bid, a terms) sale { return sale{a, b.Price, b.Time} }).
		FilterValues(func(s sale) bool { return s.Time <= s.At && s.At <= s.Expires })
}

// q4 finds the average of the winning bids of each category.
func q4(j nexmark.Job) {
	type mean struct{ Sum, N int64 }
	type row struct {
		Category int64 `json:"category"`
		Average  int64 `json:"average"`
	}
	sales(j).
		GroupByKey().
		Reduce("winners", all, func(a, b sale) sale {
			a.Price = max(a.Price, b.Price)
			return a
		}).
		OnCommit().
		GroupBy(func(_ int64, s sale) (int64, int64) { return s.Category, s.Price }).
		Aggregate("categories", serde.JSON[mean](), all,
			func(_, price int64, m mean) mean { return mean{m.Sum + price, m.N + 1} },
			func(_, price int64, m mean) mean { return mean{m.Sum - price, m.N - 1} }).
		OnCommit().
		MapWithKey(func(category int64, m mean) row { return row{category, m.Sum / max(m.N, 1)} }).
		To(j.Output[row](serde.Int64()))
}

// q9 finds the winning bid of each auction: the highest, and of equal ones the first.
func q9(j nexmark.Job) {
	type event struct {
		Auction *nexmark.Auction
		Bid     *nexmark.Entry
	}
	type won struct {
		nexmark.Auction
		Bidder   int64  `json:"bidder"`
		Price    int64  `json:"price"`
		BidTime  int64  `json:"bid_time"`
		BidExtra string `json:"bid_extra"`
	}
	events := j.Read[event]()
	bids := nexmark.Only(events, func(e event) *nexmark.Entry { return e.Bid })
	auctions := nexmark.Only(events, func(e event) *nexmark.Auction { return e.Auction })
	join(bids, func(b nexmark.Entry) int64 { return b.Auction }, auctions, func(a nexmark.Auction) int64 { return a.ID },
		func(b nexmark.Entry, a nexmark.Auction) won { return won{a, b.Bidder, b.Price, b.Time, b.Extra} }).
		FilterValues(func(w won) bool { return w.Time <= w.BidTime && w.BidTime <= w.Expires }).
		GroupByKey().
		Reduce("winners", all, func(a, b won) won {
			if cmp.Or(cmp.Compare(a.Price, b.Price), cmp.Compare(b.BidTime, a.BidTime),
				cmp.Compare(b.BidExtra, a.BidExtra)) < 0 {
				return b
			}
			return a
		}).
		OnCommit().
		To(j.Output[won](serde.Int64()))
}

// q20 adds its auction to each bid of category 10.
func q20(j nexmark.Job) {
	type event struct {
		Auction *nexmark.Auction
		Bid     *nexmark.Bid
	}
	type row struct {
		nexmark.Bid
		Item         string `json:"item_name"`
		Description  string `json:"description"`
		InitialBid   int64  `json:"initial_bid"`
		Reserve      int64  `json:"reserve"`
		AuctionTime  int64  `json:"auction_time"`
		Expires      int64  `json:"expires"`
		Seller       int64  `json:"seller"`
		Category     int64  `json:"category"`
		AuctionExtra string `json:"auction_extra"`
	}
	events := j.Read[event]()
	bids := nexmark.Only(events, func(e event) *nexmark.Bid { return e.Bid })
	auctions := nexmark.Only(events, func(e event) *nexmark.Auction { return e.Auction }).
		MapValues(func(a nexmark.Auction) nexmark.Auction {
			if a.Category != 10 {
				return nexmark.Auction{ID: a.ID} // without a row, its bids would wait
			}
			return a
		})
	join(bids, func(b nexmark.Bid) int64 { return b.Auction }, auctions, func(a nexmark.Auction) int64 { return a.ID },
		func(b nexmark.Bid, a nexmark.Auction) row {
			return row{b, a.Item, a.Description, a.InitialBid, a.Reserve, a.Time, a.Expires, a.Seller, a.Category, a.Extra}
		}).
		FilterValues(func(r row) bool { return r.Category == 10 }).
		To(j.Output[row](serde.Int64()))
}
