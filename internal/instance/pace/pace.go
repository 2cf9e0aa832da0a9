package pace

import (
	"time"

	"github.com/kolkstreams/kolk/exactlyonce"
	"github.com/kolkstreams/kolk/internal/engine"
)

// Config has the settings that a Pacer goes by.
type Config struct {
	CommitEvery, TransactionTimeout, MaxIdle time.Duration
	// Adapts is set if CommitEvery is the default, and not the user's.
	Adapts        bool
	IsExactlyOnce bool
	// OutputLingers is set if the producer keeps small amounts of output until the commit. It is
	// not if the user has chosen a linger, for somebody who reads results before their commit.
	OutputLingers bool
	// Repartitions is set if the topology has a repartition topic. It is not by task, or the workers
	// would have different intervals, and could not share their surveys.
	Repartitions bool
	// Instance is the same for all workers of an instance.
	Instance *Instance
	// IsUpstream reports whether the results of one sub-topology reach another.
	IsUpstream func(from, to int) bool

	// MoreTasks is added to the number of tasks. Only the simulator sets it.
	MoreTasks int
	// FeignsBacklog extends the default interval without any lag. Only tests with faults set it.
	FeignsBacklog bool
}

// Task is what a Pacer knows of a task at one moment.
type Task struct {
	Sub     int // the id of its sub-topology
	Backlog *Backlog
	Lag     int64 // the records of its inputs that it knows of, and has not processed
	// IsReady is set if the task can go on at once. Otherwise WaitsFor is the reason.
	IsReady  bool
	WaitsFor engine.Reason

	HasUncommitted bool
	IsWatched      bool // somebody watches a key of its stores
	// IsPrompt is set if a later fetch could change a result, or show in the program's own code.
	IsPrompt bool
	// MayWaitForMaxIdle is set if its records can wait for those of other partitions.
	MayWaitForMaxIdle bool
}

// Worker is what a Pacer knows of its worker at one moment.
type Worker struct {
	Now time.Time
	// Waited is how long this interval has waited for the end of the last transaction.
	Waited time.Duration
	// Records is the number of records since the last commit.
	Records   int
	IsResting bool // a pause forbids new work
	HasCaller bool // a read waits for a commit

	// HasLargeBatches is set if a fetch brings only one of the batches that wait on a broker.
	HasLargeBatches bool

	Tasks Tasks
}

// Tasks are those of a worker. To look at all of them is costly, so a Pacer does it only when it
// must.
type Tasks interface {
	Len() int
	At(i int) Task
	// HasQueued reports whether a task has records that are fetched and not processed.
	HasQueued() bool
	// Dirty returns the bytes of changes that are not committed.
	Dirty() int64
	// NextTimer returns when the first timer of the wall clock is due, or latest.
	NextTimer(latest time.Time) time.Time
}

// hasTask reports whether the worker has a task for which f is true.
func (w Worker) hasTask(f func(Task) bool) bool {
	for i := range w.Tasks.Len() {
		if f(w.Tasks.At(i)) {
			return true
		}
	}
	return false
}

// Pacer times the commits and fetches of one worker.
type Pacer struct {
	config    Config
	interval  interval
	extension extension
	began     time.Time // the current interval
	// headStart makes the next interval shorter in light traffic: see PlanWakeUp.
	headStart time.Duration

	light  lightTraffic
	wakeUp wakeUp
	poll   lastPoll
}

// New returns a Pacer whose first interval begins now.
func New(c Config, now time.Time) *Pacer {
	mayGrow := c.Adapts && c.IsExactlyOnce
	return &Pacer{config: c, interval: newInterval(c.CommitEvery, c.TransactionTimeout, mayGrow), began: now}
}

// BeginInterval is called after each commit, whatever its outcome. It returns the time until the
// next one.
func (p *Pacer) BeginInterval(now time.Time) time.Duration {
	headStart := p.headStart
	p.began, p.headStart = now.Add(-headStart), 0
	p.interval.shorten()
	return p.interval.length - headStart
}

// Began returns when the current interval began.
func (p *Pacer) Began() time.Time { return p.began }

// Interval returns the length of the current interval so far, and up to which a backlog may
// extend it.
func (p *Pacer) Interval() (length, limit time.Duration) { return p.interval.length, p.interval.limit }

// Elapsed returns for how long the interval has run. It stands still while the first record waits
// for the end of the last transaction. Otherwise each transaction would have a single record
// whenever the brokers take longer than the interval to end one.
func (p *Pacer) Elapsed(now time.Time, waited time.Duration) time.Duration {
	return now.Sub(p.began) - waited
}

// UntilCommit returns the rest of the interval. For waited, see Worker.Waited.
func (p *Pacer) UntilCommit(now time.Time, waited time.Duration) time.Duration {
	return p.interval.length - p.Elapsed(now, waited)
}

// Commit is a commit that has succeeded.
type Commit struct {
	exactlyonce.Outcome
	// Elapsed is how long its interval had run, and Took how long the worker stood still for it.
	Elapsed, Took time.Duration
	// Records is the number of records that the worker has processed for it.
	Records int
}

// Committed is called right after a commit has succeeded. It sets how far a backlog may extend the
// next interval.
func (p *Pacer) Committed(c Commit) {
	p.extension.committed(c.Outcome)
	if !p.config.Adapts {
		return
	}
	cost := c.Took + c.Begin
	if p.config.FeignsBacklog {
		cost = max(cost, LongestInterval/workPerCommit)
	}
	p.interval.committed(c.Elapsed, cost)
}

// Aborted is called when a transaction is rolled back.
func (p *Pacer) Aborted() {
	p.interval.aborted()
	p.WakeUp()
}
