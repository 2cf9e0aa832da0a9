package worker

import (
	"os"
	"slices"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/retention"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/store/badgerstore"
)

// Local stores may be wiped because their changelogs have every row. If a changelog was deleted, or
// has lost records, the local store may be the last copy. It is set aside.

// isLogGone reports whether a local store has rows of a topic that was deleted since.
func (env *Env) isLogGone(data engine.CheckpointData, d *state.Decl) bool {
	onDisk := data.Stores[d.Full()]
	if d.Source != "" && onDisk.TopicID != data.Inputs[d.Source] {
		return false // the store had a changelog of its own
	}
	return onDisk.Next > 0 && onDisk.TopicID != env.Cluster.Topics.HexID(engine.LogTopic(env.Application, d))
}

// isLastCopy reports whether a restore would not bring back all that the local stores have.
func (o *opener) isLastCopy() (bool, error) {
	for _, d := range o.sub.Stores {
		if o.env.isLogGone(o.diskData, d) {
			return true, nil
		}
		next := o.diskData.Stores[d.Full()].Next
		if next <= 0 || d.Source != "" {
			continue
		}
		var start, end int64
		err := o.wait("ends of a changelog", func() (err error) {
			start, end, err = o.env.Cluster.Changelogs.End(o.ctx, o.logTopic(d), o.taskID.Partition)
			return err
		})
		if err != nil {
			return false, err
		}
		if next > end || start > 0 && !retention.Expires(d) {
			return true, nil
		}
	}
	return false, nil
}

// setAside is wipe for a last copy.
func (o *opener) setAside(why string) error {
	o.env.Log.Warn("the local store is set aside", "task", o.id(), "dir", o.Dir(), "reason", why)
	if err := o.disk.Close(true); err != nil {
		o.env.Log.Warn("store did not close", "task", o.id(), "error", err)
	}
	o.disk, o.diskData = nil, engine.CheckpointData{}
	if err := o.env.Dir.SetAside(o.Dir()); err != nil {
		return err
	}
	o.env.ReportAside()
	return o.openDisk()
}

// RemoveUnused removes a directory that no task of this instance uses. If the changelog of one of
// its stores was deleted, it sets the directory aside.
func (env *Env) RemoveUnused(dir string) error {
	s, err := badgerstore.Open(dir, badgerstore.Config{Memory: 1 << 20, MinFree: 1, Logger: env.Log})
	if err != nil {
		return os.RemoveAll(dir) // it is damaged, or half removed
	}
	data, _ := engine.DecodeCheckpoint(s.Data())
	isLast := slices.ContainsFunc(env.Graph.Subs, func(sub *engine.Sub) bool {
		return slices.ContainsFunc(sub.Stores, func(d *state.Decl) bool { return env.isLogGone(data, d) })
	})
	if err := s.Close(isLast); err != nil {
		env.Log.Warn("store did not close", "dir", dir, "error", err)
	}
	if isLast {
		return env.Dir.SetAside(dir)
	}
	return os.RemoveAll(dir)
}

// ReportAside sets a notice as long as stores are set aside.
func (env *Env) ReportAside() {
	problem := ""
	if path, isUsed := env.Dir.Aside(); isUsed {
		problem = "their changelogs were deleted or have lost records, so " + path + " may have the last copy of some state"
	}
	env.notice("stores that were set aside", problem,
		"kolk does not use them again; move the directory elsewhere, or delete it if you do not need that state")
}
