package badgerstore

import (
	"errors"
	"sync/atomic"

	"github.com/kolkstreams/kolk/internal/state"
)

// errReleased is the error of a snapshot after Release.
var errReleased = errors.New("the snapshot was released")

// snapshot is a view that other goroutines read while the store goes on. The store does not let
// Badger drop the rows of the view until Release.
type snapshot struct {
	reader
	released atomic.Bool
}

// dropped is the database of a segment that a checkpoint has dropped. Views of earlier checkpoints
// still read it.
type dropped struct {
	segmentID
	number uint64 // of the checkpoint
}

// Snapshot returns the rows that reads see now.
func (s *Store) Snapshot() state.Snapshot {
	s.mu.Lock()
	defer s.mu.Unlock()
	v := s.reader()
	s.views.pins[v.rec.number]++
	return &snapshot{reader: v}
}

// oldest returns the number of the oldest checkpoint whose rows are still read. The lock is held.
func (s *Store) oldest() uint64 {
	oldest := s.views.current.Load().rec.number
	for n := range s.views.pins {
		oldest = min(oldest, n)
	}
	return oldest
}

// Release lets the rows go.
func (x *snapshot) Release() {
	if x.released.Swap(true) {
		return
	}
	x.s.mu.Lock()
	defer x.s.mu.Unlock()
	n := x.rec.number
	if x.s.views.pins[n]--; x.s.views.pins[n] == 0 {
		delete(x.s.views.pins, n)
	}
}

// during calls read, unless the store is closed or the rows may be gone. Close waits for read.
func (x *snapshot) during(read func() error) error {
	x.s.views.reads.RLock()
	defer x.s.views.reads.RUnlock()
	if x.s.views.closing.Load() {
		return ErrClosed
	}
	err := read()
	if x.released.Load() {
		return errReleased // rows that are missing now are no damage
	}
	return x.s.cfg.verdict.note(err)
}

// Get appends the value of a row to dst.
func (x *snapshot) Get(slot uint16, key, dst []byte) (value []byte, ok bool, err error) {
	err = x.during(func() (err error) { value, ok, err = x.reader.Get(slot, key, dst); return err })
	return value, ok, err
}

// Scan calls visit for the rows of a store.
func (x *snapshot) Scan(slot uint16, from, to []byte, reverse bool, visit func(key, value []byte) bool) error {
	return x.during(func() error { return x.reader.Scan(slot, from, to, reverse, visit) })
}

// GetSegment is like Get, for a row of a segment.
func (x *snapshot) GetSegment(seg state.Segment, key, dst []byte) (value []byte, ok bool, err error) {
	err = x.during(func() (err error) { value, ok, err = x.reader.GetSegment(seg, key, dst); return err })
	return value, ok, err
}

// ScanSegment is like Scan, for the rows of a segment.
func (x *snapshot) ScanSegment(
	seg state.Segment, from, to []byte, reverse bool, visit func(key, value []byte) bool,
) error {
	return x.during(func() error { return x.reader.ScanSegment(seg, from, to, reverse, visit) })
}
