package badgerstore

import (
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"

	"github.com/dgraph-io/badger/v4"
	"github.com/dgraph-io/badger/v4/table"

	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/state/diskimage"
)

var (
	errSmall         = fmt.Errorf("%w: it is too small", diskimage.ErrNone)
	errImageReleased = errors.New("the image was released, because its store has closed or needs the disk space")
)

// image implements diskimage.Image.
type image struct {
	owner       *images
	number      uint64 // of the checkpoint
	description diskimage.Description
	task        *hold
	segments    []*hold
	isReleased  atomic.Bool
}

// databaseDir returns the directory of a database of the store in root.
func databaseDir(root string, id segmentID) string {
	if id.born == 0 {
		return filepath.Join(root, rowsName)
	}
	return filepath.Join(root, segmentsName, id.String())
}

func idOf(db diskimage.Database) segmentID {
	return segmentID{state.Segment{Slot: db.Slot, Number: db.Segment}, db.Born}
}

// databases returns the zero id for the task's database, and then the ids of those of segments.
func (r *record) databases() []segmentID {
	ids := []segmentID{{}}
	for _, info := range r.segments {
		if info.born != 0 {
			ids = append(ids, info.id())
		}
	}
	return ids
}

func (r *record) isWorthAnImage() bool {
	c := r.total()
	return c.bytes+c.rows*rowOverhead >= diskimage.MinSize()
}

// Take implements diskimage.Store.
func (m *images) Take() (diskimage.Image, error) {
	m.s.writing.Lock()
	defer m.s.writing.Unlock()
	if m.s.views.closing.Load() {
		return nil, ErrClosed
	}
	im, err := m.take()
	if err != nil {
		return nil, fmt.Errorf("take an image of %s: %w", m.s.dir, err)
	}
	return im, nil
}

// take takes an image of the last checkpoint. The caller holds Store.writing.
func (m *images) take() (*image, error) {
	s := m.s
	if err := s.checkImageable(); err != nil {
		return nil, err
	}
	im := &image{owner: m, number: s.rec.number, description: diskimage.Description{
		Format: diskimage.Format, StoreFormat: markFormat, Lineage: m.lineage, Data: s.rec.data}}
	err := im.holdAll()
	m.mu.Lock()
	defer m.mu.Unlock()
	if err != nil {
		m.release(im)
		return nil, err
	}
	m.all = append(m.all, im)
	diskimage.Register(s.dir, m.freeSpace)
	return im, nil
}

// checkImageable returns why no image can be taken, or nil.
func (s *Store) checkImageable() error {
	switch {
	case !s.rec.isWorthAnImage(): // first, because a bulk load sets s.failed without a lock
		return errSmall
	case s.Damage() != nil:
		return s.Damage()
	case s.db == nil, s.failed != nil && !s.db.IsClosed(): // Open reverts the torn rows of a closed one
		return s.failed
	case guardOf(s.db) == nil:
		return fmt.Errorf("%w: this version of Badger is not supported", diskimage.ErrNone)
	}
	for _, id := range s.rec.databases() {
		hasLog, err := hasValues(databaseDir(s.dir, id))
		if err != nil {
			return err
		}
		if hasLog {
			return fmt.Errorf("%w: it still has values in Badger's value log", diskimage.ErrNone)
		}
	}
	return nil
}

// holdAll flushes the databases of the checkpoint, and holds and describes their tables.
func (im *image) holdAll() error {
	s := im.owner.s
	for _, id := range s.rec.databases() {
		h, err := s.holdDatabase(id)
		if err != nil {
			return err
		}
		if id.born == 0 {
			im.task = h
		} else {
			im.segments = append(im.segments, h)
		}
		db, err := h.describe(databaseDir(s.dir, id))
		if err != nil {
			return err
		}
		im.description.Databases = append(im.description.Databases, db)
	}
	return nil
}

func (s *Store) holdDatabase(id segmentID) (*hold, error) {
	if id.born != 0 {
		if d := s.segs.acquireIfOpen(id); d != nil {
			defer s.segs.release(d)
			if err := s.flushCheckpoint(d.db); err != nil {
				return nil, err
			}
		}
		return s.segs.hold(id)
	}
	if s.db.IsClosed() {
		return holdClosed(id, s.rowsDir())
	}
	if err := s.flushCheckpoint(s.db); err != nil {
		return nil, err
	}
	return holdOpen(id, guardOf(s.db)), nil
}

// flushCheckpoint waits until all rows of a database are in tables. Unlike flushRows, it also
// flushes a memtable that has only the record.
func (s *Store) flushCheckpoint(db *badger.DB) error {
	g := guardOf(db)
	if !g.hasRowsInMemtable() && !g.hasRecordInMemtable() {
		return g.awaitFlushes(0)
	}
	if err := s.room(g.options.MemTableSize); err != nil {
		return err
	}
	err := writeTo(db, func() error {
		g.endMemtable()
		return insert(db, 1, func(to sink) error { return to(unusedKey, nil) })
	})
	if err != nil {
		// Badger may be left without a memtable. It would terminate the process at the next write.
		s.failed = fmt.Errorf("a flush failed, the store must be opened again: %w", writeError(s.cfg.verdict.note(err)))
		return s.failed
	}
	return g.awaitFlushes(0)
}

func (g *guard) hasRecordInMemtable() (hasRecord bool) {
	for i, list := range g.memtables(nil) {
		if i == 0 {
			hasRecord = isRow(list.Get(versioned(nil, recordKey, math.MaxUint64)))
		}
		list.DecrRef()
	}
	return hasRecord
}

// takesSpace reports whether the image keeps files that the store no longer needs. The caller holds
// images.mu.
func (im *image) takesSpace() bool {
	return im.task.hasReplaced() || slices.ContainsFunc(im.segments, im.owner.s.segs.takesSpace)
}

func (im *image) Description() *diskimage.Description { return &im.description }

func (im *image) Release() {
	im.owner.mu.Lock()
	defer im.owner.mu.Unlock()
	im.owner.release(im)
}

func (im *image) WriteTo(w io.Writer) (int64, error) {
	head, err := w.Write(im.description.Encode())
	written := int64(head)
	if err != nil {
		return written, err
	}
	for _, db := range im.description.Databases {
		dir := databaseDir(im.owner.s.dir, idOf(db))
		for _, t := range db.Tables {
			n, err := im.writeTable(w, table.NewFilename(t.ID, dir), t.Size)
			written += n
			if err != nil {
				return written, fmt.Errorf("send table %d of %s: %w", t.ID, dir, err)
			}
		}
	}
	return written, nil
}

func (im *image) writeTable(w io.Writer, path string, size int64) (int64, error) {
	f, err := os.Open(path)
	if err == nil {
		defer f.Close()
	}
	// After a release, the name may belong to another table. A file that was opened before can only
	// be truncated, which fails the copy.
	if im.isReleased.Load() {
		return 0, errImageReleased
	}
	if err != nil {
		return 0, err
	}
	return io.CopyN(w, f, size)
}
