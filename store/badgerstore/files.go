package badgerstore

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/dgraph-io/badger/v4"
	"github.com/dgraph-io/badger/v4/options"
	"github.com/dgraph-io/badger/v4/table"
	"github.com/dgraph-io/ristretto/v2/z"

	"github.com/kolkstreams/kolk/internal/state/sst"
)

const (
	discardsName = "DISCARD"
	discardsSize = 1 << 20 // at least
)

// filesOf returns the paths in dir that have an extension.
func filesOf(dir, ext string) (paths []string, err error) {
	all, err := os.ReadDir(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	for _, e := range all {
		if filepath.Ext(e.Name()) == ext {
			paths = append(paths, filepath.Join(dir, e.Name()))
		}
	}
	return paths, err
}

func newestValueLog(dir string) (newest uint32, err error) {
	paths, err := filesOf(dir, ".vlog")
	for _, path := range paths {
		n, _ := strconv.ParseUint(strings.TrimSuffix(filepath.Base(path), ".vlog"), 10, 32)
		newest = max(newest, uint32(n))
	}
	return newest, err
}

// readMapped calls read with the content of a file, within guarded.
func readMapped(path string, read func([]byte) error) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return err
	}
	var data []byte
	if info.Size() > 0 {
		if data, err = z.Mmap(f, false, info.Size()); err != nil {
			return fmt.Errorf("map %s: %w", path, err)
		}
		defer func() { _ = z.Munmap(data) }()
	}
	return guarded(func() error { return read(data) })
}

// checkFiles checks all that Badger reads when it opens a database. On damage, Badger would panic
// in a goroutine of its own, or return and leave goroutines and memory maps behind.
func checkFiles(o badger.Options, ends *endsFile, whole bool) error {
	if ok, err := exists(filepath.Join(o.Dir, badger.ManifestFilename)); !ok {
		wasOpen, _ := exists(filepath.Join(o.Dir, endsName))
		if tables, _ := filesOf(o.Dir, ".sst"); err == nil && (wasOpen || len(tables) > 0) {
			return errors.New("the manifest is missing")
		}
		return err
	}
	if _, err := badger.OpenKeyRegistry(badger.KeyRegistryOptions{Dir: o.Dir, ReadOnly: true}); err != nil {
		return fmt.Errorf("read %s: %w", badger.KeyRegistryFileName, err)
	}
	if err := errors.Join(checkTables(o, whole), checkHeaders(o.Dir), sweepDiscards(o.Dir)); err != nil {
		return err
	}
	return ends.check()
}

// checkTables checks the manifest, and the index and the last block of each table. With whole, it
// checks all blocks.
func checkTables(o badger.Options, whole bool) error {
	path := filepath.Join(o.Dir, badger.ManifestFilename)
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()
	manifest, _, err := badger.ReplayManifestFile(f, o.ExternalMagicVersion, o)
	if err != nil {
		return err
	}
	for id, m := range manifest.Tables {
		if err := checkTable(table.NewFilename(id, o.Dir), m.Compression != options.None, whole); err != nil {
			return err
		}
	}
	// Badger drops a set of changes that is cut short, and reads zeros as empty sets.
	return readMapped(path, func(b []byte) error {
		for at := 8; at < len(b); {
			n := 0
			if at+8 <= len(b) {
				n = int(binary.BigEndian.Uint32(b[at:]))
			}
			if n == 0 && at > 8 || at+8+n > len(b) {
				return fmt.Errorf("the manifest breaks off at byte %d", at)
			}
			at += 8 + n
		}
		return nil
	})
}

func checkTable(path string, isCompressed, whole bool) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return err
	}
	t, err := sst.Open(f, info.Size(), isCompressed, new(sst.Shared))
	if err != nil {
		return err
	} else if whole {
		return t.Check()
	}
	return t.CheckEnd()
}

// memtableFor returns the size of memtables with which to open a database. Badger terminates the
// process if it replays the log of a larger memtable, which has had at most the size most.
func memtableFor(dir string, wanted, most int64) int64 {
	logs, err := filesOf(dir, ".mem")
	for _, path := range logs {
		err = errors.Join(err, readMapped(path, func(b []byte) error {
			// A log has twice the size of its memtable, until a replay cuts off its zeros.
			if int64(len(b)) > 2*wanted || len(b) < minMemtable || [16]byte(b[len(b)-16:]) != [16]byte{} {
				wanted = max(wanted, most)
			}
			return nil
		}))
	}
	if err != nil {
		return max(wanted, most)
	}
	return wanted
}

// checkHeaders checks that no log names an encryption key. It also deals with empty logs, which
// Badger refuses: a process leaves one if it is killed while it creates or removes the file.
func checkHeaders(dir string) error {
	logs, err := filesOf(dir, ".mem")
	values, err2 := filesOf(dir, ".vlog")
	err = errors.Join(err, err2)
	for _, path := range append(logs, values...) {
		isEmpty := false
		err = errors.Join(err, readMapped(path, func(b []byte) error {
			if isEmpty = len(b) == 0; !isEmpty && (len(b) < valueLogHeader || binary.BigEndian.Uint64(b) != 0) {
				return fmt.Errorf("log %s has a wrong header", path)
			}
			return nil
		}))
		switch {
		case isEmpty && filepath.Ext(path) == ".mem":
			err = errors.Join(err, os.Remove(path))
		case isEmpty: // rows may point to it, so no other file must get its number
			err = errors.Join(err, os.Truncate(path, valueLogHeader))
		}
	}
	return err
}

// followsFile reports whether a file may follow another in the discard statistics. If not, Badger
// may look for a file to clean for ever.
func followsFile(file, last uint64) bool { return last < file && file <= math.MaxUint32 }

// sweepDiscards removes discard statistics that Badger cannot use. They are only a hint.
func sweepDiscards(dir string) error {
	path, isRight := filepath.Join(dir, discardsName), false
	err := readMapped(path, func(b []byte) error {
		if len(b) < discardsSize {
			return nil
		}
		for last := uint64(0); followsFile(binary.BigEndian.Uint64(b), last); b = b[16:] {
			last = binary.BigEndian.Uint64(b)
		}
		isRight = binary.BigEndian.Uint64(b) == 0
		return nil
	})
	if isRight || errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return os.Remove(path)
}

// checkWritable checks the files that Badger's goroutines write through memory maps. A write beyond
// the end of such a file kills the process. No write may be under way.
func (g *guard) checkWritable() (err error) {
	dir, values := g.options.Dir, g.valueLog()
	for path, size := range map[string]int64{
		logPath(dir, g.logs()[0].File):   2 * g.options.MemTableSize,
		valueLogPath(dir, values):        2 * g.options.ValueLogFileSize,
		filepath.Join(dir, discardsName): discardsSize,
	} {
		info, err := os.Stat(path)
		if err != nil {
			return err
		}
		if info.Size() < size {
			return fmt.Errorf("%s has %d of its %d bytes", path, info.Size(), size)
		}
	}
	g.discards.Lock()
	defer g.discards.Unlock()
	var last uint64
	g.discards.Iterate(func(file, _ uint64) {
		if !followsFile(file, last) {
			err = errors.New(discardsName + " is out of order")
		}
		last = file
	})
	return err
}

// writeTo calls write, which writes to the database and waits for the end. Then it records ENDS.
func writeTo(db *badger.DB, write func() error) error {
	g := guardOf(db)
	if g == nil {
		return write()
	}
	if err := cmp.Or(g.awaitRoom(), g.awaitFlushes(g.options.NumMemtables)); err != nil {
		return err
	}
	if err := guarded(g.checkWritable); err != nil {
		return damage(g.options.Dir, "check the files for a write", err)
	}
	if err := g.verdict.note(write()); err != nil {
		return err
	}
	if err := g.ends.written(g.logs(), g.valueLog()); err != nil {
		return damage(g.options.Dir, "record the ends of the logs", err)
	}
	return nil
}
