package badgerstore

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"sync"

	"github.com/dgraph-io/badger/v4"

	"github.com/kolkstreams/kolk/internal/state"
)

const segmentsName = "segments"

// segmentID identifies a segment's database. If a segment is dropped and created again, its new
// database has another segmentID.
type segmentID struct {
	state.Segment
	born uint64
}

func (i segmentInfo) id() segmentID { return segmentID{i.Segment, i.born} }

func (id segmentID) String() string { return fmt.Sprintf("%d_%d_%d", id.Slot, id.Number, id.born) }

// segmentDB is an open database of a segment.
type segmentDB struct {
	id       segmentID
	db       *badger.DB
	users    int
	lastUsed int64
	doomed   bool // the last user removes the database
}

// segments opens and closes the databases of a task's segments. If too many are open, it closes the
// least recently used ones.
type segments struct {
	dir string
	cfg Config

	mu       sync.Mutex
	open     map[segmentID]*segmentDB
	clock    int64
	discard  uint64
	unsynced error // of a database that makeRoom could not close
	holds    map[segmentID][]*hold
	dropped  map[segmentID]bool // the end of their last hold removes them
}

func newSegments(dir string, cfg Config) *segments {
	return &segments{dir: filepath.Join(dir, segmentsName), cfg: cfg, open: map[segmentID]*segmentDB{},
		holds: map[segmentID][]*hold{}, dropped: map[segmentID]bool{}}
}

func (s *segments) path(id segmentID) string { return filepath.Join(s.dir, id.String()) }

// sweep removes the directories that are not in listed. It returns ErrCorrupt if a directory that
// is in listed does not exist.
func (s *segments) sweep(listed []segmentInfo) error {
	want := map[string]bool{}
	for _, info := range listed {
		if info.born != 0 {
			want[info.id().String()] = true
		}
	}
	entries, err := os.ReadDir(s.dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	hasRemoved := len(entries) > len(want)
	for _, e := range entries {
		if want[e.Name()] {
			delete(want, e.Name())
			continue
		}
		if err := s.cfg.fault("remove a segment"); err != nil {
			return err
		}
		if err := os.RemoveAll(filepath.Join(s.dir, e.Name())); err != nil {
			return fmt.Errorf("remove a segment that no checkpoint has: %w", err)
		}
	}
	if hasRemoved { // a later checkpoint may get the same number, and so create the same directory
		if err := syncDir(s.dir); err != nil {
			return err
		}
	}
	for name := range want {
		return fmt.Errorf("%w: the segment %s is missing", ErrCorrupt, filepath.Join(s.dir, name))
	}
	return nil
}

// acquire returns a segment's database, and opens it if needed. The database stays open until
// release. If create is true, acquire creates the database.
func (s *segments) acquire(id segmentID, create bool) (*segmentDB, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	d := s.open[id]
	if d == nil {
		if err := s.makeRoom(); err != nil {
			return nil, err
		}
		path := s.path(id)
		if create {
			if err := cmp.Or(os.MkdirAll(path, 0o777), syncDir(s.dir), syncDir(filepath.Dir(s.dir))); err != nil {
				return nil, fmt.Errorf("make a segment: %w", err)
			}
		} else if _, err := os.Stat(filepath.Join(path, badger.ManifestFilename)); err != nil {
			return nil, damage(path, "open a segment", err)
		}
		db, err := openDB(s.cfg.segmentOptions(path))
		if err != nil {
			return nil, damage(path, "open a segment", err)
		}
		for _, h := range s.holds[id] {
			h.pin(guardOf(db))
		}
		discard(db, s.discard)
		d = &segmentDB{id: id, db: db}
		s.open[id] = d
	}
	s.clock++
	d.lastUsed = s.clock
	d.users++
	return d, nil
}

func (s *segments) release(d *segmentDB) {
	s.mu.Lock()
	defer s.mu.Unlock()
	d.users--
	if d.users == 0 && d.doomed {
		s.destroy(d.id, d.db)
	}
}

// makeRoom closes databases until another one may be opened. It does not close databases in use.
func (s *segments) makeRoom() error {
	for len(s.open) >= s.cfg.OpenSegments {
		var oldest *segmentDB
		for _, d := range s.open {
			if d.users == 0 && (oldest == nil || d.lastUsed < oldest.lastUsed) && !s.mustStayOpen(d) {
				oldest = d
			}
		}
		if oldest == nil {
			return nil
		}
		delete(s.open, oldest.id)
		err := closeDB(oldest.db)
		for _, h := range s.holds[oldest.id] {
			h.unpin()
		}
		if err != nil {
			s.unsynced = damage(s.path(oldest.id), "close a segment", err)
			return s.unsynced
		}
	}
	return nil
}

// setDiscard calls discard for the open databases, and for every database that is opened later.
func (s *segments) setDiscard(at uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.discard = at
	for _, d := range s.open {
		discard(d.db, at)
	}
}

// remove closes a database and removes its directory. If the database is in use, its last user does
// so.
func (s *segments) remove(id segmentID) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.holds[id]) > 0 {
		s.dropped[id] = true
		return
	}
	d := s.open[id]
	if d == nil {
		s.destroy(id, nil)
		return
	}
	delete(s.open, id)
	d.doomed = true
	if d.users == 0 {
		s.destroy(id, d.db)
	}
}

// destroy closes a database and removes its directory. If this fails, the directory takes disk
// space until the next Open removes it.
func (s *segments) destroy(id segmentID, db *badger.DB) {
	var err error
	if db != nil {
		err = closeDB(db)
	}
	if err = errors.Join(err, os.RemoveAll(s.path(id))); err != nil {
		s.cfg.Logger.Warn("a dropped segment could not be removed; the next start removes it",
			"dir", s.path(id), "error", err)
	}
}

func (s *segments) close() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	err := s.unsynced
	for id, d := range s.open {
		delete(s.open, id)
		if e := closeDB(d.db); e != nil {
			err = errors.Join(err, fmt.Errorf("close segment %s: %w", s.path(id), e))
		}
	}
	return err
}
