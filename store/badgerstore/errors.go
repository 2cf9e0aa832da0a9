package badgerstore

import (
	"errors"
	"fmt"
	"runtime/debug"
	"slices"
	"strings"
	"syscall"
)

var (
	// ErrLocked means that another process has the directory open, or another Store in this
	// process.
	ErrLocked = errors.New("state directory is in use")
	// ErrDiskFull means that the file system has too little free space for a write. The write has
	// no effect.
	ErrDiskFull = errors.New("disk full")
	// ErrCorrupt means that files in the directory are damaged. Call Wipe, and restore the stores
	// from the changelog.
	ErrCorrupt = errors.New("state directory is damaged")
	// ErrClosed is returned by the methods of a closed Store.
	ErrClosed = errors.New("store is closed")
)

// noSpace lists the errors of a full disk. The check of the free space can miss one: other programs
// write too, and it does not know quotas.
var noSpace = []error{syscall.ENOSPC, syscall.EDQUOT}

// environment lists the other errors that do not mean that files are damaged.
var environment = []error{
	syscall.EMFILE, syscall.ENFILE, syscall.ENOMEM,
	syscall.EACCES, syscall.EPERM, syscall.EROFS,
}

// hasCause reports whether causes has the cause of an error. Some errors of Badger do not wrap
// their cause, so hasCause also searches the text.
func hasCause(err error, causes []error) bool {
	return slices.ContainsFunc(causes, func(e error) bool {
		return errors.Is(err, e) || strings.Contains(err.Error(), e.Error())
	})
}

// writeError wraps the error of a write with ErrDiskFull if the disk is full.
func writeError(err error) error {
	if !errors.Is(err, ErrDiskFull) && hasCause(err, noSpace) {
		return fmt.Errorf("%w: %w", ErrDiskFull, err)
	}
	return err
}

// damage wraps an error of Badger with ErrCorrupt, unless the cause is a full disk or another
// problem of the environment.
func damage(dir, doing string, err error) error {
	if !errors.Is(err, ErrCorrupt) && !hasCause(err, noSpace) && !hasCause(err, environment) {
		err = fmt.Errorf("%w: %w", ErrCorrupt, err)
	}
	return fmt.Errorf("%s in %s: %w", doing, dir, writeError(err))
}

// guarded calls f and returns a panic of f as an error. Badger panics on some damaged files, and so
// does a read of a memory map whose file is cut short or unreadable.
func guarded(f func() error) (err error) {
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	defer func() {
		if p := recover(); p != nil {
			err = panicError(p)
		}
	}()
	return f()
}

// memoryFault is the panic of an access to a memory map.
type memoryFault interface {
	error
	Addr() uintptr
}

func panicError(p any) error {
	switch p := p.(type) {
	case memoryFault:
		return fmt.Errorf("a file is cut short, or the disk cannot read it: %w", p)
	case error:
		return p
	}
	return fmt.Errorf("badger panicked: %.200v", p)
}
