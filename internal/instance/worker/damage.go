package worker

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"github.com/kolkstreams/kolk/internal/cluster/retry"
	"github.com/kolkstreams/kolk/internal/engine/global"
	"github.com/kolkstreams/kolk/internal/notice"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/store/badgerstore"
)

// A task that uses a damaged store is closed and opened again, as if it had moved. The next open of
// the store empties it, so the task restores it. Whatever error the task has is put down to the
// damage: if there is another cause, the error comes again. The same goes for a task that has
// found the disk full, if standbys can make room.

// DamageOf returns the damage that was found in a backend, or nil.
func DamageOf(b state.Backend) error {
	if s, ok := b.(*badgerstore.Store); ok {
		return s.Damage()
	}
	return nil
}

// ReportDamage sets the notice of a damaged store. It returns an error if restores do not help.
func (env *Env) ReportDamage(owner Owner, dir, cause string) error {
	env.Observer.Notice(notice.Notice{Kind: notice.Damage, Task: owner.Task, Store: owner.Store,
		Subject: "local store of " + owner.Name,
		Problem: fmt.Sprintf("it was found damaged at %s, and is read from Kafka again: %s",
			time.Now().Format(time.RFC3339), cause),
		Remedy: "check the disk, and whether another program writes to the state directory; " +
			"this notice stays until the next start"})
	return env.Dir.Damaged(dir, cause)
}

// Globals are the replicas of the global tables. A damaged one is replaced.
type Globals struct{ current atomic.Pointer[replicas] }

// replicas do not change. The keys are the names of the stores.
type replicas struct {
	tables map[string]*global.Table
	disks  map[string]state.Backend
}

func (g *Globals) load() replicas {
	if r := g.current.Load(); r != nil {
		return *r
	}
	return replicas{}
}

// Set adds or replaces a replica that is filled. One goroutine at a time may call it.
func (g *Globals) Set(table *global.Table, disk state.Backend) {
	old, next := g.load(), replicas{make(map[string]*global.Table), make(map[string]state.Backend)}
	maps.Copy(next.tables, old.tables)
	maps.Copy(next.disks, old.disks)
	next.tables[table.Decl().Store.Name], next.disks[table.Decl().Store.Name] = table, disk
	g.current.Store(&next)
}

// Ask runs a query on a global table. It returns state.ErrRestoring if the replica is damaged.
func (g *Globals) Ask(store string, q *state.Question, visit func(state.Found) bool) error {
	r := g.load()
	if r.tables[store] == nil || DamageOf(r.disks[store]) != nil {
		return state.ErrRestoring
	}
	a, err := r.tables[store].Ask(q)
	if err == nil {
		err = Visit(a, q, visit)
	}
	if err != nil && DamageOf(r.disks[store]) != nil {
		return state.ErrRestoring
	}
	return err
}

func (r replicas) isDamaged() bool {
	for _, disk := range r.disks {
		if DamageOf(disk) != nil {
			return true
		}
	}
	return false
}

// awaitGlobals waits until no replica of a global table is damaged.
func (o *opener) awaitGlobals() error {
	for o.globals = o.env.Globals.load(); o.globals.isDamaged(); o.globals = o.env.Globals.load() {
		if !retry.Sleep(o.ctx, firstWait) {
			return o.ctx.Err()
		}
	}
	return nil
}

func (t *Task) isDamaged() bool {
	return DamageOf(t.disk) != nil || t.globals.isDamaged() || t.awaitDisk.Load() != nil
}

// unlessDamaged returns an error of the task, or nil if the task is about to be opened again.
func (t *Task) unlessDamaged(err error) error {
	if errors.Is(err, badgerstore.ErrDiskFull) && !t.isDamaged() {
		if wait := t.worker.env.Host.FreeDisk(t.created); wait != nil {
			t.awaitDisk.Store(&wait)
		}
	}
	if err != nil && t.isDamaged() {
		t.wake()
		return nil
	}
	return err
}

// dropDamaged takes the tasks with damaged stores from the worker, and aborts the transaction. It
// reports whether there were any.
func (w *Worker) dropDamaged() bool {
	if !slices.ContainsFunc(w.tasks, (*Task).isDamaged) {
		return false
	}
	damaged := slices.DeleteFunc(slices.Clone(w.tasks), func(t *Task) bool { return !t.isDamaged() })
	w.release(w.ctx, damaged, false)
	for _, t := range damaged {
		w.env.Host.Go(t.reopen)
	}
	return true
}

// reopen closes a task that no worker has, and has the instance open it again.
func (t *Task) reopen() {
	env := t.worker.env
	defer t.Close()
	if cause := DamageOf(t.disk); cause != nil {
		if err := env.ReportDamage(TaskOwner(t.id()), env.TaskDir(t.sub, t.taskID.Partition), cause.Error()); err != nil {
			env.Host.Fail(err)
			return
		}
	}
	if wait := t.awaitDisk.Load(); wait != nil {
		(*wait)()
	}
	env.Host.Reopen(t)
}
