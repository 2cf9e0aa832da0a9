package topologytest

import (
	"github.com/kolkstreams/kolk/internal/engine/local"
	"github.com/kolkstreams/kolk/internal/engine/stores"
	"github.com/kolkstreams/kolk/internal/state"
)

// settle runs the tasks until they have nothing to do, and then commits, unless the driver has
// ManualCommit.
func (d *Driver) settle() {
	d.t.Helper()
	if d.speeds != nil {
		return // the records wait for CatchUp
	}
	d.run()
	if !d.opts.manual {
		d.commit(true)
	}
	for d.opts.manual && d.survey() {
	}
}

// Commit commits everything since the last commit. It is useful only with ManualCommit: without it
// there is nothing left to commit.
func (d *Driver) Commit() {
	d.t.Helper()
	defer d.change()()
	d.deferred.inTurn(func() { d.commit(true) })
}

// commit commits the open transaction. If acknowledged is false, the tasks do not learn of the
// commit, as after a crash.
func (d *Driver) commit(acknowledged bool) {
	d.t.Helper()
	if d.failed {
		return
	}
	d.closing = true
	defer func() { d.closing = false }()
	for again := true; again; {
		for _, t := range d.tasks {
			d.running = t
			if !d.check(t.Prepare()) {
				return
			}
		}
		again = d.run()
	}
	if d.failed {
		return
	}
	for _, t := range d.tasks {
		if t.HasUncommitted() && !d.commitTask(t, d.sends-1, acknowledged) {
			return
		}
	}
	d.pending, d.kept, d.settled = nil, len(d.drops), d.sends
	if d.feedGlobals() && acknowledged && d.speeds == nil && d.survey() {
		d.commit(true)
	}
}

// survey gives the tasks the watermarks that follow from the last commit. It reports whether they
// had anything to do.
func (d *Driver) survey() bool {
	d.t.Helper()
	isNew, _ := d.surveyAll()
	return !d.failed && (d.run() || isNew)
}

// surveyAll is local.Group.Survey for all tasks.
func (d *Driver) surveyAll() (isNew bool, idleAt int64) {
	d.t.Helper()
	all := make([]*local.Task, len(d.tasks))
	for i, t := range d.tasks {
		all[i] = &t.Task
	}
	isNew, idleAt, err := d.group.Survey(d.graph, all...)
	return d.check(err) && isNew, idleAt
}

// commitTask commits what a task has done since its last commit. Its changelog records follow from
// the test's record with the number cause. commitTask returns false if it fails.
func (d *Driver) commitTask(t *task, cause int, acknowledged bool) bool {
	d.t.Helper()
	err := d.group.Commit(&t.Task, func(decl *state.Decl, key, value []byte, at int64) error {
		if decl.Source == "" {
			l, _ := d.changelog(decl, t.Partition)
			l.append(t.Partition, key, value, at, stores.LogHeaders(decl, value), cause)
		}
		return nil
	}, acknowledged)
	if !d.check(err) {
		return false
	}
	for _, x := range t.sent {
		d.log(x.topic).add(x.entry)
	}
	d.drops = append(d.drops, t.drops...)
	t.sent, t.drops = nil, nil
	if !acknowledged {
		return true
	}
	if t.commits++; t.commits%checkpointEvery == 0 {
		d.checkpoint(t)
	}
	return true
}

func (d *Driver) checkpoint(t *task) {
	d.t.Helper()
	for slot, decl := range t.Sub.Stores {
		_, end := d.changelog(decl, t.Partition)
		t.Replica.Advance(slot, end)
	}
	d.check(t.Replica.Checkpoint())
}

// Abort aborts the open transaction, and then processes the records since the last commit again,
// one by one as they were sent. Timers of the wall clock fire again only when they are due. Abort
// needs ManualCommit. Without it there is nothing to lose, and the test fails.
func (d *Driver) Abort() {
	d.t.Helper()
	defer d.change()()
	if d.requireManualCommit("Abort") {
		d.deferred.inTurn(d.abortAll)
	}
}

func (d *Driver) abortAll() {
	d.t.Helper()
	if d.aborts++; d.aborts%2 == 0 && !d.stage() {
		return
	}
	for _, e := range d.pending {
		e.aborted = true
	}
	d.pending, d.drops = nil, d.drops[:d.kept]
	for _, t := range d.tasks {
		d.running = t
		err := t.Rollback()
		if err == nil {
			err = d.group.Seek(&t.Task) // also resets the end of each input
		}
		if !d.check(err) {
			return
		}
	}
	if d.shown = d.settled; !d.rollbackGlobals() {
		return
	}
	for d.shown < d.sends && !d.failed {
		d.shown++
		d.fresh = true
		d.runInOrder()
	}
}

// stage flushes all tasks into a transaction that is about to be aborted. So half of all aborts
// happen at the end of a transaction, as in an application.
func (d *Driver) stage() bool {
	d.t.Helper()
	for _, t := range d.tasks {
		d.running = t
		err := t.Prepare()
		if err == nil {
			err = t.Flush(func(*state.Decl, []byte, []byte, int64) error { return nil })
		}
		if !d.check(err) {
			return false
		}
	}
	return true
}

// Crash commits, and stops the application before the local stores have learned of the commit. The
// application starts again from the local stores and the rest of the changelogs. Crash needs
// ManualCommit. Without it there is nothing to lose, and the test fails.
func (d *Driver) Crash() {
	d.t.Helper()
	defer d.change()()
	if d.requireManualCommit("Crash") {
		d.deferred.inTurn(d.crash)
	}
}

func (d *Driver) crash() {
	d.t.Helper()
	d.commit(false)
	if !d.failed && d.openAll(false) {
		d.runInOrder()
	}
}

// runInOrder is run, with the surveys without which an ordered topology passes no repartition
// topic.
func (d *Driver) runInOrder() {
	d.run()
	for d.graph.IsOrdered && d.survey() {
	}
}

func (d *Driver) requireManualCommit(what string) bool {
	d.t.Helper()
	if !d.opts.manual && !d.failed {
		d.fail("topologytest: %s loses nothing, as each Send commits: start the driver with ManualCommit", what)
	}
	return !d.failed
}

// Restart commits, deletes the local state of all tasks, and restores it from the changelogs. The
// changelogs are compacted as much as a broker may compact them.
func (d *Driver) Restart() {
	d.t.Helper()
	defer d.change()()
	d.deferred.inTurn(d.restart)
}

func (d *Driver) restart() {
	d.t.Helper()
	d.commit(true)
	if d.failed {
		return
	}
	for _, t := range d.tasks {
		d.shut(t)
	}
	if d.openAll(true) {
		d.settle()
	}
}

func (d *Driver) shut(t *task) {
	d.t.Helper()
	d.running = t
	d.check(t.Close())
}

// close closes the tasks at the end of the test.
func (d *Driver) close() {
	defer d.change()()
	d.release() // a failure of these records must not go unseen
	if d.isClosed = true; d.failed {
		return // the tasks may be in any state
	}
	for _, t := range d.tasks {
		d.shut(t)
	}
	d.tasks = nil
}
