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
			b := topology.New()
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
