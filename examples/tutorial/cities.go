package main

import (
	"time"

	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
)

type shop struct {
	City  string    `json:"city"`
	Since time.Time `json:"since"`
}

type sale struct {
	City  string
	Order order
}

var shops = topology.JSONTopic[shop]("shops").
	PartitionedAs(topology.Librdkafka).
	TimedBy(func(_ string, s shop) time.Time { return s.Since })

func byCity(b *topology.Builder, byShop topology.Stream[string, order]) topology.Stream[string, order] {
	table := b.VersionedTable("shops", shops, store.FiniteKeys(10_000), 365*24*time.Hour)
	return byShop.
		Repartition("to-shops").
		JoinAsOf(table, func(o order, s shop) sale { return sale{s.City, o} }, topology.Named("city")).
		Map(func(_ string, s sale) (string, order) { return s.City, s.Order })
}
