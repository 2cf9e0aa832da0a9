// Package sets has Nexmark's q15 with Go maps in its aggregate, as one would write it without an
// operator for distinct counts. The aggregate grows until it no longer fits into a Kafka record, so
// this is for few members only. The package also compiles with kolk 96d1b14, for a comparison.
package sets

import (
	"time"

	"github.com/kolkstreams/kolk/examples/nexmark"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
)

// Queries has the query by name.
var Queries = map[string]func(nexmark.Job){"q15-maps": q15}

type day struct {
	Bids              nexmark.Counts
	Bidders, Auctions [4]map[int64]bool
}

func newDay() (d day) {
	for i := range d.Bids {
		d.Bidders[i], d.Auctions[i] = map[int64]bool{}, map[int64]bool{}
	}
	return d
}

func add(_ string, b nexmark.Offer, d day) day {
	for _, i := range [2]int{nexmark.Class(b.Price), nexmark.AllPrices} {
		d.Bids[i]++
		d.Bidders[i][b.Bidder], d.Auctions[i][b.Auction] = true, true
	}
	return d
}

func report(date string, d day) nexmark.Report {
	var bidders, auctions nexmark.Counts
	for i := range d.Bids {
		bidders[i], auctions[i] = int64(len(d.Bidders[i])), int64(len(d.Auctions[i]))
	}
	return nexmark.NewReport(date, d.Bids, bidders, auctions)
}

func q15(j nexmark.Job) {
	j.Bids[nexmark.Offer]().
		GroupBy(func(_ nexmark.None, b nexmark.Offer) string {
			return time.UnixMilli(b.Time).UTC().Format(time.DateOnly)
		}).
		AggregateFrom("days", serde.JSON[day](), store.FiniteKeys(1000), newDay, add).
		OnCommit().
		MapWithKey(report).
		To(j.Output[nexmark.Report](serde.String()))
}
