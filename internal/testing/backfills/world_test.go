//go:build scenarios

package backfills

import (
	"context"
	"encoding/binary"
	"fmt"
	"maps"
	"math/rand/v2"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/internal/testing/apptest"
	"github.com/kolkstreams/kolk/internal/tools/verbs"
	"github.com/kolkstreams/kolk/serde/registry"
	"github.com/kolkstreams/kolk/topology"
)

// build is a version of a topology.
type build struct {
	*topology.Builder
	app   string
	isOld bool // it lacks a store, or has a bug
}

type job func(build)

// world has the application "app", and its twin "ref".
type world struct {
	*apptest.World
	job       job
	isOrdered bool
	delay     time.Duration // of an ordered topology
	maxAhead  time.Duration
	running   []*apptest.Instance // of app
	random    *rand.Rand
	now       time.Time // event time
	sent      int
	// beforeRequest is called before each request of a command.
	beforeRequest func(kmsg.Key) error
	change        func(*verbs.Service)
}

func inWorld(t *testing.T, name string, j job, body func(w *world)) {
	topics := map[string]int32{"usage": 2, "customers": 2, "app.table": 2, "ref.table": 2, "app.finals": 2, "ref.finals": 2}
	t.Run(name, func(t *testing.T) {
		apptest.Run(t, topics, func(w *apptest.World) {
			body(&world{World: w, job: j, random: rand.New(rand.NewPCG(1, 2)), now: time.Now().Add(-72 * time.Hour)})
		})
	})
}

func (w *world) builder(app string, isOld bool) *topology.Builder {
	b := topology.NewUnordered()
	if w.isOrdered {
		b = topology.NewStrict(w.delay)
	}
	b.DefaultJSON()
	w.job(build{b, app, isOld})
	return b
}

func (w *world) config() kolk.Config {
	c := w.Config("app")
	c.Standbys, c.HTTP.WriteToken, c.MaxAhead = 1, "writes", w.maxAhead
	return c
}

func (w *world) add(c kolk.Config, isOld bool) {
	w.running = append(w.running, w.Start(w.builder("app", isOld), c).Ready())
	w.Wait(2 * time.Second)
}

func (w *world) stop() {
	for _, r := range w.running {
		w.OK(r.Stop())
	}
	w.running = nil
}

func (w *world) deploy(isOld bool) {
	w.stop()
	w.add(w.config(), isOld)
}

func (w *world) begin(isOld bool) {
	for i := range 6 {
		w.SendAtOnce(&kgo.Record{Topic: "customers", Key: fmt.Append(nil, "c", i), Value: []byte("plan"), Timestamp: w.now})
	}
	w.Start(w.builder("ref", false), w.Config("ref")).Ready()
	w.deploy(isOld)
}

// history runs the old build for some hours of event time, and deploys the right one.
func (w *world) history() {
	w.begin(true)
	w.traffic(60)
	w.deploy(false)
}

// produce sends records that are five minutes apart, some of them twice.
func (w *world) produce(n int) {
	var all []*kgo.Record
	for range n {
		w.now, w.sent = w.now.Add(5*time.Minute), w.sent+1
		r := kgo.Record{Topic: "usage", Key: fmt.Append(nil, "c", w.random.IntN(6)), Value: fmt.Append(nil, w.sent),
			Timestamp: w.now}
		if w.sent%7 == 0 {
			all = append(all, new(r))
		}
		all = append(all, &r)
	}
	w.SendAtOnce(all...)
}

func (w *world) traffic(n int) {
	w.produce(n)
	w.Wait(20 * time.Second)
}

// RoundTrip passes the requests of commands to the first instance.
func (w *world) RoundTrip(r *http.Request) (*http.Response, error) {
	page := httptest.NewRecorder()
	apptest.Local(w.running[0].App.Handler()).ServeHTTP(page, r)
	return page.Result(), nil
}

func (w *world) health() string {
	page := httptest.NewRecorder()
	apptest.Local(w.running[0].App.Handler()).ServeHTTP(page, httptest.NewRequest("GET", "/health", nil))
	return page.Body.String()
}

type watchedConn struct {
	net.Conn
	before func(kmsg.Key) error
}

func (c watchedConn) Write(request []byte) (int, error) {
	if err := c.before(kmsg.Key(binary.BigEndian.Uint16(request[4:]))); err != nil {
		return 0, err
	}
	return c.Conn.Write(request)
}

type lockedText struct {
	sync.Mutex
	text []byte
}

func (l *lockedText) Write(b []byte) (int, error) {
	l.Lock()
	defer l.Unlock()
	l.text = append(l.text, b...)
	return len(b), nil
}

// command runs a command of the right build.
func (w *world) command(ctx context.Context, line string) (code int, text string) {
	c, before := w.config(), w.beforeRequest
	c.HTTP.Transport = w
	c.Kafka = append(c.Kafka, kgo.Dialer(func(ctx context.Context, network, addr string) (net.Conn, error) {
		conn, err := w.Net.DialContext(ctx, network, addr)
		if err == nil && before != nil {
			conn = watchedConn{conn, before}
		}
		return conn, err
	}))
	e := &verbs.Env{Service: verbs.Service{Config: c, NoSideEffects: true,
		Topology: func(*registry.Registry) (*topology.Topology, error) { return w.builder("app", false).Build() }}}
	if w.change != nil {
		w.change(&e.Service)
	}
	root, out := e.Root("app"), new(lockedText)
	root.SetOut(out)
	root.SetErr(out)
	code = e.Execute(ctx, root, strings.Fields(line))
	return code, strings.Join(strings.Fields(string(out.text)), " ")
}

func (w *world) exits(want int, line string, texts ...string) {
	w.T.Helper()
	code, text := w.command(w.T.Context(), line)
	if code != want || slices.ContainsFunc(texts, func(s string) bool { return !strings.Contains(text, s) }) {
		w.T.Fatalf("%s exits with %d, want %d and %q: %s", line, code, want, texts, text)
	}
}

const execute = "backfill --execute --no-save "

// rows returns the last value of each key in a topic.
func (w *world) rows(topic string) map[string]string {
	last := make(map[string]string)
	for _, r := range w.Read(topic) {
		last[string(r.Key)] = string(r.Value)
		if r.Value == nil {
			delete(last, string(r.Key))
		}
	}
	return last
}

// equalsTwin compares the last values in the topics with some endings.
func (w *world) equalsTwin(endings ...string) {
	w.T.Helper()
	n := 0
	for _, ending := range endings {
		got, want := w.rows("app"+ending), w.rows("ref"+ending)
		n += len(want)
		if !maps.Equal(got, want) {
			w.T.Errorf("app%s:\n got %q\nwant %q", ending, got, want)
		}
	}
	if n == 0 {
		w.T.Errorf("the twin has nothing in %q", endings)
	}
}

// records returns all records of a topic that are not among some earlier ones.
func (w *world) records(topic string, earlier ...string) (all []string) {
	for _, r := range w.Read(topic) {
		all = append(all, fmt.Sprintf("%q=%q", r.Key, r.Value))
	}
	for _, r := range earlier {
		i := slices.Index(all, r)
		all = slices.Delete(all, i, i+1)
	}
	slices.Sort(all)
	return all
}

// keeps returns a function that checks that some topics have got no record since.
func (w *world) keeps(topics ...string) func() {
	before := make(map[string][]string)
	for _, topic := range topics {
		before[topic] = w.records(topic)
	}
	return func() {
		w.T.Helper()
		for topic, earlier := range before {
			if added := w.records(topic, earlier...); len(added) > 0 {
				w.T.Errorf("%s has got %v", topic, added)
			}
		}
	}
}

// continuesLikeTwin checks that both send the same final results from now on, each once.
func (w *world) continuesLikeTwin() {
	w.T.Helper()
	own, twins := w.records("app.finals"), w.records("ref.finals")
	w.traffic(40)
	if got, want := w.records("app.finals", own...), w.records("ref.finals", twins...); !slices.Equal(got, want) {
		w.T.Errorf("final results:\n got %v\nwant %v", got, want)
	}
}
