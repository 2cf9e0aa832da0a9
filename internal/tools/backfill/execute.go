package backfill

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/cluster/retry"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/instance/pause"
	"github.com/kolkstreams/kolk/internal/tools/amend"
	"github.com/kolkstreams/kolk/internal/tools/backfilled"
	"github.com/kolkstreams/kolk/internal/tools/recompute"
	"github.com/kolkstreams/kolk/internal/tools/replace"
	"github.com/kolkstreams/kolk/internal/tools/savepoint"
)

const (
	holder = "backfill"
	// attempts is how often a pause is tried. Any task that opens aborts the transaction.
	attempts = 3
	// tasksWithin is how long the command waits for tasks that restore.
	tasksWithin = 10 * time.Minute
)

// execution is a running Execute.
type execution struct {
	*Plan
	ledger  *ledger
	run     *recompute.Run
	pauses  *pause.Client
	isSaved bool

	failures backfilled.Failures // of the recomputation
	tails    *tails              // for Options.All

	// These belong to one attempt.
	saved    *savepoint.Writer // for Options.All
	stamp    int64
	lease    *pause.Lease
	pausedAt time.Time
	// hasAwaited is set if the pause was prolonged for records that wait for MaxIdle.
	hasAwaited bool
}

// Execute replaces the stores. After an error, all of them are replaced or none is, and the
// application resumes.
func (p *Plan) Execute(ctx context.Context) error {
	x := &execution{Plan: p, ledger: newLedger(p), pauses: pause.NewClient(p.c.Cluster)}
	defer x.ledger.close()
	defer x.pauses.Close()
	if p.o.All {
		if err := replace.CheckRepair(ctx, p.c, false); err != nil {
			return err
		}
	}
	if p.o.Save != "" {
		err := os.MkdirAll(p.o.Save, 0o700)
		if err != nil {
			return fmt.Errorf("create a directory for the old state: %w; give --save another one", err)
		}
		defer os.Remove(p.o.Save) // if it has stayed empty
	}
	// This aborts the transaction of a killed command, and finds a missing ACL early.
	txn, err := p.openTransaction(ctx)
	if err != nil {
		return err
	}
	txn.Close(ctx)
	if err := x.pauses.Prepare(ctx); err != nil {
		return err
	}
	return x.recompute(ctx, func() error { return x.execute(ctx) })
}

// recompute opens the recomputation, and calls use.
func (x *execution) recompute(ctx context.Context, use func() error) error {
	if err := x.ledger.readStart(ctx); err != nil {
		return err
	}
	for _, out := range filter(x.outputs, func(out *output) bool { return x.o.All && out.HasEvents }) {
		if err := x.ledger.findCut(ctx, out); err != nil {
			return err
		}
	}
	pass := recompute.Pass{Span: x.span, Order: x.job.Live(), Hooks: x.ledger.hooks()}
	pass.Order.FreesNewClocks = true
	x.reach.Watch(&pass)
	x.watchFailures(&pass.Hooks)
	if x.o.All {
		x.watchTails(&pass.Hooks)
	}
	return x.job.Replay(pass, func(run *recompute.Run) error {
		x.run = run
		return use()
	})
}

func (x *execution) execute(ctx context.Context) error {
	err := x.catchUp(ctx)
	if err == nil {
		err = together(x.ledger.want.compact, x.ledger.got.compact)
	}
	if err == nil {
		err = x.findCorrectedKeys()
	}
	if err != nil {
		return err
	}
	for n := 1; ; n++ {
		err := x.attempt(ctx)
		_, mayPass := errors.AsType[passing](err)
		if !mayPass || n == attempts || ctx.Err() != nil {
			return err
		}
		x.o.Note("Attempt %d of %d has failed: %v.", n, attempts, err)
		// Two commands would otherwise keep fencing each other.
		retry.Sleep(ctx, time.Second+rand.N(4*time.Second))
	}
}

// passing is an error that another pause may not have. The recomputation is still intact.
type passing struct{ error }

func (e passing) Unwrap() error { return e.error }

func together(a, b func() error) error {
	done := make(chan error, 1)
	go func() { done <- b() }()
	return cmp.Or(a(), <-done)
}

// catchUp brings both sides to the present offsets of the running application.
func (x *execution) catchUp(ctx context.Context) error {
	at, span, err := x.position(ctx)
	if err != nil {
		return err
	}
	waiting, err := x.firstWaitingPlace(ctx, at)
	if err != nil {
		return err
	}
	// A partition with a backlog must not count as read to its end. It would not hold the watermark
	// back, so a new operator would close the windows that the backlog belongs to.
	x.run.Extend(span.Ends)
	err = together(func() error { return x.run.ApproachBefore(at, waiting, x.catalog) },
		func() error { return x.ledger.follow(ctx, cluster.Stable) })
	return cmp.Or(err, x.judgeHistory(at))
}

// approach returns when all tasks run, and the rest is soon recomputed or gets no smaller.
func (x *execution) approach(ctx context.Context) error {
	if err := x.awaitTasks(ctx); err != nil {
		return err
	}
	for last := time.Duration(math.MaxInt64); ; {
		began := time.Now()
		err := x.catchUp(ctx)
		took := time.Since(began)
		if err != nil || took < time.Second || took > last/4*3 {
			return err
		}
		last = took
	}
}

func (x *execution) awaitTasks(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, tasksWithin)
	defer cancel()
	return x.pauses.AwaitTasks(ctx, holder, func(why string) { x.o.Note("Waiting: %s.", why) })
}

// attempt pauses the application, replaces the stores, and resumes.
func (x *execution) attempt(ctx context.Context) (err error) {
	x.lease = nil
	if x.o.All {
		x.saved, err = savepoint.NewWriter(ctx, x.c, x.o.Recomputed, x.o.MinFreeDisk)
		if err != nil {
			return err
		}
		defer x.saved.Close()
	}
	err = x.pauseAndSave(ctx)
	if x.lease == nil {
		return err
	}
	if err == nil {
		err = x.replaceInTime(ctx)
	}
	_, resumeErr := x.lease.Release(ctx)
	if err != nil {
		return err
	}
	if resumeErr == nil && !x.o.All {
		resumeErr = x.awaitTasks(ctx)
	}
	if resumeErr != nil && !x.o.All {
		x.o.Note("The stores are replaced, but not all tasks were seen to reopen; check `status`: %v.", resumeErr)
	}
	x.PausedMs = time.Since(x.pausedAt).Milliseconds()
	return nil
}

func (x *execution) pauseAndSave(ctx context.Context) error {
	if x.o.Save != "" && !x.isSaved {
		x.o.Note("Saving the old state.")
		_, err := savepoint.Create(ctx, x.c, x.o.Save, savepoint.CreateOptions{MinFreeDisk: x.o.MinFreeDisk,
			Await: x.approach,
			Pause: func(context.Context) (func() error, error) { return func() error { return nil }, x.pause(ctx) }})
		x.isSaved = err == nil
		if err != nil || x.lease != nil { // without instances, a savepoint does not pause
			return err
		}
	}
	if err := x.approach(ctx); err != nil {
		return err
	}
	return x.pause(ctx)
}

func (x *execution) pause(ctx context.Context) (err error) {
	x.o.Note("Pausing %s.", x.c.Application)
	x.pausedAt, x.hasAwaited = time.Now(), false
	x.stamp = x.pausedAt.UnixMilli()
	reason := "it replaces " + strings.Join(x.o.Stores, ", ")
	if x.o.All {
		reason = "it recomputes all state"
	}
	x.lease, err = x.pauses.Take(ctx, pause.Request{Holder: holder, Backfill: x.stamp, Within: x.o.MaxPause,
		Reason: reason})
	if err == nil {
		err = x.awaitRecords(ctx)
	}
	if errors.Is(err, context.DeadlineExceeded) && ctx.Err() == nil {
		return cmp.Or(x.refuseShortPause(ctx), err)
	}
	if errors.Is(err, pause.ErrEnded) {
		return passing{err}
	}
	return err
}

// replaceInTime ends the pause after MaxPause, also in a step that does not look at its context.
func (x *execution) replaceInTime(ctx context.Context) error {
	within, cancel := context.WithDeadline(ctx, x.pausedAt.Add(x.o.MaxPause))
	var releasing sync.WaitGroup
	defer releasing.Wait()
	defer cancel()
	releasing.Go(func() {
		<-within.Done()
		x.lease.Release(ctx) // attempt gets the error
	})
	err := x.replace(within)
	if err != nil && within.Err() != nil && ctx.Err() == nil {
		next := "raise it"
		if x.hasAwaited {
			next = fmt.Sprintf("records have waited for MaxIdle, so give --max-pause %v", x.o.longerPause())
		}
		return fmt.Errorf("the pause has taken longer than --max-pause %v; %s: %v", x.o.MaxPause, next, err)
	}
	return err
}

func (x *execution) pausedPosition() (recompute.Position, error) {
	return x.job.PositionAt(func(topic string, n int32) meta.Committed {
		return x.lease.Offsets.At(topic, n).Committed
	})
}

// replace does all that needs the pause.
func (x *execution) replace(ctx context.Context) error {
	if err := x.checkPositions(ctx); err != nil {
		return err
	}
	at, err := x.pausedPosition()
	if err != nil {
		return err
	}
	_, err = x.liveRole(ctx)
	if err := cmp.Or(err, x.checkTasks(), x.checkDeployed(at)); err != nil {
		return err
	}
	waiting, err := x.checkDrained(ctx, at)
	if err != nil {
		return err
	}
	span, err := x.job.Span(at, true)
	if err != nil {
		return err
	}
	x.run.Extend(span.Ends) // see catchUp
	x.run.Until = waiting.Until
	goal := x.job.Goal(at)
	err = together(func() error { return x.run.Advance(goal) },
		func() error { return x.ledger.follow(ctx, cluster.Written) })
	if err != nil {
		return err
	}
	err = x.judgeRun(ctx, at)
	if err != nil {
		return err
	}
	err = cmp.Or(x.checkWallTimers(ctx, x.run), x.checkKept(), x.checkClocks(at), x.checkProcessorClocks(at))
	if err != nil {
		return err
	}
	err = x.repeatCorrections(ctx, at)
	if err != nil {
		return err
	}
	horizons, err := x.findHorizons(ctx)
	if err != nil {
		return err
	}
	if x.o.All {
		return x.finishAll(ctx, at, horizons)
	}
	offsets, err := x.newOffsets(ctx, at)
	if err := cmp.Or(err, x.checkUpstream(ctx, horizons, at), x.checkProcessorStores(ctx, horizons, at)); err != nil {
		return err
	}
	if err := x.checkHeld(ctx, horizons, at); err != nil {
		return err
	}
	err = x.commit(ctx, at, offsets, horizons)
	if err != nil {
		return passing{err}
	}
	return nil
}

// judgeRun is judgeHistory with the causes that show only at the end of a run.
func (x *execution) judgeRun(ctx context.Context, at recompute.Position) error {
	x.findUnreadReplays(ctx, at)
	x.reach.Conclude(x.run, at)
	x.Dropped = x.reach.Dropped()
	return x.judgeHistory(at)
}

// idSuffix has the form of a process and a worker, so instances take an open transaction for that
// of a dead member.
const idSuffix = "-0000000000000000-0"

// openTransaction fences all earlier backfills of the application.
func (p *Plan) openTransaction(ctx context.Context) (*amend.Transaction, error) {
	return amend.Open(ctx, p.c, amend.Options{ID: p.c.Application + idSuffix, Client: "backfill",
		Timeout: p.o.transactionTimeout(), Memory: p.o.Memory})
}

// commit runs the transaction. The package comment explains the order.
func (x *execution) commit(ctx context.Context, at recompute.Position, offsets []cluster.Offset, h horizons) error {
	txn, err := x.openTransaction(ctx)
	if err != nil {
		return err
	}
	defer txn.Close(ctx)
	for _, step := range []func(context.Context) error{
		func(ctx context.Context) error { return txn.AddOffsets(ctx, offsets) },
		x.lease.Reconfirm,
		func(context.Context) error { return x.checkTasks() },
		func(ctx context.Context) error { return x.writeDifferences(ctx, txn, h) },
		txn.Flush,
		// Nothing deletes a note, so an attempt that fails earlier must not leave one.
		func(ctx context.Context) error { return x.writeNote(ctx, at) },
		x.lease.Check,
	} {
		if err := step(ctx); err != nil {
			return fmt.Errorf("no store was replaced: %w", err)
		}
	}
	err = txn.Commit(ctx)
	if err != nil {
		return fmt.Errorf("the commit was not confirmed, so all stores are replaced or none is; "+
			"run the command again: %w", err)
	}
	return nil
}
