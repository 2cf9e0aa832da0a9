package main

import (
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
)

type shop struct {
	City string `json:"city"`
}

type sale struct {
	City  string
	Order order
}

var shops = topology.JSONTopic[shop]("shops").Repartitioned()

func byCity(b *topology.Builder, byShop topology.Stream[string, order]) topology.Stream[string, order] {
	table := b.Table("shops", shops, store.FiniteKeys(10_000))
	return byShop.
		JoinTable(table, func(o order, s shop) sale { return sale{s.City, o} }, topology.Named("city")).
		Map(func(_ string, s sale) (string, order) { return s.City, s.Order })
}
