package badgerstore

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync/atomic"

	"github.com/dgraph-io/badger/v4"
	"github.com/dgraph-io/badger/v4/options"
	"github.com/dgraph-io/badger/v4/pb"
	"github.com/dgraph-io/badger/v4/table"

	"github.com/kolkstreams/kolk/internal/state/sst"
)

// tableWriter writes sorted rows as tables of one level.
type tableWriter struct {
	options     badger.Options
	size        int64 // of a table
	nextID      *atomic.Uint64
	beforeTable func(size int64) error
	limitFrom   func(first []byte) []byte // see compaction.limitFrom; may be nil

	rows  sst.Writer
	file  *os.File // of the current table; nil if it has no rows
	limit []byte
	ids   []uint64
	done  chan error // gets the result of the last sync; nil if there is none
}

func newTableWriter(o badger.Options, size int64, nextID *atomic.Uint64, before func(size int64) error) *tableWriter {
	return &tableWriter{options: o, size: size, nextID: nextID, beforeTable: before, rows: sst.Writer{
		IsCompressed: o.Compression != options.None, BlockSize: o.BlockSize, FalsePositive: o.BloomFalsePositive}}
}

// add adds a row. All rows of a key must be in one table, so only its first one begins another.
func (t *tableWriter) add(r *sst.Row, isFirst bool) (err error) {
	size := int64(len(r.Key) + len(r.Value))
	if t.file != nil && isFirst && (t.rows.Size()+size > t.size || t.limit != nil && bytes.Compare(r.Key, t.limit) >= 0) {
		err = t.endTable()
	}
	if err == nil && t.file == nil {
		err = t.beginTable(r.Key, max(size, t.size))
	}
	if err != nil {
		return fmt.Errorf("write sorted rows: %w", err)
	}
	t.rows.Add(r)
	return nil
}

func (t *tableWriter) beginTable(first []byte, size int64) (err error) {
	if err := t.beforeTable(size); err != nil {
		return err
	}
	id := t.nextID.Add(1) - 1
	t.file, err = os.OpenFile(table.NewFilename(id, t.options.Dir), os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o666)
	if err != nil {
		return err
	}
	if t.ids = append(t.ids, id); t.limitFrom != nil {
		t.limit = t.limitFrom(first)
	}
	t.rows.Begin(t.file)
	return nil
}

// endTable ends the current table, and syncs it in the background.
func (t *tableWriter) endTable() error {
	if err := errors.Join(t.rows.End(), t.wait()); err != nil {
		return err
	}
	f, done := t.file, make(chan error, 1)
	t.file, t.done = nil, done
	go func() { done <- errors.Join(syncFile(f), f.Close()) }()
	return nil
}

// wait waits until the last table is written.
func (t *tableWriter) wait() error {
	if t.done == nil {
		return nil
	}
	err := <-t.done
	t.done = nil
	return err
}

// finish writes the last table. It leaves the sync of the directory to the caller, or to Close.
func (t *tableWriter) finish() error {
	if t.file == nil {
		return nil
	}
	if err := errors.Join(t.endTable(), t.wait()); err != nil {
		return fmt.Errorf("write sorted rows: %w", err)
	}
	return nil
}

// creations returns the changes of a manifest that put the tables into a level.
func (t *tableWriter) creations(level int) (all []*pb.ManifestChange) {
	for _, id := range t.ids {
		all = append(all, &pb.ManifestChange{Id: id, Op: pb.ManifestChange_CREATE, Level: uint32(level),
			Compression: uint32(t.options.Compression)})
	}
	return all
}

// cancel removes the tables after an error. The next open removes a file that is left.
func (t *tableWriter) cancel() {
	if _ = t.wait(); t.file != nil {
		_ = t.file.Close()
	}
	for _, id := range t.ids {
		_ = os.Remove(table.NewFilename(id, t.options.Dir))
	}
}

// newDatabase writes rows as the last level of a database that is not open. The rows must come in
// ascending order of key, each key once.
//
// Badger's own StreamWriter does the same in an open database. But it encodes and decodes each row
// on the way, so a load takes more than twice the processor time.
type newDatabase struct {
	*tableWriter
	s   *Store
	row sst.Row
}

func (w *loadWriter) newDatabase(o badger.Options) *newDatabase {
	d := &newDatabase{s: w.s, tableWriter: newTableWriter(o, w.tableSize, new(atomic.Uint64), func(size int64) error {
		return cmp.Or(w.s.cfg.fault("table"), w.s.room(size), os.MkdirAll(o.Dir, 0o777))
	})}
	d.nextID.Store(1)
	d.row.Version = w.rec.number
	return d
}

func (d *newDatabase) put(key, value []byte) error {
	d.row.Key, d.row.Value = key, value
	return d.add(&d.row, true)
}

// finish writes the last table and the manifest. Without rows, it writes nothing.
//
// Everything is on disk when finish returns. Badger syncs only what it has opened, and a segment
// may stay closed until the store is closed.
func (d *newDatabase) finish() error {
	if err := d.tableWriter.finish(); err != nil || len(d.ids) == 0 {
		return err
	}
	manifest, err := appendChanges([]byte(manifestHead), d.creations(d.options.MaxLevels-1))
	if err := cmp.Or(err, d.s.cfg.fault("manifest")); err != nil {
		return err
	}
	dir := d.options.Dir
	if err := writeFile(filepath.Join(dir, badger.ManifestFilename), manifest); err != nil {
		return err
	}
	return errors.Join(syncDir(dir), syncDir(filepath.Dir(dir)))
}
