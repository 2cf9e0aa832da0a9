package badgerstore

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"github.com/dgraph-io/badger/v4"
	"github.com/dgraph-io/badger/v4/options"
	"github.com/dgraph-io/badger/v4/table"

	"github.com/kolkstreams/kolk/internal/state/diskimage"
)

// hold keeps the tables that an image has of one database on disk. A closed database deletes no
// table, so it needs pins only while it is open. That way an image of a thousand segments does not
// keep a thousand databases in memory.
type hold struct {
	id     segmentID // zero for the task's database
	tables map[uint64]badger.TableManifest
	guard  *guard // nil while the database is closed
	pins   pinned
}

// holdOpen holds the current tables of an open database.
func holdOpen(id segmentID, g *guard) *hold {
	// A compaction changes the manifest at once, and then the levels one by one.
	for ; ; nap() {
		h := &hold{id: id, tables: g.manifest.tables()}
		wasIdle := !g.isBusy()
		h.pin(g)
		found := make(map[uint64]bool)
		for _, t := range h.pins.flat() {
			found[t.ID()] = true
		}
		if len(found) == len(h.tables) {
			return h
		}
		// After a flush has failed to write the manifest, Badger's copy in memory lists a table that
		// no level will ever get. Its rows were flushed again, into another table.
		if wasIdle && maps.Equal(h.tables, g.manifest.tables()) {
			maps.DeleteFunc(h.tables, func(id uint64, _ badger.TableManifest) bool { return !found[id] })
			return h
		}
		h.unpin()
	}
}

// holdClosed lists the tables of the closed database in dir.
func holdClosed(id segmentID, dir string) (*hold, error) {
	f, err := os.Open(filepath.Join(dir, badger.ManifestFilename))
	if err != nil {
		return nil, err
	}
	defer f.Close()
	m, end, err := badger.ReplayManifestFile(f, 0, badger.Options{})
	if err != nil {
		return nil, err
	}
	// An image of a truncated manifest would lack rows, and would no longer show the damage.
	recorded, err := readEnds(dir)
	if err != nil {
		return nil, err
	}
	if end < recorded.Manifest || len(m.Tables) == 0 {
		return nil, fmt.Errorf("the manifest in %s breaks off at byte %d", dir, end)
	}
	return &hold{id: id, tables: m.Tables}, nil
}

func (h *hold) pin(g *guard) {
	h.guard = g
	h.pins = g.pin(nil, nil, func(t *table.Table) bool {
		_, isHeld := h.tables[t.ID()]
		return isHeld
	})
}

func (h *hold) unpin() {
	h.pins.release()
	h.guard, h.pins = nil, nil
}

// hasReplaced reports whether a compaction has replaced one of the tables.
func (h *hold) hasReplaced() bool {
	if h.guard == nil {
		return false
	}
	live := h.guard.manifest.tables()
	for id := range h.tables {
		if _, isLive := live[id]; !isLive {
			return true
		}
	}
	return false
}

// describe describes the tables, which are in dir.
func (h *hold) describe(dir string) (diskimage.Database, error) {
	db := diskimage.Database{Slot: h.id.Slot, Segment: h.id.Number, Born: h.id.born}
	for _, id := range slices.Sorted(maps.Keys(h.tables)) {
		info, err := os.Stat(table.NewFilename(id, dir))
		if err != nil {
			return db, err
		}
		t := h.tables[id]
		db.Tables = append(db.Tables,
			diskimage.Table{ID: id, Level: t.Level, IsCompressed: t.Compression != options.None, Size: info.Size()})
	}
	return db, nil
}

// hold holds the tables of a segment, whose memtable must have no rows.
func (s *segments) hold(id segmentID) (h *hold, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.unsynced != nil {
		return nil, s.unsynced
	}
	if d := s.open[id]; d != nil {
		h = holdOpen(id, guardOf(d.db))
	} else {
		h, err = holdClosed(id, s.path(id))
	}
	if err == nil {
		s.holds[id] = append(s.holds[id], h)
	}
	return h, err
}

// endHold ends a hold, and removes the segment if it was dropped meanwhile.
func (s *segments) endHold(h *hold) {
	s.mu.Lock()
	h.unpin()
	s.holds[h.id] = slices.DeleteFunc(s.holds[h.id], func(other *hold) bool { return other == h })
	isDropped := s.dropped[h.id]
	if len(s.holds[h.id]) == 0 {
		delete(s.holds, h.id)
		delete(s.dropped, h.id)
	}
	s.mu.Unlock()
	if isDropped {
		s.remove(h.id)
	}
}

// takesSpace reports whether a hold keeps files that the segment no longer needs.
func (s *segments) takesSpace(h *hold) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.dropped[h.id] || h.hasReplaced()
}

// mustStayOpen reports whether an image needs tables that a database has replaced, or may be about
// to replace. Badger would delete them when it opens the database again. The lock is held.
func (s *segments) mustStayOpen(d *segmentDB) bool {
	holds := s.holds[d.id]
	return len(holds) > 0 && (guardOf(d.db).isBusy() || slices.ContainsFunc(holds, (*hold).hasReplaced))
}

// isBusy reports whether a flush or a compaction is under way.
func (g *guard) isBusy() bool {
	flushing, _ := g.fullMemtables()
	g.progress.L.Lock()
	defer g.progress.L.Unlock()
	return flushing > 0 || g.isRunning
}

// acquireIfOpen is like acquire, but returns nil if the database is closed.
func (s *segments) acquireIfOpen(id segmentID) *segmentDB {
	s.mu.Lock()
	defer s.mu.Unlock()
	d := s.open[id]
	if d != nil {
		d.users++
	}
	return d
}
