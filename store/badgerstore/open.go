package badgerstore

import (
	"cmp"
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"sync"

	"github.com/dgraph-io/badger/v4"

	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/state/diskimage"
)

const (
	rowsName   = "rows"   // directory of the task's database
	runsName   = "runs"   // directory of a bulk load's temporary files
	copiesName = "copies" // directory of the read cache of release 598abfd
)

// Opened is what Open found in the directory.
type Opened struct {
	// Wiped reports whether the directory had rows that could not be trusted. The store is then
	// empty, and Reason says why.
	Wiped  bool
	Reason string
	// Undone is the number of rows of an unfinished checkpoint that Open has reverted.
	Undone int64
	// Damaged reports whether damaged files are the reason for Wiped.
	Damaged bool
}

// Store stores the rows of one task on disk. It implements state.SegmentedBackend. Its methods may
// be called from the goroutines that state.Backend allows.
type Store struct {
	prefetchHook
	imageHook
	dir    string
	cfg    Config
	opened Opened
	lock   *os.File
	segs   *segments
	images images

	writing sync.Mutex // held during each write, because other goroutines take images

	last      uint64 // highest number that a checkpoint ever had, finished or not
	failed    error  // why no write is possible until the store is opened again; nil if writes are possible
	reclaimed reclaimed

	mu  sync.Mutex // guards db, rec, views.dropped and views.pins against Switch
	db  *badger.DB
	rec *record // record of the last finished checkpoint; changed only by the goroutine that calls Apply

	views      views
	background sync.WaitGroup
}

var _ state.SegmentedBackend = (*Store)(nil)

// Open opens the store in dir, and creates dir if needed. If the last checkpoint is unfinished,
// Open reverts its rows. After a crash of the machine, a store of 64 MiB or more returns to a
// checkpoint of its last minute. Open empties a smaller one; call Opened to find out.
//
// Open returns ErrLocked if the store is already open, and ErrDiskFull if there is too little free
// space. It returns ErrCorrupt if files are damaged: then call Wipe, and Open again.
func Open(dir string, cfg Config) (*Store, error) {
	s, err := lockAndOpen(dir, cfg)
	if err != nil {
		return nil, err
	}
	if err := s.cfg.verdict.note(s.reclaimAtOpen()); err != nil {
		return nil, fmt.Errorf("open store: %w", errors.Join(writeError(err), s.Close(true)))
	}
	return s, nil
}

func lockAndOpen(dir string, cfg Config) (*Store, error) {
	cfg = cfg.withDefaults()
	dir, err := filepath.Abs(dir)
	if err != nil {
		return nil, fmt.Errorf("open store: %w", err)
	}
	lock, err := lockDir(dir)
	if err != nil {
		return nil, fmt.Errorf("open store: %w", err)
	}
	cfg.verdict = &verdict{dir: dir}
	s := &Store{dir: dir, cfg: cfg, lock: lock, segs: newSegments(dir, cfg)}
	s.views.pins, s.prefetchHook = make(map[uint64]int), state.PrefetchWith(&prefetcher{s: s})
	s.images.s, s.imageHook = s, diskimage.With(&s.images)
	s.writing.Lock()
	defer s.writing.Unlock()
	if err := cfg.verdict.note(s.open()); err != nil {
		s.images.releaseAll()
		if s.db != nil {
			err = errors.Join(err, s.segs.close(), closeDB(s.db))
		}
		unlockDir(lock)
		return nil, fmt.Errorf("open store: %w", err)
	}
	return s, nil
}

// Wipe empties the directory of a store that is not open.
func Wipe(dir string) error {
	lock, err := lockDir(dir)
	if err != nil {
		return fmt.Errorf("wipe store: %w", err)
	}
	defer unlockDir(lock)
	if err := wipe(dir, ""); err != nil {
		return fmt.Errorf("wipe store: %w", err)
	}
	return nil
}

// Remove removes the directory of a store that is not open. If another process opens the store at
// the same time, one of the two gets ErrLocked, or the other process gets an empty store.
func Remove(dir string) error {
	if _, err := os.Stat(dir); errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	lock, err := lockDir(dir)
	if err != nil {
		return fmt.Errorf("remove store: %w", err)
	}
	defer unlockDir(lock)
	if err := wipe(dir, ""); err != nil {
		return fmt.Errorf("remove store: %w", err)
	}
	if err := removeLock(lock); err != nil {
		return fmt.Errorf("remove store: %w", err)
	}
	// Another process may have created a lock file since. The directory then belongs to that
	// process.
	if err := os.Remove(dir); err != nil && !errors.Is(err, fs.ErrExist) && !isNotEmpty(dir) {
		return fmt.Errorf("remove store: %w", err)
	}
	return nil
}

func isNotEmpty(dir string) bool {
	entries, err := os.ReadDir(dir)
	return err == nil && len(entries) > 0
}

// wipe removes everything in dir except the lock file and the entry named keep. It removes the mark
// first. Without a mark the rest is not trusted, even if wipe is interrupted.
func wipe(dir, keep string) error {
	if err := os.Remove(filepath.Join(dir, markName)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if err := syncDir(dir); err != nil {
		return err
	}
	entries, err := os.ReadDir(dir)
	if err != nil {
		return err
	}
	for _, e := range entries {
		if e.Name() == lockName || e.Name() == keep {
			continue
		}
		if err := os.RemoveAll(filepath.Join(dir, e.Name())); err != nil {
			return err
		}
	}
	return syncDir(dir) // else a crash could bring old databases back beside the next mark
}

func (s *Store) open() error {
	m, err := readMark(s.dir)
	if err != nil {
		return err
	}
	reason, err := s.fallBack(m)
	if err != nil {
		return err
	}
	if reason != "" {
		used, err := exists(filepath.Join(s.dir, rowsName))
		if err != nil {
			return err
		}
		hasMark, _ := exists(filepath.Join(s.dir, markName))
		if err := s.wiped(used, reason); err != nil {
			return err
		}
		s.opened.Damaged = used && hasMark && m == nil
		m = nil
	}
	if m != nil && m.Sum == 0 {
		if err := forgetEnds(s.dir); err != nil {
			return err
		}
	}
	for _, name := range []string{runsName, copiesName} {
		if err := os.RemoveAll(filepath.Join(s.dir, name)); err != nil {
			return fmt.Errorf("remove temporary files of an earlier process: %w", err)
		}
	}
	if err := s.start(m); err != nil {
		return err
	}
	if s.rec, err = readRecord(s.db); err != nil {
		return damage(s.dir, "read the checkpoint", err)
	}
	if s.rec == nil {
		if s.db.MaxVersion() > 0 {
			if err := s.reset("no checkpoint of it was ever finished"); err != nil {
				return err
			}
		}
		s.rec = &record{}
	}
	if err := s.segs.sweep(s.rec.segments); err != nil {
		return fmt.Errorf("%s: %w", s.dir, err)
	}
	if err := s.undoTorn(m == nil || m.State == running); err != nil {
		return writeError(err)
	}
	s.images.renew() // before compactions begin, and delete the tables of the previous image
	discard(s.db, s.rec.number)
	s.segs.setDiscard(s.rec.number)
	s.views.current.Store(newView(s.db, s.rec))
	return nil
}

// start marks the directory as in use and opens the task's database. m is the mark that was found
// in the directory, or nil.
func (s *Store) start(m *mark) (err error) {
	memtable := s.cfg.memtable
	if m != nil && m.State == running {
		memtable = memtableFor(s.rowsDir(), memtable, m.Memtable)
	}
	if err := s.cfg.roomInReserve(s.dir, 0); err != nil {
		return err
	}
	if err := s.cfg.fault("mark"); err != nil {
		return err
	}
	inUse := mark{Format: markFormat, State: running, Boot: s.cfg.BootID(), Memtable: max(memtable, roomyMemtable)}
	s.images.lineage = cmp.Or(s.images.lineage, rand.Text())
	inUse.Lineage = s.images.lineage
	if err := inUse.write(s.dir); err != nil {
		return err
	}
	if err := s.drainValueLogs(memtable); err != nil {
		return err
	}
	db, err := openDB(s.cfg.badgerOptions(s.rowsDir(), memtable))
	if err != nil {
		return damage(s.rowsDir(), "open the database", err)
	}
	s.db = db
	if m == nil { // a crash must not lose the new directory
		if err := syncDir(s.dir); err != nil {
			return err
		}
	}
	return nil
}

func (s *Store) rowsDir() string { return filepath.Join(s.dir, rowsName) }

// wiped empties the directory before the database is opened. used reports whether there was a
// database; only then does Opened mention the wipe.
func (s *Store) wiped(used bool, reason string) error {
	if used {
		if err := s.cfg.BeforeWipe(reason); err != nil {
			return err
		}
	}
	if err := s.cfg.fault("wipe"); err != nil {
		return err
	}
	if err := wipe(s.dir, ""); err != nil {
		return fmt.Errorf("wipe %s: %w", s.dir, err)
	}
	if used {
		s.opened = Opened{Wiped: true, Reason: reason}
	}
	return nil
}

// reset replaces the open databases by empty ones. Opened reports a wipe for the reason.
func (s *Store) reset(reason string) error {
	if err := s.cfg.BeforeWipe(reason); err != nil {
		return err
	}
	if err := s.empty(""); err != nil {
		return err
	}
	s.opened = Opened{Wiped: true, Reason: reason}
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.start(nil)
}

// empty closes the databases and removes them. It keeps the directory entry named keep.
func (s *Store) empty(keep string) error {
	s.images.forget()
	s.images.releaseAll()
	if err := errors.Join(s.segs.close(), closeDB(s.db)); err != nil {
		return fmt.Errorf("close the database to empty it: %w", err)
	}
	s.mu.Lock()
	s.db, s.views.dropped = nil, nil
	s.mu.Unlock()
	if err := s.cfg.fault("wipe"); err != nil {
		return err
	}
	if err := wipe(s.dir, keep); err != nil {
		return fmt.Errorf("wipe %s: %w", s.dir, err)
	}
	return nil
}

// undoTorn reverts an unfinished checkpoint, if there is one. unclean reports whether the store was
// not closed cleanly. Only then can the databases of segments have rows of an unfinished
// checkpoint.
func (s *Store) undoTorn(unclean bool) error {
	s.last = max(s.rec.number, s.db.MaxVersion())
	var torn []segmentInfo
	if unclean {
		for _, info := range s.rec.segments {
			if info.born == 0 {
				continue
			}
			d, err := s.segs.acquire(info.id(), false)
			if err != nil {
				return err
			}
			if v := d.db.MaxVersion(); v > s.rec.number {
				torn = append(torn, info)
				s.last = max(s.last, v)
			}
			s.segs.release(d)
		}
	}
	if s.last == s.rec.number {
		return nil
	}
	s.images.forget() // nothing pins its tables yet
	return s.undo(torn)
}

// Opened returns what Open found in the directory.
func (s *Store) Opened() Opened { return s.opened }

// Close closes the store. clean reports whether everything committed was applied. After
// Close(true), the rows are trusted even if the machine restarts, unless a write has failed before.
func (s *Store) Close(clean bool) error {
	s.views.reads.Lock() // waits for the reads of snapshots; later ones see closing
	isSecond := s.views.closing.Swap(true)
	s.views.reads.Unlock()
	if isSecond {
		return nil
	}
	s.writing.Lock()
	defer s.writing.Unlock()
	s.background.Wait()
	s.views.current.Store(&view{rec: &record{}, err: ErrClosed})
	err := s.segs.close()
	if s.db != nil {
		err = errors.Join(err, closeDB(s.db))
	}
	s.images.closed(err == nil && s.db != nil)
	if err == nil && clean && s.failed == nil && s.Damage() == nil {
		err = s.cfg.fault("mark")
		if err == nil {
			err = (mark{Format: markFormat, State: "CLEAN", Memtable: s.cfg.memtable, Lineage: s.images.lineage}).write(s.dir)
		}
	}
	err = errors.Join(err, unlockDir(s.lock))
	s.failed = ErrClosed
	if err != nil {
		return fmt.Errorf("close store %s: %w", s.dir, err)
	}
	return nil
}

// room returns ErrDiskFull if the write of so many bytes would leave less than Config.MinFree.
// Images give up their space earlier, while there is still room for standbys and for a compaction.
func (s *Store) room(bytes int64) error {
	diskimage.FreeSpace(s.dir, func() bool { return s.cfg.room(s.dir, bytes+s.cfg.MinFree+largestTable) != nil })
	return s.cfg.room(s.dir, bytes)
}

func (c *Config) room(dir string, bytes int64) error {
	if c.MinFree < 0 {
		return nil
	}
	free, err := c.free(dir)
	if err != nil {
		return fmt.Errorf("find the free space of %s: %w", dir, err)
	}
	if need := bytes + c.MinFree; free < need {
		return fmt.Errorf("%w: %s needs %d bytes, %d are free; that includes a reserve of %d "+
			"(MinFreeDisk of an application, MinFree of a store)", ErrDiskFull, dir, need, free, c.MinFree)
	}
	return nil
}

func readRecord(db *badger.DB) (*record, error) {
	txn := readAt(db, ^uint64(0))
	v, err := txn.newest(recordKey, nil)
	if err != nil || !isRow(v) {
		return nil, err
	}
	b, _, err := get(txn, recordKey, nil)
	if err != nil {
		return nil, err
	}
	return decodeRecord(b, v.Version)
}

func exists(path string) (bool, error) {
	_, err := os.Stat(path)
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	return err == nil, err
}

// discard allows compactions to drop the rows that are invisible to reads of the given version.
//
// Badger's own may do so only once the database has tables below the first level. It may merge
// some tables of the first level into the next level, and at the same time merge others with one
// another. The second merge would drop a delete marker, while the first one is still moving the
// deleted row down.
func discard(db *badger.DB, at uint64) {
	if g := guardOf(db); g != nil {
		if g.oldestRead.Swap(at) < at {
			g.wakeUnlessFailed()
		}
		return
	}
	for _, l := range db.Levels() {
		if l.Level > 0 && l.NumTables > 0 {
			db.SetDiscardTs(at)
			return
		}
	}
}
