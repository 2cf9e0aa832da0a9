// Package ranks has the Nexmark queries that keep the last or the highest bids.
package ranks

import (
	"cmp"

	"github.com/kolkstreams/kolk/examples/nexmark"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
)

// Queries has the queries by name.
var Queries = map[string]func(nexmark.Job){
	"q18":        q18,
	"q19":        func(j nexmark.Job) { q19(j, 10) },
	"q19-top1":   func(j nexmark.Job) { q19(j, 1) },
	"q19-top100": func(j nexmark.Job) { q19(j, 100) },
}

// The queries forget nothing. A service that runs for years would use store.TTL.
var all = store.FiniteKeys(10_000_000)

// q18 keeps the last bid of each bidder in each auction.
func q18(j nexmark.Job) {
	type pair struct{ Bidder, Auction int64 }
	j.Default(serde.JSON[pair]())
	j.Bids[nexmark.Bid]().
		GroupBy(func(_ nexmark.None, b nexmark.Bid) pair { return pair{b.Bidder, b.Auction} }, topology.HotKeys()).
		Reduce("last-bids", all, func(a, b nexmark.Bid) nexmark.Bid {
			if cmp.Or(cmp.Compare(b.Time, a.Time), cmp.Compare(b.Extra, a.Extra)) > 0 {
				return b
			}
			return a
		}).
		OnCommit().
		To(j.Output[nexmark.Bid](serde.JSON[pair]()))
}

// q19 keeps the n highest bids of each auction.
func q19(j nexmark.Job, n int) {
	type placed struct {
		nexmark.Bid
		Place int `json:"place"`
	}
	bids := j.Bids[nexmark.Bid]().GroupBy(func(_ nexmark.None, b nexmark.Bid) int64 { return b.Auction }, topology.HotKeys())
	topology.Top(bids, "top-bids", all, n, func(b nexmark.Bid) int64 { return b.Price }).
		Lists().
		MapValues(func(top []nexmark.Bid) []placed {
			rows := make([]placed, len(top))
			for i, b := range top {
				rows[i] = placed{b, i + 1}
			}
			return rows
		}).
		To(j.Output[[]placed](serde.Int64()))
}
