package replica

import (
	"errors"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/state/diskimage"
	"github.com/kolkstreams/kolk/store/memstore"
)

// Config describes a replica.
type Config struct {
	App       string
	Sub       *graph.Sub
	Partition int32
	Cluster   string // its id
	Topics    Topics
	Disk      Disk
	Cache     *state.Budget // of the indexes of tables on disk
	Pending   int64         // how many bytes of restored rows may wait for a checkpoint
	// RemovedLife is how long the rows of a store stay that the topology no longer has.
	RemovedLife time.Duration
	Logger      *slog.Logger
}

// Topics identifies the topics that local stores are read from.
type Topics interface {
	Count(topic string) int32
	HexID(topic string) string
	TombstoneLife(topic string) time.Duration
}

// Disk is the directory of a replica.
type Disk interface {
	// Open opens the backend. Rows that cannot be read are wiped, unless beforeWipe fails.
	Open(beforeWipe func(why string) error) (state.Backend, error)
	// Discard empties the directory of a closed backend. A last copy is set aside.
	Discard(why string, isLastCopy bool) error
	// IsDamaged reports whether damage was found in a backend, which may be nil.
	IsDamaged(state.Backend) bool
	// Explain adds the remedy to an error of the backend.
	Explain(error) error
	// SetLabel saves checkpoint data and the reach beside the backend. Label returns the data, also
	// if the backend cannot be read.
	SetLabel(data []byte, reach int64)
	Label() []byte
}

// Replica is the local stores of a task. Its user calls Open, Plan, Start, CatchUp, and at last
// Close. Several users take turns: see Lease.
type Replica struct {
	Config
	lastLease atomic.Pointer[Lease]
	reach     atomic.Int64
	formats   map[string]string // by store

	shared   atomic.Pointer[diskimage.Store] // see Shared
	copiedAt time.Time                       // see EndCopy

	log          Log
	Resolved     *graph.Sub          // see OpenFor
	committed    []meta.Committed    // by input
	task         *engine.Task        // nil before Start
	former       *engine.Task        // that of the last user, until Start
	disk, memory state.Backend       // nil if no store needs it
	found        meta.CheckpointData // what the disk had when it was opened
	locations    []meta.Location
	removed      map[string]meta.CheckpointStore // stores of an earlier version whose rows are still on disk
	next         []int64                         // by store: the first changelog offset that it lacks
	isFilled     bool                            // the stores have caught up once since the backends were opened
	// currentAt is when the stores were last at the ends of their changelogs. It is zero while a task
	// writes them.
	currentAt   time.Time
	checkpoints checkpoints
}

// New returns a closed replica. reach is that of the stores on disk.
func New(cfg Config, reach int64) *Replica {
	r := &Replica{Config: cfg, formats: make(map[string]string)}
	for _, d := range cfg.Sub.Stores {
		r.formats[d.Full()] = meta.StoreFormat(d)
	}
	r.reach.Store(reach)
	return r
}

// Open opens the backends, unless the last user has left them open, and empties them if the
// changelogs cannot bring them up to date. committed has the offsets of the task's inputs.
func (r *Replica) Open(log Log, committed []meta.Committed) error {
	return r.OpenFor(r.Sub, log, committed)
}

// OpenFor is Open for a task that also reads the matches of patterns. sub has them as inputs.
func (r *Replica) OpenFor(sub *graph.Sub, log Log, committed []meta.Committed) error {
	r.Resolved, r.log, r.committed = sub, log, committed
	if !r.isFilled {
		if err := r.openBackends(); err != nil {
			return err
		}
	}
	if why := r.staleReason(); why != "" {
		return r.wipe(why)
	}
	return nil
}

func (r *Replica) openBackends() (err error) {
	r.next, r.found = make([]int64, len(r.Sub.Stores)), meta.CheckpointData{}
	for _, d := range r.Sub.Stores {
		if d.InMemory && r.memory == nil {
			r.memory = memstore.New()
		}
		if d.InMemory || r.disk != nil {
			continue
		}
		if r.disk, err = r.Disk.Open(r.keepLastCopy); errors.Is(err, errLastCopy) {
			if err = r.Disk.Discard(err.Error(), true); err == nil {
				r.disk, err = r.Disk.Open(r.keepLastCopy)
			}
		}
		if err != nil {
			return err
		}
		if r.found, err = meta.DecodeCheckpoint(r.disk.Data()); err != nil {
			return r.wipe(err.Error())
		}
	}
	if r.currentAt = time.Now(); r.found.Stores != nil {
		r.currentAt = time.UnixMilli(r.found.At)
	}
	for slot := range r.next {
		if s, ok := r.held(slot); ok {
			r.next[slot] = s.Next
		}
	}
	r.locations, r.removed = r.found.Locations(r.Sub.Stores), r.found.Removed(r.Sub.Stores)
	r.checkpoints = newCheckpoints(r.next, r.currentAt)
	r.setReach()
	return nil
}

// held describes the rows of a store. ok is false if the store is new here.
func (r *Replica) held(slot int) (s meta.CheckpointStore, ok bool) {
	if r.isFilled {
		return r.describeStore(slot), true
	}
	d := r.Sub.Stores[slot]
	s, ok = r.found.Stores[d.Full()]
	return s, ok && !d.InMemory
}

// Formats returns the formats that the stores on disk had when they were opened, by name.
func (r *Replica) Formats() map[string]string { return r.found.StoreFormats }

// Backend returns the backend on disk; nil if there is none.
func (r *Replica) Backend() state.Backend { return r.disk }

// Start opens an engine task on the backends. The replica releases it, but does not close it.
// Unless env has committed offsets, the task gets those of Open.
func (r *Replica) Start(env engine.Env) (*engine.Task, error) {
	env.Disk, env.Memory, env.Locations = r.disk, r.memory, r.locations
	if env.Committed == nil {
		env.Committed = r.committed
	}
	err := r.log.Retry(func() (err error) {
		r.task, err = engine.Open(r.Resolved, r.Partition, env)
		return err
	})
	if err == nil && r.former != nil {
		r.task.Stores().Adopt(r.former.Stores())
		r.former = nil
	}
	return r.task, err
}

// Position returns the first changelog offset that a store lacks.
func (r *Replica) Position(slot int) int64 { return r.next[slot] }

// Advance sets the position of a store after a commit.
func (r *Replica) Advance(slot int, next int64) {
	if !r.Sub.Stores[slot].InMemory {
		r.reach.Add(next - r.next[slot])
	}
	r.next[slot] = next
}

// Reach returns the sum of the positions of the stores on disk. The group assigns by it. Any
// goroutine may call Reach.
func (r *Replica) Reach() int64 { return r.reach.Load() }

func (r *Replica) setReach() {
	var reach int64
	for slot, d := range r.Sub.Stores {
		if !d.InMemory {
			reach += r.next[slot]
		}
	}
	r.reach.Store(reach)
}

// Topic returns the topic that a store is restored from.
func (r *Replica) Topic(slot int) string { return graph.LogTopic(r.App, r.Sub.Stores[slot]) }

// stop writes what is committed to the backends, and releases the engine task.
func (r *Replica) stop() {
	if r.task == nil {
		return
	}
	if err := r.Checkpoint(); err != nil {
		r.Logger.Warn("last checkpoint of a task failed; the next start reads what it lacks from the changelog", "error", err)
	}
	r.task.Release()
	r.former, r.task, r.currentAt = r.task, nil, r.date()
}

// Close writes what is committed to disk, and closes the backends. What cannot be written is read
// from the changelog after the next Open.
func (r *Replica) Close() {
	wasUsed := r.task != nil || r.isFilled
	r.stop()
	isClean := r.checkpoints.err == nil
	if wasUsed && isClean {
		r.saveLabel()
	}
	r.closeBackends(isClean)
}

func (r *Replica) closeBackends(isClean bool) {
	r.shared.Store(nil)
	for _, b := range []state.Backend{r.disk, r.memory} {
		if b != nil {
			if err := b.Close(isClean); err != nil {
				r.Logger.Warn("store did not close", "error", err)
			}
		}
	}
	r.disk, r.memory, r.former, r.isFilled = nil, nil, nil, false
}

func (r *Replica) saveLabel() {
	if r.disk == nil {
		return
	}
	r.setReach()
	if data, err := r.describe().Encode(); err == nil { // else checkpoints fail too
		r.Disk.SetLabel(data, r.Reach())
	}
}
