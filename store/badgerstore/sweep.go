package badgerstore

import (
	"bytes"
	"slices"
	"sync"

	"github.com/dgraph-io/badger/v4/table"
)

// sweep is a series of compactions that takes a range of keys down through all levels, which drops
// its dead rows. It goes table by table, so it needs no more disk space than other compactions, and
// these can run in between.
type sweep struct {
	keys    keyRange
	version uint64 // it waits until no read needs an older one
	limit   int64  // on the size of the database, if that is its reason; else 0

	newest uint64 // id of the newest table when it began; 0 before
	level  int
	from   []byte // the level is done before this key
}

// next returns the next compaction, or nil at the end. base is the result of baseOf.
func (s *sweep) next(all pinned, base int) *compaction {
	size, last := sizeOf(all.flat()), len(all)-1
	if s.newest == 0 {
		if size <= s.limit/4*3 { // other compactions have done the work
			return nil
		}
		for _, t := range all.flat() {
			s.newest = max(s.newest, t.ID())
		}
	}
	if size <= s.limit/2 {
		return nil
	}
	isOld := func(t *table.Table) bool { return t.ID() <= s.newest }
	if slices.ContainsFunc(all[0], isOld) {
		return newCompaction(all, 0, base, all[0][max(0, len(all[0])-mostRuns):]...)
	}
	if s.level == 0 {
		s.level, s.from = 1, s.keys.low
	}
	for ; s.level <= last; s.level, s.from = s.level+1, s.keys.low {
		for _, t := range fromKey(all[s.level], s.from) {
			if s.keys.high != nil && bytes.Compare(firstKey(t), s.keys.high) >= 0 {
				break
			}
			s.from = successor(lastKey(t))
			if s.level < last {
				return newCompaction(all, s.level, s.level+1, t)
			}
			if isOld(t) { // it may have replaced rows that a read needed when it was written
				return newCleaning(all, t)
			}
		}
	}
	return nil
}

// sweeps is the queue of a database's sweeps.
type sweeps struct {
	mu         sync.Mutex
	queue      []sweep
	hasChanged bool // since the last call of look
}

// add adds a sweep, in place of any that waits behind the first. The first one stays: if snapshots
// always lag behind, the newest would never begin.
func (q *sweeps) add(s sweep) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.queue = append(q.queue[:min(1, len(q.queue))], s)
	q.hasChanged = true
}

// replace makes s the only sweep.
func (q *sweeps) replace(s sweep) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.queue = append(q.queue[:0], s)
	q.hasChanged = true
}

// look must be called before the tables for next are pinned. A sweep that is added in between would
// miss the table that was flushed for it, so it waits for the compactor's next round.
func (q *sweeps) look() {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.hasChanged = false
}

// next returns the next compaction of a sweep, or nil.
func (q *sweeps) next(all pinned, base int, oldestRead uint64) *compaction {
	q.mu.Lock()
	defer q.mu.Unlock()
	for !q.hasChanged && len(q.queue) > 0 && q.queue[0].version <= oldestRead {
		if c := q.queue[0].next(all, base); c != nil {
			return c
		}
		q.queue = slices.Delete(q.queue, 0, 1)
	}
	return nil
}
