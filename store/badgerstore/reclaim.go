package badgerstore

import (
	"cmp"
	"errors"
	"os"

	"github.com/dgraph-io/badger/v4"

	"github.com/kolkstreams/kolk/internal/state/diskimage"
)

const (
	// A database gets a sweep when it takes spaceFactor times its live bytes, plus its slack. The
	// sweep then frees two bytes for each that it writes. The levels of a large store keep it far
	// below that, unless most of its rows are deleted or shrink.
	spaceFactor  = 3
	taskSlack    = 32 << 20
	segmentSlack = 256 << 10
	// tableOverhead is the most that a table adds to a short row.
	tableOverhead = 24
)

// tightLimit returns a size that a database with these rows exceeds only through dead rows.
func (c count) tightLimit() int64 { return (c.bytes + c.rows*tableOverhead) / 4 * 5 }

// limit returns the size beyond which a database with these rows gets a sweep.
func (c count) limit(slack int64, isDiskShort bool) int64 {
	if isDiskShort {
		return c.tightLimit() + segmentSlack
	}
	// Rows this short may exceed the factor even without dead rows, so sweeps would never end.
	if c.bytes+c.rows*tableOverhead > spaceFactor*c.bytes {
		return c.tightLimit() + slack
	}
	return spaceFactor*c.bytes + slack
}

// reclaimed is what the last call of reclaim has found.
type reclaimed struct {
	lean   map[segmentID]bool // closed segments within their limit; a write removes the entry
	oldest uint64             // checkpoint that was still read
}

// reclaimAtOpen frees what an earlier process has left. It returns ErrDiskFull if the disk lacks
// the reserve even then.
func (s *Store) reclaimAtOpen() error {
	s.writing.Lock()
	defer s.writing.Unlock()
	if err := s.makeRoom(0); err != nil {
		return err
	}
	if err := s.deleteGoneRows(); err != nil {
		return err
	}
	return s.reclaim()
}

// makeRoom is like room, but drops the store's dead rows before it gives up.
func (s *Store) makeRoom(bytes int64) error {
	full := s.room(bytes)
	if !errors.Is(full, ErrDiskFull) || s.cfg.roomInReserve(s.dir, 0) != nil {
		return full
	}
	s.reclaimed.lean = nil
	err := s.eachDatabase(true, func(db *badger.DB, limit int64) error {
		g := guardOf(db)
		g.isUrgent.Store(true)
		defer g.isUrgent.Store(false)
		return g.sweepNow(db, limit)
	})
	return cmp.Or(err, s.room(bytes))
}

// roomInReserve is like room, for work that frees space. That may use most of Config.MinFree.
func (c *Config) roomInReserve(dir string, bytes int64) error {
	// An image would keep the tables that a sweep replaces.
	diskimage.FreeSpace(c.verdict.dir, func() bool { return c.room(dir, bytes) != nil })
	full := c.room(dir, bytes-c.MinFree/8*7)
	if full == nil {
		return nil
	}
	return cmp.Or(c.room(dir, bytes), full) // the first error names the space that the store needs to run
}

func (g *guard) roomForTable(size int64) error {
	if g.isUrgent.Load() {
		return g.cfg.roomInReserve(g.options.Dir, size)
	}
	return g.cfg.room(g.options.Dir, size)
}

// reclaim asks for the sweeps that are due after a checkpoint. They begin at Switch.
func (s *Store) reclaim() error {
	s.mu.Lock()
	oldest := s.oldest()
	s.mu.Unlock()
	// If segments take turns to be open, each would be closed before its sweep has ended. So the
	// checkpoint waits for them, unless a snapshot still holds the rows that it held last time.
	_, own := s.rec.byDatabase()
	waits := len(own) > s.cfg.OpenSegments && oldest > s.reclaimed.oldest
	s.reclaimed.oldest = oldest
	return s.eachDatabase(false, func(db *badger.DB, limit int64) error {
		g := guardOf(db)
		if waits && db != s.db {
			if err := g.sweepNow(db, limit); err != nil {
				return err
			}
		}
		return g.sweepLater(db, limit, s.rec.number)
	})
}

// byDatabase returns the rows in the task's database, and the segments that have their own.
func (r *record) byDatabase() (task count, own []segmentInfo) {
	task.bytes = int64(len(r.data))
	for _, c := range r.slots {
		task.add(c)
	}
	for _, info := range r.segments {
		if info.born == 0 {
			task.add(info.count)
		} else {
			own = append(own, info)
		}
	}
	return task, own
}

// eachDatabase visits the guarded databases that are open, or larger than their limit.
func (s *Store) eachDatabase(isDiskShort bool, visit func(db *badger.DB, limit int64) error) error {
	if guardOf(s.db) == nil {
		return nil
	}
	task, own := s.rec.byDatabase()
	lean := make(map[segmentID]bool)
	for _, info := range own {
		id, limit := info.id(), info.limit(min(segmentSlack, s.cfg.slack), isDiskShort)
		d := s.segs.acquireIfOpen(id)
		if d == nil {
			if s.reclaimed.lean[id] || sizeOfTablesIn(s.segs.path(id)) <= limit {
				lean[id] = true
				continue
			}
			var err error
			d, err = s.segs.acquire(id, false)
			if err != nil {
				return err
			}
		}
		err := visit(d.db, limit)
		s.segs.release(d)
		if err != nil {
			return err
		}
	}
	s.reclaimed.lean = lean
	return visit(s.db, task.limit(s.cfg.slack, isDiskShort))
}

// sizeOfTablesIn leaves out files that cannot be read. The next open of the database reports them.
func sizeOfTablesIn(dir string) (size int64) {
	paths, _ := filesOf(dir, ".sst")
	for _, path := range paths {
		if info, err := os.Stat(path); err == nil {
			size += info.Size()
		}
	}
	return size
}

// size returns the bytes in tables and write-ahead logs. No write may be under way.
func (g *guard) size() (size int64) {
	for _, log := range g.logs() {
		size += int64(log.End)
	}
	for _, l := range g.levels {
		l.RLock()
		size += sizeOf(*l.tables)
		l.RUnlock()
	}
	return size
}

// sweepNow drops the rows that no read needs if the database is larger than limit, and waits.
func (g *guard) sweepNow(db *badger.DB, limit int64) error {
	if g.size() <= limit {
		return nil
	}
	if err := g.flushForSweep(db); err != nil {
		return err
	}
	g.sweeps.replace(sweep{limit: limit})
	g.awaitCompactions()
	return g.verdict.get()
}

// sweepLater asks for a sweep if the database is larger than limit, or if scans have paid for one.
// version is that of the last checkpoint.
func (g *guard) sweepLater(db *badger.DB, limit int64, version uint64) error {
	next, isDue := sweep{version: version, limit: limit}, g.size() > limit
	if !isDue {
		next.limit = 0
		next.keys, isDue = g.waste.spend(g.costOfSweep)
	}
	if !isDue && !g.manifest.isMostlyHistory() {
		return nil
	}
	if err := g.flushForSweep(db); err != nil {
		return err
	}
	if isDue {
		g.sweeps.add(next)
		g.wakeUnlessFailed()
	}
	return nil
}

// flushForSweep flushes the memtable, unless it has only a few records of checkpoints.
func (g *guard) flushForSweep(db *badger.DB) error {
	return writeTo(db, func() error {
		if g.logs()[0].End > segmentSlack || g.manifest.isMostlyHistory() {
			return g.flushMemtable(db)
		}
		return g.flushRows(db)
	})
}

// costOfSweep estimates the bytes that a sweep compacts. A new memtable counts too.
func (g *guard) costOfSweep(keys keyRange) int64 {
	all, inRange := g.pin(nil, nil, nil), g.pin(keys.low, keys.high, nil)
	defer all.release()
	defer inRange.release()
	base := baseOf(all, &g.options)
	flush := int64(g.logs()[0].End) + g.options.MemTableSize/8
	return leastCost + flush + sizeOf(all[:base+1].flat()) + sizeOf(inRange[base+1:].flat())
}

// isMostlyHistory reports whether Badger will rewrite the manifest at the next flush. A database
// whose writes all skip the memtable has no flush of its own, and its manifest would grow for ever.
func (m manifest) isMostlyHistory() bool {
	m.Lock()
	defer m.Unlock()
	return m.content.Deletions > 10_000+20*len(m.content.Tables)
}
