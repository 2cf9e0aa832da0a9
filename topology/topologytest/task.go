package topologytest

import (
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/intake"
	"github.com/kolkstreams/kolk/internal/engine/local"
	"github.com/kolkstreams/kolk/internal/engine/progress"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/store/memstore"
)

// task is a task of the engine, with its disk and other things that survive a restart.
type task struct {
	local.Task
	disk      *memstore.Disk
	commits   int
	sent      []sentRecord // records of the open transaction, with RandomSpeeds
	drops     []Dropped    // likewise
	setbacks  setbacks
	idleTurns int64 // in which it has only fetched since its last record, with RandomSpeeds
	restored  int64 // changelog records at the last loss of the disk, with RandomSpeeds
}

// checkpointEvery says how many commits there are per checkpoint. So a crash finds some commits in
// the checkpoint, and others only in the changelog.
const checkpointEvery = 3

// maxRecords is the largest number of records that may follow from one. If there are more, the
// topics probably form a circle.
const maxRecords = 1_000_000

// openAll opens all tasks, or opens them again. With wipe their disks are empty.
func (d *Driver) openAll(wipe bool) bool {
	old := d.tasks
	d.tasks, d.running, d.inputs = nil, nil, make(map[string]*intake.Topic)
	newPlan := progress.NewInTurns
	if d.speeds != nil {
		newPlan = progress.New
	}
	plan := newPlan(d.graph, func(s *graph.Sub) int32 { return s.Tasks(Application, d.count) })
	d.group.Graph, d.group.ReadsUncommitted = d.graph, d.opts.manual && d.speeds == nil
	d.group.Surveyor.Plan, d.group.Surveyor.MaxAhead = plan, d.opts.maxAhead
	d.openGlobals()
	drops := d.drops
	if !d.feedGlobals() {
		return false
	}
	if len(old) > 0 {
		d.drops = drops // they were already counted
	}
	for _, sub := range d.graph.Subs {
		for p := range sub.Tasks(Application, d.count) {
			t := &task{disk: memstore.NewDisk()}
			if previous := removeFormer(old, sub, p); previous != nil {
				t.commits = previous.commits
				if !wipe {
					t.disk = previous.disk
				}
			}
			if !d.check(d.open(t, sub, p)) {
				return false
			}
			d.tasks = append(d.tasks, t)
		}
	}
	d.fresh = true
	return true
}

// removeFormer removes from old the task whose state the new task takes over, and returns it. It
// may belong to an earlier version of the topology.
func removeFormer(old []*task, sub *graph.Sub, partition int32) *task {
	for i, t := range old {
		if t == nil || t.Partition != partition {
			continue
		}
		shares := slices.ContainsFunc(t.Sub.Stores, func(a *state.Decl) bool {
			return slices.ContainsFunc(sub.Stores, func(b *state.Decl) bool { return a.Full() == b.Full() })
		})
		if t.Sub == sub || shares {
			old[i] = nil
			return t
		}
	}
	return nil
}

func (d *Driver) open(t *task, sub *graph.Sub, partition int32) (err error) {
	env := d.env()
	if d.group.Surveyor.Plan.Waits(sub) {
		env.AheadRecords = d.speeds.ahead
	}
	err = d.group.Open(&t.Task, sub, partition, env, host{d, t})
	if err != nil {
		return err
	}
	return d.passRound(t)
}

// committed returns the committed offset of a partition; 0 if there is none.
func (d *Driver) committed(topic string, partition int32) int64 {
	return d.group.Offsets[local.Partition{Topic: topic, Number: partition}].Next
}

// changelog returns the changelog of a store and the end of its committed part.
func (d *Driver) changelog(decl *state.Decl, partition int32) (l *log, end int64) {
	if decl.Source == "" {
		name := decl.Full()
		if d.changelogs[name] == nil {
			d.changelogs[name] = newLog(0)
		}
		l = d.changelogs[name]
		for int(partition) >= len(l.parts) {
			l.parts = append(l.parts, nil)
		}
		return l, l.end(partition)
	}
	l = d.log(decl.Source)
	return l, d.committed(decl.Source, partition)
}

// compacts reports whether the changelog of a store is compacted. The changelogs of joins of
// streams and of versioned tables keep all records.
func compacts(decl *state.Decl) bool {
	return !decl.Layout.IsAppended && decl.Layout.Form != state.ByVersion
}

// feed gives a task the new records of its inputs that it may read.
func (d *Driver) feed(t *task) {
	for _, i := range t.Started {
		l := d.log(t.Sub.Inputs[i].Full(Application))
		pos, end := t.Inputs().Position(i), l.end(t.Partition)
		for at := pos; at < end; at++ {
			if e := l.parts[t.Partition][at]; e.sent && e.input >= d.shown {
				end = at
			}
		}
		if pos < end {
			t.Add(i, l.from(t.Partition, pos, end), end, end)
		}
	}
}

// feedAll feeds the global tables and all tasks, and reports whether the driver may go on.
func (d *Driver) feedAll() bool {
	if !d.fresh {
		return true
	}
	d.fresh = false
	if !d.feedGlobals() {
		return false
	}
	for _, t := range d.tasks {
		d.feed(t)
	}
	return true
}

// run lets the tasks run in turns until none has anything to do. It reports whether anything was
// done.
func (d *Driver) run() (didWork bool) {
	for n := 0; ; {
		if !d.feedAll() {
			return false
		}
		progress := false
		for _, t := range d.tasks {
			d.running = t
			did, err := t.Run(maxRecords + 1 - n)
			if !d.check(err) {
				return false
			}
			progress, didWork = progress || did > 0, didWork || did > 0
			if n += did; n > maxRecords {
				d.fail("topologytest: more than %d records follow from one: does a topic lead back to itself?", maxRecords)
				return false
			}
		}
		if !progress && !d.fresh {
			return didWork
		}
	}
}
