package replica

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/engine/stores"
)

// checkpoints is what a replica knows of its checkpoints. A checkpoint freezes what is committed
// and writes it to disk in the background. At most one is under way.
type checkpoints struct {
	running     *stores.Checkpoint // nil if none is under way
	result      chan error
	err         error     // of the first one that failed: the backends must be opened again
	began       time.Time // when the last one was frozen
	frozenNext  []int64   // the positions when the last one was frozen
	writtenNext []int64   // the same for the last one that has reached the disk
	date        time.Time // the date of the last one
}

func newCheckpoints(next []int64, date time.Time) checkpoints {
	return checkpoints{began: time.Now(), frozenNext: slices.Clone(next), writtenNext: slices.Clone(next), date: date}
}

// clearAtOnce is how many rows one checkpoint deletes at most from each of the two slots of a
// removed store.
const clearAtOnce = 50_000

// describe returns the data of a checkpoint that has all that is committed.
func (r *Replica) describe() meta.CheckpointData {
	s := meta.CheckpointData{Cluster: r.Cluster, At: r.date().UnixMilli(),
		Stores: make(map[string]meta.CheckpointStore), Inputs: make(map[string]string), StoreFormats: r.formats,
		Recomputed: meta.RecomputedAt(r.committed)}
	maps.Copy(s.Stores, r.removed)
	for slot, d := range r.Sub.Stores {
		if !d.InMemory {
			s.Stores[d.Full()] = r.describeStore(slot)
		}
	}
	for _, in := range r.Sub.Inputs {
		if topic := in.Full(r.App); r.Partition < r.Topics.Count(topic) {
			s.Inputs[topic] = r.Topics.HexID(topic)
		}
	}
	return s
}

func (r *Replica) describeStore(slot int) meta.CheckpointStore {
	d := r.Sub.Stores[slot]
	return meta.CheckpointStore{TopicID: r.Topics.HexID(r.Topic(slot)), Next: r.next[slot],
		Location: r.locations[slot], TTL: d.TTL, Cell: d.Cell, Shape: graph.SourceShape(d)}
}

// date returns when the stores were last at the ends of their changelogs. A restore that is cut
// short must not make old rows look new: the changelog may have dropped deletes that the rows lack
// by the next start.
func (r *Replica) date() time.Time {
	if r.currentAt.IsZero() {
		return time.Now()
	}
	return r.currentAt
}

// IsCheckpointing reports whether a checkpoint has begun and not ended.
func (r *Replica) IsCheckpointing() bool { return r.checkpoints.running != nil }

// SinceCheckpoint returns the time since the last checkpoint began.
func (r *Replica) SinceCheckpoint() time.Duration { return time.Since(r.checkpoints.began) }

// Written returns the position of a store at the last checkpoint that has ended.
func (r *Replica) Written(slot int) int64 { return r.checkpoints.writtenNext[slot] }

// BeginCheckpoint begins a checkpoint, unless one is under way or nothing has changed. Another
// goroutine calls written when EndCheckpoint would not wait any more.
func (r *Replica) BeginCheckpoint(written func()) error {
	k := &r.checkpoints
	if k.err != nil || k.running != nil || len(r.Sub.Stores) == 0 {
		return k.err
	}
	if k.running, k.err = r.freeze(); k.running == nil {
		return k.err
	}
	c, result := k.running, make(chan error, 1)
	k.result = result
	go func() {
		began := time.Now()
		err := c.Apply()
		r.log.Checkpointed(c.Rows(), c.Bytes(), time.Since(began), err)
		result <- err
		written()
	}()
	return nil
}

// freeze takes what is committed; nil if nothing was committed since the last checkpoint.
func (r *Replica) freeze() (*stores.Checkpoint, error) {
	if !r.isFilled && r.disk != nil && r.disk.Data() == nil {
		return nil, nil // a bulk load was cut short; with a checkpoint, the next start could not load in bulk
	}
	for name, p := range r.removed {
		if p.Next >= 0 && time.Since(time.UnixMilli(p.RemovedAt)) > r.RemovedLife {
			p.Next = -1 // the checkpoint that deletes the first rows must not promise them to a version that has the store
			r.removed[name] = p
		}
	}
	data, err := r.describe().Encode()
	if err != nil {
		return nil, fmt.Errorf("task %s: describe the checkpoint: %w", r.task.ID, err)
	}
	c, err := r.task.Freeze(data)
	if err != nil {
		return nil, err
	}
	if err := r.clearRemoved(c); err != nil {
		// The rows that were frozen above are in this checkpoint and in no later one. So the checkpoint
		// goes on, and the next one clears again.
		r.Logger.Warn("cannot delete the rows of a store that the topology no longer has", "error", err)
	}
	k := &r.checkpoints
	k.began = time.Now()
	if c.Empty() && slices.Equal(r.next, k.frozenNext) && !r.isAgeing() {
		return nil, nil
	}
	k.date = r.date()
	copy(k.frozenNext, r.next)
	return c, nil
}

// clearRemoved makes a checkpoint delete rows of stores that the topology no longer has. A version
// that is rolled back finds the rows as long as they can be brought up to date.
func (r *Replica) clearRemoved(c *stores.Checkpoint) error {
	for name, p := range r.removed {
		if p.Next >= 0 {
			continue
		}
		more, err := c.Clear(p.Slot, clearAtOnce)
		if err != nil {
			return err
		}
		if !more {
			delete(r.removed, name)
			r.Logger.Info("deleted the local rows of a store that the topology no longer has", "store", name)
		}
		return nil
	}
	return nil
}

// isAgeing reports whether the last checkpoint is so old that the next start might not trust it,
// though nothing has changed since. Changelogs keep deletes for a limited time.
func (r *Replica) isAgeing() bool {
	life := 24 * time.Hour
	for slot := range r.Sub.Stores {
		life = min(life, r.Topics.TombstoneLife(r.Topic(slot)))
	}
	return r.disk != nil && time.Since(r.checkpoints.date) > life/4
}

// EndCheckpoint ends a checkpoint that has reached the disk, and reports whether there was one.
// With wait it waits for one that is under way.
func (r *Replica) EndCheckpoint(wait bool) (hasEnded bool, err error) {
	k := &r.checkpoints
	c := k.running
	if c == nil || !wait && len(k.result) == 0 {
		return false, nil
	}
	if k.running, k.err = nil, <-k.result; k.err == nil {
		copy(k.writtenNext, k.frozenNext)
		r.Logger.Debug("checkpoint", "rows", c.Rows())
		k.err = r.task.Applied(c)
	}
	return k.err == nil, k.err
}

// Checkpoint writes what is committed and waits for it.
func (r *Replica) Checkpoint() error {
	if _, err := r.EndCheckpoint(true); err != nil {
		return err
	}
	if err := r.BeginCheckpoint(func() {}); err != nil {
		return err
	}
	_, err := r.EndCheckpoint(true)
	return err
}
