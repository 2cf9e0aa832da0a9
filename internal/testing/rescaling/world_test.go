//go:build scenarios

package rescaling

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/testing/apptest"
	"github.com/kolkstreams/kolk/internal/testing/commandtest"
	"github.com/kolkstreams/kolk/internal/tools/verbs"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/serde/registry"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/window"
)

const keys = 40

type (
	job    = func(*topology.Builder)
	stream = topology.Stream[string, string]
)

var (
	in   = topology.NewTopic("in", serde.String(), serde.String())
	rows = topology.NewTopic("rows", serde.String(), serde.String())
	out  = topology.NewTopic("out", serde.String(), serde.Int64())
	few  = store.FiniteKeys(1000)
	four = topology.Partitions(4)
)

func count(s stream) { s.GroupByKey().Count("counts", few).To(out) }

// countWindows sends a final count for each key and every two rounds.
func countWindows(s stream) {
	s.GroupByKey().Windowed(window.Tumbling(2 * time.Minute).Grace(0)).Count("windows").Final().
		ByKey(func(_ window.Key[string], n int64) int64 { return n }).To(out)
}

func ordered(declare job) job {
	return func(b *topology.Builder) {
		apptest.Strict(b)
		declare(b)
	}
}

func builder(declare job) *topology.Builder {
	b := topology.NewUnordered()
	b.DefaultJSON()
	declare(b)
	return b
}

// world has a producer that learns of new partitions at once.
type world struct {
	*apptest.World
	counts map[string]int32
	hash   graph.KeyHash
	now    time.Time // event time
	isLog  bool      // all topologies are ordered

	guarantee kolk.Guarantee
	isSending atomic.Bool // the next request for metadata is the producer's
}

func inWorld(t *testing.T, partitions int32, body func(w *world), opts ...kfake.Opt) {
	t.Helper()
	counts := map[string]int32{"in": partitions, "rows": partitions, "out": 1}
	apptest.Run(t, counts, func(w *apptest.World) {
		body(&world{World: w, counts: counts, now: time.Now().Truncate(time.Hour).Add(-time.Hour)})
	}, opts...)
}

// inBothModes runs body without ordering, and with it.
func inBothModes(t *testing.T, name string, partitions int32, body func(w *world)) {
	for _, isLog := range []bool{false, true} {
		t.Run(fmt.Sprint(name, ",ordered=", isLog), func(t *testing.T) {
			inWorld(t, partitions, func(w *world) {
				w.isLog = isLog
				body(w)
			})
		})
	}
}

func (w *world) builder(declare job) *topology.Builder {
	if w.isLog {
		return builder(ordered(declare))
	}
	return builder(declare)
}

func (w *world) start(app string, declare job) *apptest.Instance {
	c := w.Config(app)
	c.Guarantee, c.CommitEvery = w.guarantee, 100*time.Millisecond
	return w.Start(w.builder(declare), c)
}

func (w *world) grow(partitions int32, topics ...string) {
	got, err := w.Admin.UpdatePartitions(w.T.Context(), int(partitions), topics...)
	w.OK(errors.Join(err, got.Error()))
	for _, topic := range topics {
		w.counts[topic] = partitions
	}
}

// send gives each key a record, a minute of event time after the last. A nil value deletes.
func (w *world) send(topic string, value func(key int) []byte) {
	w.isSending.Store(true)
	w.SendN(keys, func(i int) *kgo.Record {
		key := fmt.Append(nil, "k", i)
		return &kgo.Record{Topic: topic, Partition: w.hash.Partition(key, w.counts[topic]), Key: key, Value: value(i),
			Timestamp: w.now}
	})
	w.isSending.Store(false)
	w.now = w.now.Add(time.Minute)
	w.Wait(500 * time.Millisecond)
}

func (w *world) rounds(n int) {
	for range n {
		w.send("in", func(i int) []byte { return fmt.Append(nil, "k", i) })
	}
}

// expect checks all results of each key, in their order.
func (w *world) expect(want ...int64) {
	w.T.Helper()
	w.expectBy(func(got, want int64) bool { return got == want }, want...)
}

func (w *world) expectBy(fits func(got, want int64) bool, want ...int64) {
	w.T.Helper()
	w.Wait(15 * time.Second)
	got := make(map[string][]int64)
	for _, r := range w.Read("out") {
		n, err := serde.Int64().Decode(r.Value)
		w.OK(err)
		got[string(r.Key)] = append(got[string(r.Key)], n)
	}
	for i := range keys {
		if key := fmt.Sprint("k", i); !slices.EqualFunc(got[key], want, fits) {
			w.T.Fatalf("%s has the results %v, want %v", key, got[key], want)
		}
	}
}

// ends waits for Run to end with a short TopicError.
func (w *world) ends(r *apptest.Instance, says ...string) {
	w.T.Helper()
	err := r.Failed()
	if _, ok := errors.AsType[*kolk.TopicError](err); !ok || len(err.Error()) > 500 {
		w.T.Fatalf("Run returns %v", err)
	}
	w.saysOnce(err.Error(), says...)
}

func (w *world) saysOnce(text string, parts ...string) {
	w.T.Helper()
	for _, part := range parts {
		if strings.Count(strings.Join(strings.Fields(text), " "), part) != 1 {
			w.T.Errorf("want %q once in:\n%s", part, text)
		}
	}
}

// command runs a command of the application "app", checks its exit code, and returns its output.
func (w *world) command(code int, declare job, line string, args ...string) string {
	w.T.Helper()
	config := w.Config("app")
	config.Kafka, config.Guarantee = []kgo.Opt{kgo.Dialer(w.Net.DialContext)}, w.guarantee
	e := &verbs.Env{Service: verbs.Service{Config: config, NoSideEffects: true,
		Topology: func(*registry.Registry) (*topology.Topology, error) { return w.builder(declare).Build() }}}
	return commandtest.Run(w.T, e, code, line, args...)
}

func (w *world) save(declare job) (dir string) {
	w.T.Helper()
	dir = w.T.TempDir()
	w.command(0, declare, "savepoint create --execute", dir)
	return dir
}

func (w *world) hasPartitions(topic string, want int) {
	w.T.Helper()
	found, err := w.Admin.ListTopics(w.T.Context(), topic)
	w.OK(err)
	if got := len(found[topic].Partitions); got != want {
		w.T.Errorf("%s has %d partitions, want %d", topic, got, want)
	}
}
