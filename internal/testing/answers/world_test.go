//go:build scenarios

package answers

import (
	"strconv"
	"testing"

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

type table = store.Queryable[store.KeyValueReader[string, string]]

var (
	in   = topology.NewTopic("in", serde.String(), serde.String())
	many = store.FiniteKeys(1000)
)

func number(v string) int {
	n, _ := strconv.Atoi(v)
	return n
}

func sum(a, b string) string { return strconv.Itoa(number(a) + number(b)) }

// world is a broker in virtual time, and the present build of the application "app".
type world struct {
	*apptest.World
	declare func(*topology.Builder) table
	answers table
	tune    func(*kolk.Config)
}

func inWorld(t *testing.T, topics map[string]int32, declare func(*topology.Builder) table, body func(*world)) {
	t.Helper()
	apptest.Run(t, topics, func(w *apptest.World) { body(&world{World: w, declare: declare, tune: func(*kolk.Config) {}}) })
}

func (w *world) builder() *topology.Builder {
	b := topology.NewUnordered()
	b.DefaultJSON()
	w.answers = w.declare(b)
	return b
}

func (w *world) start(app string) *apptest.Instance {
	c := w.Config(app)
	w.tune(&c)
	return w.Start(w.builder(), c).Ready()
}

// get reads a row after a token, which may be empty.
func (w *world) get(r *apptest.Instance, token store.Token, key string) string {
	w.T.Helper()
	v, _, err := r.App.Store(w.answers).Get(store.After(w.T.Context(), token), key)
	w.OK(err)
	return v
}

func (w *world) expect(r *apptest.Instance, key, want string) {
	w.T.Helper()
	if got := w.get(r, "", key); got != want {
		w.T.Errorf("%s is %q, want %q", key, got, want)
	}
}

// call sends a record, and returns the row of its key.
func (w *world) call(r *apptest.Instance, key, value string) string {
	w.T.Helper()
	token, err := r.App.Send(w.T.Context(), in, key, value)
	w.OK(err)
	return w.get(r, token, key)
}

// run runs a command, and checks its exit code.
func (w *world) run(code int, line string, args ...string) commandtest.Printed {
	w.T.Helper()
	config := w.Config("app")
	w.tune(&config)
	config.Kafka = []kgo.Opt{kgo.Dialer(w.Net.DialContext)}
	e := &verbs.Env{Service: verbs.Service{Config: config, NoSideEffects: true,
		Topology: func(*registry.Registry) (*topology.Topology, error) { return w.builder().Build() }}}
	return commandtest.Words(w.T, commandtest.Run(w.T, e, code, line, args...))
}
