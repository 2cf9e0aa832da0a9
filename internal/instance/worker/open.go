package worker

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/kolkstreams/kolk/exactlyonce"
	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/cluster/retention"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/engine/upgrade"
	"github.com/kolkstreams/kolk/internal/instance/report"
	"github.com/kolkstreams/kolk/internal/instance/statedir"
	"github.com/kolkstreams/kolk/internal/notice"
)

// Open opens the task in the background and hands it to its worker.
//
// The order of the steps matters. The committed offsets of the inputs come first, and Open waits
// for open transactions of a former owner. Then Open reads where the changelogs end: there they
// hold at least everything that belongs to the offsets. Then it restores the stores up to these
// ends. At last it confirms that the stores are not ahead of the offsets.
func (t *Task) Open() {
	w := t.Worker()
	isOpening := w.env.Host.Go(func() {
		isOpen, hasNewOffsets := t.tryOpen()
		t.isOpen.Store(isOpen)
		isCancelled := t.settled.Swap(true)
		close(t.opened)
		if isCancelled {
			t.Close()
		}
		if !isOpen && !isCancelled && (hasNewOffsets || t.isDamaged() || t.isOutdated()) {
			t.reopen()
		}
		if !isOpen || isCancelled {
			return
		}
		w.post(func() {
			if t.ctx.Err() != nil || t.isReleased || t.closing.Load() || w.state == ended {
				return // it is being closed
			}
			w.start(t)
			if t.isReleased { // a backfill has ended meanwhile, so the task opens again
				return
			}
			w.hurryFetch(t)
			w.callHooks(func() { w.env.Observer.TaskState(t.id(), w.index, report.TaskRunning) })
		})
	})
	if !isOpening {
		t.settled.Store(true)
		close(t.opened)
	}
}

// tryOpen reports whether the task was opened, and nothing has ended its context.
func (t *Task) tryOpen() (isOpen, hasNewOffsets bool) {
	w, began := t.Worker(), time.Now()
	stop := context.AfterFunc(w.env.Context, t.cancel) // the worker closes a running task after the last commit
	o := opener{Task: t, env: w.env}
	o.logs = &Changelogs{Env: w.env, Context: t.ctx, Replica: t.replica.Replica, Owner: TaskOwner(o.id())}
	if err := o.open(); err != nil {
		hasNewOffsets = errors.Is(err, errOffsetsChanged)
		if !hasNewOffsets && !t.becomesOutdated(err) && t.ctx.Err() == nil && t.unlessDamaged(err) != nil {
			w.env.Host.Fail(fmt.Errorf("task %s: open: %w", t.id(), statedir.OpenError(err)))
		}
		stop()
		return false, hasNewOffsets
	}
	w.env.Log.Debug("task opened", "task", t.id(), "worker", w.index, "restored", o.logs.records,
		"took", time.Since(began).Round(time.Millisecond))
	return stop(), false
}

// opener opens a task.
type opener struct {
	*Task
	env       *Env
	offsets   *cluster.Offsets
	committed []meta.Committed // by input
	ofStores  []meta.Committed // likewise: see upgrade.Starts.OfStores
	logs      *Changelogs

	startedOld bool // offsetsAtStart.old was set before the offsets were read
	acceptsOld bool // see acceptOldOffsets

	truncations map[int]retention.Truncation // by store
}

func (o *opener) open() error {
	defer o.env.Observer.Notice(notice.End(o.subject()))
	if err := o.replica.Wait(o.ctx); err != nil {
		return err
	}
	role, err := o.env.AwaitRole(o.ctx)
	if err != nil {
		return err
	}
	o.role.Store(role)
	o.backfills = len(o.env.Pauses.Order().Backfills)
	if err := o.awaitGlobals(); err != nil {
		return err
	}
	if err := o.readOffsets(); err != nil {
		return err
	}
	o.protectRestore()
	if err := o.restore(); err != nil {
		return err
	}
	err = o.confirmOffsets()
	if err != nil {
		return err
	}
	o.noteRewinds()
	if err := o.startInputs(); err != nil {
		return err
	}
	o.formerWrong = o.Drops().Wrong()
	o.acceptOldOffsets()
	o.acceptTruncations()
	if err := o.acceptGaps(); err != nil {
		return err
	}
	o.watchTombstones()
	o.watchJoinedRows()
	o.keepOlderStores()
	if err := o.reportTimes(); err != nil {
		return err
	}
	begin := o.Begin
	return o.logs.Retry(func() error {
		err := o.watchInit(begin)
		begin = o.Rollback
		return err
	})
}

// restore opens the stores, and brings them up to the ends of their changelogs.
func (o *opener) restore() error {
	defer func() { o.disk = o.replica.Backend() }()
	if err := o.replica.OpenFor(o.sub, o.logs, o.ofStores); err != nil {
		return err
	}
	if err := o.copyFromPeer(); err != nil {
		return err
	}
	former, err := o.logs.Compare(o.offsets)
	o.offsets.ForgetGroup()
	if err != nil {
		return o.confirmRefusal(err)
	}
	if err := o.openShapes(); err != nil {
		return err
	}
	ranges, err := o.replica.Plan()
	if err != nil {
		return err
	}
	if err := o.checkTruncations(ranges); err != nil {
		return err
	}
	o.openGrowth(ranges)
	env := o.engineEnv(former)
	env.Committed = o.committed
	if o.Task.Task, err = o.replica.Start(env); err != nil {
		return err
	}
	if all := o.logs.Track(ranges); len(all) > 0 {
		defer o.env.Observer.Restoring(o.env.Context, o.id(), all)()
	}
	return o.replica.CatchUp(ranges, time.Time{})
}

func (o *opener) subject() string { return "task " + o.id() }

// readOffsets reads the committed offsets of the inputs.
func (o *opener) readOffsets() (err error) {
	// With an old topic id, the task would overwrite the offsets of a match that was made again.
	if err := o.wait("matches", func() error { return o.env.Cluster.Confirm(o.ctx, o.sub) }); err != nil {
		return err
	}
	o.startedOld = o.env.atStart.old.Load() != nil
	o.offsets, err = o.stableOffsets()
	if err != nil {
		return err
	}
	o.committed = o.offsets.Task(o.sub, o.taskID.Partition)
	o.recallCommits()
	return o.wait("offsets of sorted inputs", func() (err error) {
		o.ofStores, err = o.offsets.Starts().OfStores(o.ctx, o.sub, o.taskID.Partition)
		return err
	})
}

func (o *opener) stableOffsets() (*cluster.Offsets, error) {
	var inputs []exactlyonce.TopicPartition
	for _, i := range o.inputs {
		inputs = append(inputs, exactlyonce.TopicPartition{Topic: o.topic(i), Partition: o.taskID.Partition})
	}
	return o.env.Cluster.StableOffsets(o.ctx, o.id(), inputs, o.changelogs())
}

// openShapes compares and records the JSON types of the stores, before the task can write a row.
func (o *opener) openShapes() error {
	return o.logs.Retry(func() error {
		return o.wait("JSON types", func() error {
			return o.env.Cluster.OpenShapes(o.ctx, o.sub, o.taskID.Partition, o.replica.Formats())
		})
	})
}

// protectRestore makes brokers keep what is to be restored: the application may have stood still
// for long. How far the stores have come is not known yet, but they are behind both the newest
// record and the stream time, if there is one.
func (o *opener) protectRestore() {
	at := int64(-1)
	for _, c := range o.ofStores {
		own := c.Meta.PartitionTime
		if stream := c.Meta.StreamTime(); stream >= 0 {
			own = min(own, stream)
		}
		at = max(at, own)
	}
	for _, d := range o.sub.Stores {
		if at >= 0 {
			o.env.Retention.ProtectRestore(o.env.Context, o.logTopic(d), d, at)
		}
	}
}

// startInputs tells the task where its inputs go on.
func (o *opener) startInputs() error {
	starts := o.offsets.Starts()
	for _, i := range o.inputs {
		topic, p, c := o.topic(i), o.taskID.Partition, o.committed[i]
		o.epochs[i] = c.LeaderEpoch
		var at upgrade.Start
		var end int64
		err := o.wait("beginning of an input", func() (err error) {
			at, err = starts.Input(o.ctx, o.sub, o.sub.Inputs[i], p)
			return err
		})
		if err != nil {
			return err
		}
		err = o.wait("end of an input", func() (err error) {
			end, err = o.env.Cluster.EndOf(o.ctx, topic, p)
			return err
		})
		if err != nil {
			return err
		}
		o.Start(i, at.Next, end, at.Meta)
		hasOldRemarks := o.namesFormerOutput(c.Meta.Writes) || o.HasSwitched(i, &c.Meta)
		if at.IsNew || !o.Listed(i, c.Meta) || hasOldRemarks {
			o.CommitFirst()
		}
		if n := o.MetaSize(i); n > meta.MaxMeta {
			return &upgrade.Refusal{Err: upgrade.ErrIncompatible,
				Cause: fmt.Sprintf("input %s feeds %d stores: to list them with each committed offset takes %d bytes, "+
					"and brokers accept %d", topic, len(o.sub.Stores), n, meta.MaxMeta),
				Step: "put topology.Repartition before some of the operators", Page: "docs/changing.md#limits"}
		}
	}
	return nil
}
