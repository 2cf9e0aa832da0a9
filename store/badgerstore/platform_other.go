//go:build !linux && !darwin && !windows

package badgerstore

import (
	"os"
	"time"
)

// On other systems the only lock is Badger's own. The free space is not checked, and a store that
// was not closed cleanly is restored from the changelog.

func flock(*os.File) (bool, error) { return true, nil }

func funlock(*os.File) {}

func bootID() string { return "" }

func nap() { time.Sleep(napMillis * time.Millisecond) }
