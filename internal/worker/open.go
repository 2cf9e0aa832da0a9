package worker

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/kolkstreams/kolk/changelog"
	"github.com/kolkstreams/kolk/exactlyonce"
	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/report"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/statedir"
	"github.com/kolkstreams/kolk/internal/upgrade"
	"github.com/kolkstreams/kolk/store/badgerstore"
	"github.com/kolkstreams/kolk/store/memstore"
)

// Open opens the task in the background and hands it to its worker.
//
// The order of the steps matters. The committed offsets of the inputs come first, and Open waits
// for open transactions of a former owner. Then Open reads where the changelogs end: there they
// hold at least everything that belongs to the offsets. Then it restores the stores up to these
// ends.
func (t *Task) Open() {
	w := t.worker
	isOpening := w.env.Host.Go(func() {
		isOpen := t.tryOpen()
		isCancelled := t.settled.Swap(true)
		close(t.opened)
		if isCancelled {
			if t.after != nil {
				<-t.after // the next task of this id waits for this one alone
			}
			t.Close()
		}
		if !isOpen && !isCancelled && t.isDamaged() {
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
			w.callHooks(func() { w.env.Observer.TaskState(t.id(), w.index, report.TaskRunning) })
		})
	})
	if !isOpening {
		t.settled.Store(true)
		close(t.opened)
	}
}

// tryOpen reports whether the task was opened, and nothing has ended its context.
func (t *Task) tryOpen() bool {
	w, began := t.worker, time.Now()
	stop := context.AfterFunc(w.env.Context, t.cancel) // the worker closes a running task after the last commit
	o := opener{Task: t, env: w.env}
	if err := o.open(); err != nil {
		if t.ctx.Err() == nil && !t.isDamaged() {
			w.env.Host.Fail(fmt.Errorf("task %s: open: %w", t.id(), statedir.OpenError(err)))
		}
		stop()
		return false
	}
	if t.disk != nil {
		t.saveReach()
	}
	w.env.Log.Info("task opened", "task", t.id(), "worker", w.index, "restored", o.restored,
		"took", time.Since(began).Round(time.Millisecond))
	return stop()
}

// opener opens a task.
type opener struct {
	*Task
	env       *Env
	offsets   *cluster.Offsets
	committed []engine.Committed    // by input
	diskData  engine.CheckpointData // the description of the local stores
	ranges    []changelog.Range     // by store: what to read of its changelog
	progress  []*changelog.Progress // by store
	restored  int64                 // records
}

func (o *opener) open() error {
	defer o.env.notice(o.subject(), "", "")
	if o.after != nil {
		select {
		case <-o.after:
		case <-o.ctx.Done():
			return o.ctx.Err()
		}
	}
	if err := o.awaitGlobals(); err != nil {
		return err
	}
	if err := o.readOffsets(); err != nil {
		return err
	}
	o.protectRestore()
	if err := o.openBackends(); err != nil {
		return err
	}
	// Another version of the application may have run since the instance started.
	err := o.wait("comparison of state and topology", func() error {
		return upgrade.Task(o.ctx, o.env.Graph, o.env.Application, o.sub, o.taskID.Partition, o.offsets,
			o.diskData.StoreFormats, o.env.AllowMovedOffsets)
	})
	if err != nil {
		return err
	}
	if err := o.openShapes(); err != nil {
		return err
	}
	former, err := o.readFormer()
	if err != nil {
		return err
	}
	if err := o.plan(); err != nil {
		stale, ok := errors.AsType[*cluster.StaleError](err)
		if !ok {
			return err
		}
		if err := o.wipe(stale.Why); err != nil {
			return err
		}
		if err := o.plan(); err != nil {
			return err
		}
	}
	err = o.env.Retry(o.ctx, "task "+o.id(), func() (err error) {
		env := o.engineEnv(o.committed)
		env.Former = former
		o.Task.Task, err = engine.Open(o.sub, o.taskID.Partition, env)
		return err
	})
	if err != nil {
		return err
	}
	if err := o.restore(); err != nil {
		return err
	}
	o.checkpoints.currentAt = time.Time{}
	copy(o.checkpoints.writtenNext, o.checkpoints.frozenNext)
	if err := o.startInputs(); err != nil {
		return err
	}
	if err := o.acceptGaps(); err != nil {
		return err
	}
	if err := o.reportTimes(); err != nil {
		return err
	}
	begin := o.Begin
	return o.env.Retry(o.ctx, "task "+o.id(), func() error {
		err := o.watchInit(begin)
		begin = o.Rollback
		return err
	})
}

// wait calls f until the brokers answer. The other tasks of the instance run meanwhile, so a broker
// that is away must not end the instance.
func (o *opener) wait(what string, f func() error) error {
	for {
		err := o.env.Cluster.Retry(o.ctx, what, f)
		if err == nil || !cluster.IsTemporary(err) || cluster.IsGone(err) || o.ctx.Err() != nil {
			return err
		}
		o.reportWait(err)
	}
}

// reportWait sets a notice for a task that has not been opened for long.
func (o *opener) reportWait(err error) {
	o.env.notice(o.subject(), fmt.Sprintf("it cannot be opened yet: %v", err),
		"check whether all brokers answer, and look for hanging transactions; the task is opened as soon as it can be")
}

func (o *opener) subject() string { return "task " + o.id() }

// readOffsets reads the committed offsets of the inputs.
func (o *opener) readOffsets() (err error) {
	var inputs []exactlyonce.TopicPartition
	for _, i := range o.inputs {
		inputs = append(inputs, exactlyonce.TopicPartition{Topic: o.topic(i), Partition: o.taskID.Partition})
	}
	if o.offsets, err = o.env.Cluster.StableOffsets(o.ctx, o.id(), inputs, o.changelogs()); err != nil {
		return err
	}
	o.committed = o.offsets.Task(o.sub, o.taskID.Partition)
	return nil
}

// openShapes compares and records the JSON types of the stores, before the task can write a row.
func (o *opener) openShapes() error {
	return o.wait("JSON types", func() error { return o.env.Cluster.OpenShapes(o.ctx, o.sub, o.taskID.Partition) })
}

// readFormer reads the clocks of stores that other inputs have fed.
func (o *opener) readFormer() (former engine.Meta, err error) {
	err = o.wait("offsets of former inputs", func() (err error) {
		former, err = upgrade.Former(o.ctx, o.env.Application, o.sub, o.taskID.Partition, o.offsets)
		return err
	})
	return former, err
}

// protectRestore makes brokers keep what is to be restored: the application may have stood still
// for long. How far the stores have come is not known yet, but they are behind the newest record
// that was processed.
func (o *opener) protectRestore() {
	newest := int64(-1)
	for _, c := range o.committed {
		newest = max(newest, c.Meta.PartitionTime)
	}
	for _, d := range o.sub.Stores {
		if newest >= 0 {
			o.env.Retention.ProtectRestore(o.env.Context, o.logTopic(d), d, newest)
		}
	}
}

// openBackends opens what the stores of the task are kept in.
func (o *opener) openBackends() error {
	hasDisk := false
	for _, d := range o.sub.Stores {
		hasDisk = hasDisk || !d.InMemory
		if d.InMemory && o.memory == nil {
			o.memory = memstore.New()
		}
	}
	if !hasDisk {
		return nil
	}
	return o.openDisk()
}

func (o *opener) openDisk() error {
	dir := o.Dir()
	log := o.env.Log.With("task", o.id(), "dir", dir)
	s, err := badgerstore.OpenOrWipe(dir, badgerstore.Config{
		Memory: o.memtables(), LoadMemory: o.env.Loads.Memory, MinFree: o.env.MinFreeDisk, Logger: log,
		Budget: o.env.Budget, BeforeWipe: o.keepLastCopy,
	})
	if errors.Is(err, errLastCopy) {
		return o.setAside(err.Error())
	}
	if err != nil {
		return fmt.Errorf("%w: %w", statedir.Err, err)
	}
	o.disk = s
	if why := s.Opened(); why.Damaged {
		if err := o.env.ReportDamage(o.subject(), dir, why.Reason); err != nil {
			return err
		}
	} else if why.Wiped {
		log.Warn("the local store cannot be trusted; it is read from the changelog", "reason", why.Reason)
	}
	if o.diskData, err = engine.DecodeCheckpoint(o.disk.Data()); err != nil {
		return o.wipe(err.Error())
	}
	if why := o.staleReason(); why != "" {
		return o.wipe(why)
	}
	o.checkpoints.currentAt = time.Now()
	if o.diskData.Stores != nil {
		o.checkpoints.currentAt = time.UnixMilli(o.diskData.At)
	}
	o.checkpoints.date = o.checkpoints.currentAt
	o.locations, o.removed = o.diskData.Locations(o.sub.Stores), o.diskData.Removed(o.sub.Stores)
	return nil
}

// memtables returns the task's share of the memory that backends write into. If all stores of the
// task are in segments, 16 MiB is enough: large segments have databases, and memtables, of their
// own.
func (o *opener) memtables() int64 {
	share := o.env.Memory / 4 / int64(max(1, o.env.Host.StatefulTasks()))
	if !slices.ContainsFunc(o.sub.Stores, func(d *state.Decl) bool { return !d.InMemory && !d.Segmented }) {
		share = min(share, 16<<20)
	}
	return share
}

// wipe empties the folder of the task, so that the state is read from the changelogs.
func (o *opener) wipe(why string) error {
	switch isLast, err := o.isLastCopy(contents{CheckpointData: o.diskData}); {
	case err != nil:
		return err
	case isLast:
		return o.setAside(why)
	}
	dir := o.Dir()
	o.env.Log.Warn("the local store is not used; it is read from the changelog", "task", o.id(), "dir", dir, "reason", why)
	if err := o.disk.Close(false); err != nil {
		o.env.Log.Warn("store did not close", "task", o.id(), "error", err)
	}
	o.disk, o.diskData = nil, engine.CheckpointData{}
	if err := badgerstore.Wipe(dir); err != nil {
		return fmt.Errorf("%w: %w", statedir.Err, err)
	}
	return o.openDisk()
}

// staleReason returns the reason why the changelogs cannot bring the local stores up to date; empty
// if they can.
func (o *opener) staleReason() string {
	if o.diskData.Stores == nil {
		return ""
	}
	if o.diskData.Cluster != o.env.Cluster.ID {
		return fmt.Sprintf("it belongs to cluster %s, this is %s", o.diskData.Cluster, o.env.Cluster.ID)
	}
	if !slices.ContainsFunc(o.committed, func(c engine.Committed) bool { return c.Known }) {
		return "the committed offsets were deleted or set by another tool, so they lack the stream time of its stores"
	}
	for slot, d := range o.sub.Stores {
		onDisk, ok := o.diskData.Stores[d.Full()]
		if !ok || d.InMemory {
			continue // the store is new on this disk
		}
		if onDisk.Next > 0 && d.Source == "" && o.sub.ClocksLost(slot, o.committed) {
			return fmt.Sprintf("the offsets do not have the stream time of store %q, but its changelog does", d.Name)
		}
		if onDisk.Next < 0 {
			return fmt.Sprintf("rows of store %q were deleted while another version of the application ran", d.Name)
		}
		topic := o.logTopic(d)
		if id := o.env.Cluster.Topics.HexID(topic); onDisk.TopicID != id {
			return "the topic " + topic + " is not the one that it was written to"
		}
		tombstoneLife := o.env.Cluster.Topics.TombstoneLife(topic)
		if why := cluster.Outdated(cmp.Or(onDisk.RemovedAt, o.diskData.At), tombstoneLife); why != "" {
			return why + " from " + topic
		}
		if why := onDisk.Mismatch(d); why != "" {
			return why
		}
	}
	return ""
}

// startInputs tells the task where its inputs go on.
func (o *opener) startInputs() error {
	for _, i := range o.inputs {
		topic, p, c := o.topic(i), o.taskID.Partition, o.committed[i]
		next := c.Next
		o.epochs[i] = c.LeaderEpoch
		if next < 0 {
			err := o.wait("beginning of an input", func() (err error) {
				next, err = o.env.Cluster.Beginning(o.ctx, topic, p, o.sub.Inputs[i].Start)
				return err
			})
			if err != nil {
				return err
			}
		}
		var end int64
		err := o.wait("end of an input", func() (err error) {
			end, err = o.env.Cluster.EndOf(o.ctx, topic, p)
			return err
		})
		if err != nil {
			return err
		}
		o.Start(i, next, end, c.Meta)
		if c.Next < 0 || !o.Listed(i, c.Meta) {
			o.CommitFirst()
		}
		if n := o.MetaSize(i); n > engine.MaxMeta {
			return fmt.Errorf("%w: input %s feeds %d stores: to list them with each committed offset takes %d bytes, "+
				"and brokers accept %d; put topology.Repartition before some of the operators",
				upgrade.ErrIncompatible, topic, len(o.sub.Stores), n, engine.MaxMeta)
		}
	}
	return nil
}
