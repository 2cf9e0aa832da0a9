package worker

import (
	"errors"
	"fmt"
	"os"
	"slices"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/retention"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/statedir"
	"github.com/kolkstreams/kolk/store/badgerstore"
)

// Local stores may be wiped because their changelogs have every row. If a changelog was deleted, or
// has lost records, the local store may be the last copy. It is set aside.

// contents is what is known of the stores in a directory.
type contents struct {
	engine.CheckpointData
	isLabel bool // the stores cannot be read, and may have come further
}

// labelOf returns no stores if the label is damaged, or if a release without labels wrote them.
func labelOf(dir string) contents {
	data, _ := engine.DecodeCheckpoint(statedir.Label(dir))
	return contents{data, true}
}

func (c contents) mayHaveRows(d *state.Decl) bool {
	onDisk, ok := c.Stores[d.Full()]
	return onDisk.Next > 0 || c.isLabel && !d.InMemory && (ok || c.Stores == nil)
}

// saveLabel describes the stores of a task that was opened, for the case that they cannot be read.
func (t *Task) saveLabel() {
	data, err := t.checkpointData(t.next)
	if err == nil {
		err = statedir.SetLabel(t.Dir(), data)
	}
	if err != nil {
		t.worker.env.Log.Warn("cannot note which changelogs the local store belongs to", "task", t.id(), "error", err)
	}
}

// isLogGone reports whether a local store has rows of a topic that was deleted since.
func (env *Env) isLogGone(data contents, d *state.Decl) bool {
	onDisk, ok := data.Stores[d.Full()]
	if d.Source != "" && onDisk.TopicID != data.Inputs[d.Source] {
		return false // the store had a changelog of its own
	}
	return ok && data.mayHaveRows(d) && onDisk.TopicID != env.Cluster.Topics.HexID(engine.LogTopic(env.Application, d))
}

// isLastCopy reports whether a restore would not bring back all that the local stores have.
func (o *opener) isLastCopy(data contents) (bool, error) {
	var ends []int64
	for _, d := range o.sub.Stores {
		if o.env.isLogGone(data, d) {
			return true, nil
		}
		if !data.mayHaveRows(d) || d.Source != "" {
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
		if data.Stores[d.Full()].Next > end || start > 0 && !retention.Expires(d) {
			return true, nil
		}
		ends = append(ends, end)
	}
	// Without a label, only empty changelogs show that they are new.
	return data.Stores == nil && len(ends) > 0 && slices.Max(ends) == 0, nil
}

var errLastCopy = errors.New("it may be the last copy")

// keepLastCopy returns errLastCopy if stores that cannot be read must not be wiped.
func (o *opener) keepLastCopy(why string) error {
	isLast, err := o.isLastCopy(labelOf(o.Dir()))
	if isLast {
		return fmt.Errorf("%s; %w", why, errLastCopy)
	}
	return err
}

// setAside is wipe for a last copy.
func (o *opener) setAside(why string) error {
	o.env.Log.Warn("the local store is set aside", "task", o.id(), "dir", o.Dir(), "reason", why)
	if o.disk != nil {
		if err := o.disk.Close(true); err != nil {
			o.env.Log.Warn("store did not close", "task", o.id(), "error", err)
		}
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
	data := labelOf(dir)
	s, err := badgerstore.Open(dir, badgerstore.Config{Memory: 1 << 20, MinFree: 1, Logger: env.Log,
		BeforeWipe: func(string) error { return errLastCopy }})
	if err == nil {
		data = contents{}
		data.CheckpointData, _ = engine.DecodeCheckpoint(s.Data())
		if err := s.Close(true); err != nil {
			env.Log.Warn("store did not close", "dir", dir, "error", err)
		}
	}
	isLast := slices.ContainsFunc(env.Graph.Subs, func(sub *engine.Sub) bool {
		return slices.ContainsFunc(sub.Stores, func(d *state.Decl) bool { return env.isLogGone(data, d) })
	})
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
