package badgerstore

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"

	"github.com/dgraph-io/badger/v4/table"

	"github.com/kolkstreams/kolk/internal/state/diskimage"
)

// Install implements diskimage.Store.
func (m *images) Install(d *diskimage.Description, r io.Reader) error {
	s := m.s
	if s.failed != nil {
		return fmt.Errorf("install an image in %s: %w", s.dir, s.failed)
	}
	if n := s.rec.total().rows; n > 0 {
		return fmt.Errorf("install an image in %s: it has %d rows already", s.dir, n)
	}
	temp := filepath.Join(s.dir, runsName) // after a crash, Open removes it
	defer os.RemoveAll(temp)
	if err := s.receive(temp, d, r); err != nil {
		return fmt.Errorf("receive an image in %s: %w", s.dir, writeError(err))
	}
	s.writing.Lock()
	defer s.writing.Unlock()
	if err := s.replaceDatabases(temp); err != nil {
		err = writeError(s.cfg.verdict.note(err))
		s.rec = &record{}
		s.failed = fmt.Errorf("an image could not be installed, the store must be opened again: %w", err)
		return fmt.Errorf("install an image in %s: %w", s.dir, err)
	}
	return nil
}

// receive writes the databases of an image into root, and checks and syncs them.
func (s *Store) receive(root string, d *diskimage.Description, r io.Reader) error {
	if d.StoreFormat != markFormat {
		return fmt.Errorf("its store has format %d, and this program writes format %d", d.StoreFormat, markFormat)
	}
	if err := s.room(d.Size()); err != nil {
		return err
	}
	segments := filepath.Join(root, segmentsName)
	if err := os.MkdirAll(segments, 0o777); err != nil {
		return err
	}
	for _, db := range d.Databases {
		if err := s.receiveDatabase(databaseDir(root, idOf(db)), db.Tables, r); err != nil {
			return err
		}
	}
	if err := syncDir(segments); err != nil {
		return err
	}
	return s.checkRecord(root, d)
}

// receiveDatabase checks and syncs each table while it receives the next one.
func (s *Store) receiveDatabase(dir string, tables []diskimage.Table, r io.Reader) error {
	if err := os.Mkdir(dir, 0o777); err != nil {
		return err
	}
	checked := make(chan error, 1)
	checked <- nil
	for _, t := range tables {
		path := table.NewFilename(t.ID, dir)
		err := s.receiveTable(path, t.Size, r)
		err = cmp.Or(<-checked, err)
		if err != nil {
			return err
		}
		go func() {
			err := guarded(func() error { return checkTable(path, t.IsCompressed, true) })
			checked <- cmp.Or(err, syncPath(path))
		}()
	}
	if err := <-checked; err != nil {
		return err
	}
	return writeManifest(dir, tables)
}

func (s *Store) receiveTable(path string, size int64, r io.Reader) error {
	if err := s.room(size); err != nil { // other stores write too
		return err
	}
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o666)
	if err != nil {
		return err
	}
	_, err = io.CopyN(f, r, size)
	if err == io.EOF {
		err = io.ErrUnexpectedEOF
	}
	return errors.Join(err, f.Close())
}

// checkRecord checks that the databases in root have the checkpoint that d describes.
func (s *Store) checkRecord(root string, d *diskimage.Description) error {
	cfg := s.cfg
	cfg.verdict = nil // a bad copy is no damage of this store
	db, err := openDB(cfg.badgerOptions(filepath.Join(root, rowsName), minMemtable))
	if err != nil {
		return err
	}
	rec, err := readRecord(db)
	err = errors.Join(err, closeDB(db))
	if err != nil {
		return err
	}
	isSame := func(id segmentID, db diskimage.Database) bool { return id == idOf(db) }
	if rec == nil || !bytes.Equal(rec.data, d.Data) || !slices.EqualFunc(rec.databases(), d.Databases, isSame) {
		return errors.New("its tables do not have the checkpoint of its description")
	}
	return nil
}

// replaceDatabases moves the databases in root into the store, and opens them. Meanwhile the store
// has no mark, so a crash leaves it empty.
func (s *Store) replaceDatabases(root string) error {
	s.views.current.Store(&view{rec: &record{}})
	s.background.Wait()
	if err := s.empty(runsName); err != nil {
		return err
	}
	for _, name := range []string{segmentsName, rowsName} {
		if err := os.Rename(filepath.Join(root, name), filepath.Join(s.dir, name)); err != nil {
			return err
		}
	}
	if err := syncDir(s.dir); err != nil {
		return err
	}
	if err := (mark{Format: markFormat, State: clean, Memtable: s.cfg.memtable}).write(s.dir); err != nil {
		return err
	}
	return s.open()
}
