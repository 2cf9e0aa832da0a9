//go:build scenarios

package hosting

import (
	"context"
	"fmt"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/internal/testing/apptest"
	"github.com/kolkstreams/kolk/internal/testing/commandtest"
	"github.com/kolkstreams/kolk/internal/tools/verbs"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/serde/registry"
	"github.com/kolkstreams/kolk/topology"
)

// rented is the application "app" on a broker with the limits of a hosted service.
type rented struct {
	*apptest.World
	profile apptest.Profile
	declare func(*topology.Builder) // of the next instances and commands
	hosts   sync.Map                // of *kolk.App
	started int                     // instances
	sent    map[string]int64        // records, by key
}

func onProfile(t *testing.T, p apptest.Profile, partitions int32, body func(*rented)) {
	t.Helper()
	p.Run(t, map[string]int32{"events": partitions, "totals": 1, "added": 1}, func(w *apptest.World) {
		body(&rented{World: w, profile: p, sent: make(map[string]int64)})
	})
}

func textTopic(name string) topology.Topic[string, string] {
	return topology.NewTopic(name, serde.String(), serde.String())
}

// countInto counts in a store, and writes to the topic of the same name.
func countInto(name string, events topology.Stream[string, string]) {
	events.GroupByKey().Count(name, few).To(topology.NewTopic(name, serde.String(), serde.Int64()))
}

func (w *rented) builder() *topology.Builder {
	b := topology.NewUnordered()
	w.declare(b)
	return b
}

// config returns the settings of an instance with an empty disk.
func (w *rented) config() kolk.Config {
	c := w.Config("app")
	c.InternalTopics, c.Kafka = kolk.InternalTopics{}, append(c.Kafka, w.profile.Kafka...)
	c.HTTP = kolk.HTTP{Token: "read", WriteToken: "write", Transport: w}
	return c
}

func (w *rented) start(c kolk.Config) *apptest.Instance {
	w.T.Helper()
	w.started++
	host := fmt.Sprint("host", w.started)
	c.HTTP.URL = "http://" + host
	instance := w.Start(w.builder(), c)
	w.hosts.Store(host, instance.App)
	return instance
}

func (w *rented) RoundTrip(r *http.Request) (*http.Response, error) {
	app, ok := w.hosts.Load(r.URL.Host)
	if !ok {
		return nil, fmt.Errorf("no host %s", r.URL.Host)
	}
	out := httptest.NewRecorder()
	app.(*kolk.App).Handler().ServeHTTP(out, r)
	return out.Result(), nil
}

// dial gives commands the link that instances have.
func (w *rented) dial(ctx context.Context, network, addr string) (net.Conn, error) {
	conn, err := w.Net.DialContext(ctx, network, addr)
	if err == nil && w.WrapConn != nil {
		conn = w.WrapConn(conn)
	}
	return conn, err
}

// run runs a command that must succeed.
func (w *rented) run(line string, args ...string) commandtest.Printed {
	w.T.Helper()
	return w.exits(0, line, args...)
}

// exits runs a command that must end with an exit code.
func (w *rented) exits(code int, line string, args ...string) commandtest.Printed {
	w.T.Helper()
	c := w.config()
	c.Kafka = append(c.Kafka, kgo.Dialer(w.dial))
	e := &verbs.Env{Service: verbs.Service{Config: c, NoSideEffects: true,
		Topology: func(*registry.Registry) (*topology.Topology, error) { return w.builder().Build() }}}
	return commandtest.Words(w.T, commandtest.Run(w.T, e, code, line, args...))
}

// send writes a record with a value of some bytes for each of n keys.
func (w *rented) send(n, bytes int) {
	w.T.Helper()
	partitions, partitioner := len(w.Fake.PartitionInfos("events")), kgo.StickyKeyPartitioner(nil).ForTopic("events")
	w.SendN(n, func(i int) *kgo.Record {
		r := &kgo.Record{Topic: "events", Key: fmt.Append(nil, "k", i), Value: []byte(strings.Repeat("x", bytes))}
		r.Partition = int32(partitioner.Partition(r, partitions))
		w.sent[string(r.Key)]++
		return r
	})
}

// expect waits until some topics have the counts of all that was sent, and checks that they stay.
func (w *rented) expect(step string, topics ...string) {
	w.T.Helper()
	for _, topic := range topics {
		for end := time.Now().Add(2 * time.Minute); time.Now().Before(end) && !maps.Equal(w.Counts(topic), w.sent); {
			w.Wait(time.Second)
		}
		w.Wait(2 * time.Second)
		if got := w.Counts(topic); !maps.Equal(got, w.sent) {
			w.T.Fatalf("%s: %s has %v, want %v", step, topic, got, w.sent)
		}
	}
}
