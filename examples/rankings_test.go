package examples

import (
	"time"

	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/window"
)

// docs/rankings.md shows these parts of programs. The Examples of package topology run them.

type lotBid struct {
	Bidder string
	Cents  int64
}

var _ = func(b *topology.Builder, lotBids topology.Topic[string, lotBid], bidders,
	lowest topology.Topic[string, int64]) {
	b.Stream(lotBids).GroupByKey().
		CountDistinct("bidders", store.TTL(24*time.Hour), func(b lotBid) string { return b.Bidder }).To(bidders)

	b.Table("leading", lotBids, store.FiniteKeys(1000)).
		GroupBy(func(_ string, b lotBid) (string, int64) { return b.Bidder, b.Cents }).
		Min("lowest", store.FiniteKeys(1000), func(cents int64) int64 { return cents }).To(lowest)
}

var _ = func(b lotBid, d *struct{ Bids, Bidders, HighBidders int64 }, seen topology.Sets[string]) {
	d.Bids++
	d.Bidders += seen.Add(0, b.Bidder)
	if b.Cents > 1000 {
		d.HighBidders += seen.Add(1, b.Bidder)
	}
}

var _ = func(b *topology.Builder, lotBids topology.Topic[string, lotBid],
	slots topology.Topic[topology.Slot[string], lotBid]) store.Any {
	b.Default(serde.JSON[[]lotBid]())
	top := topology.Top(b.Stream(lotBids).GroupByKey(), "top-bids", store.FiniteKeys(1000), 2,
		func(b lotBid) int64 { return b.Cents })
	top.Slots().To(slots)
	lists := top.Lists().Store()
	return lists
}

var _ = func(b *topology.Builder, views topology.Topic[string, string], recent window.Spec,
	peaks topology.Topic[window.Key[string], int64]) {
	b.Stream(views).GroupByKey().Windowed(recent).Count("views").Final().
		Regroup(func(_ window.Key[string], n int64) (string, int64) { return "site", n }).
		Reduce("peaks", func(most, n int64) int64 { return max(most, n) }).Final().To(peaks)
}

type seller struct {
	Product string
	Sold    int64
}

var _ = func(b *topology.Builder, soldProducts topology.Topic[string, string], hours window.Spec,
	best topology.Topic[window.Key[string], []seller]) {
	sellers := b.Stream(soldProducts).GroupByKey().Windowed(hours).Count("sold").
		Regroup(func(k window.Key[string], n int64) (string, seller) { return "all", seller{k.Key, n} })
	topology.WindowTableTop(sellers, "best", 2, func(s seller) int64 { return s.Sold }).Final().To(best)
}
