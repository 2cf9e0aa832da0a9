// Package segment has the clock of stores whose entries expire by event time. Such a store keeps
// its rows in segments of the backend, and a segment is dropped as a whole.
package segment

import (
	"cmp"
	"encoding/binary"
	"fmt"

	"github.com/kolkstreams/kolk/internal/state"
)

// Clock says which entries of a store have expired, and in which segment the others are. All times
// are in ms.
//
// The clock shows the latest time that was written. An aborted transaction turns the clock back. A
// checkpoint saves the time, so expired entries do not come back when the store is opened again.
//
// For example, a store keeps entries for 60 ms, in segments of 30 ms. When it has an entry of time
// 100, the entries before 41 have expired. Segment 0 (0 to 29) can be dropped. Segment 1 (30 to 59)
// cannot, because it has entries from 41 on.
type Clock struct {
	backend   state.SegmentedBackend
	slot      uint16
	keep      *state.Keep
	retention int64
	length    int64 // of a segment
	latest    int64 // -1 before the first write
	settled   int64 // latest at the last commit
	frozen    int64 // settled at the last Freeze
	saved     int64 // latest in the backend
	isRead    bool  // saved was read from the backend
}

// key is the key of the saved time. Its row is in the store's second slot.
var key = []byte("observed")

// NewClock returns the clock of a store that keeps its entries for the given time.
func NewClock(env state.Env, retention int64) Clock {
	backend, _ := env.Backend.(state.SegmentedBackend)
	return Clock{backend: backend, slot: env.Slot, keep: env.Keep, retention: retention,
		length: cmp.Or(env.Segment, state.SegmentLength(retention)), latest: -1, settled: -1, frozen: -1, saved: -1}
}

// Read reads the saved time from the backend, at its first call. Stores call Read before they use
// the clock, because opening a store does no I/O.
func (c *Clock) Read() error {
	if c.isRead {
		return nil
	}
	return c.read()
}

func (c *Clock) read() error {
	if c.backend == nil {
		return fmt.Errorf("the backend has no segments")
	}
	row, ok, err := c.backend.Get(c.slot+1, key, nil)
	switch {
	case err != nil:
		return fmt.Errorf("read the observed time: %w", err)
	case ok && len(row) != 8:
		return fmt.Errorf("read the observed time: %d bytes", len(row))
	case ok:
		c.Learn(int64(binary.BigEndian.Uint64(row)))
	default:
		c.Learn(-1)
	}
	return nil
}

// IsRead reports whether the clock knows the saved time.
func (c *Clock) IsRead() bool { return c.isRead }

// Learn sets the saved time; -1 is none. A store that saves more than the time reads and writes the
// time itself: it calls Learn instead of Read, Advance instead of Load, and Take instead of Freeze.
func (c *Clock) Learn(saved int64) {
	c.saved = saved
	c.latest, c.settled = max(c.latest, saved), max(c.settled, saved)
	c.isRead = true
}

// Latest returns the latest time that was written, or -1 if there is none.
func (c *Clock) Latest() int64 { return c.latest }

// Horizon returns the earliest time that has not expired.
func (c *Clock) Horizon() int64 { return c.keep.Horizon(c.latest, c.retention) }

// CommittedHorizon returns the Horizon at the last commit.
func (c *Clock) CommittedHorizon() int64 { return c.keep.CommittedHorizon(c.settled, c.retention) }

// Observe moves the clock to the time of an entry that the open transaction writes.
func (c *Clock) Observe(at int64) { c.latest = max(c.latest, at) }

// Restore moves the clock to the time of an entry that was committed before.
func (c *Clock) Restore(at int64) { c.latest, c.settled = max(c.latest, at), max(c.settled, at) }

// Load is like Restore for an entry of a bulk load. It adds the row of the saved time to the load.
func (c *Clock) Load(to state.Loader, at int64) error {
	if !c.Advance(at) {
		return nil
	}
	return to.Put(c.slot+1, key, binary.BigEndian.AppendUint64(nil, uint64(at)))
}

// Advance moves the clock to a time that the backend gets. It returns false if the clock shows a
// later time.
func (c *Clock) Advance(at int64) bool {
	if at <= c.latest {
		return false
	}
	c.latest, c.settled, c.saved = at, at, at
	return true
}

// Commit ends a transaction that was committed.
func (c *Clock) Commit() { c.settled = c.latest }

// Rollback ends a transaction that was aborted.
func (c *Clock) Rollback() { c.latest = c.settled }

// Freeze returns the batch that saves the time with a checkpoint, or nil if the backend has the
// time already.
func (c *Clock) Freeze() []state.Batch {
	at, isNew := c.Take()
	if !isNew {
		return nil
	}
	value := binary.BigEndian.AppendUint64(nil, uint64(at))
	return []state.Batch{{Slot: c.slot + 1, Rows: []state.Row{{Key: key, Value: value}}}}
}

// Take returns the time that a checkpoint must save, and whether the backend lacks it.
func (c *Clock) Take() (at int64, isNew bool) {
	c.frozen = c.settled
	return c.frozen, c.frozen > c.saved
}

// Applied must be called when the checkpoint of the last Freeze is in the backend.
func (c *Clock) Applied() { c.saved = max(c.saved, c.frozen) }

// Number returns the number of the segment that contains a time.
func (c *Clock) Number(at int64) int64 { return Floor(at, c.length) }

// Bounds returns the first and the last time of a segment.
func (c *Clock) Bounds(number int64) (first, last int64) {
	first = number * c.length
	if last = first + c.length - 1; last < first { // the last possible segment
		last = 1<<63 - 1
	}
	return first, last
}

// Segment identifies a segment in the backend.
func (c *Clock) Segment(number int64) state.Segment {
	return state.Segment{Slot: c.slot, Number: number}
}

// Expired returns the backend's segments whose entries had all expired at the last commit.
func (c *Clock) Expired() (drop []state.Segment) {
	end := c.Number(c.CommittedHorizon())
	for _, n := range c.backend.Segments(c.slot) {
		if n >= end {
			break
		}
		drop = append(drop, c.Segment(n))
	}
	return drop
}

// Floor returns a/b, rounded down. b must be positive.
func Floor(a, b int64) int64 {
	q := a / b
	if a%b < 0 {
		q--
	}
	return q
}
