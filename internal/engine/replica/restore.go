package replica

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/current"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/engine/stores"
	"github.com/kolkstreams/kolk/internal/state"
)

// Log is the changelogs of a task, by index of the store, as the user of a replica reads them.
type Log interface {
	// Bounds returns the first offset and the high watermark.
	Bounds(slot int) (Bounds, error)
	// Read passes the committed records of a range to take, and returns the next offset.
	Read(slot int, r Range, take func([]engine.Record) error) (next int64, err error)
	// Load waits until the stores may be loaded in bulk, and calls load. After the last record was
	// read, written returns the part of the rows that is on disk.
	Load(slots []int, written func() float64, load func() error) error
	// Retry calls f again while a serde gets no response from its server.
	Retry(f func() error) error
	// Lost is called if a changelog has lost its last records.
	Lost(slot int, b Bounds)
	// Checkpointed is called after each checkpoint, from any goroutine.
	Checkpointed(rows int, bytes int64, took time.Duration, err error)
}

// Range is what is to be read of a changelog. From is -1 for a store that is new here.
type Range struct {
	From, End int64
	Start     int64 // the first offset of the changelog
}

// IsEmpty reports whether there is nothing to read.
func (r Range) IsEmpty() bool { return r.End <= max(r.From, 0) }

// Plan returns what each store lacks. It empties the stores if one does not fit its changelog.
func (r *Replica) Plan() ([]Range, error) {
	ranges, err := r.plan()
	if stale, ok := errors.AsType[*StaleError](err); ok {
		if err := r.wipe(stale.Why); err != nil {
			return nil, err
		}
		return r.plan()
	}
	return ranges, err
}

func (r *Replica) plan() ([]Range, error) {
	ranges := make([]Range, len(r.Sub.Stores))
	for slot, d := range r.Sub.Stores {
		b, err := r.log.Bounds(slot)
		if err != nil {
			return nil, fmt.Errorf("look up the changelog of store %q: %w", d.Name, err)
		}
		ranges[slot] = Range{From: -1, End: max(b.Start, r.limit(slot, b.End, r.committed)), Start: b.Start}
		if s, ok := r.held(slot); ok {
			if s.Next > b.End {
				r.log.Lost(slot, b)
			}
			if why := b.Stale(r.Topic(slot), r.Partition, s.Next); why != "" {
				return nil, &StaleError{why}
			}
			if s.Next > ranges[slot].End { // whatever has moved the offset, these records come again
				return nil, &StaleError{fmt.Sprintf("table %q has rows from after the committed offset of %s/%d, as after a "+
					"reset or the restore of a savepoint", d.Name, r.Topic(slot), r.Partition)}
			}
			ranges[slot].From = max(s.Next, b.Start)
		}
	}
	return ranges, nil
}

// limit returns how far a store may read of a changelog. If that is a source topic, the records
// past the committed offset are input yet to come.
func (r *Replica) limit(slot int, end int64, committed []meta.Committed) int64 {
	for i, in := range r.Sub.Inputs {
		if in.Full(r.App) == r.Sub.Stores[slot].Source {
			return min(end, committed[i].Next)
		}
	}
	return end
}

// CatchUp reads the ranges into the stores. If the disk is empty, a bulk load writes the stores
// that allow one. The ranges reach the ends that the changelogs had at asOf. A task, which writes
// the changelogs from now on, passes the zero time.
func (r *Replica) CatchUp(ranges []Range, asOf time.Time) error {
	var bulk, others, inMemory []int
	isEmpty := r.disk != nil && r.disk.Data() == nil
	for slot, d := range r.Sub.Stores {
		switch r.next[slot] = max(ranges[slot].From, 0); {
		case d.InMemory:
			inMemory = append(inMemory, slot)
		case isEmpty && !d.NoLoad:
			bulk = append(bulk, slot)
		default:
			others = append(others, slot)
		}
	}
	defer r.setReach()
	if isEmpty {
		if err := r.load(bulk, ranges); err != nil {
			return err
		}
	}
	for _, slot := range append(others, inMemory...) {
		if err := r.restoreStore(slot, ranges[slot], nil); err != nil {
			return err
		}
	}
	if r.currentAt = asOf; !r.isFilled {
		r.isFilled = true
		r.saveLabel()
		r.share()
		r.renewImage()
	}
	return nil
}

// Load fills an empty backend in bulk. fill returns the data of the checkpoint. explain is for the
// errors of the backend.
func Load(to state.Backend, explain func(error) error, fill func(state.Loader) ([]byte, error)) error {
	loader, err := to.Load()
	if err != nil {
		return explain(err)
	}
	data, err := fill(loader)
	if err != nil {
		return errors.Join(err, loader.Abort())
	}
	if err := loader.Finish(data); err != nil {
		return explain(err)
	}
	return nil
}

func (r *Replica) load(slots []int, ranges []Range) error {
	var loader state.Loader
	err := r.log.Load(slots, func() float64 { return loader.Written() }, func() error {
		return Load(r.disk, r.Disk.Explain, func(l state.Loader) ([]byte, error) {
			loader = l
			for _, slot := range slots {
				if err := r.restoreStore(slot, ranges[slot], loader); err != nil {
					return nil, err
				}
			}
			return r.describe().Encode()
		})
	})
	if err != nil {
		clear(r.next) // the rows are thrown away
		return err
	}
	r.checkpoints = newCheckpoints(r.next, r.currentAt)
	// The load has written rows that had expired by the end of their changelog. This checkpoint
	// deletes them, so that no statistics count them.
	return r.Checkpoint()
}

// restoreStore restores one store: with a loader, or else in memory, with a checkpoint whenever the
// stores have used their share of memory.
func (r *Replica) restoreStore(slot int, toRead Range, loader state.Loader) error {
	if toRead.IsEmpty() {
		return nil
	}
	source := r.task.Readers().SourceOf(slot)
	next, err := r.log.Read(slot, toRead, func(recs []engine.Record) error {
		for i := range recs {
			if err := r.restoreRecord(slot, source, loader, &recs[i]); err != nil {
				return err
			}
			r.next[slot] = recs[i].Offset + 1
		}
		if loader == nil {
			if _, pending, _ := r.task.Stores().UnwrittenBytes(); pending > r.Pending {
				return r.Checkpoint()
			}
		}
		return nil
	})
	if err != nil {
		return fmt.Errorf("restore store %q from %s/%d: %w", r.Sub.Stores[slot].Name, r.Topic(slot), r.Partition, err)
	}
	r.next[slot] = next
	return nil
}

// restoreRecord puts a changelog record into its store. source is the input whose topic is the
// changelog, or -1.
func (r *Replica) restoreRecord(slot, source int, loader state.Loader, rec *engine.Record) (err error) {
	if source >= 0 {
		isRow, err := r.task.SourceRow(source, rec, r.committed[source].Meta.PartitionTime)
		if current.IsOutage(err) {
			isRow, err = r.retrySource(source, rec)
		}
		if err != nil || !isRow {
			return err
		}
	}
	if err := Upgrade(r.App, r.Sub.Stores[slot], r.Partition, rec); err != nil {
		return fmt.Errorf("offset %d: %w", rec.Offset, err)
	}
	return r.task.Load(loader, slot, rec.Key, rec.Value, rec.Time)
}

// Upgrade converts the value of a changelog record to the present layout of its store.
func Upgrade(app string, d *state.Decl, partition int32, rec *engine.Record) (err error) {
	if d.Upgrade != nil && rec.Value != nil {
		rec.Value, err = d.Upgrade(state.Logged{Value: rec.Value, Version: version(rec.Headers), At: rec.Time,
			Offset: rec.Offset, Topic: graph.LogTopic(app, d), Partition: partition})
	}
	return err
}

// retrySource is a function of its own, so that only an outage allocates the closure.
func (r *Replica) retrySource(source int, rec *engine.Record) (isRow bool, err error) {
	err = r.log.Retry(func() (err error) {
		isRow, err = r.task.SourceRow(source, rec, r.committed[source].Meta.PartitionTime)
		return err
	})
	return isRow, err
}

// version returns the version of a changelog record's layout, as its header says; 0 without a
// header.
func version(headers []engine.Header) byte {
	for _, h := range slices.Backward(headers) {
		if h.Key == stores.VersionHeader && len(h.Value) == 1 {
			return h.Value[0]
		}
	}
	return 0
}
