//go:build !windows

package badgerstore

import (
	"errors"
	"os"
)

func removeLock(f *os.File) error { return os.Remove(f.Name()) }

// syncClosed does nothing: Badger syncs its memory maps when it closes them.
func syncClosed(string) error { return nil }

func syncDir(dir string) error {
	d, err := os.Open(dir)
	if err != nil {
		return err
	}
	return errors.Join(syncFile(d), d.Close())
}
