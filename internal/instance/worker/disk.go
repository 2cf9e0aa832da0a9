package worker

import (
	"errors"
	"fmt"
	"log/slog"
	"os"
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/engine/replica"
	"github.com/kolkstreams/kolk/internal/instance/statedir"
	"github.com/kolkstreams/kolk/internal/notice"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/store/badgerstore"
)

// Disk is the directory of a task or of a global table.
type Disk struct {
	Env   *Env
	Path  string
	Owner Owner
	// Memtables returns the memory that the backend writes into.
	Memtables func() int64
	// Budget is for the indexes and filters of tables. It may be nil.
	Budget *state.Budget
}

func (d *Disk) log() *slog.Logger { return d.Env.Log.With("of", d.Owner.Name, "dir", d.Path) }

// Open implements replica.Disk.
func (d *Disk) Open(beforeWipe func(why string) error) (state.Backend, error) {
	s, err := badgerstore.OpenOrWipe(d.Path, badgerstore.Config{
		Memory: d.Memtables(), LoadMemory: d.Env.Loads.Memory, MinFree: d.Env.MinFreeDisk, Logger: d.log(),
		Budget: d.Budget, BeforeWipe: beforeWipe,
	})
	if err != nil {
		return nil, fmt.Errorf("%w: %w", statedir.Err, err)
	}
	if why := s.Opened(); why.Damaged {
		if err := d.Env.ReportDamage(d.Owner, d.Path, why.Reason); err != nil {
			return nil, errors.Join(err, s.Close(true))
		}
	} else if why.Wiped {
		d.log().Warn("the local store cannot be trusted; it is read from the changelog", "reason", why.Reason)
	}
	return s, nil
}

// Discard implements replica.Disk.
func (d *Disk) Discard(why string, isLastCopy bool) error {
	if isLastCopy {
		d.log().Warn("the local store is set aside", "reason", why)
		defer d.Env.ReportAside()
		return d.Env.Dir.SetAside(d.Path)
	}
	d.log().Warn("the local store is not used; it is read from the changelog", "reason", why)
	if err := badgerstore.Wipe(d.Path); err != nil {
		return fmt.Errorf("%w: %w", statedir.Err, err)
	}
	return nil
}

// taskDisk implements replica.Disk.
type taskDisk struct {
	Disk
	sub       *graph.Sub
	partition int32
}

func (d *taskDisk) IsDamaged(b state.Backend) bool { return DamageOf(b) != nil }
func (d *taskDisk) Explain(err error) error        { return statedir.DiskError(err) }
func (d *taskDisk) Label() []byte                  { return statedir.Label(d.Path) }

func (d *taskDisk) Discard(why string, isLastCopy bool) error {
	defer d.setReach(0)
	return d.Disk.Discard(why, isLastCopy)
}

func (d *taskDisk) SetLabel(data []byte, reach int64) {
	if err := statedir.SetLabel(d.Path, data); err != nil {
		d.log().Warn("cannot note which changelogs the local store belongs to", "error", err)
	}
	d.setReach(reach)
}

func (d *taskDisk) setReach(reach int64) {
	var names []string
	for _, s := range d.sub.Stores {
		names = append(names, s.Full())
	}
	slices.Sort(names)
	d.Env.Dir.SetReach(d.Env.Dir.Folder(d.sub, d.partition), d.partition, reach, names)
}

// TaskDir returns the directory of a task.
func (env *Env) TaskDir(sub *graph.Sub, partition int32) string {
	return env.Dir.Task(env.Dir.Folder(sub, partition), partition)
}

// NewReplica returns the replica of a task. The instance must have only one for each task.
func (env *Env) NewReplica(sub *graph.Sub, partition int32) *replica.Replica {
	id := sub.TaskID(partition)
	reach, _ := env.Dir.Reach(env.Dir.Folder(sub, partition), partition)
	disk := Disk{Env: env, Path: env.TaskDir(sub, partition), Owner: TaskOwner(id), Budget: env.Budget.ForCache(),
		Memtables: func() int64 { return env.memtables(sub) }}
	return replica.New(replica.Config{App: env.Application, Sub: sub, Partition: partition,
		Cluster: env.Cluster.ID, Topics: env.Cluster.Topics, Disk: &taskDisk{disk, sub, partition}, Cache: disk.Budget,
		Pending: env.Limits.Pending, RemovedLife: statedir.UnusedLife, Logger: env.Log.With("task", id)}, reach)
}

// memtables returns a task's share of the memory that backends write into. If all stores of the
// task are in segments, 4 MiB is enough: large segments have databases, and memtables, of their
// own.
func (env *Env) memtables(sub *graph.Sub) int64 {
	share := env.Memory / 4 / int64(max(1, env.Host.StatefulTasks()))
	if !slices.ContainsFunc(sub.Stores, func(d *state.Decl) bool { return !d.InMemory && !d.Segmented }) {
		share = min(share, 4<<20)
	}
	return share
}

// RemoveUnused removes a directory that no task of this instance uses. If the changelog of one of
// its stores was deleted, it sets the directory aside.
func (env *Env) RemoveUnused(dir string) error {
	data := replica.Labelled(statedir.Label(dir))
	// A task saves its label before it processes a record, so the label usually settles the matter.
	// An open may migrate or compact the store, with disk space that running tasks need.
	if len(data.Stores) > 0 && !env.isAnyLogGone(data) {
		return os.RemoveAll(dir)
	}
	s, err := badgerstore.Open(dir, badgerstore.Config{Memory: 1 << 20, MinFree: 1, Logger: env.Log,
		BeforeWipe: errors.New})
	if err == nil {
		data = replica.Contents{}
		data.CheckpointData, _ = meta.DecodeCheckpoint(s.Data())
		if err := s.Close(true); err != nil {
			env.Log.Warn("store did not close", "dir", dir, "error", err)
		}
	}
	if env.isAnyLogGone(data) {
		return env.Dir.SetAside(dir)
	}
	return os.RemoveAll(dir)
}

func (env *Env) isAnyLogGone(data replica.Contents) bool {
	return slices.ContainsFunc(env.Graph.Stores(), func(d *state.Decl) bool {
		return data.IsLogGone(env.Cluster.Topics, env.Application, d)
	})
}

// ReportAside sets a notice as long as stores are set aside.
func (env *Env) ReportAside() {
	// Otherwise a call that has looked before a store was set aside could clear the new notice.
	env.asideReport.Lock()
	defer env.asideReport.Unlock()
	problem := ""
	if path, isUsed := env.Dir.Aside(); isUsed {
		problem = "their changelogs were deleted or have lost records, so " + path + " may have the last copy of some state"
	}
	env.Observer.Notice(notice.Notice{Kind: notice.SetAside, Subject: "stores that were set aside", Problem: problem,
		Remedy: "kolk does not use them again; move the directory elsewhere, or delete it if you do not need that state"})
}
