//go:build scenarios

package callers

import (
	"strings"
	"testing"
	"time"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/internal/testing/apptest"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
)

type (
	table  = store.KeyValueHandle[string, string]
	topics = map[string]int32
	input  = topology.Topic[string, string]
)

var (
	in   = topic("in")
	many = store.FiniteKeys(1000)
)

func topic(name string) input { return topology.NewTopic(name, serde.String(), serde.String()) }

func both(a, b string) string { return a + "+" + b }

func oneTable(b *topology.Builder) table { return b.Table("rows", in, many).Store() }

func oneGlobalTable(b *topology.Builder) table {
	return b.GlobalTable("rows", in, many).Store()
}

// world is a broker in virtual time, and the application "app".
type world struct {
	*apptest.World
	declare func(*topology.Builder) table
	rows    table
	tune    func(*kolk.Config)
	started int
}

func inWorld(t *testing.T, all topics, declare func(*topology.Builder) table, body func(*world)) {
	t.Helper()
	apptest.Run(t, all, func(w *apptest.World) { body(&world{World: w, declare: declare, tune: func(*kolk.Config) {}}) })
}

func (w *world) builder() *topology.Builder {
	b := topology.NewUnordered()
	w.rows = w.declare(b)
	return b
}

func (w *world) start() *apptest.Instance {
	c := w.Config("app")
	w.tune(&c)
	w.started++
	return w.Reached(w.builder(), c, 8000+w.started).Ready()
}

// pair starts two instances. The first one owns the key "k".
func (w *world) pair() (owner, other *apptest.Instance) {
	a, b := w.start(), w.start()
	w.Wait(15 * time.Second)
	o, err := a.App.Store(w.rows).Owner(w.T.Context(), "k")
	w.OK(err)
	if o.IsHere {
		return a, b
	}
	return b, a
}

func (w *world) send(r *apptest.Instance, to input, key, value string) store.Token {
	w.T.Helper()
	token, err := r.App.Send(w.T.Context(), to, key, value)
	w.OK(err)
	return token
}

func (w *world) get(r *apptest.Instance, from table, token store.Token, key string) (string, error) {
	v, _, err := r.App.Store(from).Get(store.After(w.T.Context(), token), key)
	return v, err
}

func (w *world) expect(r *apptest.Instance, token store.Token, key, want string) {
	w.T.Helper()
	if got, err := w.get(r, w.rows, token, key); got != want || err != nil {
		w.T.Errorf("%.20s is %q, %v; want %q", key, got, err, want)
	}
}

// says reports whether there is an error with some text.
func says(err error, text string) bool { return err != nil && strings.Contains(err.Error(), text) }
