package rows

import (
	"bytes"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/kolkstreams/kolk/internal/state"
)

// Versioned is a store that keeps older values for a while. It implements state.Ageing.
type Versioned struct {
	history
	Types
	puts puts

	pruned, pruning int64 // versions removed by committed transactions, and by the open one
	// The oldest times at the last two calls of CaughtUp.
	caughtUp, caughtUpBefore int64
}

// NewVersioned opens a versioned store.
func NewVersioned(d *state.Decl, env state.Env) *Versioned {
	s := &Versioned{caughtUp: none, caughtUpBefore: none}
	s.history.init(d.Name, env, d.Retention+d.Beyond)
	return s
}

// maxVersionedKey is less than state.MaxKey, because the names in history.past add up to 32 bytes
// to a key.
const maxVersionedKey = state.MaxKey - 32

// Memory returns the rows of the newest values, which check keys and values for the whole store.
func (s *Versioned) Memory() *Memory { return &s.latest.Memory }

// Latest returns the newest value and its start.
func (s *Versioned) Latest(key []byte) (value []byte, from int64, ok bool) {
	s.Check()
	return s.latest.Get(key)
}

// Scans returns the Scan of the newest values.
func (s *Versioned) Scans() []state.Scan { return s.latest.Scans() }

// At returns the value that was valid at a time, with its start and end. The newest version ends at
// math.MinInt64.
func (s *Versioned) At(key []byte, at int64) (value []byte, from, to int64, ok bool) {
	s.Check()
	return s.at(key, at)
}

// Put is Write, but counts a version that was refused, and returns false for it.
func (s *Versioned) Put(key, value []byte, at int64) bool {
	if s.Write(key, value, at) != state.Refused {
		return true
	}
	if drop := s.latest.env.Drop; drop != nil {
		drop(Expired)
	}
	return false
}

// Write puts a version, or a delete if value is nil, and adds it to the changelog records.
func (s *Versioned) Write(key, value []byte, at int64) state.Written {
	s.Check()
	if len(value) >= mostValue {
		s.latest.refuseValue(key, len(value), mostValue-1)
	}
	if at < 0 {
		s.latest.Refuse("a version of key %x from %v on: times before 1970 are not possible", key,
			time.UnixMilli(at).UTC())
	}
	done := s.put(key, value, at)
	if done == state.Refused {
		return done // in the changelog it would follow the newest version, and compaction keeps the last record
	}
	s.puts.add(key, value, at)
	if done == state.Past {
		last, from, _, _ := s.newest(key)
		s.puts.add(key, last, from) // compaction keeps the last record, which must be the newest version
	}
	s.pruning += s.prune(math.MaxInt64)
	return done
}

// Oldest returns the oldest time for which At knows more than the newest value.
func (s *Versioned) Oldest() int64 {
	s.Check()
	return s.oldest()
}

// Flush calls write for every put since the last Flush, in order.
func (s *Versioned) Flush(write func(key, value []byte, at int64) error) error {
	s.Check()
	if err := s.puts.flush(write); err != nil {
		return err
	}
	nobody := func(_, _ []byte, _ int64) error { return nil } // the changelog holds puts, not rows
	if err := s.latest.Flush(nobody); err != nil {
		return err
	}
	return s.past.Flush(nobody)
}

// Committed ends a transaction that was committed.
func (s *Versioned) Committed() {
	s.latest.Committed()
	s.past.Committed()
	s.puts.reset()
	s.pruned, s.pruning = s.pruned+s.pruning, 0
}

// Rollback removes what the open transaction has put.
func (s *Versioned) Rollback() {
	s.latest.Rollback()
	s.past.Rollback()
	s.puts.reset()
	s.forget()
	s.pruning = 0
}

// Freeze begins a checkpoint, and returns the committed rows that wait for one.
func (s *Versioned) Freeze() []state.Batch {
	return slices.Concat(s.latest.Freeze(), s.past.Freeze())
}

// Applied ends the checkpoint that Freeze began.
func (s *Versioned) Applied() {
	s.latest.Applied()
	s.past.Applied()
}

// Restore applies a committed changelog record, which is a put. It refuses none as too old.
func (s *Versioned) Restore(key, value []byte, at int64) error {
	s.Check()
	if at < 0 {
		return fmt.Errorf("key %x: a version has the time %d, and none before 1970 is possible", key, at)
	}
	if err := fits(key, value, maxVersionedKey, state.MaxValue-timeSize-1); err != nil {
		return err
	}
	s.restoring = true
	defer func() { s.restoring = false }()
	s.put(bytes.Clone(key), value, at)
	s.pruned += s.prune(none)
	return nil
}

// CaughtUp says that all puts which the owner had taken at the last call are restored.
func (s *Versioned) CaughtUp() { s.caughtUpBefore, s.caughtUp = s.caughtUp, s.Oldest() }

// Prune removes some of the deletes that Restore has kept and no longer needs, by CaughtUp. It must
// be called again if more is set.
func (s *Versioned) Prune() (more bool) {
	s.Check()
	s.restoring = true
	defer func() { s.restoring = false }()
	n := s.prune(s.caughtUpBefore)
	s.pruned += n
	return n > 0
}

// Load always fails, because the result of a put depends on the puts before it.
func (s *Versioned) Load(state.Loader, []byte, []byte, int64) error {
	return fmt.Errorf("store %q cannot be loaded in bulk, as its declaration says", s.latest.name)
}

// Expire does nothing: a versioned store has no TTL.
func (s *Versioned) Expire(int64, int) (more bool) { return false }

// Stats returns the number of newest values as Entries, and the size of all versions as Bytes.
func (s *Versioned) Stats() state.Stats {
	l, p := s.latest.Stats(), s.past.Stats()
	return state.Stats{
		Entries: l.Entries,
		Unsure:  l.Unsure,
		Bytes:   l.Bytes + p.Bytes,
		Dirty:   l.Dirty + p.Dirty + s.puts.bytes,
		Pending: l.Pending + p.Pending,
		Held:    l.Held + p.Held,
		Memory:  l.Memory + p.Memory + s.puts.arena.held,
		Expired: s.pruned + s.pruning,
	}
}

// Close gives the store's memory back to the budget.
func (s *Versioned) Close() {
	s.latest.Close()
	s.past.Close()
}

// Observed returns the largest time that was put.
func (s *Versioned) Observed() int64 {
	s.Check()
	s.oldest()
	return s.observed
}
