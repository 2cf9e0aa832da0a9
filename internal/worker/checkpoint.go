package worker

import (
	"fmt"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/statedir"
	"github.com/twmb/franz-go/pkg/kgo"
)

// stores is where the stores of a task are, and how far they have come. Slices are by store.
type stores struct {
	folder    string        // names the folder on disk
	disk      state.Backend // nil if no store is on disk
	memory    state.Backend
	globals   replicas                          // as they were when the task was opened
	formats   map[string]string                 // by store: the formats of its rows
	locations []engine.Location                 // where the rows lie on disk
	removed   map[string]engine.CheckpointStore // stores that an earlier version had, and whose rows are still on disk
	next      []int64                           // the first changelog offset that is not in the store
	staged    []*kgo.Record                     // the last record of the running transaction
	reach     atomic.Int64                      // see Reach; the group assigns by it
}

func (s *stores) init(sub *engine.Sub, folder string) {
	s.folder, s.formats = folder, make(map[string]string)
	s.next, s.staged = make([]int64, len(sub.Stores)), make([]*kgo.Record, len(sub.Stores))
	for _, d := range sub.Stores {
		s.formats[d.Full()] = engine.StoreFormat(d)
	}
}

// checkpoints is what a task knows of its checkpoints. A checkpoint freezes what is committed and
// writes it to disk in the background. At most one is under way.
type checkpoints struct {
	running     *engine.Checkpoint // nil if none is under way
	result      chan error
	rows        int
	began       time.Time // when the last one was frozen
	frozenNext  []int64   // stores.next when the last one was frozen
	writtenNext []int64   // the same for the last one that has reached the disk
	// While the stores are restored, currentAt is when they were last at the ends of their changelogs.
	// Afterwards it is zero: they are there now.
	currentAt time.Time
	date      time.Time // the date of the last checkpoint
}

// clearAtOnce is how many rows one checkpoint deletes at most from each of the two slots of a
// removed store.
const clearAtOnce = 50_000

// checkpointData encodes the description of the task's stores for a checkpoint. next has, by store,
// the first changelog offset that the checkpoint lacks.
func (t *Task) checkpointData(next []int64) ([]byte, error) {
	c := t.worker.env.Cluster
	s := engine.CheckpointData{Cluster: c.ID, At: t.date().UnixMilli(), Stores: make(map[string]engine.CheckpointStore),
		Inputs: make(map[string]string), StoreFormats: t.formats}
	maps.Copy(s.Stores, t.removed)
	for slot, d := range t.sub.Stores {
		if !d.InMemory {
			s.Stores[d.Full()] = engine.CheckpointStore{TopicID: c.Topics.HexID(t.logTopic(d)), Next: next[slot],
				Location: t.locations[slot], TTL: d.TTL, Cell: d.Cell, Shape: engine.SourceShape(d)}
		}
	}
	for _, i := range t.inputs {
		s.Inputs[t.topic(i)] = c.Topics.HexID(t.topic(i))
	}
	data, err := s.Encode()
	if err != nil {
		return nil, fmt.Errorf("task %s: describe the checkpoint: %w", t.id(), err)
	}
	return data, nil
}

// date returns when the stores were last at the ends of their changelogs. A restore that is cut
// short must not make old rows look new: the changelog may have dropped deletes that the rows lack
// by the next start.
func (t *Task) date() time.Time {
	if t.checkpoints.currentAt.IsZero() {
		return time.Now()
	}
	return t.checkpoints.currentAt
}

// beginCheckpoint begins a checkpoint. It does nothing while one is under way.
func (t *Task) beginCheckpoint() error {
	k := &t.checkpoints
	if k.running != nil || len(t.sub.Stores) == 0 {
		return nil
	}
	c, err := t.freeze()
	if err != nil || c == nil {
		return err
	}
	result := make(chan error, 1)
	k.running, k.result = c, result
	rows := k.rows
	go func() {
		began := time.Now()
		err := c.Apply()
		t.worker.env.Observer.Checkpoint(t.id(), rows, time.Since(began), err)
		result <- err
		t.worker.wake()
	}()
	return nil
}

// freeze takes what is committed; nil if nothing was committed since the last checkpoint.
func (t *Task) freeze() (*engine.Checkpoint, error) {
	if isRestoring := !t.checkpoints.currentAt.IsZero(); isRestoring && t.disk != nil && t.disk.Data() == nil {
		return nil, nil // a bulk load was cut short; with a checkpoint, the next start could not load in bulk
	}
	for name, p := range t.removed {
		if p.Next >= 0 && time.Since(time.UnixMilli(p.RemovedAt)) > statedir.UnusedLife {
			p.Next = -1 // the checkpoint that deletes the first rows must not promise them to a version that has the store
			t.removed[name] = p
		}
	}
	data, err := t.checkpointData(t.next)
	if err != nil {
		return nil, err
	}
	c, err := t.Freeze(data)
	if err != nil {
		return nil, err
	}
	if err := t.clearRemoved(c); err != nil {
		// The rows that were frozen above are in this checkpoint and in no later one. So the checkpoint
		// goes on, and the next one clears again.
		t.worker.env.Log.Warn("cannot delete the rows of a store that the topology no longer has", "task", t.id(),
			"error", err)
	}
	k := &t.checkpoints
	k.began = time.Now()
	if c.Empty() && slices.Equal(t.next, k.frozenNext) && !t.isAgeing() {
		return nil, nil
	}
	k.date = t.date()
	k.rows = c.Rows()
	k.frozenNext = append(k.frozenNext[:0], t.next...)
	return c, nil
}

// clearRemoved makes a checkpoint delete rows of stores that the topology no longer has. A version
// that is rolled back finds the rows as long as they can be brought up to date.
func (t *Task) clearRemoved(c *engine.Checkpoint) error {
	for name, p := range t.removed {
		if p.Next >= 0 {
			continue
		}
		more, err := c.Clear(p.Slot, clearAtOnce)
		if err != nil {
			return err
		}
		if !more {
			delete(t.removed, name)
			t.worker.env.Log.Info("deleted the local rows of a store that the topology no longer has", "task", t.id(),
				"store", name)
		}
		return nil
	}
	return nil
}

// isAgeing reports whether the last checkpoint is so old that the next start might not trust it,
// though nothing has changed since. Changelogs keep deletes for a limited time.
func (t *Task) isAgeing() bool {
	life := 24 * time.Hour
	for _, d := range t.sub.Stores {
		life = min(life, t.worker.env.Cluster.Topics.TombstoneLife(t.logTopic(d)))
	}
	return t.disk != nil && time.Since(t.checkpoints.date) > life/4
}

// endCheckpoint ends a checkpoint that has reached the disk. With wait it waits for one that is
// under way.
func (t *Task) endCheckpoint(wait bool) error {
	k := &t.checkpoints
	if k.running == nil {
		return nil
	}
	var err error
	if wait {
		err = <-k.result
	} else {
		select {
		case err = <-k.result:
		default:
			return nil
		}
	}
	c := k.running
	k.running, k.result = nil, nil
	if err != nil {
		return err // the answers that wait for the checkpoint are refused when the task is closed
	}
	k.writtenNext = append(k.writtenNext[:0], k.frozenNext...)
	t.reportWritten()
	t.worker.env.Log.Debug("checkpoint", "task", t.id(), "rows", k.rows)
	t.setReach(k.frozenNext)
	if err := t.Applied(c); err != nil {
		return err
	}
	t.endAnswers()
	return nil
}

// checkpointNow writes what is committed and waits for it.
func (t *Task) checkpointNow() error {
	if err := t.endCheckpoint(true); err != nil {
		return err
	}
	if err := t.beginCheckpoint(); err != nil {
		return err
	}
	return t.endCheckpoint(true)
}

// reportWritten says how much of the changelogs is on disk, so that expired records are deleted.
func (t *Task) reportWritten() {
	for slot, d := range t.sub.Stores {
		t.worker.env.Retention.Written(t.logTopic(d), t.taskID.Partition, t.checkpoints.writtenNext[slot])
	}
}

// setReach sets how far the local stores go, by the first changelog offset that each of them lacks.
func (t *Task) setReach(next []int64) {
	var reach int64
	for _, n := range next {
		reach += n
	}
	t.reach.Store(reach)
}

// Reach returns the sum of the changelog offsets that the local stores of the task have reached.
func (t *Task) Reach() int64 { return t.reach.Load() }

// saveReach notes for the next start what the folder of the task has.
func (t *Task) saveReach() {
	t.saveLabel()
	t.worker.env.Dir.SetReach(t.folder, t.taskID.Partition, t.reach.Load(), slices.Sorted(maps.Keys(t.formats)))
}
