package joins

import (
	"time"

	"github.com/kolkstreams/kolk/examples/nexmark"
	"github.com/kolkstreams/kolk/processor"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
)

var (
	openAuctions = store.NewKeyValue("open-auctions", serde.Int64(), serde.JSON[sale](), all)
	auctionEnds  = store.NewTimers("auction-ends", serde.Int64())
)

// auctioneer sends the highest bid of an auction when no more can come. Its key is the seller.
type auctioneer struct {
	highest store.KeyValue[int64, sale]
	ends    *store.Timers[int64]
}

func (a *auctioneer) Init(ctx *processor.Context[int64, sale]) error {
	a.highest = ctx.Store(openAuctions)
	a.ends = ctx.Timers(auctionEnds, processor.StreamTime, func(auction int64, _ string, _ time.Time) error {
		s, _ := a.highest.Get(auction)
		a.highest.Delete(auction)
		ctx.Forward(processor.Record[int64, sale]{Key: s.Seller, Value: s, Time: time.UnixMilli(s.Expires)})
		return nil
	})
	return nil
}

func (a *auctioneer) Process(_ *processor.Context[int64, sale], r processor.Record[int64, sale]) error {
	best, known := a.highest.Get(r.Key)
	if !known {
		a.ends.Set(r.Key, "end", time.UnixMilli(r.Value.Expires).Add(nexmark.Delay))
	}
	if r.Value.Price > best.Price {
		a.highest.Put(r.Key, r.Value)
	}
	return nil
}

// q6 finds the average price of the last ten auctions that each seller has closed.
func q6(j nexmark.Job) {
	type row struct {
		Seller  int64 `json:"seller"`
		Average int64 `json:"average"`
		Expires int64 `json:"expires"` // of the last one
	}
	sold := sales(j).
		Process("auctioneer", func() *auctioneer { return new(auctioneer) }, openAuctions, auctionEnds).
		WithValue(serde.JSON[sale]())
	topology.Last(sold.GroupByKey(), "last-sales", all, 10).
		Lists().
		MapWithKey(func(seller int64, last []sale) row {
			var sum int64
			for _, s := range last {
				sum += s.Price
			}
			return row{seller, sum / int64(len(last)), last[0].Expires}
		}).
		To(j.Output[row](serde.Int64()))
}
