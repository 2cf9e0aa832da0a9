//go:build scenarios

package rebuilds

import (
	"context"
	"errors"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"slices"
	"strconv"
	"strings"
	"sync"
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
	"github.com/kolkstreams/kolk/window"
)

const (
	shadow   = "app-dualrun-v2"
	reset    = "reset --execute"
	earliest = "dualrun start v2 --from earliest --execute"
	cutover  = "dualrun cutover v2 --execute"
	eraseAnn = "state erase --all-stores ann --execute"
)

var (
	in     = topology.NewTopic("in", serde.String(), serde.String())
	out    = topology.NewTopic("out", serde.String(), serde.String())
	events = topology.NewTopic("events", serde.String(), serde.String())
	many   = store.FiniteKeys(1000)
)

func number(v string) int {
	n, _ := strconv.Atoi(v)
	return n
}

func sum(a, b string) string { return strconv.Itoa(number(a) + number(b)) }

func totals(b *topology.Builder) { b.Stream(in).GroupByKey().Reduce("totals", many, sum).To(out) }

// fees sends a percentage of each amount from least on, and the totals of these fees.
func fees(percent, least int) func(*topology.Builder) {
	return func(b *topology.Builder) {
		all := b.Stream(in).Filter(func(_, v string) bool { return number(v) >= least }).
			MapValues(func(v string) string { return strconv.Itoa(number(v) * percent / 100) })
		all.To(events)
		all.GroupByKey().Reduce("totals", many, sum).To(out)
	}
}

func days(b *topology.Builder) {
	b.Stream(in).GroupByKey().Windowed(window.Tumbling(24*time.Hour).Grace(time.Hour)).Reduce("days", sum).
		To(topology.NewTopic("out", window.JSONKeySerde[string](), serde.String()))
}

// world is a broker in virtual time, and the present build of the application "app".
type world struct {
	*apptest.World
	declare   func(*topology.Builder) // nil stands for the program kolk
	guarantee kolk.Guarantee
	instances sync.Map // by application
}

// inWorld starts the application.
func inWorld(t *testing.T, declare func(*topology.Builder), body func(*world)) {
	t.Helper()
	apptest.Run(t, map[string]int32{"in": 1, "out": 2, "events": 1}, func(base *apptest.World) {
		w := &world{World: base, declare: declare}
		w.start("app")
		body(w)
	})
}

func (w *world) builder() *topology.Builder {
	b := topology.NewUnordered()
	w.declare(b)
	return b
}

func (w *world) config(app string) kolk.Config {
	c := w.Config(app)
	c.Guarantee = w.guarantee
	c.HTTP = kolk.HTTP{URL: "http://" + app, Token: "read", WriteToken: "write", Transport: w}
	return c
}

func (w *world) start(app string) {
	w.instances.Store(app, w.Start(w.builder(), w.config(app)).Ready())
	w.Wait(3 * time.Second)
}

func (w *world) stop(app string) {
	r, _ := w.instances.LoadAndDelete(app)
	w.OK(r.(*apptest.Instance).Stop())
}

// RoundTrip hands a request to the instance that its host names.
func (w *world) RoundTrip(r *http.Request) (*http.Response, error) {
	instance, ok := w.instances.Load(r.URL.Host)
	if !ok {
		return nil, errors.New("no such instance")
	}
	response := httptest.NewRecorder()
	instance.(*apptest.Instance).App.Handler().ServeHTTP(response, r)
	return response.Result(), nil
}

// send writes records such as "key=value", and lets them be processed.
func (w *world) send(records string) {
	for record := range strings.FieldsSeq(records) {
		k, v, _ := strings.Cut(record, "=")
		w.SendAtOnce(&kgo.Record{Topic: "in", Key: []byte(k), Value: []byte(v)})
		w.Wait(2 * time.Second)
	}
}

// cut deletes the input before an offset, as retention does.
func (w *world) cut(before int64) {
	deleted, err := w.Admin.DeleteRecords(w.T.Context(), kadm.Offsets{"in": {0: {Topic: "in", At: before}}})
	w.OK(errors.Join(err, deleted.Error()))
}

func (w *world) compacts(topic string) {
	_, err := w.Admin.AlterTopicConfigs(w.T.Context(), []kadm.AlterConfig{{Name: "cleanup.policy", Value: new("compact")}},
		topic)
	w.OK(err)
}

// expect compares the last values of the output with sorted rows such as "key=value".
func (w *world) expect(want string) {
	w.T.Helper()
	w.Wait(3 * time.Second)
	rows := make(map[string]string)
	for _, r := range w.Read("out") {
		rows[string(r.Key)] = string(r.Key) + "=" + string(r.Value)
		if r.Value == nil {
			delete(rows, string(r.Key))
		}
	}
	if got := strings.Join(slices.Sorted(maps.Values(rows)), " "); got != want {
		w.T.Fatalf("the output has %q, want %q", got, want)
	}
}

func (w *world) env(dial apptest.Dialer) *verbs.Env {
	e := &verbs.Env{Service: verbs.Service{Config: w.config("app"), NoSideEffects: true}}
	e.Config.Kafka = append(e.Config.Kafka, kgo.Dialer(dial))
	if w.declare != nil {
		e.Topology = func(*registry.Registry) (*topology.Topology, error) { return w.builder().Build() }
	}
	return e
}

// run runs a command, and checks its exit code.
func (w *world) run(code int, line string, args ...string) commandtest.Printed {
	w.T.Helper()
	return commandtest.Words(w.T, commandtest.Run(w.T, w.env(w.Net.DialContext), code, line, args...))
}

// runWith runs a command that may fail.
func (w *world) runWith(ctx context.Context, dial apptest.Dialer, line string) {
	e := w.env(dial)
	root := e.Root("app")
	root.SetOut(io.Discard)
	root.SetErr(io.Discard)
	e.Execute(ctx, root, strings.Fields(line))
}
