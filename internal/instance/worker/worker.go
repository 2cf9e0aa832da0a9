package worker

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk/exactlyonce"
	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/engine/current"
	"github.com/kolkstreams/kolk/internal/instance/fetcher"
	"github.com/kolkstreams/kolk/internal/instance/pace"
	"github.com/kolkstreams/kolk/internal/instance/statedir"
	"github.com/kolkstreams/kolk/internal/state"
)

// Worker owns some tasks of the instance and one client. It consumes the partitions of its tasks
// directly, and produces in transactions of its own.
type Worker struct {
	env    *Env
	index  int
	driver *exactlyonce.Driver
	sink   *sink
	ctx    context.Context // ends when the worker must give up
	cancel context.CancelFunc
	mailbox
	gate    gate
	clock   clock
	state   workerState
	tasks   []*Task
	turns   turns
	busy    busyTime
	calls   calls
	inputs  inputs
	fetcher *fetcher.Fetcher
	commits
	callers callers
	pacer   *pace.Pacer
	lanes   [lanes]lane
	reports reports
	pausing pausing
	moves   moves
	// isCatchingUp makes the tasks rest until CatchUp succeeds.
	isCatchingUp bool
}

// run is the loop of the worker. Each round first does what other goroutines have asked for, and
// what is due by time. Then it fetches records and processes them.
func (w *Worker) run() {
	w.gate.close()
	defer func() {
		w.timer.Stop()
		w.overdueTimer.Stop()
		w.gate.close() // it may be open if a function has called runtime.Goexit
		for _, t := range w.tasks {
			t.refuseAnswers() // the instance closes the tasks that the worker still has
		}
		w.mailbox.close()
		w.gate.open()
	}()
	for {
		w.clock.work()
		w.interrupt.Store(false)
		w.waitingSince = 0
		for _, f := range w.take() {
			f()
		}
		if w.state == ended || w.ctx.Err() != nil {
			// Without its release, a task that the instance has stopped waiting for would stay open.
			for _, f := range w.takeLast() {
				f()
			}
			return
		}
		w.clock.read()
		w.followSlowClock()
		w.followOrder()
		w.settleCheckpoints()
		w.dropDamaged()
		w.reopenOutdated()
		if slices.ContainsFunc(w.tasks, (*Task).wantsCheckpoint) {
			w.commitNow = true // a checkpoint begins after a commit
		}
		w.punctuate()
		w.adaptInterval()
		if w.commitDue() {
			w.commit()
			w.withdrawCommitInterrupt()
		} else if w.driver.Waited() > 0 {
			w.timer.Reset(w.untilCommit())
		}
		w.askSurveys()
		w.acknowledge()
		w.askGroup()
		w.report(false)
		w.freeQueues()
		w.clock.rest()
		w.fetch()
		w.clock.work()
		w.process()
	}
}

// workerState says whether a worker may process and commit.
type workerState int

const (
	processing workerState = iota
	// waitingForGroup: the group refused a commit. It has given the tasks to other members, or is
	// about to. The worker goes on when the group has assigned again.
	waitingForGroup
	// failed: the instance is about to stop.
	failed
	// ended: the worker has handed over its tasks.
	ended
)

// clock is the time as a worker uses it. It is read once for many records.
type clock struct {
	now   atomic.Int64 // wall clock, ms; tasks that are being opened read it too
	start time.Time    // uptime counts from here
	busy  atomic.Int64 // uptime at which the worker last went to work; 0 while it waits for records
	slow  *slowClock
}

func (c *clock) read() { c.now.Store(c.slow.now()) }

// wall returns the wall clock, ms.
func (c *clock) wall() int64 { return c.now.Load() }

// uptime returns the time since the start, ms. Setting the wall clock does not change it.
func (c *clock) uptime() int64 { return time.Since(c.start).Milliseconds() }

// work begins the time that busyFor returns. rest ends it.
func (c *clock) work() { c.busy.Store(max(1, c.uptime())) }
func (c *clock) rest() { c.busy.Store(0) }

// reports says when Health was last updated.
type reports struct {
	last      time.Time
	hasCommit bool  // there was a commit since
	records   int64 // processed since
}

const (
	reportEvery  = 250 * time.Millisecond // to Health
	longestSleep = time.Second
)

// New starts a worker without tasks. It ends what a former process with the same id left open.
func New(env *Env, index int) (*Worker, error) {
	now := time.Now()
	w := &Worker{env: env, index: index, mailbox: mailbox{done: make(chan struct{})}}
	w.clock.start, w.clock.slow = env.uptimeStart(), &env.slowClock
	w.fetcher = w.newFetcher()
	w.maxRecords = env.CommitAfter
	w.clock.read()
	w.ctx, w.cancel = context.WithCancel(context.Background())
	w.timer = time.AfterFunc(env.CommitEvery, func() {
		w.commitDueAt.Store(w.clock.uptime())
		w.interrupt.Store(true)
	})
	w.sink = &sink{ctx: w.ctx, topics: env.Cluster.Topics, turn: rand.Int32(), mostUnsent: env.Fit.Unsent(),
		ages:  w.newOutputAges(),
		sizes: sizes{batches: env.Cluster.Batches()}, quota: newQuota(env.Log.With("worker", index))}
	w.sink.slowClock, w.sink.sentTimes = &env.slowClock, newSentTimes(env)
	w.sink.trail.init(env)
	driver, err := w.openDriver(exactlyonce.Config{
		Group: env.Application, InstanceID: env.InstanceID, TransactionalID: w.transactionalID(), Guarantee: env.Guarantee,
		Timeout: env.TransactionTimeout, Client: w.clientOptions(), Identity: w.identity, TopicID: env.Cluster.Topics.ID,
		MayVanish: w.isMatch, Logger: env.Log.With("worker", index),
	})
	if err != nil {
		w.timer.Stop()
		w.cancel()
		return nil, fmt.Errorf("worker %d: %w", index, err)
	}
	w.driver, w.sink.driver = driver, driver
	w.sink.stalls = newStalls(now, driver.Client())
	w.sink.earlySends = newEarlySends(driver.Client())
	w.pacer = w.newPacer(now)
	w.overdueTimer = time.AfterFunc(env.CommitEvery+overdueAfter, w.reportOverdue)
	env.Observer.Worker(index, w.busyFor)
	go w.run()
	return w, nil
}

// clientOptions returns the options of the worker's client. Control records are kept, because they
// move the position.
func (w *Worker) clientOptions() []kgo.Opt {
	opts := slices.Concat(w.env.lingerOptions(), w.env.Cluster.Compression(w.sink.batches), []kgo.Opt{
		kgo.FetchMaxBytes(8 << 20), kgo.FetchMaxPartitionBytes(1 << 20), kgo.FetchMaxWait(500 * time.Millisecond),
	}, append(w.env.Cluster.Options(fmt.Sprintf("worker-%d", w.index)),
		kgo.MetadataMinAge(20*time.Millisecond), // also the wait for markers of the last transaction
		kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.ConsumeResetOffset(kgo.NoResetOffset()),
		kgo.KeepControlRecords(), kgo.WithHooks(w.sink.quota), w.fetcher.Hooks()))
	opts = w.sink.batches.Options(opts)
	if len(w.env.Graph.Anchors()) > 0 {
		// In a session, the client repeats the fetch of a deleted topic without a pause or an error.
		opts = append(opts, kgo.DisableFetchSessions())
	}
	return opts
}

// Index returns the number of the worker.
func (w *Worker) Index() int { return w.index }

// identity returns the membership of the instance. It does not hold if the worker has a task that
// the instance has lost.
func (w *Worker) identity() (exactlyonce.Identity, bool) {
	id, ok := w.env.Host.Identity()
	for _, t := range w.tasks {
		ok = ok && !t.isLost.Load()
	}
	return id, ok
}

func (w *Worker) transactionalID() string { return w.env.TransactionalID(w.index) }

// TransactionalID returns the same id after a restart, so that the worker ends what the former
// process left open.
func (env *Env) TransactionalID(worker int) string {
	return fmt.Sprintf("%s-%s-%d", env.Application, env.Dir.Process(), worker)
}

// failed deals with a task that could not go on. The transaction is aborted, and the instance
// stops. If a serde only lacks an answer, the task tries again later.
func (w *Worker) failed(t *Task, err error) {
	if t.unlessDamaged(err) == nil {
		w.abort()
		return
	}
	if errors.Is(err, cluster.ErrUnconfirmed) {
		w.postponeMisplaced(t, err)
		return
	}
	if current.IsOutage(err) && !isBroken(err) {
		w.waitForSerde(t, err)
		return
	}
	w.abort()
	if t.isAbandoned() && !isBroken(err) {
		return
	}
	if isBroken(err) {
		err = statedir.DiskError(err)
	}
	w.fail(err)
}

// fail ends the instance.
func (w *Worker) fail(err error) {
	w.state = failed
	w.env.Host.Fail(err)
}

// failDisk ends the instance because a local store of a task failed.
func (w *Worker) failDisk(t *Task, err error) {
	if t.unlessDamaged(err) == nil {
		return
	}
	w.env.Host.Fail(fmt.Errorf("task %s: %w", t.id(), statedir.DiskError(err)))
}

// waitForSerde lets a task wait until a serde gets an answer. The other tasks go on. A record that
// was not processed yet stays in the queue. If a record was half processed, the transaction is
// aborted.
func (w *Worker) waitForSerde(t *Task, err error) {
	w.beginSerdeWait(t, err)
	if t.Failed() {
		w.abort()
	}
}

func (w *Worker) beginSerdeWait(t *Task, err error) {
	t.retryAfter = min(max(2*t.retryAfter, firstWait), longestWait)
	t.retryAt = time.Now().Add(t.retryAfter)
	w.env.outage(TaskOwner(t.id()), err)
}

// endSerdeWait is called when a task goes on. It ends what waitForSerde began.
func (w *Worker) endSerdeWait(t *Task) {
	if !t.retryAt.IsZero() {
		t.retryAt = time.Time{} // retryAfter stays until a commit: after an abort, earlier records succeed again
		w.env.outage(TaskOwner(t.id()), nil)
	}
}

// start takes over a task that was opened.
func (w *Worker) start(t *Task) {
	w.followOrder()
	if t.predatesBackfill(w.pausing.order) {
		w.reopenAfterBackfill(t)
		return
	}
	t.followOrder()
	t.answers.isOpen, t.nudgedTo = true, t.Clocks().View().NudgedTo()
	w.env.sent.noteGap()
	t.noteFinished()
	w.add(t)
}

// add makes the worker run a task that is new, or comes from another worker.
func (w *Worker) add(t *Task) {
	w.tasks = append(w.tasks, t)
	w.pacer.WakeUp()
	w.moves.dropLogs(t)
	w.inputs.add(t)
	w.fetcher.Add(t, t.fetchedInputs())
	w.reportTask(t)
}

// remove undoes add.
func (w *Worker) remove(t *Task) {
	if i := slices.Index(w.tasks, t); i >= 0 {
		w.tasks = slices.Concat(w.tasks[:i], w.tasks[i+1:]) // the old array would keep the task in memory
		w.forgetDirty(t)
		w.fetcher.Remove(t)
		w.inputs.remove(t)
	}
}

// detach takes a task from the worker without a commit, and closes the task in the background: its
// stores are written out, and user code may take long to close. The other tasks go on meanwhile.
func (w *Worker) detach(t *Task) {
	w.remove(t)
	w.endSerdeWait(t)
	t.refuseAnswers()
	t.isReleased = true
	if !w.env.Host.Go(t.Close) {
		w.overdueTimer.Stop() // no commit is missing, however long many tasks take to close
		t.Close()             // the instance waits for its workers
	}
}

// report updates Health, about four times a second.
func (w *Worker) report(now bool) {
	if !now && time.Since(w.reports.last) < reportEvery {
		return
	}
	at := time.Now()
	for _, t := range w.tasks {
		if now || !w.skipsReport(t, at) {
			w.reportTask(t)
			t.reportedAt = at
		}
	}
	w.reportBusy()
	w.env.Observer.Count(0, w.reports.records)
	w.reports = reports{last: time.Now()}
}

// reportLast reports tasks that are about to be handed over. Otherwise a record that they have lost
// since their last report would never fire the alert.
func (w *Worker) reportLast(tasks []*Task) {
	for _, t := range tasks {
		if slices.Contains(w.tasks, t) {
			w.reportTask(t)
		}
	}
}

// Release hands tasks over and waits: after a commit of all that the worker has done, or without
// one. ctx ends only the wait. A commit that comes too late is refused, and the worker must know
// how the commit has ended before its other tasks go on.
func (w *Worker) Release(ctx context.Context, tasks []*Task, commit bool) {
	until := halfTime(ctx)
	w.do(ctx, func() {
		if commit {
			w.finishSteps(w.ctx, tasks, until)
		}
		w.release(w.ctx, tasks, commit)
	})
	if ctx.Err() != nil { // a function may be waiting for the end of its context
		for _, t := range tasks {
			t.Lose()
			t.cancel()
		}
	}
}

// Finish releases all tasks and ends the worker. It returns when the worker has ended.
func (w *Worker) Finish(ctx context.Context, commit bool) {
	until := halfTime(ctx)
	w.post(func() {
		if commit {
			w.finishSteps(ctx, w.tasks, until)
		}
		w.release(ctx, append([]*Task(nil), w.tasks...), commit)
		w.report(true)
		w.state = ended
	})
	<-w.done
}

// Cancel makes the worker give up: it ends without a commit, as soon as user code returns.
func (w *Worker) Cancel() {
	w.cancel()
	w.wake()
}

// Close ends the worker and its client. Close waits five seconds at most for user code to return.
// After that, the client is closed in the background.
func (w *Worker) Close() {
	w.Cancel()
	select {
	case <-w.done:
		w.driver.Close()
	case <-time.After(5 * time.Second):
		w.env.Log.Error("worker did not end: a function of the application does not return", "worker", w.index)
		go func() {
			<-w.done
			w.driver.Close()
		}()
	}
}

// isBroken reports whether the backend of a store failed.
func isBroken(err error) bool {
	_, ok := errors.AsType[state.Broken](err)
	return ok
}
