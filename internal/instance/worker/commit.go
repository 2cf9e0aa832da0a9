package worker

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk/exactlyonce"
	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/instance/pace"
	"github.com/kolkstreams/kolk/internal/notice"
	"github.com/kolkstreams/kolk/rebalance"
)

// commits is what a worker knows of its transactions.
type commits struct {
	timer        *time.Timer // interrupts processing when a commit is due
	overdueTimer *time.Timer // sets a notice when no commit has ended for long

	commitNow bool // do not wait for the end of the interval
	// records counts the records since the last commit, and the results, expired entries and timers
	// that were due. maxRecords is the most that one transaction may
	// have; 0 means any number.
	records, maxRecords int
	dirty               int64 // the sum of Task.dirty
	// addsPartitions is set if the transaction has begun under transaction.version 2.
	addsPartitions bool
	coordinator    coordinatorPace
	growthCheck    <-chan error // see beginGrowthCheck; nil if the commit has none to wait for

	failures       int   // commits in a row that failed
	encodeFailures int   // of these: because a store could not encode a value
	rollbackErr    error // a task failed while it ended a commit or a rollback
	isInDoubt      bool  // see wasCommitted

	refusedAt    time.Time    // when the group refused a commit, or was last asked to assign again
	isEvicted    atomic.Bool  // see IsEvicted
	commitDueAt  atomic.Int64 // uptime at which the timer fired; 0 before
	slow         slowRecord
	waitingSince int64 // uptime since which something waits for the end of a step; 0 if nothing does
}

// slowRecord is the record that was being processed when a transaction timed out.
type slowRecord struct {
	task    rebalance.TaskID
	topic   string
	offset  int64
	times   int  // how often
	isTimer bool // there was no record
}

// overdueAfter is how late a commit may end before Health has a notice.
const overdueAfter = 10 * time.Second

// hasUncommitted reports whether a task has anything to commit.
func (w *Worker) hasUncommitted() bool {
	return slices.ContainsFunc(w.tasks, func(t *Task) bool { return t.HasUncommitted() })
}

// hasWork reports whether there is anything to commit or to abort.
func (w *Worker) hasWork() bool { return w.hasUncommitted() || !w.driver.OpenSince().IsZero() }

func (w *Worker) commitDue() bool {
	if w.state != processing {
		return false
	}
	return w.commitNow || w.untilCommit() <= 0 || w.isFull(w.tasks...) || w.untilAwaited() == 0 ||
		slices.ContainsFunc(w.tasks, func(t *Task) bool { return t.WantsCommit() || t.isOwedCommit && t.HasUncommitted() })
}

// isFull reports whether the worker has used its share of memory for changes that are not
// committed, or what a quota allows.
func (w *Worker) isFull(changed ...*Task) bool {
	return w.countDirty(changed...) > w.env.Limits.Dirty || w.fillsQuota()
}

// countDirty returns the bytes of changes that are not committed. It asks only the tasks that may
// have changed, so that those at rest slow no turn.
func (w *Worker) countDirty(changed ...*Task) int64 {
	for _, t := range changed {
		n, _, _ := t.Stores().UnwrittenBytes()
		w.dirty, t.dirty = w.dirty+n-t.dirty, n
	}
	return w.dirty
}

func (w *Worker) forgetDirty(t *Task) { w.dirty, t.dirty = w.dirty-t.dirty, 0 }

// commit ends the transaction: see package exactlyonce. It reports whether the tasks may go on.
func (w *Worker) commit() bool { return w.commitWithin(w.ctx) }

func (w *Worker) commitWithin(ctx context.Context) bool {
	defer func() {
		w.commitNow = false
		w.sink.trail.isInTheWay.Store(false)
		w.setCommitTimer(w.pacer.BeginInterval(time.Now()))
	}()
	if w.dropDamaged() { // user code may have recovered the panic of a store
		return false
	}
	w.reportBeforeCommit()
	if !w.hasWork() && w.driver.Err() == nil {
		if w.failures == 0 || len(w.tasks) == 0 { // else the records of the failed commit are still to come
			w.resetFailures()
		}
		w.checkpoints()
		return w.checkMarkers(exactlyonce.Nothing)
	}
	began := time.Now()
	elapsed := w.pacer.Elapsed(began, w.driver.Waited())
	w.prefetchDuringCommit()
	w.beginGrowthCheck(ctx)
	for _, t := range w.tasks {
		w.calls.task.Store(t)
		w.beginBusy(t)
		err := t.Prepare()
		w.endBusy()
		w.calls.task.Store(nil)
		if err != nil {
			w.failed(t, err)
			return false
		}
	}
	if t, err := w.protectChangelogs(); err != nil {
		if w.ctx.Err() != nil || cluster.IsTemporary(err) || errors.Is(err, context.DeadlineExceeded) {
			w.env.Log.Warn("commit postponed; the records are processed again", "worker", w.index, "error", err)
			defer w.backOff()
			return w.abort()
		}
		w.failed(t, err)
		return false
	}
	w.gate.open()    // the methods of the Participant use the stores
	w.sink.ctx = ctx // Stage may wait for full batches
	out := w.driver.Commit(ctx)
	w.sink.ctx = w.ctx
	w.gate.close()
	w.callers.lastCommit = time.Since(began) + 2*out.Begin // the next interval has such a wait too
	done := pace.Commit{Outcome: out, Elapsed: elapsed, Took: time.Since(began), Records: w.records}
	if out.Kind == exactlyonce.Committed {
		w.noteBacklogs(time.Since(w.pacer.Began()))
		w.pacer.Committed(done)
		w.shareAllowance()
	}
	mayContinue := w.handleOutcome(out, true)
	hasReopened := w.reopenInDoubt()
	if out.Kind == exactlyonce.Committed && mayContinue {
		w.pacer.PlanWakeUp(w.forPacer(), done)
	}
	return mayContinue && !hasReopened
}

// abort ends the transaction without effect.
func (w *Worker) abort() bool {
	w.endBusy() // a task may have failed in its turn
	w.gate.open()
	out := w.driver.Abort(w.ctx)
	w.gate.close()
	return w.handleOutcome(out, false)
}

// protectChangelogs makes brokers keep old records before the records are written. If that fails,
// protectChangelogs returns the task.
func (w *Worker) protectChangelogs() (*Task, error) {
	ctx, cancel := context.WithTimeout(w.ctx, w.env.TransactionTimeout/2)
	defer cancel()
	for _, t := range w.tasks {
		if err := t.protectChangelogs(ctx); err != nil {
			return t, err
		}
	}
	return nil, nil
}

// Stage implements exactlyonce.Participant.
func (w *Worker) Stage(round int, produce func(*kgo.Record)) (more bool, err error) {
	if w.env.Guarantee == exactlyonce.AtLeastOnce { // no abort takes changelog records back
		err = w.awaitGrowthCheck()
		if err != nil {
			return false, err
		}
	}
	if more, err = w.stage(round, produce); !more && err == nil {
		w.confirmMarkers()
		err = w.awaitGrowthCheck()
	}
	return more, err
}

func (w *Worker) stage(round int, produce func(*kgo.Record)) (more bool, err error) {
	defer w.gate.use()()
	for _, t := range w.tasks {
		w.beginBusy(t)
		hasMore, err := t.stage(round, produce)
		w.endBusy()
		if err != nil {
			return false, err
		}
		more = more || hasMore
	}
	return more, nil
}

// Offsets implements exactlyonce.Participant.
func (w *Worker) Offsets() (out []exactlyonce.Offset) {
	defer w.gate.use()()
	for _, t := range w.tasks {
		if t.HasUncommitted() {
			out = append(out, t.offsets()...)
		}
	}
	return out
}

// Committed implements exactlyonce.Participant.
func (w *Worker) Committed() {
	defer w.gate.use()()
	w.env.sent.commit(&w.sink.trail) // first, since callers ask for it as soon as their task has finished
	oldest := int64(engine.Never)
	for _, t := range w.tasks {
		isPart := t.HasUncommitted()
		if isPart && t.retryAt.IsZero() {
			t.retryAfter = 0
		}
		if isPart {
			taken := t.Clocks().View().OldestTaken()
			t.activeAt, oldest = w.clock.uptime(), min(oldest, taken)
			if taken != engine.Never {
				t.backlog.CommittedRecords(time.Now(), time.UnixMilli(taken))
			}
		}
		w.rollbackErr = errors.Join(w.rollbackErr, t.unlessDamaged(t.committed()))
		if w.forgetDirty(t); isPart {
			t.noteFinished()
			t.watchers.committed()
		}
	}
	if w.answerCallers(); oldest != engine.Never {
		w.env.Observer.Latency(max(0, time.Since(time.UnixMilli(oldest))))
	}
}

// Rollback implements exactlyonce.Participant.
func (w *Worker) Rollback() {
	defer w.gate.use()()
	w.sink.trail.clear()
	w.pacer.Aborted()
	for _, t := range w.tasks {
		w.rollbackErr = errors.Join(w.rollbackErr, t.unlessDamaged(w.rollBack(t)))
		w.forgetDirty(t)
	}
}

// release detaches tasks: after a commit of all that the worker has done, or without one if other
// members may run the tasks already.
func (w *Worker) release(ctx context.Context, tasks []*Task, commit bool) {
	if slices.ContainsFunc(tasks, func(t *Task) bool { return slices.Contains(w.tasks, t) }) {
		if commit && w.state == processing {
			w.reportLast(tasks) // so that the commit tells the next owners of wrong results
			w.commitWithin(ctx)
		} else if w.hasWork() {
			w.abort()
		}
	}
	w.reportLast(tasks)
	for _, t := range tasks {
		w.detach(t)
	}
}

// checkpoints begins the checkpoints that are due: by time, because a task has used its share of
// memory for committed changes, or because its stores hold too many rows that only a checkpoint can
// drop.
func (w *Worker) checkpoints() {
	for _, t := range w.tasks {
		if t.wantsCheckpoint() {
			if err := t.beginAnswers(); err != nil {
				w.failDisk(t, err)
				return
			}
		}
		_, pending, held := t.Stores().UnwrittenBytes()
		over := w.env.Budget.Over()
		isCrowded := over > 0 && held > w.env.Limits.Held
		if pending > 4*w.env.Limits.Pending || isCrowded && over > w.env.Budget.Limit()/8 {
			// The disk is slower than the commits. Waiting for the disk keeps memory bounded.
			w.beginBusy(t)
			err := t.endCheckpoint(true)
			w.endBusy()
			if err != nil {
				w.failDisk(t, err)
				return
			}
		}
		if pending > w.env.Limits.Pending || isCrowded || t.replica.SinceCheckpoint() >= w.env.CheckpointEvery {
			if err := t.beginCheckpoint(); err != nil {
				w.failDisk(t, err)
				return
			}
		}
	}
}

// settleCheckpoints ends checkpoints that have reached the disk.
func (w *Worker) settleCheckpoints() {
	for _, t := range w.tasks {
		if err := t.endCheckpoint(false); err != nil {
			w.failDisk(t, err)
			return
		}
	}
}

// Resume lets a worker go on that waits for the group.
func (w *Worker) Resume() {
	w.post(func() {
		if w.state == waitingForGroup && w.env.Context.Err() == nil {
			w.driver.Resume()
			w.state = processing
			w.isEvicted.Store(false)
		}
	})
}

// askGroup forces a rebalance if the group has not assigned within a session timeout after it
// refused a commit. The refusal may have been meant for an earlier member id. Then no rebalance is
// under way, and the worker would wait for ever.
func (w *Worker) askGroup() {
	if w.state == waitingForGroup && time.Since(w.refusedAt) >= w.env.SessionTimeout {
		w.refusedAt = time.Now()
		w.env.Host.Rejoin()
	}
}

func (w *Worker) subject() string { return fmt.Sprintf("worker %d", w.index) }

// resetFailures is called when all work is committed. It ends the notice of the worker.
func (w *Worker) resetFailures() {
	w.failures, w.encodeFailures = 0, 0
	w.overdueTimer.Reset(w.env.CommitEvery + overdueAfter)
	w.env.Observer.Notice(notice.End(w.subject()))
}

// reportOverdue sets a notice when no commit has ended for long. It runs in a goroutine of its own,
// because the worker may be waiting for a broker or for user code.
func (w *Worker) reportOverdue() {
	w.env.Observer.Notice(notice.Notice{Kind: notice.Commits, Subject: w.subject(),
		Problem: fmt.Sprintf("no commit has ended for more than %v", w.env.CommitEvery+overdueAfter),
		Remedy: w.sink.quota.hint() +
			"check whether the brokers answer, above all the coordinators of the group and of transactions, " +
			"and whether a function takes long; nothing is lost"})
}
