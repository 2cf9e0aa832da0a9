package broker_test

import (
	"context"
	"testing"
	"time"

	"github.com/kolkstreams/kolk/integration/kafka"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

type order struct{ At time.Time }

// Brokers refuse records that are more than an hour ahead of their clock. One order of such a time
// goes through the repartition topic and into the state, also into a changelog that was created
// before it was to take every time. Only its result fails, at the sink.
func TestOrderAheadOfClock(t *testing.T) {
	c := kafka.Shared(t)
	app := c.Name(t)
	in, out, dead := c.Topic(t, app+"-in", 1), c.Topic(t, app+"-out", 1), c.Topic(t, app+"-dead", 1)
	cl := c.Client(t)
	adm := kadm.NewClient(cl)
	if _, err := adm.CreateTopic(t.Context(), 1, 1, map[string]*string{"cleanup.policy": kadm.StringPtr("compact")},
		app+"-orders-changelog"); err != nil {
		t.Fatal(err)
	}
	for i, key := range []string{"a", "ahead", "b"} {
		at := time.Now()
		if i == 1 {
			at = at.Add(2 * time.Hour)
		}
		text, err := at.UTC().MarshalText()
		if err != nil {
			t.Fatal(err)
		}
		if err := cl.ProduceSync(t.Context(), &kgo.Record{Topic: in, Key: []byte(key),
			Value: []byte(`{"At":"` + string(text) + `"}`)}).FirstErr(); err != nil {
			t.Fatal(err)
		}
	}
	b := topology.NewUnordered()
	b.Stream(topology.NewTopic(in, serde.String(), serde.JSON[order]()).TimedBy(func(_ string, o order) time.Time {
		return o.At
	})).
		GroupBy(func(k string, _ order) string { return "by " + k }).Count("orders", store.FiniteKeys(10)).
		To(topology.NewTopic(out, serde.String(), serde.Int64()), topology.OnError(topology.DeadLetter(dead)))
	ctx, stop := context.WithTimeout(t.Context(), 2*time.Minute)
	_, done := start(ctx, t, c, app, t.TempDir(), b)
	defer func() {
		stop()
		if err := <-done; err != nil {
			t.Errorf("Run: %v", err)
		}
	}()
	want := map[string]int{out: 2, dead: 1, app + "-orders-changelog": 3}
	reader, err := kgo.NewClient(kgo.SeedBrokers(c.Seeds()...), kgo.FetchIsolationLevel(kgo.ReadCommitted()),
		kgo.ConsumeTopics(out, dead, app+"-orders-changelog"))
	if err != nil {
		t.Fatal(err)
	}
	defer reader.Close()
	records, err := kafka.ReadAtLeast(ctx, reader, 6)
	for _, r := range records {
		want[r.Topic]--
		if want[r.Topic] < 0 {
			t.Errorf("a record too many in %s: %s", r.Topic, r.Key)
		}
	}
	if err != nil {
		t.Fatalf("%v are missing: %v", want, err)
	}
}
