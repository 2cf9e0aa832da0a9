package badgerstore

import (
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/dgraph-io/badger/v4"
)

const lockName = "LOCK"

// lockDir creates dir if needed and locks it. The lock file is not removed when the lock is
// released: otherwise two processes could lock two different files of the same name.
func lockDir(dir string) (*os.File, error) {
	if err := os.MkdirAll(dir, 0o777); err != nil {
		return nil, fmt.Errorf("make state directory %s: %w", dir, err)
	}
	path := filepath.Join(dir, lockName)
	for {
		f, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE, 0o666)
		if err != nil {
			return nil, fmt.Errorf("state directory %s cannot be written: %w", dir, err)
		}
		ok, err := flock(f)
		if err != nil {
			f.Close()
			return nil, fmt.Errorf("lock state directory %s: %w", dir, err)
		}
		if !ok {
			defer f.Close()
			return nil, fmt.Errorf("%w: %s%s; give each process on a machine a state directory of its own",
				ErrLocked, dir, holder(f))
		}
		// Remove may have deleted the file between the open and the lock.
		mine, err1 := f.Stat()
		now, err2 := os.Stat(path)
		if err1 != nil || err2 != nil || !os.SameFile(mine, now) {
			f.Close()
			if err := os.MkdirAll(dir, 0o777); err != nil {
				return nil, fmt.Errorf("make state directory %s: %w", dir, err)
			}
			continue
		}
		// Other processes show the process id in their error message.
		if err := f.Truncate(0); err == nil {
			_, err = f.WriteAt(strconv.AppendInt(nil, int64(os.Getpid()), 10), 0)
			if err != nil {
				f.Close()
				return nil, fmt.Errorf("state directory %s cannot be written: %w", dir, err)
			}
		}
		return f, nil
	}
}

// unlockDir ends a lock. Closing the file is not enough: a child process that is being started has
// a copy of each descriptor, and with it the lock.
func unlockDir(f *os.File) error {
	funlock(f)
	return f.Close()
}

// openManaged opens a database. Badger only closes its lock, so a child process may hold it for a
// moment.
func openManaged(o badger.Options, log *slog.Logger) (*badger.DB, error) {
	for naps := 0; ; naps++ {
		db, err := badger.OpenManaged(o)
		if err == nil || naps*napMillis >= 2000 || !strings.Contains(err.Error(), "Cannot acquire directory lock") {
			return db, err
		}
		if naps == 0 {
			log.Debug("waiting for the lock of a database", "dir", o.Dir)
		}
		nap()
	}
}

func holder(f *os.File) string {
	b, err := io.ReadAll(io.LimitReader(f, 20))
	if err != nil {
		return ""
	}
	pid, err := strconv.Atoi(strings.TrimSpace(string(b)))
	if err != nil {
		return ""
	}
	return fmt.Sprintf(" is held by process %d", pid)
}

// napMillis is the length of a nap. A nap does not use the clock of testing/synctest, which stands
// still while a goroutine waits for a mutex.
const napMillis = 2
