//go:build scenarios

package deploys

import (
	"encoding/json"
	"fmt"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/internal/testing/apptest"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
)

type (
	job    = func(*topology.Builder)
	counts = map[string]int64
)

var (
	few = store.FiniteKeys(1000)
	out = topology.NewTopic("out", serde.String(), serde.Int64())
)

func topic(name string) topology.Topic[string, string] {
	return topology.NewTopic(name, serde.String(), serde.String())
}

func byValue(_, v string) string { return v }

func builder(declare job) *topology.Builder {
	b := topology.NewUnordered()
	b.DefaultJSON()
	declare(b)
	return b
}

// world is a broker in virtual time, with the application "app".
type world struct {
	*apptest.World
	running *apptest.Instance
}

func inWorld(t *testing.T, name string, body func(w *world)) {
	t.Run(name, func(t *testing.T) {
		apptest.Run(t, map[string]int32{"in": 2, "other": 2, "out": 1}, func(w *apptest.World) { body(&world{World: w}) })
	})
}

func (w *world) stop() {
	w.T.Helper()
	if w.running != nil {
		w.OK(w.running.Stop())
	}
	w.running = nil
}

// deploy replaces the running instance by one with an empty disk.
func (w *world) deploy(declare job) {
	w.T.Helper()
	w.stop()
	w.running = w.Start(builder(declare), w.Config("app")).Ready()
	w.Wait(time.Second)
}

// send produces key=value records with the present time, and lets the application process them.
func (w *world) send(to string, pairs ...string) {
	w.T.Helper()
	for _, pair := range pairs {
		k, v, _ := strings.Cut(pair, "=")
		w.OK(w.Client.ProduceSync(w.T.Context(), &kgo.Record{Topic: to, Key: []byte(k), Value: []byte(v)}).FirstErr())
	}
	w.Wait(3 * time.Second)
}

func (w *world) expect(want counts) {
	w.T.Helper()
	// With ordering, a short backlog passes for a slow producer, for which other records wait.
	w.Wait(10 * time.Second)
	w.Same("output", w.Counts("out"), want)
}

// notices returns those of all severities.
func (w *world) notices() (health struct{ Notices, Infos []kolk.Notice }) {
	page := httptest.NewRecorder()
	apptest.Local(w.running.App.Handler()).ServeHTTP(page, httptest.NewRequest("GET", "/health", nil))
	w.OK(json.Unmarshal(page.Body.Bytes(), &health))
	return health
}

// expectText checks whether some notices contain a text.
func (w *world) expectText(notices any, text string, want bool) {
	w.T.Helper()
	if strings.Contains(fmt.Sprint(notices), text) != want {
		w.T.Errorf("%q is in the notices: %t, want %t: %v", text, !want, want, notices)
	}
}
