package scale

import (
	"fmt"
	"slices"

	"github.com/kolkstreams/kolk/integration/bench"
)

// Trials has the names of all trials.
var Trials = []string{"restore", "updates", "zipf", "latency", "window", "join", "dedup", "sizes", "limits", "nexmark",
	"tasks", peerTrial}

const (
	workers    = 2
	partitions = 4
	taskKeys   = 400 // possible keys of each task in the trial tasks
)

func (o Options) has(trial string) bool { return slices.Contains(o.Trials, trial) }

// plans returns the turns that each product takes in one run.
func (o Options) plans() (all []plan) {
	add := func(trial string, p plan) {
		if o.has(trial) {
			all = append(all, p)
		}
	}
	if slices.ContainsFunc([]string{"restore", "updates", "zipf", "latency", peerTrial}, o.has) {
		p := o.backlogPlan("aggregate", tally, o.Keys)
		p.first, p.then = "restore", (*turn).aggregate
		all = append(all, p)
	}
	add("window", o.backlogPlan("window", tallyHour, o.Keys/2))
	add("join", o.backlogPlan("join", joinHour, o.Keys/2))
	ids := o.backlogPlan("dedup", dedup, o.Keys)
	ids.cache = (o.Cache + 3) / 4 // an id takes less than a quarter of a row's space
	add("dedup", ids)
	for _, mib := range o.Sizes {
		p := o.backlogPlan(sized("size", mib), tally, mib<<20/(keySize+valueSize))
		p.isKolkOnly, p.isPacked = true, true
		add("sizes", p)
	}
	for _, mib := range o.limits() {
		p := o.backlogPlan(sized("limit", mib), tally, o.Keys/2)
		p.isKolkOnly, p.goLimit, p.container = true, 0, mib
		add("limits", p)
	}
	add("tasks", tasksPlan("tasks", o.Tasks/2, (*turn).tasks))
	return all
}

func tasksPlan(name string, partitions int, then func(*turn)) plan {
	return plan{name: name, scenario: regroup, rows: taskKeys * partitions, partitions: partitions,
		first: name + "/start", then: then}
}

// brokerWarmUp returns a turn that is not reported, for the trials that compare the broker's CPU
// time. Without it, the first product would meet code for small requests that the broker's JVM has
// not compiled yet, and which is slower.
func (o Options) brokerWarmUp() (p plan, isNeeded bool) {
	n := partitions
	if o.has("tasks") {
		n = o.Tasks / 2
	}
	trickle := func(t *turn) {
		t.trickle(9*t.WarmUp, false)
		t.await()
	}
	return tasksPlan("warm-up", n, trickle), o.has("latency") || o.has("tasks")
}

// limits returns the limits, after a zero for none.
func (o Options) limits() []int { return append([]int{0}, o.Limits...) }

func sized(name string, mib int) string {
	if mib == 0 {
		return name + "-none"
	}
	return fmt.Sprintf("%s-%d", name, mib)
}

func (o Options) backlogPlan(name, scenario string, rows int) plan {
	return plan{name: name, scenario: scenario, rows: rows, partitions: partitions, cache: o.Cache, goLimit: o.Memory,
		first: name + "/restore", then: func(t *turn) { t.backlog(name) }}
}

// aggregate runs the trials that share one restore.
func (t *turn) aggregate() {
	if t.has("updates") {
		t.backlog("updates")
	}
	if t.has("latency") {
		t.latency("latency")
	}
	if t.has("zipf") {
		t.load.isSkewed = true
		t.backlog("zipf")
	}
	if t.hasPeer() {
		t.peer()
	}
}

func (t *turn) tasks() {
	peak := bench.WatchAnon(t.process.Pid())
	t.stage(t.rows)
	t.release()
	t.latency("tasks/trickle")
	t.check(sleep(t.ctx, t.WarmUp))
	t.measure("tasks/rest", func(Figures) { t.check(sleep(t.ctx, t.Time)) })
	most := peak()
	for _, s := range t.samples {
		most = max(most, s.Figures[peakMiB])
	}
	t.note("tasks", Figures{peakMiB: most})
}
