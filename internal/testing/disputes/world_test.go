//go:build scenarios

package disputes

import (
	"errors"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/internal/testing/apptest"
	"github.com/kolkstreams/kolk/internal/testing/commandtest"
	"github.com/kolkstreams/kolk/internal/tools/verbs"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/serde/registry"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
)

type (
	topic = topology.Topic[string, int64]
	job   = func(*topology.Builder)
)

var (
	usage    = topology.NewTopic("usage", serde.String(), serde.Int64())
	prices   = topology.NewTopic("prices", serde.String(), serde.Int64())
	invoices = topology.NewTopic("invoices", serde.String(), serde.Int64())
	few      = store.FiniteKeys(10)
)

func add(a, b int64) int64 { return a + b }

func (w *world) builder(declare job) *topology.Builder {
	b := topology.NewUnordered()
	if w.maxDelay > 0 {
		b = topology.NewStrict(w.maxDelay)
	}
	declare(b)
	return b
}

// world is a broker in virtual time. Its clock begins at 2000-01-01T00:00Z.
type world struct {
	*apptest.World
	maxAhead, closeIdle  time.Duration
	maxIdle, commitEvery time.Duration
	maxDelay             time.Duration // for topology.NewStrict, unless it is zero
	onError              topology.Policy
}

func inWorld(t *testing.T, body func(w *world)) {
	topics := map[string]int32{"usage": 1, "prices": 1, "invoices": 1, "dead": 1, "wide": 3}
	apptest.Run(t, topics, func(w *apptest.World) {
		body(&world{World: w})
	})
}

func (w *world) config() kolk.Config {
	c := w.Config("app")
	c.MaxAhead, c.CloseIdle, c.OnProcessError = w.maxAhead, w.closeIdle, w.onError
	c.MaxIdle, c.CommitEvery = w.maxIdle, w.commitEvery
	return c
}

// send writes a record whose time is relative to the clock.
func (w *world) send(to topic, key string, value int64, at time.Duration) {
	r, err := to.Record(key, value)
	w.OK(err)
	r.Timestamp = time.Now().Add(at)
	w.OK(w.Client.ProduceSync(w.T.Context(), r).FirstErr())
}

// run lets an instance process all input.
func (w *world) run(declare job) {
	instance := w.Start(w.builder(declare), w.config()).Ready()
	w.Wait(3*time.Second + 3*w.closeIdle)
	w.OK(instance.Stop())
}

// command checks the exit code, and that the output has some texts.
func (w *world) command(code int, declare job, line string, texts ...string) commandtest.Printed {
	w.T.Helper()
	config := w.config()
	config.Kafka = []kgo.Opt{kgo.Dialer(w.Net.DialContext)}
	e := &verbs.Env{Service: verbs.Service{Config: config, NoSideEffects: true,
		Topology: func(*registry.Registry) (*topology.Topology, error) { return w.builder(declare).Build() }}}
	return commandtest.Words(w.T, commandtest.Run(w.T, e, code, line)).Says(texts...)
}

// truncate deletes the records of a topic before an offset; -1 stands for its end.
func (w *world) truncate(topic string, before int64) {
	var at kadm.Offsets
	at.AddOffset(topic, 0, before, -1)
	deleted, err := kadm.NewClient(w.Client).DeleteRecords(w.T.Context(), at)
	w.OK(errors.Join(err, deleted.Error()))
}
