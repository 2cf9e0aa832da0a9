package badgerstore

import (
	"errors"
	"fmt"
	"path/filepath"

	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/state/extsort"
)

// loader implements a bulk load. It sorts the rows outside of Badger, and then writes them directly
// as tables of Badger's last level. So each row is written twice. Checkpoints would write it about
// five times.
type loader struct {
	store  *Store
	sorter extsort.Sorter
	prefix []byte
	ended  bool
	failed error
}

var _ state.SegmentLoader = (*loader)(nil)

// Load starts a bulk load. It returns an error if the store has rows. Reads find nothing until the
// load ends.
func (s *Store) Load() (state.Loader, error) {
	if s.failed != nil {
		return nil, fmt.Errorf("load rows into %s: %w", s.dir, s.failed)
	}
	if n := s.rec.total().rows; n > 0 {
		return nil, fmt.Errorf("load rows into %s: it has %d rows already", s.dir, n)
	}
	s.views.current.Store(&view{rec: &record{}})
	return &loader{store: s, sorter: extsort.Sorter{
		Dir: filepath.Join(s.dir, runsName), Memory: s.cfg.LoadMemory,
		BeforeRun: func(bytes int64) error {
			if err := s.room(bytes); err != nil {
				return err
			}
			return s.cfg.fault("run")
		},
	}}, nil
}

func (l *loader) Put(slot uint16, key, value []byte) error {
	l.prefix = slotPrefix(l.prefix[:0], slot)
	return l.put(key, value)
}

func (l *loader) PutSegment(seg state.Segment, key, value []byte) error {
	l.prefix = segmentPrefix(l.prefix[:0], seg)
	return l.put(key, value)
}

func (l *loader) put(key, value []byte) error {
	err := l.usable()
	if err == nil {
		err = state.CheckRow(key, value)
	}
	if err == nil {
		err = l.sorter.Add(l.prefix, key, value)
	}
	if err != nil {
		return l.fail(err)
	}
	return nil
}

func (l *loader) usable() error {
	switch {
	case l.failed != nil:
		return l.failed
	case l.ended:
		return errors.New("the load has ended")
	}
	return l.store.failed
}

func (l *loader) fail(err error) error {
	if errors.Is(err, extsort.ErrDamaged) {
		err = fmt.Errorf("%w: %w", ErrCorrupt, err)
	}
	err = writeError(l.store.cfg.verdict.note(err))
	l.failed = err
	l.store.failed = fmt.Errorf("a load failed, the store must be opened again: %w", err)
	return fmt.Errorf("load rows into %s: %w", l.store.dir, err)
}

func (l *loader) Written() float64 { return l.sorter.Progress() }

func (l *loader) Abort() error {
	if l.ended {
		return nil
	}
	l.ended = true
	if l.failed == nil {
		l.store.views.current.Store(newView(l.store.db, l.store.rec))
	}
	if err := l.sorter.Discard(); err != nil {
		return fmt.Errorf("abort a load into %s: %w", l.store.dir, err)
	}
	return nil
}

func (l *loader) Finish(data []byte) error {
	l.store.writing.Lock()
	defer l.store.writing.Unlock()
	err := l.usable()
	if err == nil {
		err = l.finish(data)
	}
	if err != nil {
		return l.fail(err)
	}
	l.ended = true
	l.store.images.applied()
	return nil
}

func (l *loader) finish(data []byte) error {
	s := l.store
	size, err := l.sorter.Size()
	if err != nil {
		return err
	}
	rec := (&record{}).next(s.last+1, data)
	if s.last > 0 || size > 0 {
		if err := l.write(rec, size); err != nil {
			return err
		}
	}
	s.last = rec.number
	if err := s.cfg.fault("record"); err != nil {
		return err
	}
	if err := s.writeRecord(rec.number, rec.encode()); err != nil {
		return err
	}
	s.finished(rec, nil)
	discard(s.db, rec.number)
	s.segs.setDiscard(rec.number)
	s.views.current.Store(newView(s.db, rec))
	return s.cfg.fault("return")
}

// write replaces the databases by new ones with the sorted rows, and adds the rows to rec. size is
// their approximate size in bytes.
//
// Meanwhile the directory has no mark. So if the process dies, the next Open removes everything.
// Once there is a mark again, the next Open removes the rows because they have no record.
func (l *loader) write(rec *record, size int64) error {
	s := l.store
	s.background.Wait()
	if err := s.empty(runsName); err != nil {
		return err
	}
	rows, err := l.sorter.Rows()
	if err != nil {
		return err
	}
	w := &loadWriter{s: s, rec: rec, tableSize: s.cfg.tableSize(size)}
	w.task = w.newDatabase(s.cfg.badgerOptions(s.rowsDir(), s.cfg.memtable))
	if err := errors.Join(w.write(&rows), rows.Close()); err != nil {
		w.cancel()
		return err
	}
	// The files of the sorter may take as much space as the new databases. To open the databases,
	// there must be some free space.
	if err := l.sorter.Discard(); err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.start(nil)
}

// loadWriter writes sorted rows to the task's database and to the databases of large segments.
type loadWriter struct {
	s         *Store
	rec       *record
	task      *newDatabase
	tableSize int64

	slot  uint16 // slot of the last row outside of segments
	plain count  // rows of slot outside of segments, so far

	segment segmentInfo  // segment of the current row; without rows if the row is in no segment
	held    []byte       // rows of segment, while it is small
	own     *newDatabase // writes the segment's own database; nil if it has none
}

func (w *loadWriter) write(rows *extsort.Merged) error {
	for {
		row, err := rows.Next()
		if err != nil {
			return err
		}
		if row == nil {
			break
		}
		key, value := row.Key(), row.Value()
		if value == nil {
			continue
		}
		seg, plain, rest := splitKey(key)
		if plain {
			if err := w.endSegment(); err != nil {
				return err
			}
			if seg.Slot != w.slot {
				w.endSlot()
				w.slot = seg.Slot
			}
			w.plain.add(count{1, int64(len(rest) + len(value))})
			if err := w.task.put(key, value); err != nil {
				return err
			}
			continue
		}
		if err := w.segmentRow(seg, key, value, int64(len(rest)+len(value))); err != nil {
			return err
		}
	}
	w.endSlot()
	if err := w.endSegment(); err != nil {
		return err
	}
	return w.task.finish()
}

func (w *loadWriter) endSlot() {
	if w.plain.rows > 0 {
		w.rec.slots[w.slot], w.plain = w.plain, count{}
	}
}

// segmentRow writes a row of a segment. It holds the rows back until the segment is large enough
// for a database of its own, or complete.
func (w *loadWriter) segmentRow(seg state.Segment, key, value []byte, size int64) error {
	if w.segment.rows > 0 && w.segment.Segment != seg {
		if err := w.endSegment(); err != nil {
			return err
		}
	}
	w.segment.Segment = seg
	w.segment.add(count{1, size})
	if w.own != nil {
		return w.own.put(key, value)
	}
	w.held = extsort.AppendRow(w.held, nil, key, value)
	if w.segment.rows < w.s.cfg.segmentRows && w.segment.bytes < w.s.cfg.segmentBytes {
		return nil
	}
	if err := w.s.cfg.fault("make a segment"); err != nil {
		return err
	}
	w.segment.born = w.rec.number
	path := w.s.segs.path(w.segment.id())
	w.own = w.newDatabase(w.s.cfg.segmentOptions(path))
	return w.release(w.own)
}

// release writes the rows that were held back.
func (w *loadWriter) release(to *newDatabase) error {
	for rest := extsort.Row(w.held); len(rest) > 0; rest = rest[rest.Size():] {
		row := rest[:rest.Size()]
		if err := to.put(row.Key(), row.Value()); err != nil {
			return err
		}
	}
	w.held = w.held[:0]
	return nil
}

func (w *loadWriter) endSegment() error {
	if w.segment.rows == 0 {
		return nil
	}
	var err error
	if w.own == nil {
		err = w.release(w.task)
	} else {
		if err = w.own.finish(); err != nil {
			return err
		}
		w.own = nil
	}
	w.rec.set(w.segment)
	w.segment = segmentInfo{}
	return err
}

// cancel closes the open writers after an error.
func (w *loadWriter) cancel() {
	w.task.cancel()
	if w.own != nil {
		w.own.cancel()
	}
}
