//go:build scenarios

package sorting

import (
	"fmt"
	"maps"
	"testing"
	"time"

	"github.com/kolkstreams/kolk/processor"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
)

// amount is the value of all inputs.
type amount struct {
	N  int
	At time.Time
	ID string
}

type (
	builder = topology.Builder
	stream  = topology.Stream[string, amount]
)

func timed(name string) topology.Topic[string, amount] {
	return topology.JSONTopic[amount](name).TimedBy(func(_ string, a amount) time.Time { return a.At })
}

var (
	in, rows = timed("in"), timed("rows")
	out      = topology.NewTopic("out", serde.String(), serde.String())
	few      = store.FiniteKeys(10_000)
)

func byID(_ string, a amount) string { return a.ID }
func last(_, a amount) amount        { return a }
func sum(total, a amount) amount     { return amount{N: total.N + a.N} }
func withRow(a, row amount) amount   { return amount{N: row.N, At: a.At, ID: a.ID} }

// send writes each amount under its ID.
func send(s stream) {
	s.Map(func(_ string, a amount) (string, string) { return a.ID, fmt.Sprint(a.N) }).To(out)
}

// newBuilder has the default delay.
func newBuilder(declare func(*builder)) *builder {
	b := topology.New()
	b.DefaultJSON()
	declare(b)
	return b
}

func build(t testing.TB, declare func(*builder)) *topology.Topology {
	t.Helper()
	top, err := newBuilder(declare).Build()
	if err != nil {
		t.Fatal(err)
	}
	return top
}

var deadlines = store.NewTimers("deadlines", serde.String())

// watchdog sends an amount with the ID of a key that has been silent for a time.
type watchdog struct {
	after  time.Duration
	timers *store.Timers[string]
}

func (d *watchdog) Init(ctx *processor.Context[string, amount]) error {
	d.timers = ctx.Timers(deadlines, processor.StreamTime, func(key, _ string, at time.Time) error {
		ctx.Forward(processor.Record[string, amount]{Key: key, Value: amount{N: 1, At: at, ID: key}, Time: at})
		return nil
	})
	return nil
}

func (d *watchdog) Process(_ *processor.Context[string, amount], r processor.Record[string, amount]) error {
	d.timers.Set(r.Key, "", r.Time.Add(d.after))
	return nil
}

func silences(s stream, after time.Duration) stream {
	return s.Process("watch", func() *watchdog { return &watchdog{after: after} }, deadlines).Stream
}

// locator replaces the ID of each amount by its Metadata. It fails for a negative one.
type locator struct{}

func (locator) Process(ctx *processor.FixedKeyContext[string, amount], r processor.FixedKeyRecord[string, amount]) error {
	a := r.Value
	if a.N < 0 {
		return fmt.Errorf("%d is negative", a.N)
	}
	m, _ := ctx.Metadata()
	a.ID = fmt.Sprintf("%s/%d@%d with %d headers", m.Topic, m.Partition, m.Offset, len(maps.Collect(r.Headers.All())))
	ctx.Forward(r.WithValue(a))
	return nil
}

func located(s stream, opts ...topology.ProcessOption) stream {
	return s.ProcessValues("locate", func() locator { return locator{} }, opts...).Stream
}
