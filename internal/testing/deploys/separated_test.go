//go:build scenarios

package deploys

import (
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/topology"
)

func TestRepartitionThatSeparatesKeysFromStateIsRefused(t *testing.T) {
	type stream = topology.Stream[string, string]
	count := func(insert func(stream) stream) job {
		return func(b *topology.Builder) {
			insert(b.Stream(topic("in").PartitionedAs(topology.Librdkafka))).GroupByKey().Count("totals", few).To(out)
		}
	}
	inWorld(t, "librdkafka", func(w *world) {
		byCRC := kgo.StickyKeyPartitioner(func(key []byte, n int) int {
			return int(graph.Librdkafka.Partition(key, int32(n)))
		})
		producer, err := kgo.NewClient(kgo.SeedBrokers(w.Fake.ListenAddrs()...), kgo.Dialer(w.Net.DialContext),
			kgo.RecordPartitioner(byCRC))
		w.OK(err)
		defer producer.Close()
		want := counts{}
		round := func() {
			for i := range 20 {
				key := fmt.Sprint("customer", i)
				want[key]++
				w.OK(producer.ProduceSync(w.T.Context(), &kgo.Record{Topic: "in", Key: []byte(key), Value: []byte("x")}).FirstErr())
			}
			w.Wait(3 * time.Second)
		}
		w.deploy(count(func(s stream) stream { return s }))
		round()
		w.expectIncompatible(count(func(s stream) stream { return s.Repartition("in") }),
			`RepartitionAs("in", topology.Librdkafka, topology.Partitions(2))`)
		w.expectIncompatible(count(func(s stream) stream { return s.Repartition("first").Repartition("second") }),
			`RepartitionAs("second", topology.Librdkafka, topology.Partitions(2))`)
		w.deploy(count(func(s stream) stream { return s.RepartitionAs("in", topology.Librdkafka, topology.Partitions(2)) }))
		round()
		w.expect(want)
	})
}
