package topologytest

import (
	"cmp"
	"context"
	"math"
	"slices"
	"sync/atomic"
	"time"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/local"
	"github.com/kolkstreams/kolk/internal/engine/text"
)

// If each Send were processed at once, no record could overtake another, and a sorted input would
// sort nothing. So the driver of such a topology puts the sends off until the test reads. It then
// cuts them into runs, such that no record is earlier than one of an earlier run. Each run is
// written and read as a backlog, which the engine sorts as in an application. A test that sends in
// time order has only runs of one record, and so behaves as if nothing had been put off.

// deferred has the calls of the test that are put off, in their order.
type deferred struct {
	calls    []call
	counts   map[local.Partition]int64 // of their records
	newest   int64                     // event time of their records, ms
	waited   int64                     // by the last of these records, on the wall clock, ms
	watchers atomic.Int32              // loops over store.Watch that are running

	catalog *text.Catalog // decodes event times
	of      *graph.Graph  // that of catalog
}

// call is a record of the test, or a failure or a commit between two records.
type call struct {
	topic  string
	record *entry
	at     int64 // the event time by which it is cut into a run, ms
	other  func()
}

// disorder returns the time by which the sorted inputs may be out of order, in ms; 0 if there is
// none.
func (d *Driver) disorder() (ms int64) {
	for _, in := range d.graph.Inputs() {
		ms = max(ms, in.Disorder)
	}
	return ms
}

// timeToSortBy returns the event time of a record of the test, and whether it is put off.
func (d *Driver) timeToSortBy(topic string, e *entry) (at int64, isDeferred bool) {
	x := &d.deferred
	// With these options the test says when records are read. A watcher makes no call that could.
	if d.speeds != nil || d.opts.maxIdle != 0 || x.watchers.Load() > 0 || d.disorder() == 0 {
		return 0, false
	}
	inputs := d.graph.Inputs()
	i := slices.IndexFunc(inputs, func(in *graph.Input) bool { return in.Full(Application) == topic })
	// Without an event time, and for a global table, the order of the test is the truth. The offset
	// of a token would be wrong if the topology wrote the topic meanwhile.
	if i < 0 || !inputs[i].HasOwnTime || inputs[i].HasUpstream() {
		return 0, false
	}
	if x.of != d.graph {
		x.catalog, x.of = text.New(context.Background(), d.graph, Application), d.graph
	}
	t, _ := x.catalog.Topic(topic)
	at, err := t.EventTime(&e.Record)
	isTombstone := e.Value == nil && inputs[i].Node.HasTimedBy()
	if err != nil || at < 0 || isTombstone { // it has no time, so it stays behind the records before it
		return x.newest, len(x.calls) > 0
	}
	// The engine trusts no such time, so it would silently leave the records as they were sent.
	isFuture := at > d.wall+leeway.Milliseconds() && d.opts.maxAhead == 0
	if isFuture && inputs[i].Disorder > 0 && len(x.calls) > 0 && at < x.newest {
		d.fail("topologytest: the event time %s is too far past the driver's wall clock to be sorted; "+
			"use Driver.At for event times, or pass StartAt", time.UnixMilli(at).UTC().Format(time.RFC3339))
	}
	isLoaded := inputs[i].Load != graph.LoadsNothing && len(x.calls) == 0
	return at, !isLoaded
}

// deferSend puts a record off.
func (x *deferred) deferSend(topic string, e *entry, at int64) {
	if len(x.calls) == 0 || at > x.newest {
		x.newest = at
	}
	x.calls = append(x.calls, call{topic: topic, record: e, at: at})
	x.counts[local.Partition{Topic: topic, Number: e.partition}]++
	x.waited = 0
}

// pass notes that the wall clock is about to move.
func (x *deferred) pass(by time.Duration) { x.waited += by.Milliseconds() }

// hasWaited reports whether all records have waited for so many ms.
func (x *deferred) hasWaited(ms int64) bool { return x.waited >= ms }

// inTurn calls f now, or after the records that are put off. If it released those, a Restart after
// each Send would change the results.
func (x *deferred) inTurn(f func()) {
	if len(x.calls) == 0 {
		f()
		return
	}
	x.calls = append(x.calls, call{other: f})
}

// count returns how many records of a partition are put off.
func (x *deferred) count(topic string, partition int32) int64 {
	return x.counts[local.Partition{Topic: topic, Number: partition}]
}

// takeRuns removes all calls, and returns them in runs.
func (x *deferred) takeRuns() (runs [][]call) {
	calls := x.calls
	x.calls = nil
	clear(x.counts)
	leastFrom := make([]int64, len(calls)+1)
	leastFrom[len(calls)] = math.MaxInt64
	for i, c := range slices.Backward(calls) {
		leastFrom[i] = leastFrom[i+1]
		if c.record != nil {
			leastFrom[i] = min(leastFrom[i], c.at)
		}
	}
	first, newest := 0, int64(math.MinInt64)
	for i, c := range calls {
		if c.record != nil {
			newest = max(newest, c.at)
		}
		if newest <= leastFrom[i+1] {
			runs, first = append(runs, calls[first:i+1]), i+1
		}
	}
	return runs
}

// beforeRead is release for a method that only reads.
func (d *Driver) beforeRead() {
	d.t.Helper()
	defer d.enter()()
	d.release()
}

// release makes the calls that are put off.
func (d *Driver) release() {
	d.t.Helper()
	for _, run := range d.deferred.takeRuns() {
		for _, c := range run { // these happen while the records wait
			if c.other != nil && !d.failed {
				c.other()
			}
		}
		records := slices.DeleteFunc(run, func(c call) bool { return c.record == nil })
		if len(records) == 0 || d.failed {
			continue
		}
		for _, c := range records {
			d.write(c.topic, c.record)
		}
		if len(records) > 1 {
			d.runByTime()
		}
		d.settle()
	}
}

// runByTime lets the tasks take their records in the order of time. Without RandomSpeeds, a window
// downstream of a repartition topic may have no watermark. If one task took all its records at
// once, those of the others would be late there.
func (d *Driver) runByTime() {
	d.t.Helper()
	defer func(was bool) { d.group.ReadsUncommitted = was }(d.group.ReadsUncommitted)
	d.group.ReadsUncommitted = true
	for n := 0; n < maxRecords && d.feedAll() && d.stepFirst(); n++ {
	}
}

// stepFirst lets the task with the earliest record that may go do one step, and reports whether
// there was one.
func (d *Driver) stepFirst() bool {
	d.t.Helper()
	all := make([]nextStep, len(d.tasks))
	for i, t := range d.tasks {
		all[i] = d.nextStepOf(t)
	}
	slices.SortStableFunc(all, func(a, b nextStep) int { return cmp.Or(a.stage-b.stage, cmp.Compare(a.at, b.at)) })
	hasSurveyed := false
	for _, t := range all {
		if !hasSurveyed && !d.failed && t.Wait(d.wall).Reason == engine.Frontier {
			d.surveyAll()
			hasSurveyed = true
		}
		if d.failed {
			return false
		}
		d.running = t.task
		n, err := t.Run(1)
		if !d.check(err) || n > 0 {
			return !d.failed
		}
	}
	return false
}

// nextStep says when a task goes next.
type nextStep struct {
	*task
	stage int   // 0 if it only passes records on to be sorted, which the others must wait for; else 1
	at    int64 // of the place of its next record
}

func (d *Driver) nextStepOf(t *task) nextStep {
	d.t.Helper()
	x := nextStep{task: t, stage: 1, at: math.MaxInt64}
	d.running = t
	if t.Wait(d.wall).Reason == engine.DueFirst {
		x.at = math.MinInt64
		return x
	}
	for _, i := range t.Started {
		if t.Sub.Inputs[i].Disorder > 0 {
			x.stage = 0
		}
		hasPlace := t.Inputs().Head(i) != nil
		if hasPlace && !t.Inputs().IsSorted(i) && !d.failed {
			_, isDecoded, err := t.NextTime(i)
			hasPlace = d.check(err) && isDecoded
		}
		if hasPlace && !d.failed {
			x.at = min(x.at, t.Inputs().HeadPlace(i).Time)
		}
	}
	return x
}
