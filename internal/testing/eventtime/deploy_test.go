//go:build scenarios

package eventtime

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kolkstreams/kolk/internal/testing/apptest"
	"github.com/kolkstreams/kolk/processor"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/topology/topologytest"
)

// held keeps the clocks behind it 20 s back.
func held(s stream) stream { return s.Merge(s.Filter(isRefund).InOrder("order", 20*time.Second)) }

func upgrade(t *testing.T, d *topologytest.Driver, declare func(*topology.Builder)) {
	t.Helper()
	if err := d.Upgrade(build(t, declare)); err != nil {
		t.Fatal(err)
	}
}

func countWithGrace(s stream, grace time.Duration) {
	show(s.GroupByKey().Windowed(tenSeconds.Grace(grace)).Count("n").Final())
}

// At the deploy the clock is at 21 s, while the store has a window of 40 s.
func TestDeployKeepsTheWindowsThatAHoldKeepsOpen(t *testing.T) {
	for name, next := range map[string]func(*topology.Builder){
		"a longer grace": func(b *topology.Builder) { countWithGrace(held(b.Stream(in)), time.Second) },
		"no hold":        func(b *topology.Builder) { countWithGrace(b.Stream(in), 0) },
	} {
		d := topologytest.New(t, build(t, func(b *topology.Builder) { countWithGrace(held(b.Stream(in)), 0) }),
			topologytest.Partitions(1))
		feed(d, record("in", "k", "x", second(25)), record("in", "k", "x", second(41)))
		upgrade(t, d, next)
		feed(d, record("in", "k", "x", second(26)), record("in", "k", "x", second(100)))
		if got := d.Output(out).Map()["k 1 00:00:20"]; got != "2" {
			t.Errorf("%s: the window of 20 s has %q, want 2; dropped: %v", name, got, d.Drops())
		}
	}
}

// The first input of the task does not reach the windows.
func TestWindowThatHasExpiredDoesNotBeginAgainWithALongerGrace(t *testing.T) {
	withGrace := func(grace time.Duration) func(*topology.Builder) {
		return func(b *topology.Builder) {
			first, s := b.Stream(in), b.Stream(other)
			first.Merge(s).To(topic("all"))
			show(held(s).GroupByKey().Windowed(tenSeconds.Grace(grace)).Count("n").Stream())
		}
	}
	d := topologytest.New(t, build(t, withGrace(0)), topologytest.Partitions(1))
	feed(d, record("other", "k", "x", second(25)), record("other", "k", "x", second(25)),
		record("other", "k", "x", second(300)))
	upgrade(t, d, withGrace(10*time.Minute))
	feed(d, record("other", "k", "x", second(26)))
	if got := d.Output(out).Map()["k 1 00:00:20"]; got != "2" || len(d.Drops(processor.Expired)) != 1 {
		t.Errorf("the window of 20 s has %q, want 2; dropped: %v", got, d.Drops())
	}
}

// The row b is older than the history, but has come while the table's clock was held back.
func TestRestoreOfAVersionedTableKeepsARowThatHasComeBehindAHold(t *testing.T) {
	d := topologytest.New(t, build(t, func(b *topology.Builder) {
		rows := b.VersionedTable("rows", other, many, 20*time.Second)
		held(b.Stream(in)).JoinAsOf(rows, func(_, row string) string { return row }).To(out)
	}), topologytest.Partitions(1))
	feed(d, record("in", "none", "refund", second(10)), record("other", "a", "new", second(100)),
		record("other", "b", "old", second(10)))
	feed(d, record("in", "none", "refund", second(200)), record("in", "b", "x", second(200)))
	d.Restart()
	feed(d, record("in", "b", "x", second(201)))
	if got := d.Records("out"); len(got) != 2 {
		t.Errorf("%d of 2 records have found the row; dropped: %v", len(got), d.Drops())
	}
}

// Both keys have versions that are older than the history, below a newer one.
func TestRestoreOfAVersionedTableKeepsOldVersionsThatAreStillValid(t *testing.T) {
	d := topologytest.New(t, build(t, func(b *topology.Builder) {
		rows := b.VersionedTable("rows", other, many, 20*time.Second)
		held(b.Stream(in)).JoinAsOf(rows, func(_, row string) string { return row }).To(out)
	}), topologytest.Partitions(1))
	feed(d, record("in", "none", "refund", second(10)), record("other", "a", "new", second(100)),
		record("other", "a", "old", second(10)), record("other", "b", "new", second(100)))
	d.Input(other).SendNullAt(second(30), "b")
	feed(d, record("other", "b", "deleted", second(5)), record("in", "none", "refund", second(120)))
	d.Restart()
	feed(d, record("in", "a", "x", second(95)), record("in", "b", "x", second(95)))
	if got := d.Output(out).Map(); len(got) != 1 || got["a"] != "old" {
		t.Errorf("at 95 s the rows are %v, want only a=old", got)
	}
}

var visits = store.NewWindow("visits", serde.String(), serde.String(), time.Second, 10*time.Second)

// visit notes a record in its window. For the value "ask", it sends what its key has.
type visit struct{ windows store.Window[string, string] }

func (p *visit) Init(ctx *processor.Context[string, string]) error {
	p.windows = ctx.Store(visits)
	return nil
}

func (p *visit) Process(ctx *processor.Context[string, string], r processor.Record[string, string]) error {
	if r.Value != "ask" {
		p.windows.Put(r.Key, r.Time, r.Value)
	} else if v, ok := p.windows.Get(r.Key, r.Time); ok {
		r.Value = v
		ctx.Forward(r)
	}
	return nil
}

// At the deploy the clock is at 21 s, and no offset of the new input says so.
func TestRestoreAfterAChangeOfTheInputKeepsTheWindowsOfAProcessor(t *testing.T) {
	from := func(input topology.Topic[string, string]) func(*topology.Builder) {
		return func(b *topology.Builder) {
			held(b.Stream(input)).Process("visit", func() *visit { return new(visit) }, visits).Stream.To(out)
		}
	}
	d := topologytest.New(t, build(t, from(in)), topologytest.Partitions(1))
	feed(d, record("in", "new", "x", second(41)), record("in", "old", "y", second(25)))
	upgrade(t, d, from(other))
	feed(d, record("other", "old", "ask", second(25)))
	if got := d.Output(out).Map()["old"]; got != "y" {
		t.Errorf("the window of 25 s has %q, want y", got)
	}
}

// reads looks for the window of 25 s when its timer of 30 s fires.
type reads struct {
	visit
	timers *store.Timers[string]
}

func (p *reads) Init(ctx *processor.Context[string, string]) error {
	p.timers = ctx.Timers(deadlines, processor.StreamTime, func(key, _ string, _ time.Time) error {
		return p.visit.Process(ctx, processor.Record[string, string]{Key: key, Value: "ask", Time: second(25)})
	})
	return p.visit.Init(ctx)
}

func (p *reads) Process(ctx *processor.Context[string, string], r processor.Record[string, string]) error {
	p.timers.Set(r.Key, "", r.Time.Add(5*time.Second))
	return p.visit.Process(ctx, r)
}

func TestDeployWithoutAHoldKeepsTheWindowsThatATimerReads(t *testing.T) {
	after := func(before func(stream) stream) func(*topology.Builder) {
		return func(b *topology.Builder) {
			before(b.Stream(in)).Process("reads", func() *reads { return new(reads) }, visits, deadlines).Stream.To(out)
		}
	}
	d := topologytest.New(t, build(t, after(held)), topologytest.Partitions(1))
	feed(d, record("in", "new", "x", second(41)), record("in", "old", "y", second(25)))
	upgrade(t, d, after(func(s stream) stream { return s }))
	feed(d, record("in", "new", "x", second(42)))
	if got := d.Output(out).Map()["old"]; got != "y" {
		t.Errorf("the window of 25 s has %q, want y", got)
	}
}

// Neither the hold nor the stop is long enough for the broker to delete records. Together they are.
func TestRestoreIsProtectedByTheClockOfItsStores(t *testing.T) {
	declare := func(b *topology.Builder) {
		s := b.Stream(in)
		countWithGrace(s.Merge(s.Filter(isRefund).InOrder("order", 11*time.Hour)), 0)
	}
	inWorld(t, 1, func(w world) {
		start := func() *apptest.Instance {
			c := w.Config("app")
			c.InternalTopics.Config = nil
			return w.Start(builder(declare), c)
		}
		r := start().Ready()
		w.SendAtOnce(record("in", "k", "x", time.Now()))
		w.Wait(time.Second)
		w.OK(r.Stop())
		w.Wait(11 * time.Hour)
		w.Fake.Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.Fetch}, Topic: "app-n-changelog", Err: kerr.NotLeaderForPartition,
			Count: -1})
		start()
		w.Wait(10 * time.Second)
		all, err := w.Admin.DescribeTopicConfigs(w.T.Context(), "app-n-changelog")
		w.OK(err)
		for _, c := range all[0].Configs {
			if c.Key == "retention.ms" && c.MaybeValue() == "-1" {
				return
			}
		}
		w.T.Error("during the restore, the broker may delete old records of the changelog")
	})
}
