package standby

import (
	"cmp"
	"context"
	"errors"
	"math"
	"time"

	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/cluster/retry"
	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/engine/replica"
	"github.com/kolkstreams/kolk/internal/instance/report"
	"github.com/kolkstreams/kolk/internal/instance/worker"
	"github.com/kolkstreams/kolk/rebalance"
)

const (
	roundEvery = time.Second
	// A warm-up that is warm is about to be promoted. Short rounds leave less for the pause.
	hurryEvery, hurryFor = 100 * time.Millisecond, 10 * time.Second
	// mostPending is how many bytes may wait for a checkpoint between two rounds. A promotion has to
	// write them.
	mostPending = 128 << 10
	// longestRetry is the longest pause before a failed standby tries again.
	longestRetry = 10 * time.Minute
)

// standby is a standby or a warm-up. It catches up in rounds.
type standby struct {
	set    *Set
	env    *worker.Env
	id     rebalance.TaskID
	lease  *replica.Lease
	ctx    context.Context
	cancel context.CancelFunc
	// wanted also ends with a promotion. That ends all waiting, but no reading.
	wanted  context.Context
	promote context.CancelFunc
	task    *engine.Task // nil while the stores are not open
	gate    gate
	status
}

func newStandby(s *Set, id rebalance.TaskID, lease *replica.Lease) *standby {
	b := &standby{set: s, env: s.env, id: id, lease: lease, gate: gate{turn: make(chan struct{}, 1)}}
	b.Replica = report.Replica{Task: id.String(), State: report.ReplicaLoading}
	b.progressAt, b.isQueued = time.Now(), true
	b.ctx, b.cancel = context.WithCancel(cluster.AsFollower(s.env.Context))
	b.wanted, b.promote = context.WithCancel(b.ctx)
	return b
}

func (b *standby) subject() string { return "standby of task " + b.id.String() }

func (b *standby) logs(ctx context.Context) *worker.Changelogs {
	return &worker.Changelogs{Env: b.env, Context: ctx, Replica: b.lease.Replica,
		Owner: worker.Owner{Name: b.subject(), Task: b.id.String()}}
}

// unreported keeps the checkpoints of a standby out of the hooks and metrics of tasks.
type unreported struct{ replica.Log }

// Checkpointed implements replica.Log.
func (unreported) Checkpointed(int, int64, time.Duration, error) {}

// run follows the changelogs. After an error it closes the stores and begins anew, so that all
// checks of an opening run again.
func (b *standby) run() {
	defer b.update(func() {
		b.cancel()
		b.set.forget(b)
		delete(b.set.running, b)
	})
	defer b.lease.End()
	if b.lease.Wait(b.wanted) != nil {
		return
	}
	b.lease.Cache.Deny(true)
	defer b.lease.Cache.Deny(false)
	for retry.Sleep(b.wanted, b.attempt()) {
	}
}

// attempt does rounds until one fails, and returns the pause before the next attempt.
func (b *standby) attempt() time.Duration {
	ctx, abort := context.WithCancelCause(b.ctx)
	defer abort(nil)
	use := &diskUse{abort: abort, ended: make(chan struct{})}
	defer close(use.ended)
	b.update(func() { b.disk, b.isQueued, b.leastLag = use, false, math.MaxInt64 })
	defer b.update(func() { b.disk = nil })
	b.checkDisk()
	err := b.follow(ctx)
	b.gate.shut()
	if b.task = nil; b.wanted.Err() != nil && errors.Is(err, context.Canceled) {
		return 0
	}
	err = cmp.Or(context.Cause(ctx), err)
	if damage := worker.DamageOf(b.lease.Backend()); damage != nil {
		err = cmp.Or(b.env.ReportDamage(worker.TaskOwner(b.id.String()), b.dir(), damage.Error()), damage)
	}
	pause := b.failed(err)
	if b.lease.Close(); isDiskFull(err) && b.wanted.Err() == nil {
		b.giveWay(err)
	}
	return pause
}

// follow returns only with an error.
func (b *standby) follow(ctx context.Context) error {
	waits, stop := context.WithCancel(b.wanted)
	defer stop()
	defer context.AfterFunc(ctx, stop)()
	logs := b.logs(ctx)
	logs.BeginLoad = func() (func(), error) { return b.beginLoad(waits) }
	var age ages
	for pause := time.Duration(0); ; {
		p, err := b.set.nextPoll(waits, pause)
		if err := cmp.Or(ctx.Err(), err); err != nil {
			return err
		}
		offsets, ends, err := p.Task(b.lease.Sub, b.id.Partition)
		if err == nil && b.task == nil {
			err = p.Settled(b.lease.Sub, b.id.Partition)
		}
		var committed []meta.Committed
		if err == nil {
			committed, err = offsets.Starts().OfStores(ctx, b.lease.Sub, b.id.Partition)
		}
		hasState := false
		if err == nil {
			hasState, err = b.lease.CanFollow(committed, ends)
		}
		if err != nil { // the stores are not at fault, and stay open
			b.update(func() { b.trouble = err })
			pause = roundEvery
			continue
		}
		if hasState {
			err := b.gate.write(func() (*engine.Task, time.Time, error) {
				latest := mark{p.began, p.Marks(b.lease.Sub, b.id.Partition)}
				err := b.round(logs, offsets, committed, ends, &age, latest)
				return b.task, age.completeAt, err
			})
			if errors.Is(err, errReopen) {
				pause = 0
				continue
			}
			if err != nil {
				return err
			}
		}
		pause = b.finished(p, age.completeAt)
	}
}

// round reads the changelogs up to their last stable offsets.
func (b *standby) round(logs *worker.Changelogs, offsets *cluster.Offsets, committed []meta.Committed, ends []int64,
	age *ages, latest mark) (err error) {
	r := b.lease
	var ranges []replica.Range
	if b.task == nil {
		ranges, err = b.open(logs, offsets, committed)
	} else {
		ranges, err = r.Follow(committed, ends)
	}
	if err != nil {
		return err
	}
	for slot, end := range ends {
		ranges[slot].End = min(ranges[slot].End, end)
	}
	b.task.Follow(committed)
	defer b.reading(logs.Track(ranges))()
	if err := r.CatchUp(ranges, latest.at); err != nil {
		return err
	}
	before := age.completeAt
	if age.advance(latest, r.Positions()); age.completeAt.After(before) {
		if err := b.task.CaughtUp(b.checkpointIfDue); err != nil {
			return err
		}
	}
	if err := b.checkpointIfDue(); err != nil {
		return err
	}
	return cmp.Or(b.task.Preload(), worker.DamageOf(r.Backend()))
}

func (b *standby) checkpointIfDue() error {
	_, pending, _ := b.task.Stores().UnwrittenBytes()
	if pending > mostPending || b.lease.SinceCheckpoint() >= b.env.CheckpointEvery {
		return b.lease.Checkpoint()
	}
	return nil
}

// open opens the stores as a task does. It records no JSON types, because it writes no changelog.
func (b *standby) open(logs *worker.Changelogs, offsets *cluster.Offsets,
	committed []meta.Committed) ([]replica.Range, error) {
	if err := b.lease.Open(unreported{logs}, committed); err != nil {
		return nil, err
	}
	if err := b.copyFromPeer(logs.Context); err != nil {
		return nil, err
	}
	former, err := logs.Compare(offsets)
	if err != nil {
		return nil, err
	}
	ranges, err := b.lease.Plan()
	if err != nil {
		return nil, err
	}
	env := b.env.Engine(logs.Context, b.lease.Sub, former)
	env.Budget = b.set.budget
	b.task, err = b.lease.Start(env)
	return ranges, err
}

// beginLoad waits until neither a task nor another standby loads in bulk. A task does not wait for
// a standby.
func (b *standby) beginLoad(ctx context.Context) (done func(), err error) {
	b.update(func() { b.isQueued = true })
	defer b.update(func() { b.isQueued = false })
	select {
	case b.set.loading <- struct{}{}:
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	done = func() { <-b.set.loading }
	for b.env.Loads.IsBusy() {
		b.update(func() { b.set.progressAt = time.Now() })
		if !retry.Sleep(ctx, hurryEvery) {
			done()
			return nil, ctx.Err()
		}
	}
	return done, nil
}
