package topologytest_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/topology/topologytest"
	"github.com/kolkstreams/kolk/window"
)

func TestNewRepartitionIsRefusedIfItSeparatesKeysFromRows(t *testing.T) {
	type (
		stream = topology.Stream[string, string]
		topic  = topology.Topic[string, string]
	)
	byLength := func(k string, n int) int { return len(k) % n }
	likeJava := func(k string, n int) int { return int(graph.Partition([]byte(k), int32(n))) }
	librdkafka, sarama := purchases.PartitionedAs(topology.Librdkafka), purchases.PartitionedAs(topology.Sarama)
	own, quoted := purchases.PartitionedByKey(byLength), topology.NewTopic("sales", serde.JSON[string](), serde.String())
	plain := func(s stream) stream { return s.Repartition("in") }
	as := func(p topology.Partitioner) func(stream) stream {
		return func(s stream) stream { return s.RepartitionAs("in", p) }
	}
	const asLibrdkafka = `RepartitionAs("in", topology.Librdkafka, topology.Partitions(4))`
	for name, c := range map[string]struct {
		written, declared topic
		partitions, keys  int
		insert            func(stream) stream
		refusal           string
	}{
		"librdkafka": {librdkafka, librdkafka, 4, 5, plain, asLibrdkafka},
		"sarama":     {sarama, sarama, 4, 5, plain, `RepartitionAs("in", topology.Sarama, `},
		"undeclared": {librdkafka, purchases, 4, 40, plain, asLibrdkafka},
		"wrong hash": {purchases, purchases, 4, 40, as(topology.Sarama), `with Repartition("in", topology.Partitions(4))`},
		"function":   {own, own, 4, 40, plain, `RepartitionBy("in", f, `},
		"key serde":  {quoted, quoted, 4, 40, plain, "before WithKey"},
		"other spelling": {quoted.PartitionedAs(topology.Librdkafka), quoted.PartitionedAs(topology.Librdkafka), 4, 40,
			plain, asLibrdkafka},
		"with a new store": {librdkafka, librdkafka, 4, 5, func(s stream) stream {
			s = plain(s)
			s.GroupByKey().Count("more", store.FiniteKeys(100))
			return s
		}, asLibrdkafka},

		"Java":               {purchases, purchases, 4, 40, plain, ""},
		"one partition":      {librdkafka, librdkafka, 1, 40, plain, ""},
		"no state":           {librdkafka, librdkafka, 4, 0, plain, ""},
		"librdkafka is kept": {librdkafka, librdkafka, 4, 40, as(topology.Librdkafka), ""},
		"sarama is kept":     {sarama, purchases, 4, 40, as(topology.Sarama), ""},
		"function like Java": {purchases, purchases.PartitionedByKey(likeJava), 4, 40, plain, ""},
		"new producers":      {purchases, librdkafka, 4, 40, plain, ""},
		"function is kept": {own, own, 4, 40, func(s stream) stream {
			return s.RepartitionBy("in", func(k, _ string, n int) int { return byLength(k, n) })
		}, ""},
	} {
		t.Run(name, func(t *testing.T) {
			count := func(insert func(stream) stream) *topology.Topology {
				return topologyOf(t, func(b *topology.Builder) {
					s := b.Stream(c.declared).WithKey(serde.String())
					insert(s).GroupByKey().Count("counts", store.FiniteKeys(100)).To(saleCounts)
				})
			}
			d := topologytest.New(t, count(func(s stream) stream { return s }), topologytest.Partitions(c.partitions))
			send := func() {
				for i := range c.keys {
					d.Input(c.written).Send(fmt.Sprint("customer", i), "tea")
				}
			}
			send()
			expectVerdict(t, d.Upgrade(count(c.insert)), c.refusal)
			send()
			got := d.Output(saleCounts).Map()
			for i := range c.keys {
				if n := got[fmt.Sprint("customer", i)]; n != 2 {
					t.Errorf("customer %d has the count %d, want 2", i, n)
				}
			}
		})
	}
}

// The first upgrade has too few keys to show the partitioner. So it leaves what 0.5.0 would.
func TestRepartitionThatHasRunIsAccepted(t *testing.T) {
	librdkafka := purchases.PartitionedAs(topology.Librdkafka)
	count := func(in topology.Topic[string, string], repartitions bool) *topology.Topology {
		return topologyOf(t, func(b *topology.Builder) {
			s := b.Stream(in)
			if repartitions {
				s = s.Repartition("in")
			}
			s.GroupByKey().Count("counts", store.FiniteKeys(100))
		})
	}
	d := topologytest.New(t, count(purchases, false), topologytest.Partitions(4))
	for i := range 20 {
		d.Input(librdkafka).Send(fmt.Sprint("customer", i), "tea")
	}
	expectVerdict(t, d.Upgrade(count(librdkafka, true)), "RepartitionAs")
	expectVerdict(t, d.Upgrade(count(purchases, true)), "")
	expectVerdict(t, d.Upgrade(count(librdkafka, true)), "")
}

func TestNewRepartitionIsAcceptedOnceAllRowsHaveExpired(t *testing.T) {
	hours := window.Tumbling(time.Hour)
	d := startSales(t, salesIn(t, hours, nil))
	for i := range 40 {
		d.Input(purchases.PartitionedAs(topology.Librdkafka)).SendAt(winterNoon, fmt.Sprint("customer", i), "tea")
	}
	expectVerdict(t, d.Upgrade(salesIn(t, hours, []string{"in"})), "RepartitionAs")
	d.AdvanceEventTime(winterNoon.Add(72 * time.Hour))
	expectVerdict(t, d.Upgrade(salesIn(t, hours, []string{"in"})), "")
}

func TestRepartitionAsMeetsTheRowsOfJoinedTables(t *testing.T) {
	names := topology.NewTopic("names", serde.String(), serde.String()).PartitionedAs(topology.Librdkafka)
	orders, named := topology.NewTopic("orders", serde.String(), serde.String()),
		topology.NewTopic("named", serde.String(), serde.String())
	second := func(_, v string) string { return v }
	d := topologytest.New(t, topologyOf(t, func(b *topology.Builder) {
		few := store.FiniteKeys(100)
		joined := b.Stream(purchases).RepartitionAs("in", topology.Librdkafka).JoinTable(b.Table("names", names, few), second)
		b.Table("orders", orders, few).JoinForeign("named", joined.ToTable("buyers", few),
			func(_, customer string) (string, bool) { return customer, true }, second).To(named)
	}), topologytest.Partitions(4))
	for i := range 20 {
		customer := fmt.Sprint("customer", i)
		d.Input(names).Send(customer, "Ann")
		d.Input(purchases).Send(customer, "tea")
		d.Input(orders).Send(fmt.Sprint("order", i), customer)
	}
	if got := d.Output(named).Map(); len(got) != 20 {
		t.Errorf("got %v, want 20 orders", got)
	}
}
