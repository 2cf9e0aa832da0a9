package badgerstore

import (
	"io"
	"os"
)

// Lock creates dir if needed and locks it against other processes. The lock ends when the caller
// closes the result, or when the process ends. Lock is for a directory that holds several stores;
// each Store locks its own directory.
//
// If another process has the lock, Lock returns ErrLocked. The message names the process if it is
// known.
func Lock(dir string) (io.Closer, error) {
	f, err := lockDir(dir)
	if err != nil {
		return nil, err
	}
	return dirLock{f}, nil
}

type dirLock struct{ f *os.File }

func (l dirLock) Close() error { return unlockDir(l.f) }
