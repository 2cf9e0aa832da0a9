// Package reports has the Nexmark queries that keep statistics of each day up to date.
package reports

import (
	"time"

	"github.com/kolkstreams/kolk/examples/nexmark"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/window"
)

// Queries has the queries by name.
var Queries = map[string]func(nexmark.Job){"q15": q15, "q16": q16, "q17": q17}

var days = window.Daily(time.UTC).Grace(nexmark.Delay)

// report counts the bids of each key and day, and the distinct bidders and auctions in them.
func report(j nexmark.Job, bids topology.Grouped[string, nexmark.Offer]) {
	type tally struct {
		Bids, Bidders, Auctions nexmark.Counts
		Last                    int64
	}
	add := func(_ string, b nexmark.Offer, t tally, seen topology.Sets[int64]) tally {
		for _, i := range [2]int{nexmark.Class(b.Price), nexmark.AllPrices} {
			t.Bids[i]++
			t.Bidders[i] += seen.Add(i, b.Bidder)
			t.Auctions[i] += seen.Add(len(t.Bidders)+i, b.Auction)
		}
		t.Last = max(t.Last, b.Time)
		return t
	}
	bids.Windowed(days).
		AggregateDistinct("days", serde.JSON[tally](), add).
		OnCommit().
		Stream().
		MapWithKey(func(k window.Key[string], t tally) nexmark.Report {
			r := nexmark.NewReport(k.Start().UTC().Format(time.DateOnly), t.Bids, t.Bidders, t.Auctions)
			r.Channel, r.LastMinute = k.Key, time.UnixMilli(t.Last).UTC().Format("15:04")
			return r
		}).
		To(j.Output[nexmark.Report](window.KeySerde(serde.String(), days)))
}

// q15 reports on all bids.
func q15(j nexmark.Job) {
	report(j, j.Bids[nexmark.Offer]().GroupBy(func(nexmark.None, nexmark.Offer) string { return "all" }))
}

// q16 reports on the bids of each channel.
func q16(j nexmark.Job) {
	type bid struct {
		nexmark.Offer
		Channel string `json:"channel"`
	}
	report(j, j.Bids[bid]().
		Map(func(_ nexmark.None, b bid) (string, nexmark.Offer) { return b.Channel, b.Offer }).
		WithValue(serde.JSON[nexmark.Offer]()).
		GroupByKey())
}

// q17 has the number of bids and their prices, for each auction.
func q17(j nexmark.Job) {
	type prices struct {
		Bids                   [3]int64 // by class
		Lowest, Highest, Total int64
	}
	type row struct {
		Auction int64  `json:"auction"`
		Day     string `json:"bid_day"`
		Bids    int64  `json:"bids"`
		Low     int64  `json:"low_bids"`
		Middle  int64  `json:"middle_bids"`
		High    int64  `json:"high_bids"`
		Lowest  int64  `json:"lowest"`
		Highest int64  `json:"highest"`
		Average int64  `json:"average"`
		Total   int64  `json:"total"`
	}
	j.Bids[nexmark.Offer]().
		Map(func(_ nexmark.None, b nexmark.Offer) (int64, prices) {
			p := prices{Lowest: b.Price, Highest: b.Price, Total: b.Price}
			p.Bids[nexmark.Class(b.Price)] = 1
			return b.Auction, p
		}).
		WithValue(serde.JSON[prices]()).
		GroupByKey(topology.HotKeys()).
		Windowed(days).
		Reduce("auctions", func(a, b prices) prices {
			for class, n := range b.Bids {
				a.Bids[class] += n
			}
			return prices{a.Bids, min(a.Lowest, b.Lowest), max(a.Highest, b.Highest), a.Total + b.Total}
		}).
		OnCommit().
		Stream().
		MapWithKey(func(k window.Key[int64], p prices) row {
			n := p.Bids[0] + p.Bids[1] + p.Bids[2]
			return row{k.Key, k.Start().UTC().Format(time.DateOnly), n, p.Bids[0], p.Bids[1], p.Bids[2],
				p.Lowest, p.Highest, p.Total / n, p.Total}
		}).
		To(j.Output[row](window.KeySerde(serde.Int64(), days)))
}
