//go:build scenarios

package erasing

import (
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/internal/testing/apptest"
	"github.com/kolkstreams/kolk/internal/testing/commandtest"
	"github.com/kolkstreams/kolk/internal/testing/logtest"
	"github.com/kolkstreams/kolk/internal/tools/verbs"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/serde/registry"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
)

var (
	in    = topology.NewTopic("in", serde.String(), serde.String())
	other = topology.NewTopic("other", serde.String(), serde.String())
	many  = store.FiniteKeys(1000)
	start = time.Date(1999, 12, 1, 0, 0, 0, 0, time.UTC)
)

// world is a broker in virtual time, with one instance of the application "app".
type world struct {
	*apptest.World
	declare  func(*topology.Builder)
	instance *apptest.Instance
	log      logtest.Buffer // of the instance
	// configure, if set, changes the settings of the next instances and commands.
	configure func(*kolk.Config)
	// tamper, if set, may change the body of a command's request, or lose the request.
	tamper func(body string) (string, error)
}

func inWorld(t *testing.T, partitions int32, declare func(*topology.Builder), body func(*world)) {
	t.Helper()
	apptest.Run(t, map[string]int32{"in": partitions, "other": partitions, "out": 1, "partner": 1}, func(base *apptest.World) {
		w := &world{World: base, declare: declare}
		w.start()
		body(w)
	})
}

func (w *world) builder() *topology.Builder {
	b := topology.NewUnordered()
	b.DefaultJSON()
	w.declare(b)
	return b
}

func (w *world) config() kolk.Config {
	c := w.Config("app")
	c.HTTP = kolk.HTTP{URL: "http://a", Token: "read", WriteToken: "write", Transport: w}
	if w.configure != nil {
		w.configure(&c)
	}
	return c
}

func (w *world) start() {
	c := w.config()
	c.Logger = slog.New(slog.NewTextHandler(&w.log, nil))
	w.instance = w.Start(w.builder(), c).Ready()
}

func (w *world) RoundTrip(r *http.Request) (*http.Response, error) {
	if w.tamper != nil {
		body, _ := io.ReadAll(r.Body)
		changed, err := w.tamper(string(body))
		if err != nil {
			return nil, err
		}
		r.Body = io.NopCloser(strings.NewReader(changed))
	}
	out := httptest.NewRecorder()
	w.instance.App.Handler().ServeHTTP(out, r)
	return out.Result(), nil
}

// send writes records such as "key" or "key=value" in an hour, and lets them be processed.
func (w *world) send(hour time.Duration, records string) {
	var all []*kgo.Record
	for record := range strings.FieldsSeq(records) {
		k, v, _ := strings.Cut(record, "=")
		all = append(all, &kgo.Record{Topic: "in", Key: []byte(k), Value: []byte(v), Timestamp: start.Add(hour * time.Hour)})
	}
	w.SendAtOnce(all...)
	w.Wait(5 * time.Second)
}

// run runs a command, and checks its exit code.
func (w *world) run(code int, line string, args ...string) commandtest.Printed {
	w.T.Helper()
	config := w.config()
	config.Kafka = append(config.Kafka, kgo.Dialer(w.Net.DialContext))
	e := &verbs.Env{Service: verbs.Service{Config: config, NoSideEffects: true,
		Topology: func(*registry.Registry) (*topology.Topology, error) { return w.builder().Build() }}}
	return commandtest.Words(w.T, commandtest.Run(w.T, e, code, line, args...))
}
