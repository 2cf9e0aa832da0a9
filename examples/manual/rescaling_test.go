package manual

import (
	"fmt"
	"testing"

	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/topology/topologytest"
)

var _ = func(b *topology.Builder, orders topology.Topic[string, string]) {
	b.Stream(orders).
		Repartition("orders", topology.Partitions(4)). // the count before the change
		GroupByKey().Count("counts", store.FiniteKeys(100_000))
}

var _ = func(b *topology.Builder, plans topology.Topic[string, string]) {
	b.Table("plans", plans.Repartitioned(topology.Partitions(8)), store.FiniteKeys(100_000))
}

func TestRescalingSampleKeepsTheStateOfLibrdkafkaKeys(t *testing.T) {
	orders := topology.JSONTopic[string]("orders").PartitionedAs(topology.Librdkafka)
	b := topology.New()
	b.Stream(orders).GroupByKey().Count("counts", store.FiniteKeys(100_000))
	before, err := b.Build()
	d := topologytest.Must(before, err, topologytest.Partitions(4))
	send := func() {
		for i := range 20 {
			d.Input(orders).Send(fmt.Sprint("c", i), "tea")
		}
	}
	send()

	b = topology.New()
	counts := b.Stream(orders).
		RepartitionAs("orders", topology.Librdkafka, topology.Partitions(4)).
		GroupByKey().Count("counts", store.FiniteKeys(100_000))
	out := topology.JSONTopic[string]("counts")
	counts.MapValues(func(n int64) string { return fmt.Sprint(n) }).To(out)
	after, err := b.Build()
	if err == nil {
		err = d.Upgrade(after)
	}
	if err != nil {
		t.Fatal(err)
	}
	send()
	got := d.Records("counts")
	for _, r := range got {
		if string(r.Value) != "2" && string(r.Value) != `"2"` {
			t.Errorf("%s has the count %s, want 2", r.Key, r.Value)
		}
	}
	if len(got) != 20 {
		t.Errorf("got %d counts, want 20", len(got))
	}
}
