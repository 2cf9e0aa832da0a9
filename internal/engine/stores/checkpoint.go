package stores

import (
	"bytes"
	"fmt"

	"github.com/kolkstreams/kolk/internal/state"
)

// Checkpoint has committed entries that must be written to the backends.
type Checkpoint struct {
	set          *Set
	disk, memory rows
	data         []byte
}

// rows are what a checkpoint writes to one backend.
type rows struct {
	batches  []state.Batch
	segments []state.SegmentBatch
	drop     []state.Segment
}

func (r *rows) empty() bool { return len(r.batches)+len(r.segments)+len(r.drop) == 0 }

func (r *rows) count() (n int) {
	for _, b := range r.batches {
		n += len(b.Rows)
	}
	for _, b := range r.segments {
		n += len(b.Rows)
	}
	return n
}

func (r *rows) apply(to state.Backend, data []byte) error {
	if len(r.segments)+len(r.drop) == 0 {
		return to.Apply(r.batches, data)
	}
	s, ok := to.(state.SegmentedBackend)
	if !ok {
		return fmt.Errorf("the backend %T has no segments", to)
	}
	return s.ApplySegments(r.batches, r.segments, r.drop, data)
}

// Freeze returns a checkpoint with the committed entries, which may be none. data says how far the
// checkpoint goes; the backend stores it with the rows. There can be only one checkpoint at a time.
func (s *Set) Freeze(data []byte) *Checkpoint {
	c := &Checkpoint{set: s, data: data}
	for slot, store := range s.live {
		to := &c.disk
		if s.config.Sub.Stores[slot].InMemory {
			to = &c.memory
		}
		to.batches = append(to.batches, store.Freeze()...)
		if segmented, ok := store.(state.SegmentedLive); ok {
			segments, drop := segmented.FreezeSegments()
			to.segments, to.drop = append(to.segments, segments...), append(to.drop, drop...)
		}
	}
	return c
}

// Clear makes the checkpoint delete the rows of a slot that no store of the task uses any more. It
// deletes at most limit rows from each half of the slot, and reports whether the next checkpoint
// must delete more.
func (c *Checkpoint) Clear(slot uint16, limit int) (more bool, err error) {
	disk := c.set.config.Disk
	if s, ok := disk.(state.SegmentedBackend); ok {
		for _, n := range s.Segments(2 * slot) {
			c.disk.drop = append(c.disk.drop, state.Segment{Slot: 2 * slot, Number: n})
		}
	}
	for _, part := range []uint16{2 * slot, 2*slot + 1} {
		var rows []state.Row
		err := disk.Scan(part, nil, nil, false, func(key, value []byte) bool {
			if len(rows) == limit {
				more = true
				return false
			}
			rows = append(rows, state.Row{Key: bytes.Clone(key), Known: true, Was: int64(len(key) + len(value))})
			return true
		})
		if err != nil {
			return false, fmt.Errorf("task %s: clear slot %d: %w", c.set.task, slot, err)
		}
		if len(rows) > 0 {
			c.disk.batches = append(c.disk.batches, state.Batch{Slot: part, Rows: rows})
		}
	}
	return more, nil
}

// Empty reports whether the checkpoint has no rows to write. Its data may still be newer than that
// of the last one.
func (c *Checkpoint) Empty() bool { return c.disk.empty() && c.memory.empty() }

// Rows returns the number of rows.
func (c *Checkpoint) Rows() int { return c.disk.count() + c.memory.count() }

// Bytes returns the size of the keys and values that go to disk.
func (c *Checkpoint) Bytes() (n int64) {
	add := func(rows []state.Row) {
		for i := range rows {
			n += int64(len(rows[i].Key) + len(rows[i].Value))
		}
	}
	for _, b := range c.disk.batches {
		add(b.Rows)
	}
	for _, b := range c.disk.segments {
		add(b.Rows)
	}
	return n
}

// Apply writes the checkpoint to the backends. It may run on any goroutine while the task
// continues.
func (c *Checkpoint) Apply() error {
	e := &c.set.config
	if e.Disk != nil {
		if err := c.disk.apply(e.Disk, c.data); err != nil {
			return fmt.Errorf("task %s: checkpoint: %w", c.set.task, err)
		}
	}
	if !c.memory.empty() {
		if err := c.memory.apply(e.Memory, nil); err != nil {
			return fmt.Errorf("task %s: checkpoint in memory: %w", c.set.task, err)
		}
	}
	return nil
}

// Applied ends a checkpoint after Apply has returned without error. From now on, the stores read
// its rows from the backends.
func (s *Set) Applied(c *Checkpoint) {
	if s.config.Disk != nil {
		s.config.Disk.Switch()
	}
	if !c.memory.empty() { // otherwise Apply has given that backend nothing to switch to
		s.config.Memory.Switch()
	}
	for _, store := range s.live {
		store.Applied()
	}
}
