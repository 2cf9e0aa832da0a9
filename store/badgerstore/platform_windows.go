package badgerstore

import (
	"errors"
	"os"

	"golang.org/x/sys/windows"
)

func init() {
	noSpace = append(noSpace, windows.ERROR_DISK_FULL, windows.ERROR_HANDLE_DISK_FULL, windows.ERROR_DISK_QUOTA_EXCEEDED)
	environment = append(environment, windows.ERROR_ACCESS_DENIED, windows.ERROR_SHARING_VIOLATION,
		windows.ERROR_WRITE_PROTECT, windows.ERROR_TOO_MANY_OPEN_FILES, windows.ERROR_NOT_ENOUGH_MEMORY,
		windows.ERROR_COMMITMENT_LIMIT)
}

// flock locks the file. ok is false if another process has the lock. Others cannot read locked
// bytes, so the lock is on a byte far beyond the process id.
func flock(f *os.File) (ok bool, err error) {
	err = windows.LockFileEx(windows.Handle(f.Fd()), windows.LOCKFILE_EXCLUSIVE_LOCK|windows.LOCKFILE_FAIL_IMMEDIATELY,
		0, 1, 0, &windows.Overlapped{OffsetHigh: 1})
	if errors.Is(err, windows.ERROR_LOCK_VIOLATION) {
		return false, nil
	}
	return err == nil, err
}

// Child processes do not inherit the handle.
func funlock(*os.File) {}

// removeLock closes the lock file first, because Windows removes no open file. So the file stays if
// another process has opened it in between.
func removeLock(f *os.File) error {
	f.Close()
	if err := os.Remove(f.Name()); !errors.Is(err, windows.ERROR_SHARING_VIOLATION) {
		return err
	}
	return nil
}

// Without an id of the boot, a store that was not closed cleanly is restored from the changelog.
func bootID() string { return "" }

// syncClosed syncs the files of a closed database. On Windows, Badger does not sync its memory
// maps.
func syncClosed(dir string) error {
	tables, err := filesOf(dir, ".sst")
	values, err2 := filesOf(dir, ".vlog")
	for _, path := range append(tables, values...) {
		f, e := os.OpenFile(path, os.O_WRONLY, 0)
		if e == nil {
			e = errors.Join(f.Sync(), f.Close())
		}
		err = errors.Join(err, e)
	}
	return errors.Join(err, err2)
}

// syncDir does nothing: Windows refuses to sync a directory from os.Open. NTFS logs changes of
// directories in order.
func syncDir(string) error { return nil }

func nap() { windows.SleepEx(napMillis, false) }
