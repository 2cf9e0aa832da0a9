package badgerstore

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"

	"github.com/dgraph-io/badger/v4"
	"github.com/dgraph-io/badger/v4/y"

	"github.com/kolkstreams/kolk/internal/codec/wire"
)

const endsName = "ENDS"

// ends is the content of the file ENDS: how far the logs of a database went after the last write.
// Badger takes damage in a log for the place where the process died, and drops the rest in silence.
//
// The logs are not synced, but ENDS is, after each write. So if a volume loses any part of a
// finished write, the next open finds out, whatever the boot id says.
type ends struct {
	ManifestHead [16]byte // changes when Badger rewrites the manifest
	Manifest     int64    // size in bytes
	ValueLog     uint32   // number of the newest file
	Logs         [7]logEnd
	// Flushed is the newest write-ahead log that is in tables. Its End is 0, so releases that take it
	// for an eighth log skip it.
	Flushed logEnd
}

// logEnd is how far the write-ahead log of a memtable goes. The first of ends.Logs was being
// written.
type logEnd struct{ File, End uint32 }

func logPath(dir string, file uint32) string {
	return filepath.Join(dir, fmt.Sprintf("%05d.mem", file))
}

// findManifest sets the end of the manifest as it is now.
func (e *ends) findManifest(dir string) error {
	f, err := os.Open(filepath.Join(dir, badger.ManifestFilename))
	if err != nil {
		return err
	}
	defer f.Close()
	if _, err := io.ReadFull(f, e.ManifestHead[:]); err != nil {
		return fmt.Errorf("read the manifest: %w", err)
	}
	e.Manifest, err = f.Seek(0, io.SeekEnd)
	return err
}

// readEnds returns the zero value if nothing is recorded.
func readEnds(dir string) (e ends, err error) {
	b, err := os.ReadFile(filepath.Join(dir, endsName))
	if errors.Is(err, fs.ErrNotExist) || err == nil && len(b) == 0 {
		return e, nil
	}
	if err != nil {
		return e, err
	}
	n, err := binary.Decode(b, binary.BigEndian, &e)
	if err != nil || len(b) != n+4 || binary.BigEndian.Uint32(b[n:]) != checksum(b[:n]) {
		return e, errors.New(endsName + " has a wrong checksum")
	}
	return e, nil
}

// endsFile writes the ENDS of a database.
type endsFile struct {
	dir  string
	mu   sync.Mutex
	last ends // what the file has

	syncedLog uint32 // the newest write-ahead log that written has synced
}

// record writes the end of the manifest and what change sets, in one call that the death of the
// process cannot tear. It returns an error if manifest or value log have shrunk.
func (w *endsFile) record(sync bool, change func(*ends) error) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	before, e := w.last, w.last
	if err := e.findManifest(w.dir); err != nil {
		return err
	}
	switch err := change(&e); {
	case err != nil:
		return err
	case e.ManifestHead == before.ManifestHead && e.Manifest < before.Manifest:
		return fmt.Errorf("the manifest has %d of its %d bytes", e.Manifest, before.Manifest)
	case e.ValueLog < before.ValueLog: // its number would be used again, for other values
		return fmt.Errorf("file %d of the value log is missing", before.ValueLog)
	case e == before && !sync:
		return nil
	}
	b, err := binary.Append(nil, binary.BigEndian, &e)
	if err != nil {
		return err
	}
	f, err := os.OpenFile(filepath.Join(w.dir, endsName), os.O_WRONLY|os.O_CREATE, 0o666)
	if err != nil {
		return err
	}
	if _, err = f.Write(binary.BigEndian.AppendUint32(b, checksum(b))); err == nil && sync {
		err = syncFile(f)
	}
	if err = errors.Join(err, f.Close()); err == nil {
		w.last = e
	}
	return err
}

// written records the ends after a write, and syncs them.
func (w *endsFile) written(logs []logEnd, valueLog uint32) error {
	// The syncs do not hold the lock: a flush waits for it, and reads wait for the flush.
	if err := w.syncNewLogs(logs); err != nil {
		return err
	}
	err := w.record(false, func(e *ends) error {
		clear(e.Logs[copy(e.Logs[:], logs):])
		e.Flushed.File = max(e.Flushed.File, logs[len(logs)-1].File-1)
		e.ValueLog = valueLog
		return nil
	})
	if err != nil {
		return err
	}
	return syncPath(filepath.Join(w.dir, endsName))
}

// syncNewLogs syncs each write-ahead log once. If a crash left it missing or empty, check would
// assume that it was flushed.
func (w *endsFile) syncNewLogs(logs []logEnd) error {
	if logs[0].File == w.syncedLog {
		return nil
	}
	for _, l := range logs {
		if l.File <= w.syncedLog {
			break
		}
		if err := syncPath(logPath(w.dir, l.File)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	w.syncedLog = logs[0].File
	return syncDir(w.dir)
}

// flushed records that the write-ahead logs up to a file are in tables. Once they are
// removed, only the newest entries of the manifest lead to their rows.
func (w *endsFile) flushed(file uint32) error {
	return w.record(false, func(e *ends) error {
		e.Flushed.File = max(e.Flushed.File, file)
		for i, l := range e.Logs {
			if l.File <= file {
				e.Logs[i] = logEnd{}
			}
		}
		return nil
	})
}

// closed records the ends of a database that has flushed all its write-ahead logs.
func (w *endsFile) closed() error {
	return w.record(true, func(e *ends) (err error) {
		clear(e.Logs[:])
		e.Flushed = logEnd{}
		e.ValueLog, err = newestValueLog(w.dir)
		return err
	})
}

// check checks that the logs of a closed database go as far as they did.
func (w *endsFile) check() (err error) {
	if w.last, err = readEnds(w.dir); err != nil {
		return err
	}
	logs, err := filesOf(w.dir, ".mem")
	if err != nil {
		return err
	}
	wasOpen := len(logs) > 0 || w.last.Flushed.File > 0
	return w.record(wasOpen, func(e *ends) (err error) {
		var flushed uint32
		if e.Flushed.End == 0 {
			flushed = e.Flushed.File
		}
		e.Flushed = logEnd{}
		hasNewTables := e.ManifestHead != w.last.ManifestHead || e.Manifest > w.last.Manifest
		for i, l := range e.Logs {
			if l.File <= flushed {
				e.Logs[i] = logEnd{}
				continue
			}
			if l.End <= valueLogHeader {
				continue
			}
			err := checkLog(logPath(w.dir, l.File), l.End)
			if errors.Is(err, fs.ErrNotExist) && (i > 0 || hasNewTables) {
				e.Logs[i] = logEnd{} // it was flushed, and Badger may use its number again
				flushed = l.File
			} else if err != nil {
				return err
			}
		}
		if wasOpen {
			if err := w.settleLogs(logs, flushed); err != nil {
				return err
			}
		}
		e.ValueLog, err = newestValueLog(w.dir)
		return err
	})
}

// settleLogs prepares the write-ahead logs of a process that has died. It removes the flushed ones,
// whose rows would come back above later deletes. It syncs the others: Badger replays them beyond
// their recorded ends, and later checkpoints build on that.
func (w *endsFile) settleLogs(paths []string, flushed uint32) (err error) {
	for _, path := range paths {
		file, _ := strconv.ParseUint(strings.TrimSuffix(filepath.Base(path), ".mem"), 10, 32)
		if uint32(file) <= flushed {
			err = errors.Join(err, os.Remove(path))
		} else {
			err = errors.Join(err, syncPath(path))
		}
	}
	return errors.Join(err, syncDir(w.dir))
}

func checksum(b []byte) uint32 { return crc32.Checksum(b, y.CastagnoliCrcTable) }

// cutEntry cuts off the first entry of a log: two bytes of flags, three varints (the lengths of key
// and value, and an expiry), key, value and checksum. ok is false if it is damaged.
func cutEntry(b []byte) (key, value, rest []byte, ok bool) {
	d := wire.Reader{Rest: b[min(2, len(b)):]}
	keyLength, valueLength, _ := d.Count(), d.Count(), d.Uvarint()
	n := int64(len(b)-len(d.Rest)) + keyLength + valueLength
	if d.IsBad || n+4 > int64(len(b)) || checksum(b[:n]) != binary.BigEndian.Uint32(b[n:]) {
		return nil, nil, b, false
	}
	return d.Rest[:keyLength], d.Rest[keyLength:][:valueLength], b[n+4:], true
}

// checkLog checks the entries of a write-ahead log up to end.
func checkLog(path string, end uint32) error {
	return readMapped(path, func(b []byte) error {
		if len(b) < int(end) {
			return fmt.Errorf("log %s has %d of its %d bytes", path, len(b), end)
		}
		for b = b[valueLogHeader:end]; len(b) > 0; {
			var ok bool
			if _, _, b, ok = cutEntry(b); !ok {
				return fmt.Errorf("log %s has a wrong checksum at byte %d", path, int(end)-len(b))
			}
		}
		return nil
	})
}

// forgetEnds removes the ENDS of all databases of a store. Releases that do not know the file leave
// it out of date.
func forgetEnds(dir string) error {
	segments, err := filesOf(filepath.Join(dir, segmentsName), "")
	for _, db := range append(segments, filepath.Join(dir, rowsName)) {
		if e := os.Remove(filepath.Join(db, endsName)); !errors.Is(e, fs.ErrNotExist) {
			err = errors.Join(err, e)
		}
	}
	return err
}
