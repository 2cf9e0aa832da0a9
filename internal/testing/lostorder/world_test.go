//go:build scenarios

package lostorder

import (
	"cmp"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/processor"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/topology/topologytest"
)

const (
	ms     = time.Millisecond
	second = time.Second
	minute = time.Minute
	hour   = time.Hour
)

// event is the value of all topics.
type event struct {
	Kind, Ref string
	N         int64
	At        time.Time
}

type (
	builder = topology.Builder
	stream  = topology.Stream[string, event]
	job     = func(*builder)
)

func timed(name string) topology.Topic[string, event] {
	return topology.JSONTopic[event](name).TimedBy(func(_ string, e event) time.Time { return e.At })
}

var (
	in, other, rows, users = timed("in"), timed("other"), timed("rows"), timed("users")
	own, out               = topology.JSONTopic[event]("own"), topology.JSONTopic[event]("out")
	few                    = store.FiniteKeys(1000)
	start                  = time.Date(2020, 1, 1, 0, 0, 0, 0, time.UTC)
)

func byRef(_ string, e event) string { return e.Ref }

func is(kind string) func(event) bool { return func(e event) bool { return e.Kind == kind } }

func keep(e event, _ *event) event { return e }

// withRow shows in N which row a record has found.
func withRow(e event, row *event) event {
	if e.N *= 1000; row != nil {
		e.N += row.N
	}
	return e
}

func declared(b *builder, declare job) *builder {
	b.DefaultJSON()
	declare(b)
	return b
}

func build(t *testing.T, b *builder, declare job) *topology.Topology {
	t.Helper()
	top, err := declared(b, declare).Build()
	if err != nil {
		t.Fatal(err)
	}
	return top
}

// record is a record of an input or output.
type record struct {
	topic, key string
	event
	at time.Time
}

// drawLog returns records in the order of time. No two times are a whole number of seconds apart, so
// no record ties with a deadline.
func drawLog(seed uint64) (log []record) {
	r, at := rand.New(rand.NewPCG(seed, 1)), start
	key := func() string { return fmt.Sprint("k", r.IntN(6)) }
	for i := range int64(160) {
		at = at.Add(time.Duration(r.IntN(5))*second + 3*ms)
		topic := []string{"in", "in", "in", "other", "rows", "users"}[r.IntN(6)]
		log = append(log, record{topic, key(), event{[]string{"order", "paid"}[r.IntN(2)], key(), i + 1, at}, at})
	}
	return log
}

func byTime(a, b record) int { return a.at.Compare(b.at) }

func send(d *topologytest.Driver, top *topology.Topology, log []record) {
	for _, r := range log {
		if graph.GraphOf(top).Reads(topologytest.Application, r.topic) {
			d.Input(topology.JSONTopic[event](r.topic)).SendAt(r.at, r.key, r.event)
		}
	}
	d.CatchUp()
}

// results ends the input, and returns the output in the order of time.
func results(t *testing.T, d *topologytest.Driver) (all []record) {
	d.End()
	for _, raw := range d.Records("out") {
		r := record{topic: "out", key: string(raw.Key), at: raw.Time}
		if raw.Value == nil {
			continue
		}
		if err := json.Unmarshal(raw.Value, &r.event); err != nil {
			t.Fatal(err)
		}
		all = append(all, r)
	}
	slices.SortStableFunc(all, func(a, b record) int { return cmp.Or(byTime(a, b), cmp.Compare(a.key, b.key)) })
	return all
}

func run(t *testing.T, top *topology.Topology, log []record, opts ...topologytest.Option) []record {
	d := topologytest.New(t, top, opts...)
	send(d, top, log)
	return results(t, d)
}

// wrong counts the results that only one of two outputs has.
func wrong(got, want []record) (n int) {
	surplus := make(map[string]int)
	for i, r := range slices.Concat(got, want) {
		line := fmt.Sprint(r.key, r.N, r.at.UnixMilli())
		if i < len(got) {
			surplus[line]++
		} else {
			surplus[line]--
		}
	}
	for _, by := range surplus {
		n += max(by, -by)
	}
	return n
}

// watchdog sends an event when a key has been silent for some time.
type watchdog struct {
	after  time.Duration
	handle store.TimersHandle[string]
	timers *store.Timers[string]
}

func (w *watchdog) Init(ctx *processor.FixedKeyContext[string, event]) error {
	w.timers = ctx.Timers(w.handle, processor.StreamTime, func(key, _ string, at time.Time) error {
		ctx.Forward(ctx.Record(key, event{Kind: "order", Ref: fmt.Sprint("k", at.Second()%6), N: int64(at.Second())}, at))
		return nil
	})
	return nil
}

func (w *watchdog) Process(_ *processor.FixedKeyContext[string, event], r processor.FixedKeyRecord[string, event]) error {
	w.timers.Set(r.Key(), "", r.Time.Add(w.after))
	return nil
}

func silences(name string, s stream, after time.Duration) stream {
	handle := store.NewTimers(name+"-deadlines", serde.String())
	return s.ProcessValues(name, func() *watchdog { return &watchdog{after: after, handle: handle} }, handle).Stream
}

func unpaid(name string, s stream, within time.Duration) stream {
	pattern := topology.First("order", is("order")).ThenNot("paid", is("paid")).Within(within)
	return s.Sequence(name, pattern, func(_ string, m topology.Match[event]) event { return m.At("order") })
}
