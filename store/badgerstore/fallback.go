package badgerstore

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/dgraph-io/badger/v4"
	"github.com/dgraph-io/badger/v4/options"
	"github.com/dgraph-io/badger/v4/pb"
	"github.com/dgraph-io/badger/v4/table"

	"github.com/kolkstreams/kolk/internal/state/diskimage"
)

// fallBack reverts a store to its saved image if it may have lost writes. It runs before any
// database is opened, because Badger deletes the tables that only the image has. It returns why the
// rows cannot be trusted, or "" if they can.
func (s *Store) fallBack(m *mark) (distrust string, err error) {
	distrust = m.distrust(s.cfg.BootID())
	d := readImage(s.dir, m)
	if d == nil {
		return distrust, nil
	}
	if m.State == clean {
		s.images.lineage = m.Lineage
		return distrust, nil
	}
	reason := distrust
	if reason == "" && !s.cfg.Verify { // with Verify, the caller wants to hear of damage
		err := s.checkDatabases()
		if errors.Is(err, ErrCorrupt) {
			reason = "it was not closed, and has lost writes: " + err.Error()
		} else if err != nil {
			return "", err
		}
	}
	if reason == "" || !hasTables(s.dir, d) {
		return distrust, nil
	}
	if err := s.cfg.BeforeWipe(reason); err != nil {
		return "", err
	}
	if err := revertTo(s.dir, *m, d); err != nil {
		return "", damage(s.dir, "revert to the last image", err)
	}
	s.cfg.Logger.Warn("the local store resumes from its last image; the rest is read from the changelog",
		"reason", reason)
	s.images.lineage = m.Lineage
	return "", nil
}

// readImage returns the content of IMAGE, or nil if that is unreadable or does not fit the mark.
func readImage(dir string, m *mark) *diskimage.Description {
	if m == nil || m.Lineage == "" || m.Format != markFormat {
		return nil
	}
	f, err := os.Open(filepath.Join(dir, imageName))
	if err != nil {
		return nil
	}
	defer f.Close()
	d, err := diskimage.ReadDescription(f)
	if err != nil || d.Lineage != m.Lineage {
		return nil
	}
	return d
}

// checkDatabases checks the files of all databases without opening them.
func (s *Store) checkDatabases() error {
	dirs, err := filesOf(s.segs.dir, "")
	if err != nil {
		return err
	}
	for _, dir := range append(dirs, s.rowsDir()) {
		o := s.cfg.badgerOptions(dir, s.cfg.memtable)
		if err := guarded(func() error { return checkFiles(o, &endsFile{dir: dir}, false) }); err != nil {
			return damage(dir, "check the database", err)
		}
	}
	return nil
}

func hasTables(root string, d *diskimage.Description) bool {
	for _, db := range d.Databases {
		for _, t := range db.Tables {
			info, err := os.Stat(table.NewFilename(t.ID, databaseDir(root, idOf(db))))
			if err != nil || info.Size() != t.Size {
				return false
			}
		}
	}
	return true
}

// revertTo makes the databases in root consist of the tables of an image. It can be repeated.
func revertTo(root string, m mark, d *diskimage.Description) error {
	// No release trusts a mark without a boot id, so none opens a half-reverted store.
	m.Boot = ""
	if err := m.write(root); err != nil {
		return err
	}
	keep := make(map[string]bool)
	for _, db := range d.Databases {
		dir := databaseDir(root, idOf(db))
		keep[dir] = true
		for _, t := range db.Tables {
			keep[table.NewFilename(t.ID, dir)] = true
		}
		if err := removeOthers(dir, keep); err != nil {
			return err
		}
		if err := writeManifest(dir, db.Tables); err != nil {
			return err
		}
	}
	// Checkpoint numbers repeat from here on, so a removed segment must not come back in a crash.
	segments := filepath.Join(root, segmentsName)
	err := removeOthers(segments, keep)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return errors.Join(err, syncDir(segments))
}

func removeOthers(dir string, keep map[string]bool) error {
	entries, err := os.ReadDir(dir)
	for _, e := range entries {
		if path := filepath.Join(dir, e.Name()); !keep[path] {
			err = errors.Join(err, os.RemoveAll(path))
		}
	}
	return err
}

// writeManifest turns a directory with tables into a database, and syncs it.
func writeManifest(dir string, tables []diskimage.Table) error {
	var changes []*pb.ManifestChange
	for _, t := range tables {
		c := &pb.ManifestChange{Id: t.ID, Op: pb.ManifestChange_CREATE, Level: uint32(t.Level)}
		if t.IsCompressed {
			c.Compression = uint32(options.Snappy)
		}
		changes = append(changes, c)
	}
	content, err := appendChanges([]byte(manifestHead), changes)
	if err == nil {
		err = writeFile(filepath.Join(dir, badger.ManifestFilename), content)
	}
	if err != nil {
		return fmt.Errorf("write the manifest: %w", err)
	}
	return syncDir(dir)
}
