//go:build scenarios

package roundtrips

import (
	"context"
	"log/slog"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/notice"
	"github.com/kolkstreams/kolk/internal/testing/apptest"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// dialOver connects a client over a link.
func dialOver(w *apptest.World, link apptest.Link) kgo.Opt {
	return kgo.Dialer(func(ctx context.Context, network, addr string) (net.Conn, error) {
		conn, err := w.Net.DialContext(ctx, network, addr)
		if err != nil {
			return nil, err
		}
		return link.Wrap(conn), nil
	})
}

// lookUpOver runs body with the connection of a topology that has a repartition topic.
func lookUpOver(t *testing.T, link apptest.Link, body func(*apptest.World, *cluster.Cluster)) {
	apptest.Run(t, map[string]int32{"words": 2}, func(w *apptest.World) {
		b := topology.NewUnordered()
		b.Stream(topology.NewTopic("words", serde.String(), serde.String())).
			GroupBy(func(_, v string) string { return v }).Count("counts", store.FiniteKeys(1))
		top, err := b.Build()
		w.OK(err)
		c, err := cluster.Open(w.T.Context(), cluster.Config{Application: "app", Graph: graph.GraphOf(top),
			Brokers: w.Fake.ListenAddrs(), Kafka: []kgo.Opt{dialOver(w, link)},
			Notice: func(notice.Notice) {}, Log: slog.New(slog.DiscardHandler)})
		w.OK(err)
		defer c.Close()
		body(w, c)
	})
}

func TestEndsOfAllInputsAreLookedUpTogether(t *testing.T) {
	lookUpOver(t, apptest.Link{RoundTrip: startTrip}, func(w *apptest.World, c *cluster.Cluster) {
		w.Wait(time.Second) // the cached metadata expires
		began := time.Now()
		ends, err := c.Ends(w.T.Context(), c.Graph.Inputs())
		w.OK(err)
		trips := int(time.Since(began) / startTrip)
		if len(ends) != 2 || trips != 2 {
			w.T.Errorf("got %v in %d round trips, want two topics after Metadata and ListOffsets", ends, trips)
		}
	})
}

func TestOneRequestChecksForGrownAndDeletedTopics(t *testing.T) {
	var requests atomic.Int32
	link := apptest.Link{Sent: func(_ string, key kmsg.Key) {
		if key == kmsg.Metadata {
			requests.Add(1)
		}
	}}
	lookUpOver(t, link, func(w *apptest.World, c *cluster.Cluster) {
		w.Wait(time.Second)
		requests.Store(0)
		ctx, cancel := context.WithTimeout(w.T.Context(), 16*time.Second)
		defer cancel()
		w.OK(c.WatchTopics(ctx))
		if requests.Load() != 3 {
			w.T.Errorf("three checks sent %d requests", requests.Load())
		}
	})
}

func TestPeriodicCheckFindsGrownAndDeletedTopics(t *testing.T) {
	watch := func(w *apptest.World, c *cluster.Cluster, topic string, after time.Duration) {
		ctx, cancel := context.WithTimeout(w.T.Context(), time.Minute)
		defer cancel()
		began := time.Now()
		err := c.WatchTopics(ctx)
		if err == nil || !strings.Contains(err.Error(), topic) || time.Since(began) != after {
			w.T.Errorf("got %v after %v, want an error about %s after %v", err, time.Since(began), topic, after)
		}
	}
	lookUpOver(t, apptest.Link{}, func(w *apptest.World, c *cluster.Cluster) {
		_, err := w.Admin.DeleteTopic(w.T.Context(), "app-counts-changelog")
		w.OK(err)
		watch(w, c, "app-counts-changelog", 15*time.Second)
		_, err = w.Admin.CreatePartitions(w.T.Context(), 1, "words")
		w.OK(err)
		watch(w, c, "words", 5*time.Second)
	})
}
