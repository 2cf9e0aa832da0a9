package broker_test

import (
	"context"
	"encoding/binary"
	"fmt"
	"testing"
	"time"

	"github.com/kolkstreams/kolk/integration/kafka"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

func TestMatchesComeAndGoUnderThreeInstances(t *testing.T) {
	c := kafka.Shared(t)
	app := c.Name(t)
	first, second, out := c.Topic(t, app+"-a", 3), c.Topic(t, app+"-b", 3), c.Topic(t, app+"-out", 1)
	b := topology.NewUnordered()
	b.StreamMatching(topology.NewTopic("in", serde.String(), serde.String()), app+"-.*", 3).
		GroupByKey().Count("counts", store.FiniteKeys(100)).To(topology.NewTopic(out, serde.String(), serde.Int64()))
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	for range 3 {
		_, done := start(ctx, t, c, app, t.TempDir(), b)
		defer func() {
			if err := <-done; err != nil {
				t.Error(err)
			}
		}()
	}
	defer cancel()
	results := c.Client(t, kgo.ConsumeTopics(out), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	const keys = 20
	var want uint64
	count := func(topic string) {
		t.Helper()
		producer := c.Client(t) // a client never takes another id for a topic
		for i := range keys {
			r := &kgo.Record{Topic: topic, Key: fmt.Append(nil, i), Value: []byte("v")}
			if err := producer.ProduceSync(ctx, r).FirstErr(); err != nil {
				t.Fatal(err)
			}
		}
		want++
		records, err := kafka.ReadAtLeast(ctx, results, keys)
		for _, r := range records {
			if binary.BigEndian.Uint64(r.Value) != want {
				t.Fatalf("key %s has the count %x, want %d", r.Key, r.Value, want)
			}
		}
		if err != nil {
			t.Fatalf("round %d: %v", want, err)
		}
	}
	remove := func(topic string) {
		if _, err := kadm.NewClient(results).DeleteTopic(ctx, topic); err != nil {
			t.Fatal(err)
		}
	}
	count(first)
	remove(first)
	count(second)
	remove(second)
	c.Topic(t, second, 3)
	c.Topic(t, first, 3)
	count(second)
	count(first)
	count(second)
}
