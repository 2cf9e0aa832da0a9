package worker

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/instance/deletedrows"
	"github.com/kolkstreams/kolk/internal/state"
)

// A task that has missed tombstones makes up for them once it has read past the gap. It gives its
// source a tombstone for each key that package deletedrows finds, so the deletes go wherever the
// real ones would have gone. The time of the finding stays in the offsets until all are committed,
// so the next owner starts over after a crash.

const (
	deletesPerCommit = 1000
	repairRetry      = time.Minute
)

// rowRepair says when the tables of an input are compared with it.
type rowRepair struct {
	tables  *deletedrows.Tables // nil if they cannot be
	isDue   bool
	after   int64 // the offset that the task must reach first
	isBusy  bool
	retryAt time.Time
}

// ask makes a repair due when the task has reached an offset.
func (r *rowRepair) ask(after int64) { r.isDue, r.after = true, max(r.after, after) }

// begin reports whether a repair starts now that the task is at an offset.
func (r *rowRepair) begin(next int64) bool {
	if r.tables == nil || !r.isDue || r.isBusy || next < r.after || time.Now().Before(r.retryAt) {
		return false
	}
	r.isDue, r.isBusy = false, true
	return true
}

// end reports whether the tables now lack no delete. Another gap may have been found meanwhile.
func (r *rowRepair) end(err error) bool {
	r.isBusy = false
	if errors.Is(err, deletedrows.ErrCannotTell) {
		r.tables = nil
	} else if err != nil {
		r.isDue, r.retryAt = true, time.Now().Add(repairRetry)
	}
	return err == nil && !r.isDue
}

// newRowRepair returns the repair for the tables of an input.
func (o *opener) newRowRepair(flow *graph.Flow, i int, tables []*graph.Node) rowRepair {
	// After these, the state may have rows that the topic never had.
	hasOtherRows := o.committed[i].Meta.RestoredAt() > 0 ||
		o.Carried().KeptTime(meta.GapMoved.Clock()) >= 0 || o.Carried().KeptTime(meta.GapAbsent.Clock()) >= 0
	in := o.sub.Inputs[i]
	if hasOtherRows || in.IsMatch() || slices.ContainsFunc(tables, func(n *graph.Node) bool { return n.RowKeys == nil }) {
		return rowRepair{}
	}
	x := &deletedrows.Tables{Input: in, Partition: o.taskID.Partition, RowKeys: tables[0].RowKeys}
	for _, n := range tables {
		d := flow.StoreOf(n)
		if len(o.env.Past.FormerInputs[d.Name]) > 0 { // the topic lacks the rows of these
			return rowRepair{}
		}
		x.Stores = append(x.Stores, d)
	}
	return rowRepair{tables: x}
}

// repairRows starts the repair of an input's tables in the background, if it is due.
func (t *Task) repairRows(i int, x *tombstoneWatch) {
	env := t.Worker().env
	if t.Worker().isResting() || !x.repair.begin(t.Inputs().Next(i)) {
		return
	}
	tables := *x.repair.tables
	env.Host.Go(func() {
		ctx, cancel := context.WithCancel(t.ctx)
		defer cancel()
		defer context.AfterFunc(env.Context, cancel)()
		deleted, err := t.deleteMissedRows(env.ForSerdes(ctx), i, tables, x.foundClock())
		if err == nil {
			env.Log.Info("deleted the rows whose tombstones compaction had removed", "task", t.id(), "topic", x.topic,
				"rows", deleted)
		} else if ctx.Err() == nil {
			env.Log.Warn("could not delete the rows whose tombstones compaction has removed", "task", t.id(),
				"topic", x.topic, "error", err)
		}
		t.do(func() {
			if slices.Contains(t.Worker().tasks, t) && x.repair.end(err) {
				t.Carried().KeepTime(x.foundClock(), -1)
			}
		})
	})
}

// deleteMissedRows must not be called by a worker.
func (t *Task) deleteMissedRows(
	ctx context.Context, i int, tables deletedrows.Tables, found meta.Clock,
) (deleted int, err error) {
	env := t.Worker().env
	onWorker := func(f func() error) error {
		err := state.ErrMoved
		t.do(func() { err = f() })
		return err
	}
	// The changelogs must have the rows from before the gap.
	if err := onWorker(func() error { return t.commitBeforeChange(ctx) }); err != nil {
		return 0, err
	}
	rows, err := deletedrows.Find(ctx, env.Cluster, tables)
	if err != nil || rows.Len() == 0 {
		return 0, err
	}
	wasSet, err := env.SetKeys(ctx, env.Cluster)
	if err != nil {
		return 0, err
	}
	rows.Spare(func(key []byte) bool {
		return slices.ContainsFunc(tables.Stores, func(d *state.Decl) bool {
			// The journal has the name that the store had at the time of the command.
			return wasSet(d.Name, key) || d.OldName != "" && wasSet(d.OldName, key)
		})
	})
	for rows.Len() > 0 && err == nil {
		err = onWorker(func() error {
			n, err := t.deleteSomeRows(ctx, i, rows, found)
			deleted += n
			return err
		})
	}
	return deleted, err
}

// deleteSomeRows deletes rows in a transaction of their own, and returns their number.
func (t *Task) deleteSomeRows(ctx context.Context, i int, rows *deletedrows.Rows, found meta.Clock) (int, error) {
	w := t.Worker()
	if err := t.commitBeforeChange(ctx); err != nil {
		return 0, err
	}
	// A deleted key may just have come back. The task stands still, so no further one can.
	ctx, cancel := context.WithTimeout(ctx, backlogCheckTime)
	defer cancel()
	if err := rows.ReadUpTo(ctx, t.Inputs().Next(i)); err != nil {
		return 0, err
	}
	keys := rows.Take(deletesPerCommit)
	// An abort sets this time back, which tells it from a commit.
	next := t.Carried().KeptTime(found) + 1
	*t.Carried().Clock(found) = next
	w.calls.task.Store(t)
	err := t.TakeTombstones(i, keys)
	w.calls.task.Store(nil)
	if err != nil {
		w.failed(t, err)
		return 0, err
	}
	if !w.commit() || !slices.Contains(w.tasks, t) || t.Carried().KeptTime(found) != next {
		return 0, ErrTryAgain
	}
	return len(keys), nil
}
