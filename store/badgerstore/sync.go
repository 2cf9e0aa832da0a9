package badgerstore

import (
	"errors"
	"os"
	"sync/atomic"
)

// fakeSync replaces every sync of this package in tests that imitate a power loss.
var fakeSync atomic.Pointer[func(path string)]

// syncFile syncs an open file or directory.
func syncFile(f *os.File) error {
	if fake := fakeSync.Load(); fake != nil {
		(*fake)(f.Name())
		return nil
	}
	return f.Sync()
}

// syncPath syncs a file.
func syncPath(path string) error {
	f, err := os.OpenFile(path, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	return errors.Join(syncFile(f), f.Close())
}
