//go:build scenarios

package sortedcommands

import (
	"cmp"
	"encoding/json/v2"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/internal/testing/apptest"
	"github.com/kolkstreams/kolk/internal/testing/commandtest"
	"github.com/kolkstreams/kolk/internal/tools/verbs"
	"github.com/kolkstreams/kolk/processor"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/serde/registry"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
)

// event is an order of N items, or a price.
type event struct {
	N  int
	At int64 // ms; no two events have the same
}

func timed(name string) topology.Topic[string, event] {
	return topology.JSONTopic[event](name).TimedBy(func(_ string, e event) time.Time { return time.UnixMilli(e.At) })
}

var (
	orders, prices = timed("orders"), timed("prices")
	keys           = []string{"a", "b", "c", "d", "e", "f"}
	many           = store.FiniteKeys(100)
	silences       = store.NewTimers("silences", serde.String())
)

// silence is how long a customer may go without an order.
const silence = 1005 * time.Millisecond

// watcher tells of each silence.
type watcher struct{ timers *store.Timers[string] }

func (p *watcher) Init(ctx *processor.Context[string, event]) error {
	p.timers = ctx.Timers(silences, processor.StreamTime, func(key, _ string, at time.Time) error {
		ctx.Forward(processor.Record[string, event]{Key: key, Value: event{At: at.UnixMilli()}, Time: at})
		return nil
	})
	return nil
}

func (p *watcher) Process(_ *processor.Context[string, event], r processor.Record[string, event]) error {
	p.timers.Set(r.Key, "", r.Time.Add(silence))
	return nil
}

// chain gives another result for each order of its arguments.
func chain(sum, e event) event { return event{(sum.N*31 + e.N) % 1_000_003, e.At} }

// The ways in which the orders are sorted.
const (
	ownTopic = "through a topic of their own"
	onTheWay = "on the way"
	logRows  = "beside prices in log order"
	unsorted = "not at all"
)

// build is a version of the service.
type build struct {
	way    string
	hasBug bool          // in the store "chains"
	delay  time.Duration // that of topology.New if it is 0
	// lacksTimers leaves the silences out, whose clocks can refuse a cut-over by themselves.
	lacksTimers bool
	// backdates is by how much TimedBy puts orders before their time.
	backdates time.Duration
	// isUnordered is for topology.NewUnordered.
	isUnordered bool
	// reroutes, unless it is 0, is the number of partitions through which the inputs are read.
	reroutes int
	// reroutesTopics reads the orders with Repartitioned too, and not with a Repartition.
	reroutesTopics bool
	// countsFirst puts the count before the repartition topic of reroutes.
	countsFirst bool
	// failsAt is the event time of an order that becomes a dead letter.
	failsAt *atomic.Int64
}

func (v build) declare() *topology.Builder {
	b := topology.New()
	if v.delay > 0 {
		b = topology.NewStrict(v.delay)
	}
	if v.isUnordered {
		b = topology.NewUnordered()
	}
	b.DefaultJSON()
	source := orders.TimedBy(func(_ string, e event) time.Time { return time.UnixMilli(e.At).Add(-v.backdates) })
	rows := prices
	if v.way == unsorted {
		source, rows = source.InLogOrder(), rows.InLogOrder()
	}
	if v.reroutesTopics {
		source = source.Repartitioned(topology.Partitions(v.reroutes))
	}
	all := b.Stream(source)
	counted := all
	if v.reroutes > 0 {
		n := topology.Partitions(v.reroutes)
		rows = rows.Repartitioned(n)
		if !v.reroutesTopics {
			all = all.Repartition("orders-sorted", n)
		}
	}
	if !v.countsFirst {
		counted = all
	}
	// A count waits for no order, so it is ahead of the other stores if they sort on the way.
	counted.GroupBy(func(string, event) string { return "all" }).Count("count", many).
		MapValues(func(n int64) event { return event{N: int(n)} }).To(topology.JSONTopic[event]("count"))
	switch v.way {
	case onTheWay:
		all, rows = all.Repartition("moved"), rows.Repartitioned()
	case logRows:
		rows = rows.InLogOrder()
	}
	if !v.lacksTimers {
		all.Process("watcher", func() *watcher { return new(watcher) }, silences).To(topology.JSONTopic[event]("silences"))
	}
	last := all.ToTable("last", many)
	last.Store()
	last.To(topology.JSONTopic[event]("last"))
	table := b.Table("rates", rows, many)
	table.To(topology.JSONTopic[event]("rates"))
	bills := all.JoinTable(table, func(order, price event) event { return event{order.N * price.N, order.At} }).
		TryMapValues(func(e event) (event, error) {
			if e.At == v.failsAt.Load() {
				return e, errors.New("bad order")
			}
			return e, nil
		}, topology.OnError(topology.DeadLetter("dead")))
	bills.To(topology.JSONTopic[event]("bills"))
	chains := bills.GroupByKey().Reduce("chains", many, func(sum, e event) event {
		if v.hasBug {
			e.N++
		}
		return chain(sum, e)
	})
	chains.To(topology.JSONTopic[event]("chains"))
	chains.GroupBy(func(_ string, e event) (string, event) { return "all", event{N: e.N} }).
		Reduce("total", many, func(a, b event) event { return event{N: a.N + b.N} },
			func(a, b event) event { return event{N: a.N - b.N} }).To(topology.JSONTopic[event]("total"))
	return b
}

// sent is a record of an input.
type sent struct {
	topic, key string
	event
}

// world is a broker in virtual time with the application "app", and producers.
type world struct {
	*apptest.World
	build
	instances sync.Map // by application

	mu        sync.Mutex
	log       []sent
	areQuick  atomic.Bool // all producers take 20 ms
	stops     atomic.Bool
	producers sync.WaitGroup
}

// inWorlds runs body under traffic, for some ways of sorting or else for all.
func inWorlds(t *testing.T, body func(*world), ways ...string) {
	if ways == nil {
		ways = []string{ownTopic, onTheWay, logRows}
	}
	topics := map[string]int32{"orders": 2, "prices": 2}
	for _, topic := range []string{"silences", "last", "rates", "bills", "chains", "total", "count", "dead"} {
		topics[topic] = 1
	}
	for _, way := range ways {
		t.Run(way, func(t *testing.T) {
			apptest.Run(t, topics, func(base *apptest.World) {
				w := &world{World: base, build: build{way: way, failsAt: new(atomic.Int64)}}
				w.areQuick.Store(way == unsorted)
				defer w.stopProducers()
				for _, key := range keys {
					w.send(prices, key, event{1, time.Now().UnixMilli()})
					w.Wait(10 * time.Millisecond)
				}
				w.producers.Go(w.produce)
				body(w)
			})
		})
	}
}

// produce has two producers for each topic, which take 20 ms and 1.5 s.
func (w *world) produce() {
	random := rand.New(rand.NewPCG(1, 2))
	for n := 0; !w.stops.Load(); n++ {
		<-time.After(110 * time.Millisecond)
		k := random.IntN(len(keys))
		topic, isSlow := orders, random.IntN(2) == 0
		if n%3 == 0 { // a table keeps the last row of its log, so each key has one producer
			topic, isSlow = prices, k%2 == 0 && w.way != logRows
		}
		takes, e := 20*time.Millisecond, event{1 + random.IntN(99), time.Now().UnixMilli()}
		if isSlow && !w.areQuick.Load() {
			takes = 1500 * time.Millisecond
		}
		w.producers.Go(func() {
			<-time.After(takes)
			w.send(topic, keys[k], e)
		})
	}
}

func (w *world) send(topic topology.Topic[string, event], key string, e event) {
	r, err := topic.Record(key, e)
	if err == nil {
		r.Timestamp = time.Now()
		err = w.Client.ProduceSync(w.T.Context(), r).FirstErr()
	}
	if err != nil {
		w.T.Error(err)
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.log = append(w.log, sent{topic.Name(), key, e})
}

func (w *world) stopProducers() {
	w.stops.Store(true)
	w.producers.Wait()
}

// batch returns the results of all events in the order of time. events are sorted.
func (w *world) batch(end int64) (events map[string][]string, tables map[string]map[string]int) {
	events = map[string][]string{}
	tables = map[string]map[string]int{"last": {}, "rates": {}, "chains": {}, "total": {}, "count": {}}
	due := make(map[string]int64)
	for _, s := range slices.SortedFunc(slices.Values(w.log), func(a, b sent) int { return cmp.Compare(a.At, b.At) }) {
		if s.topic == "prices" {
			tables["rates"][s.key] = s.N
			continue
		}
		if at, ok := due[s.key]; ok && at <= s.At && at < end {
			events["silences"] = append(events["silences"], fmt.Sprint(s.key, event{At: at}))
		}
		due[s.key], tables["last"][s.key] = s.At+silence.Milliseconds(), s.N
		tables["count"]["all"]++
		bill := event{s.N * tables["rates"][s.key], s.At}
		events["bills"] = append(events["bills"], fmt.Sprint(s.key, bill))
		sum := tables["chains"][s.key]
		tables["chains"][s.key] = chain(event{N: sum}, bill).N
		tables["total"]["all"] += tables["chains"][s.key] - sum
	}
	return events, tables
}

// end lets the traffic go on for a while, and then sends a last order for each key. It returns the
// time before which all silences have ended.
func (w *world) end() int64 {
	w.Wait(3 * time.Second)
	w.stopProducers()
	end := time.Now().UnixMilli()
	for _, key := range keys {
		w.Wait(10 * time.Millisecond)
		w.send(orders, key, event{1, time.Now().UnixMilli()})
	}
	return end
}

// equalsBatch ends the traffic, and compares all outputs.
func (w *world) equalsBatch() {
	w.T.Helper()
	end := w.end()
	w.Wait(5 * time.Second)
	w.compare(end)
}

func (w *world) compare(end int64) {
	w.T.Helper()
	events, tables := w.batch(end)
	for topic, want := range events {
		var got []string
		for _, r := range w.Read(topic) {
			if e := w.decode(r); topic != "silences" || e.At < end {
				got = append(got, fmt.Sprint(string(r.Key), e))
			}
		}
		if extra, missing := without(got, want), without(want, got); len(extra)+len(missing) > 0 {
			w.T.Errorf("%s has %v, and lacks %v", topic, extra, missing)
		}
	}
	for topic, want := range tables {
		if got := w.table(topic); !maps.Equal(got, want) {
			w.T.Errorf("%s has %v, want %v", topic, got, want)
		}
	}
}

func without(all, others []string) []string {
	all = slices.Clone(all)
	for _, s := range others {
		if i := slices.Index(all, s); i >= 0 {
			all = slices.Delete(all, i, i+1)
		}
	}
	return all
}

func (w *world) decode(r *kgo.Record) (e event) {
	w.OK(json.Unmarshal(r.Value, &e))
	return e
}

func (w *world) table(topic string) map[string]int {
	rows := make(map[string]int)
	for _, r := range w.Read(topic) {
		if r.Value == nil {
			delete(rows, string(r.Key))
		} else {
			rows[string(r.Key)] = w.decode(r).N
		}
	}
	return rows
}

func (w *world) config(app string) kolk.Config {
	c := w.Config(app)
	c.HTTP = kolk.HTTP{URL: "http://" + app, Token: "read", WriteToken: "write", Transport: w}
	return c
}

// start runs an instance until it has results.
func (w *world) start(app string) {
	w.instances.Store(app, w.Start(w.declare(), w.config(app)).Ready())
	w.Wait(5 * time.Second)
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

// run runs a command, and checks its exit code.
func (w *world) run(code int, line string, args ...string) commandtest.Printed {
	w.T.Helper()
	e := &verbs.Env{Service: verbs.Service{Config: w.config("app"), NoSideEffects: true,
		Topology: func(*registry.Registry) (*topology.Topology, error) { return w.declare().Build() }}}
	e.Config.Kafka = append(e.Config.Kafka, kgo.Dialer(w.Net.DialContext))
	if slices.Contains(args, "--until-end") { // it would listen
		e.Config.HTTP = kolk.HTTP{}
	}
	return commandtest.Words(w.T, commandtest.Run(w.T, e, code, line, args...))
}

// save creates a savepoint.
func (w *world) save() (dir string) {
	w.T.Helper()
	dir = w.T.TempDir()
	w.run(0, "savepoint create --execute", dir)
	return dir
}
