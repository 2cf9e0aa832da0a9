package topologytest

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"time"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/drops"
	"github.com/kolkstreams/kolk/internal/engine/global"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/intake"
	"github.com/kolkstreams/kolk/internal/engine/local"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
)

// Application is the id of the application in tests. So changelogs are called
// `app-<store>-changelog`.
const Application = "app"

// TB has the methods of *testing.T that New needs. If it has Logf, the driver logs notices about
// likely mistakes, such as a change of a value that another branch sees.
type TB interface {
	Helper()
	Fatalf(format string, args ...any)
	Cleanup(func())
}

// Driver runs one topology in a test. It may be used by one goroutine at a time. Only loops over
// store.Watch may run beside that one: with a reader that was opened before, and if they have a
// token, after their first value.
type Driver struct {
	t     TB
	graph *graph.Graph
	opts  options
	start time.Time
	wall  int64 // wall clock, ms
	topics
	transaction
	turns
	deferred deferred
	fresh    bool // there are new records for a task
	tasks    []*task
	inputs   map[string]*intake.Topic // those that Send has used since the tasks were opened
	globals  []*globalTable
	running  *task
	speeds   *speeds  // nil without RandomSpeeds
	delayed  []func() // end the calls that are under way: see DelayCalls
	ending   ending
	advised  map[string]bool // the subjects of the notices that were logged
	closing  bool
	failed   bool
}

// topics has the topics of a test, by full name.
type topics struct {
	count      map[string]int32 // number of partitions
	logs       map[string]*log
	changelogs map[string]*log // by full name of the store
	group      local.Group
}

// transaction says which records the test has sent, and what the tasks have done with them.
type transaction struct {
	sends   int      // number of records sent by the test
	shown   int      // number of these that the tasks may read
	settled int      // number of these that are committed
	next    int64    // event time of the next Send, ms
	pending []*entry // written by the open transaction
	drops   []Dropped
	kept    int // number of committed drops
	aborts  int
}

// New returns a driver that runs top until the end of the test. It fails the test if the topics do
// not fit together, for example if joined topics have different numbers of partitions.
func New(t TB, top *topology.Topology, opts ...Option) *Driver {
	t.Helper()
	d := &Driver{t: t, topics: topics{logs: make(map[string]*log), changelogs: make(map[string]*log)}}
	d.group = local.Group{App: Application, Count: d.partitions, Offsets: make(map[local.Partition]local.Offset),
		End: func(p local.Partition) int64 { return d.log(p.Topic).end(p.Number) }}
	d.deferred.counts = make(map[local.Partition]int64)
	d.opts = options{partitions: 1, start: time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)}
	for _, o := range opts {
		o.set(&d.opts)
	}
	d.start = d.opts.start
	d.wall, d.next = d.start.UnixMilli(), d.start.UnixMilli()
	if top == nil || graph.GraphOf(top) == nil {
		d.fail("topologytest: there is no topology: give New what Builder.Build returned, after looking at its error")
		return d
	}
	d.graph = graph.GraphOf(top)
	d.advised = make(map[string]bool)
	for _, n := range d.graph.Notices {
		d.advise(n)
	}
	if d.opts.delaysCalls && !d.opts.random {
		d.opts.fault = "DelayCalls needs the seed of RandomSpeeds: give both, and call CatchUp after sending"
	}
	if d.opts.fault != "" {
		d.fail("topologytest: %s", d.opts.fault)
		return d
	}
	if d.opts.random {
		d.speeds = newSpeeds(d)
	}
	if !d.countPartitions() || !d.recordShapes() || !d.openAll(true) {
		return d
	}
	t.Cleanup(d.close)
	d.settle() // the Init of a processor may have written to its stores
	return d
}

// Must returns a driver for the result of Builder.Build. It is for examples and experiments, which
// have no *testing.T: every failure is a panic.
//
//	d := topologytest.Must(b.Build())
func Must(top *topology.Topology, err error, opts ...Option) *Driver {
	if err != nil {
		panic(err)
	}
	return New(panics{}, top, opts...)
}

// panics is a TB for a driver without a test.
type panics struct{}

func (panics) Helper()                           {}
func (panics) Cleanup(func())                    {}
func (panics) Fatalf(format string, args ...any) { panic(fmt.Sprintf(format, args...)) }

// countPartitions computes the number of partitions of each topic.
func (d *Driver) countPartitions() bool {
	user := make(map[string]int32)
	for _, in := range d.graph.Inputs() {
		if !in.IsInternal() {
			user[in.Name] = cmp.Or(in.Match.Partitions, d.partitions(in.Name))
		}
	}
	count, bad := graph.PartitionCounts(d.graph, Application, user)
	if len(bad) > 0 {
		text := ""
		for _, m := range bad {
			text += fmt.Sprintf("\n%s: %s; %s", m.Topic, m.Problem, m.Remedy)
		}
		d.fail("topologytest: the topics do not fit together:%s", text)
		return false
	}
	d.count = count
	return true
}

// partitions returns the number of partitions of a topic.
func (d *Driver) partitions(topic string) int32 {
	if n, ok := d.count[topic]; ok {
		return n
	}
	if n, ok := d.opts.topics[topic]; ok {
		return n
	}
	return d.opts.partitions
}

// log returns a topic by its full name. The first call creates the topic.
func (d *Driver) log(topic string) *log {
	l := d.logs[topic]
	if l == nil {
		l = newLog(d.partitions(topic))
		d.logs[topic] = l
	}
	return l
}

// fail fails the test. If Fatalf of the TB returns, the driver does nothing any more.
func (d *Driver) fail(format string, args ...any) {
	d.t.Helper()
	d.failed = true
	d.t.Fatalf(format, args...)
}

// check fails the test if there is an error, and reports whether the driver may go on.
func (d *Driver) check(err error) bool {
	if err != nil {
		d.t.Helper()
		d.fail("topologytest: %v", err)
	}
	return err == nil
}

// leeway is engine.Env.Leeway. Tests send records of the next days without moving the wall clock.
const leeway = 300 * 24 * time.Hour

// env returns the environment for a task.
func (d *Driver) env() engine.Env {
	globals := make(map[string]*global.Table, len(d.globals))
	for _, g := range d.globals {
		globals[g.Decl().Store.Name] = g.Table
	}
	env := engine.Env{App: Application, Context: context.Background(), Log: slog.New(slog.DiscardHandler),
		Output: (*sink)(d), Partitions: d.partitions,
		Wall: func() int64 { return d.wall }, MaxIdle: d.opts.maxIdle, MaxAhead: d.opts.maxAhead,
		CloseIdle: d.opts.closeIdle, Leeway: leeway.Milliseconds(), Advise: d.advise,
		TransactionalID: Application + "-test", Globals: globals, Dropped: d.dropped, Wake: d.opts.wake,
		KeepsDrops: true}
	if d.opts.delaysCalls {
		env.Delay = d.delay
	}
	return env
}

// sink receives the records that the tasks write.
type sink Driver

// Emit implements engine.Sink.
func (s *sink) Emit(topic string, partition int32, key, value []byte, at int64, headers []engine.Header) error {
	d := (*Driver)(s)
	l := d.log(topic)
	if int(partition) >= len(l.parts) {
		return fmt.Errorf("topic %s has %d partitions, there is no partition %d", topic, len(l.parts), partition)
	}
	if d.speeds != nil {
		d.running.sent = append(d.running.sent, sentRecord{topic, newEntry(partition, key, value, at, headers, d.cause())})
		return nil
	}
	d.pending = append(d.pending, l.append(partition, key, value, at, headers, d.cause()))
	d.fresh = true
	return nil
}

// cause returns the number of the record from the test that the current work follows from, or -1.
func (d *Driver) cause() int {
	if d.closing {
		return d.sends - 1
	}
	if d.running == nil {
		return -1
	}
	topic, offset := d.running.Current().Last()
	if topic == "" {
		return -1
	}
	return d.logs[topic].parts[d.running.Partition][offset].input
}

func (d *Driver) dropped(x drops.Drop) {
	raw := Raw{Key: x.Key, Value: x.Value, Time: time.UnixMilli(x.Time).UTC(), Headers: headersOf(x.Headers),
		Partition: x.Partition, Input: d.cause()}
	drop := Dropped{Raw: raw, Task: x.Task, Node: x.Node, Reason: reason(x.Reason)}
	if d.speeds != nil { // each task has its own transactions
		d.running.drops = append(d.running.drops, drop)
		return
	}
	d.drops = append(d.drops, drop)
}

// Store opens a store for queries over all partitions. It shows only committed rows.
func (d *Driver) Store[R any](h store.Queryable[R]) R {
	d.t.Helper()
	decl := state.Of(h)
	if decl == nil {
		d.fail("topologytest: the store was never declared: use a handle of package store, or a table's Store method")
	} else if v := (view{d: d, decl: decl}); v.Tasks() == 0 {
		d.fail("topologytest: the topology has no store %q", decl.Name)
	} else {
		return decl.Read(v).(R)
	}
	var none R
	return none
}

// At returns the driver's start time plus after. Use it for event times.
func (d *Driver) At(after time.Duration) time.Time { return d.start.Add(after) }

// Advance moves the wall clock. Each timer that is due fires once. A task that waits for an input
// because of MaxIdle may go on. An operator that has stood still for 10 seconds catches up with its
// watermark, as in an application. Beyond that, stream time moves only if the driver has CloseIdle.
// Then everything that waits for stream time happens in the right order.
//
// Records that wait to be sorted go on once the builder's delay has passed since the last of them.
// Those in an InOrder go once they have been held for its wait.
func (d *Driver) Advance(by time.Duration) {
	d.t.Helper()
	defer d.change()()
	if d.failed {
		return
	}
	d.deferred.pass(by)
	if d.deferred.hasWaited(d.disorder()) {
		d.release()
	}
	d.deferred.inTurn(func() { d.advance(by) })
}

func (d *Driver) advance(by time.Duration) {
	d.t.Helper()
	until := d.wall + by.Milliseconds()
	if d.opts.closeIdle > 0 {
		d.catchUp(d.anySpeed) // a task that still has something to read is not idle
	}
	d.idle(until)
	if d.failed {
		return
	}
	d.wall = until
	for _, t := range d.tasks {
		d.running = t
		if !d.check(t.Punctuate(d.wall)) {
			return
		}
	}
	d.settle()
}

// idle moves the wall clock to each moment up to until at which a clock may be nudged or a wait
// ends, and does what is due then.
func (d *Driver) idle(until int64) {
	d.t.Helper()
	shortest := min(cmp.Or(d.opts.closeIdle, 1000), 1000)
	for pause, isFirst := shortest, true; !d.failed; isFirst = false {
		isNew, next := d.surveyAll()
		if isNew && (!isFirst || d.speeds == nil) {
			d.settle()
			d.catchUp(d.anySpeed)
			_, next = d.surveyAll()
		}
		if d.wall >= until {
			return
		}
		if next <= d.wall && !isNew {
			pause *= 2 // something else keeps the clock back
		} else {
			pause = shortest
		}
		if next <= d.wall || isNew && !isFirst {
			next = max(next, d.wall+pause)
		}
		waitEnd := d.firstWaitEnd()
		d.wall = min(next, waitEnd, until)
		if d.wall == waitEnd && waitEnd < until {
			d.settle()
		}
	}
}

// firstWaitEnd returns when MaxIdle next ends for a record of an ordered topology, or engine.Never.
func (d *Driver) firstWaitEnd() int64 {
	first := int64(engine.Never)
	for i := 0; d.graph.IsOrdered && d.opts.maxIdle > 0 && i < len(d.tasks); i++ {
		if until := d.tasks[i].Wait(d.wall).Until; until > d.wall {
			first = min(first, until)
		}
	}
	return first
}
