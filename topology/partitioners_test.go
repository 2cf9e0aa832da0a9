package topology_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
)

// Repartitioned on a table cannot be added or removed later without a reset. So the error names the
// stream wherever that helps, and the topology builds once the advice is taken.
func TestBuildAdvisesToRepartitionTheStreamOfAJoin(t *testing.T) {
	t.Parallel()
	type topic = topology.Topic[string, string]
	named := func(name string) topic { return topology.NewTopic(name, serde.String(), serde.String()) }
	few, first := store.FiniteKeys(10), func(a, _ string) string { return a }
	orders, cities := named("orders"), named("cities")
	python := cities.PartitionedAs(topology.Librdkafka)
	lookup := func(b *topology.Builder, orders, cities topic) {
		b.Stream(orders).JoinTable(b.Table("cities", cities, few), first).To(named("out"))
	}
	for name, c := range map[string]struct {
		orders, cities topic
		declare        func(b *topology.Builder, orders, cities topic)
		want           string
	}{
		"the table is from librdkafka":  {orders, python, lookup, "orders"},
		"the stream is from librdkafka": {orders.PartitionedAs(topology.Librdkafka), cities, lookup, "orders"},
		"neither is from Java":          {orders.PartitionedAs(topology.Sarama), python, lookup, "orders"},
		"the table has a function": {orders, cities.PartitionedByKey(func(string, int) int { return 0 }),
			lookup, "orders"},
		"a versioned table": {orders, python, func(b *topology.Builder, orders, cities topic) {
			b.Stream(orders).JoinAsOf(b.VersionedTable("cities", cities, few, time.Hour), first).To(named("out"))
		}, "orders"},
		"the stream feeds a store": {orders, python, func(b *topology.Builder, orders, cities topic) {
			lookup(b, orders, cities)
			b.Stream(orders).GroupByKey().Count("counts", few)
		}, "cities"},
		"the stream also meets a table from Java": {orders, python, func(b *topology.Builder, orders, cities topic) {
			lookup(b, orders, cities)
			b.Stream(orders).JoinTable(b.Table("plans", named("plans"), few), first).To(named("out"))
		}, "cities"},
	} {
		build := func() error {
			b := topology.NewUnordered()
			c.declare(b, c.orders, c.cities)
			_, err := b.Build()
			return err
		}
		if err := build(); !strings.Contains(fmt.Sprint(err), "add .Repartitioned() to the Topic of "+c.want) {
			t.Errorf("%s: got %v, want the advice to repartition %s", name, err, c.want)
		}
		if c.want == "orders" {
			c.orders = c.orders.Repartitioned()
		} else {
			c.cities = c.cities.Repartitioned()
		}
		if err := build(); err != nil {
			t.Errorf("%s: with %s repartitioned: %v", name, c.want, err)
		}
	}
}

// A plain Repartition that feeds a store does not follow the table. The error names the call that
// does, and the topology builds with it.
func TestBuildAdvisesToNameThePartitionerOfARepartition(t *testing.T) {
	t.Parallel()
	type topic = topology.Topic[string, string]
	type stream = topology.Stream[string, string]
	named := func(name string) topic { return topology.NewTopic(name, serde.String(), serde.String()) }
	few, first := store.FiniteKeys(10), func(a, _ string) string { return a }
	for want, c := range map[string]struct {
		shops   topic
		advised func(stream) stream
	}{
		`RepartitionAs("by-shop", topology.Librdkafka)`: {named("shops").PartitionedAs(topology.Librdkafka),
			func(s stream) stream { return s.RepartitionAs("by-shop", topology.Librdkafka) }},
		`RepartitionAs("by-shop", topology.Sarama)`: {named("shops").PartitionedAs(topology.Sarama),
			func(s stream) stream { return s.RepartitionAs("by-shop", topology.Sarama) }},
		`RepartitionBy("by-shop", ...)`: {named("shops").PartitionedByKey(func(string, int) int { return 0 }),
			func(s stream) stream { return s.RepartitionBy("by-shop", func(_, _ string, _ int) int { return 0 }) }},
	} {
		build := func(repartition func(stream) stream) error {
			b := topology.NewUnordered()
			byShop := repartition(b.Stream(named("orders")).SelectKey(func(_, shop string) string { return shop }))
			byShop.JoinTable(b.Table("shops", c.shops, few), first).GroupByKey().Count("counts", few)
			_, err := b.Build()
			return err
		}
		got := fmt.Sprint(build(func(s stream) stream { return s.Repartition("by-shop") }))
		if !strings.Contains(got, want) || strings.Contains(got, "Repartitioned") {
			t.Errorf("got %s, want only the advice %s", got, want)
		}
		if err := build(c.advised); err != nil {
			t.Errorf("with %s: %v", want, err)
		}
	}
}
