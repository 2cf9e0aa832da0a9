package broker_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/integration/kafka"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// A topic that the application reads or writes is deleted: Run ends, and its error names the topic.
func TestDeletedTopic(t *testing.T) {
	c := kafka.Shared(t)
	for _, which := range []string{"input", "output", "repartition", "changelog", "named by records"} {
		t.Run(which, func(t *testing.T) {
			app := c.Name(t)
			in, out, copies := c.Topic(t, app+"-in", 2), c.Topic(t, app+"-out", 1), c.Topic(t, app+"-copies", 1)
			topic := map[string]string{"input": in, "output": out, "repartition": app + "-counts-repartition", "changelog": app +
				"-counts-changelog", "named by records": copies}[which]
			words := topology.NewTopic(in, serde.String(), serde.String())
			b := topology.NewUnordered()
			b.Stream(words).GroupBy(func(_, v string) string { return v }).Count("counts", store.FiniteKeys(1000)).
				To(topology.NewTopic(out, serde.String(), serde.Int64()))
			b.Stream(words).ToEach(topology.NewTopic("copies", serde.String(), serde.String()), func(_, _ string) string {
				return copies
			})
			ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
			defer cancel()
			_, done := start(ctx, t, c, app, t.TempDir(), b)
			cl := c.Client(t, kgo.ConsumeTopics(out), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
			send := func() {
				for i := range 100 {
					cl.Produce(ctx, &kgo.Record{Topic: in, Key: []byte(fmt.Sprint(i)), Value: []byte("v")}, nil)
				}
				if err := cl.Flush(ctx); err != nil {
					t.Fatal(err)
				}
			}
			send()
			// After 100 results, it has read and written every topic.
			if _, err := kafka.ReadAtLeast(ctx, cl, 100); err != nil {
				t.Fatal(err)
			}
			if _, err := kadm.NewClient(cl).DeleteTopic(ctx, topic); err != nil {
				t.Fatal(err)
			}
			began := time.Now()
			if which != "input" {
				send()
			}
			err := <-done
			if which == "named by records" {
				if e, ok := errors.AsType[*kolk.RecordError](err); !ok || e.Topic != in || !strings.Contains(err.Error(), topic) {
					t.Errorf("Run returned %v after %v", err, time.Since(began))
				}
			} else if e, ok := errors.AsType[*kolk.TopicError](err); !ok || e.Topic != topic {
				t.Errorf("Run returned %v after %v", err, time.Since(began))
			}
			t.Logf("ended after %v: %v", time.Since(began), err)
		})
	}
}
